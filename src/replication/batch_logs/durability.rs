//! What a node may do only once its records are durable (R7).

use super::BatchLogs;
use crate::identity::ReplicaIdentity;
use crate::journal::{Journal, ReplicaState};
use headcount_base::{NodeId, UnixMs, is_planted};

impl BatchLogs {
    /// Begins to record everything in the journal, from which the disk thread takes record groups.
    pub fn keep_journal(&mut self) {
        self.journal.get_or_insert_default();
    }

    /// Stops logging the states of keys. Call this right after taking a record group.
    pub fn suspend_journal(&mut self, at_ms: UnixMs) {
        self.journal.iter_mut().for_each(|journal| journal.suspend(at_ms));
    }

    /// Records that the log is complete from here on. Call this at every start with a log, because
    /// an earlier boot may have suspended the journal, even before it recorded any state.
    pub fn resume_journal(&mut self) {
        self.journal.iter_mut().for_each(Journal::resume);
    }

    /// Reports that the state described by `replica_state` is durable.
    pub fn persisted(&mut self, replica_state: &ReplicaState) {
        self.versions.persisted(replica_state.holds.clone());
    }

    /// Whether so many records wait for the disk that the node must not receive more.
    pub fn is_under_back_pressure(&self) -> bool {
        self.journal.as_ref().is_some_and(Journal::is_full)
    }

    /// Size of the records that wait to be written to disk.
    pub fn journal_bytes(&self) -> usize {
        self.journal.as_ref().map_or(0, Journal::bytes)
    }

    /// Whether the journal is complete, so that a restart would recover every logged write.
    pub fn logs_all(&self) -> bool {
        self.journal.as_ref().is_some_and(Journal::is_whole)
    }

    /// The last drain whose records are on disk. It is `u64::MAX` on a node that keeps nothing on
    /// disk, so that nothing waits for the disk there.
    pub(crate) fn stored_drain(&self) -> u64 {
        if self.journal.is_some() { self.progress.logged() } else { u64::MAX }
    }

    /// Whether a peer or a hand-over of slots waits for records that are not on disk yet.
    pub(crate) fn is_sync_awaited(&self) -> bool {
        let of_peers = self.journal.as_ref().map_or(0, |journal| journal.awaited_drain);
        of_peers.max(self.hand_over_drain) > self.stored_drain()
    }

    /// Has the disk thread sync all that this node has now, whatever `appendfsync` says.
    pub(crate) fn sync(&mut self) {
        self.journal.iter_mut().for_each(|it| it.awaited_drain = self.progress.ticket());
    }

    /// Asks the disk thread to make all that this node has now durable. A node without a complete
    /// log takes a snapshot for that.
    pub(crate) fn persist_all(&mut self) {
        self.sync();
        self.journal.iter_mut().for_each(|it| it.awaits_snapshot = !it.is_whole());
    }

    /// Returns the last batch that may be sent to peers now. With `appendfsync always` a batch has
    /// to be on disk first. Otherwise a crash could lose a write that a peer already has, and the
    /// client's retry would take effect twice.
    pub(crate) fn last_sendable(&self, identity: &ReplicaIdentity) -> u64 {
        let waits = identity.settings().syncs_before_sending && !is_planted!(SentBeforeDurable);
        let journal = self.journal.as_ref().filter(|_| waits);
        journal.map_or(u64::MAX, |journal| journal.last_sendable(identity.replica()))
    }

    /// Whether the log durably names a peer as a member. Until it does, this node must send nothing
    /// to the peer, because after a crash it would not ask that peer which batches it has.
    pub(crate) fn may_send_to(&self, node: NodeId) -> bool {
        self.journal.as_ref().is_none_or(|journal| journal.is_known(node))
    }

    /// Whether the log durably says that this node's current epoch is open.
    pub(crate) fn is_announced(&self, identity: &ReplicaIdentity) -> bool {
        let (me, incarnation) = (identity.replica(), identity.settings().incarnation);
        self.journal.as_ref().is_none_or(|journal| journal.is_announced(me, incarnation))
    }

    /// The absent members of the fences that the log has. If such a fence has ended since, a crash
    /// would bring it back, so no data may be exchanged with these members.
    pub(crate) fn absent_in_logged_fences(&self) -> impl Iterator<Item = NodeId> {
        self.journal.iter().flat_map(Journal::absent_in_logged_fences)
    }
}
