//! The queue of ready tasks of a serving thread.

use std::future::poll_fn;
use std::task::Poll;

/// Lets all ready tasks run. Unlike tokio's `yield_now`, it does not poll the system first.
pub async fn yield_to_ready_tasks() {
    let mut queued = false;
    poll_fn(|context| {
        if std::mem::replace(&mut queued, true) {
            return Poll::Ready(());
        }
        context.waker().wake_by_ref();
        Poll::Pending
    })
    .await;
}
