//! Wakes the task of a client's connection.

use parking_lot::Mutex;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::{Acquire, Relaxed, Release};
use std::task::{Context, Poll, Waker};

/// A signal for one task. Unlike with tokio's `Notify`, polling it again costs only a comparison
/// and a load, which matters because a connection does so for every request.
#[derive(Default)]
pub struct Wake {
    is_raised: AtomicBool,
    waker: Mutex<Option<Waker>>,
}

impl Wake {
    /// Wakes the task, or makes its next poll ready.
    pub fn notify_one(&self) {
        // Raised before the waker is read: a task that registers later finds the signal.
        self.is_raised.store(true, Release);
        let waker = self.waker.lock().clone();
        if let Some(waker) = waker {
            waker.wake();
        }
    }

    /// Ready once after any number of notifications. `registered` is the waker that the task's last
    /// poll has registered here, and `None` at first.
    #[inline]
    pub fn poll(&self, context: &mut Context<'_>, registered: &mut Option<Waker>) -> Poll<()> {
        let waker = context.waker();
        if !registered.as_ref().is_some_and(|registered| registered.will_wake(waker)) {
            *self.waker.lock() = Some(waker.clone());
            *registered = Some(waker.clone());
        }
        if self.is_raised.load(Relaxed) && self.is_raised.swap(false, Acquire) {
            return Poll::Ready(());
        }
        Poll::Pending
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::future::poll_fn;
    use std::sync::Arc;

    #[tokio::test]
    async fn notifications_are_neither_lost_nor_repeated() {
        let (wake, mut registered) = (Arc::new(Wake::default()), None);
        wake.notify_one();
        wake.notify_one();
        poll_fn(|context| wake.poll(context, &mut registered)).await;
        let is_pending =
            poll_fn(|context| Poll::Ready(wake.poll(context, &mut registered).is_pending()));
        assert!(is_pending.await);
        let (there, back) = (Arc::new(Wake::default()), wake);
        let echo = {
            let (there, back) = (there.clone(), back.clone());
            tokio::spawn(async move {
                let mut registered = None;
                for _ in 0..1_000 {
                    poll_fn(|context| there.poll(context, &mut registered)).await;
                    back.notify_one();
                }
            })
        };
        for _ in 0..1_000 {
            there.notify_one();
            poll_fn(|context| back.poll(context, &mut registered)).await;
        }
        echo.await.expect("it does not panic");
    }
}
