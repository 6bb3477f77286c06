//! Wakes a task that waits for something frequent, such as a write that peers have to be sent.

use parking_lot::Mutex;
use std::future::poll_fn;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::task::{Context, Poll, Waker};

/// Tells one task that something has happened. While the signal is raised, raising it again costs
/// one load.
#[derive(Debug, Default)]
pub struct WriteSignal {
    is_raised: AtomicBool,
    waker: Mutex<Option<Waker>>,
}

impl WriteSignal {
    /// Raises the signal. What the task looks for has to be visible before.
    #[inline]
    pub fn raise(&self) {
        if !self.is_raised.load(SeqCst) && !self.is_raised.swap(true, SeqCst) {
            self.wake();
        }
    }

    #[cold]
    fn wake(&self) {
        let waker = self.waker.lock().take();
        waker.into_iter().for_each(Waker::wake);
    }

    /// Lowers the signal. The caller then sees everything for which it was raised.
    pub fn lower(&self) {
        self.is_raised.store(false, SeqCst);
        *self.waker.lock() = None;
    }

    /// Whether the signal has been raised since [`WriteSignal::lower`].
    pub fn is_raised(&self) -> bool {
        self.is_raised.load(SeqCst)
    }

    /// Waits until the signal is raised.
    pub async fn raised(&self) {
        poll_fn(|context| self.poll_raised(context)).await;
    }

    /// Ready if the signal has been raised since [`WriteSignal::lower`].
    pub fn poll_raised(&self, context: &mut Context<'_>) -> Poll<()> {
        let mut waker = self.waker.lock();
        if self.is_raised() {
            return Poll::Ready(());
        }
        *waker = Some(context.waker().clone());
        Poll::Pending
    }
}
