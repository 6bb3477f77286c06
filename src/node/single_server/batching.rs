//! Lets the messages of a batch of commands leave in one packet for each peer.
//!
//! If the first message woke the peers' thread, that thread would send it while the batch still
//! runs, and each further packet would wake both nodes again. A batch postpones only its own
//! wake-up, so a slow command holds up nothing that another thread has to send.

use super::SingleServerView;
use super::member::Member;
use std::cell::Cell;

thread_local! {
    /// Whether the batch that this thread runs has queued messages; `None` outside of a batch.
    static HAS_QUEUED: Cell<Option<bool>> = const { Cell::new(None) };
}

/// Sends the messages that this thread has queued when it is dropped. It must not be held across an
/// `await`.
pub struct MessageBatch<'v>(&'v SingleServerView);

impl SingleServerView {
    /// Begins a batch of commands on this thread.
    #[inline]
    pub fn begin_batch(&self) -> MessageBatch<'_> {
        HAS_QUEUED.set(Some(false));
        MessageBatch(self)
    }

    fn send_queued(&self) {
        let mut state = self.state.lock();
        let members = state.members.values_mut().filter(|member| member.has_queued());
        let wakes = Vec::from_iter(members.filter_map(Member::make_due));
        // The thread that is woken needs this lock at once.
        drop(state);
        wakes.iter().for_each(|wake| wake.notify_one());
    }
}

impl Drop for MessageBatch<'_> {
    #[inline]
    fn drop(&mut self) {
        if HAS_QUEUED.take() == Some(true) {
            self.0.send_queued();
        }
    }
}

/// Leaves the sending of a message to this thread's batch. Returns false if there is none.
pub(super) fn leave_to_batch() -> bool {
    HAS_QUEUED.set(HAS_QUEUED.get().map(|_| true));
    HAS_QUEUED.get().is_some()
}

#[cfg(test)]
mod tests {
    use super::*;
    use headcount_base::NodeId;
    use headcount_replication::Post;

    #[test]
    fn posts_are_due_when_their_batch_ends_unless_another_thread_has_any() {
        let (view, peer) = (SingleServerView::default(), NodeId::new(2));
        let member = Member::new(peer, 1, Default::default(), Default::default());
        view.state.lock().members.insert(peer, member);
        let post = || {
            let post = Post { is_sharded: false, channel: b"room", payload: b"hello" };
            assert_eq!(view.with_member(peer, |member| member.post(post)), Some(true));
        };
        let is_due = || !view.take_frames(peer, 1).is_empty();

        let batch = view.begin_batch();
        post();
        assert!(!is_due());
        std::thread::scope(|scope| drop(scope.spawn(post)));
        assert!(is_due());
        post();
        drop(batch);
        assert!(is_due());
        post();
        assert!(is_due());
    }
}
