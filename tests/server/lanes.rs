//! Divides a long test among threads, so that it does not outlast the others while a core idles.

use std::thread;

/// Runs `lane` on several threads at once, and returns their results.
pub fn in_lanes<T: Send>(count: usize, lane: impl Fn() -> T + Sync) -> Vec<T> {
    thread::scope(|scope| {
        let lanes: Vec<_> = (0..count).map(|_| scope.spawn(&lane)).collect();
        lanes.into_iter().map(|lane| lane.join().expect("a lane that ends")).collect()
    })
}
