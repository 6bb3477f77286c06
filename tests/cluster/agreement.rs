//! Checks that all nodes converge to the same data. How soon they do is tested in virtual time, in
//! `tests/simulation/healing.rs`.

use std::time::{Duration, Instant};

use redis::Connection;

use crate::clients::ask;
use crate::support::patience;

/// Waits until all digests are equal. Panics with the text that `portrait` returns if they never
/// are.
pub fn agree(clients: &mut [Connection], portrait: impl Fn() -> String) {
    let begun = Instant::now();
    loop {
        let asked = Instant::now();
        let digest = |client| ask::<String>(client, "DEBUG DIGEST");
        let digests: Vec<String> = clients.iter_mut().map(digest).collect();
        if digests.windows(2).all(|pair| pair[0] == pair[1]) {
            return;
        }
        assert!(begun.elapsed() < patience(), "not the same: {digests:?}\n{}", portrait());
        std::thread::sleep(pause_after(asked));
    }
}

/// How long to wait after a question for digests that was `asked` at this time. A node that
/// computes its digest merges nothing meanwhile, so it has to be left alone most of the time.
pub fn pause_after(asked: Instant) -> Duration {
    (4 * asked.elapsed()).max(Duration::from_millis(5))
}
