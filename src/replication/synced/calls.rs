//! The calls of SYNCED that wait. Serving threads use this without the engine's lock.

use headcount_base::NodeId;
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::SeqCst;

/// The calls on one node, which are numbered from 1.
#[derive(Debug, Default)]
pub struct SyncedCalls {
    last: AtomicU64,
    /// Number of calls that have not ended.
    open: AtomicU64,
    /// Number of those that [need all writers](SyncedCalls::begin_for_all_writers).
    open_for_all_writers: AtomicU64,
    /// The calls up to this one may run.
    passed: AtomicU64,
    /// The calls up to this one were considered at the last tick.
    seen: AtomicU64,
    /// The nodes that calls waited for at the last tick, each with the last call that did not.
    missing: Mutex<Vec<(u64, MissingNode)>>,
}

/// A node of which writes may be missing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MissingNode {
    pub node: NodeId,
    pub address: String,
    pub lack: Lack,
    /// The age of the oldest write that may be missing.
    pub age_ms: u64,
}

/// Why writes of a node may be missing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lack {
    Disconnected,
    /// The node is loading its data, or has yet to merge its writes from before it was removed.
    Loading,
    Unanswered,
    /// The node's answer names other members, or another slot map.
    OtherView,
    /// The node has answered, and its writes are on their way.
    Unfetched,
    /// The node is this one, which has started without data and has reached none of its seeds.
    Unmet,
}

/// One call. It stops waiting when it is dropped.
#[derive(Debug)]
pub struct SyncedCall {
    calls: Arc<SyncedCalls>,
    number: u64,
    needs_all_writers: bool,
}

impl SyncedCalls {
    /// Begins a call. The caller has to make a tick due.
    pub fn begin(self: &Arc<Self>) -> SyncedCall {
        self.open.fetch_add(1, SeqCst);
        let number = self.last.fetch_add(1, SeqCst) + 1;
        SyncedCall { calls: self.clone(), number, needs_all_writers: false }
    }

    /// Begins a call that fetches all that a peer has, and not only that peer's own writes. A call
    /// that does not wait for every member needs that.
    pub fn begin_for_all_writers(self: &Arc<Self>) -> SyncedCall {
        self.open_for_all_writers.fetch_add(1, SeqCst);
        let mut call = self.begin();
        call.needs_all_writers = true;
        call
    }

    pub(crate) fn needs_all_writers(&self) -> bool {
        self.open_for_all_writers.load(SeqCst) > 0
    }

    /// The number of the last call, if any call waits.
    pub(crate) fn awaited(&self) -> Option<u64> {
        let last = (self.open.load(SeqCst) > 0).then(|| self.last.load(SeqCst))?;
        (last > self.passed.load(SeqCst)).then_some(last)
    }

    /// Lets the calls up to `last` run, except for those that wait for a `missing` node.
    pub(crate) fn publish(&self, last: u64, missing: Vec<(u64, MissingNode)>) {
        let passed = missing.iter().map(|(passed, _)| *passed).fold(last, u64::min);
        self.passed.fetch_max(passed, SeqCst);
        *self.missing.lock() = missing;
        self.seen.fetch_max(last, SeqCst);
    }
}

impl SyncedCall {
    /// Whether this node has every write that was acknowledged before the call began.
    pub fn is_passed(&self) -> bool {
        self.calls.passed.load(SeqCst) >= self.number
    }

    /// Whether the engine has seen the call, so that [`SyncedCall::missing`] is complete.
    pub fn is_seen(&self) -> bool {
        self.calls.seen.load(SeqCst) >= self.number
    }

    /// The nodes that the call waits for. There may be none if the engine has not seen the call.
    pub fn missing(&self) -> Vec<MissingNode> {
        let missing = self.calls.missing.lock();
        let awaited = missing.iter().filter(|(passed, _)| *passed < self.number);
        awaited.map(|(_, node)| node.clone()).collect()
    }
}

impl Drop for SyncedCall {
    fn drop(&mut self) {
        self.calls.open.fetch_sub(1, SeqCst);
        self.calls.open_for_all_writers.fetch_sub(u64::from(self.needs_all_writers), SeqCst);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_call_waits_only_for_nodes_that_have_not_answered_since_it_began() {
        let calls = Arc::<SyncedCalls>::default();
        let (first, second) = (calls.begin(), calls.begin());
        let slow = MissingNode {
            node: NodeId::new(7),
            address: "a".into(),
            lack: Lack::Unanswered,
            age_ms: 5,
        };
        calls.publish(2, vec![(1, slow.clone())]);
        assert_eq!((first.is_passed(), first.missing()), (true, vec![]));
        assert_eq!((second.is_passed(), second.missing()), (false, vec![slow]));
        assert_eq!(calls.awaited(), Some(2));
        drop((first, second));
        assert_eq!(calls.awaited(), None);
    }
}
