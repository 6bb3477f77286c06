//! Wakes a task that waits for something frequent, such as a write that peers have to be sent.

use parking_lot::Mutex;
use std::cell::RefCell;
use std::future::poll_fn;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::task::{Context, Poll, Waker};

thread_local! {
    /// The *deputy*: the task of this thread that waits in [`WriteSignal::raised_here`].
    static DEPUTY: RefCell<Option<(*const WriteSignal, Waker)>> = const { RefCell::new(None) };
}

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
            self.wake_deputy_or_waiter();
        }
    }

    #[cold]
    fn wake_deputy_or_waiter(&self) {
        if self.waker.lock().is_none() {
            return;
        }
        match DEPUTY.with_borrow_mut(|it| it.take_if(|(signal, _)| std::ptr::eq(*signal, self))) {
            Some((_, deputy)) => deputy.wake(),
            None => self.wake(),
        }
    }

    /// Wakes the task that waits in [`WriteSignal::raised`].
    pub fn wake(&self) {
        let waker = self.waker.lock().take();
        waker.into_iter().for_each(Waker::wake);
    }

    /// Wakes the task that waits in [`WriteSignal::raised`], if this thread's deputy has yet to do
    /// its work. Call this before anything that may keep the deputy waiting for long.
    #[inline]
    pub fn relieve_deputy(&self) {
        if DEPUTY.with_borrow(Option::is_none) && self.is_raised() {
            self.wake();
        }
    }

    /// Lowers the signal. The caller then sees everything for which it was raised.
    pub fn lower(&self) {
        self.is_raised.store(false, SeqCst);
    }

    /// Whether the signal has been raised since [`WriteSignal::lower`].
    pub fn is_raised(&self) -> bool {
        self.is_raised.load(SeqCst)
    }

    /// Waits until the signal is raised.
    pub async fn raised(&self) {
        let waiter = Waiter(self);
        poll_fn(|context| waiter.poll(context)).await;
    }

    /// Waits until the caller's own thread raises the signal for a task that waits in
    /// [`WriteSignal::raised`]. That task is then not woken, which would take a system call. The
    /// caller has to do its work and lower the signal, or else call [`WriteSignal::wake`].
    ///
    /// Only one task of a thread may wait here.
    pub async fn raised_here(&self) {
        let mut has_waited = false;
        poll_fn(|context| {
            DEPUTY.with_borrow_mut(|deputy| {
                if std::mem::replace(&mut has_waited, true) && deputy.is_none() {
                    return Poll::Ready(());
                }
                *deputy = Some((self, context.waker().clone()));
                Poll::Pending
            })
        })
        .await;
    }
}

/// Waits for a signal, until it is dropped.
struct Waiter<'s>(&'s WriteSignal);

impl Waiter<'_> {
    fn poll(&self, context: &Context<'_>) -> Poll<()> {
        let mut waker = self.0.waker.lock();
        if self.0.is_raised() {
            return Poll::Ready(());
        }
        *waker = Some(context.waker().clone());
        Poll::Pending
    }
}

impl Drop for Waiter<'_> {
    fn drop(&mut self) {
        *self.0.waker.lock() = None;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::pin::pin;
    use std::sync::Arc;
    use std::task::Wake;

    #[derive(Default)]
    struct Woken(AtomicBool);

    impl Wake for Woken {
        fn wake(self: Arc<Self>) {
            self.0.store(true, SeqCst);
        }
    }

    #[test]
    fn a_deputy_is_woken_in_place_of_the_waiter_by_its_own_thread_only() {
        let (signal, woken) = (WriteSignal::default(), [(); 2].map(|()| Arc::<Woken>::default()));
        let [waiter, deputy] = woken.clone().map(Waker::from);
        let take_woken = || woken.each_ref().map(|it| it.0.swap(false, SeqCst));
        let (mut waiting, mut deputising) = (pin!(signal.raised()), pin!(signal.raised_here()));
        assert!(waiting.as_mut().poll(&mut Context::from_waker(&waiter)).is_pending());
        assert!(deputising.as_mut().poll(&mut Context::from_waker(&deputy)).is_pending());
        std::thread::scope(|scope| _ = scope.spawn(|| signal.raise()));
        assert_eq!(take_woken(), [true, false]);

        signal.lower();
        assert!(waiting.poll(&mut Context::from_waker(&waiter)).is_pending());
        signal.raise();
        assert_eq!(take_woken(), [false, true]);
        signal.relieve_deputy();
        assert_eq!(take_woken(), [true, false]);
        assert!(deputising.poll(&mut Context::from_waker(&deputy)).is_ready());
    }
}
