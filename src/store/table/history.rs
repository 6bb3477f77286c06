//! The history policy: what a node remembers of its changes. That depends on who has to learn of
//! them, and there are four regimes:
//!
//! | who learns of changes | a deletion leaves | beyond that |
//! |---|---|---|
//! | nobody | nothing | |
//! | the log; no other node has the data | the name, for the log | dirty keys are tracked |
//! | the log; other nodes may have the data | a tombstone | bits and registers merge one by one |
//! | the log and peers | a tombstone | digests are kept |
//!
//! The rest of the store never tests the regime. It asks [`HistoryPolicy`] the question whose
//! answer it needs. The questions are on the path of every request, so they are always inlined.

use super::keyspace::Keyspace;
use headcount_crdt::{GcCycle, Tombstones};
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicU64};

/// How long deletions leave tombstones after a state from a backup was merged. The rest of that
/// backup could otherwise bring back what is deleted meanwhile.
pub const MERGING_MS: u64 = 10_000;

/// The bits of a regime.
const LOG: u8 = 1;
const PEERS: u8 = 2;
const UNSHARED: u8 = 4;

/// Who has to learn of a node's changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum ChangeHistory {
    /// Nobody: the node has neither a log nor peers.
    None = 0,
    /// The log. Other nodes are assumed to have the data until [`Keyspace::note_unshared`].
    Logged = LOG,
    /// Peers, and the log if there is one.
    Replicated = LOG | PEERS,
}

/// Answers what the store has to do in the node's regime.
#[derive(Debug)]
pub(crate) struct HistoryPolicy {
    regime: AtomicU8,
    /// When a state from a backup was last merged (Unix milliseconds); 0 if none was.
    merged_backup_ms: AtomicU64,
    has_upgraded_peers: AtomicBool,
}

impl HistoryPolicy {
    pub(crate) fn new(history: ChangeHistory) -> HistoryPolicy {
        HistoryPolicy {
            regime: AtomicU8::new(history as u8),
            merged_backup_ms: AtomicU64::new(0),
            has_upgraded_peers: AtomicBool::new(false),
        }
    }

    /// Starts to track changes for a log. The caller holds all shards exclusively.
    pub(crate) fn start_logging(&self) {
        self.regime.fetch_or(LOG, Relaxed);
    }

    /// Makes deletions leave tombstones for the next [`MERGING_MS`].
    pub(crate) fn note_merged_backup(&self, now_ms: u64) {
        self.merged_backup_ms.store(now_ms, Relaxed);
    }

    /// Whether changed and removed keys have to be recorded for the next drain.
    #[inline(always)]
    pub(crate) fn tracks_changes(&self) -> bool {
        self.regime.load(Relaxed) & LOG != 0
    }

    /// Whether a deleted or expired key may stay in the table, invisible, for its tombstones.
    #[inline(always)]
    pub(crate) fn keeps_invisible_entries(&self) -> bool {
        self.tracks_changes()
    }

    /// Whether the node has peers, or may get some without a restart.
    #[inline(always)]
    pub(crate) fn has_peers(&self) -> bool {
        self.regime.load(Relaxed) & PEERS != 0
    }

    /// Whether keys have fingerprints and hash slots have digests, which anti-entropy compares.
    #[inline(always)]
    pub(crate) fn keeps_digests(&self) -> bool {
        self.has_peers()
    }

    /// Whether the node has peers, and all of them know what release 0.6.0 sends: short periods of
    /// ONCE, wide overlay cells and patches.
    #[inline(always)]
    pub(crate) fn has_upgraded_peers(&self) -> bool {
        self.has_upgraded_peers.load(Relaxed)
    }

    /// Whether a drain may report only the changed ranges of a long string.
    #[inline(always)]
    pub(crate) fn drains_patches(&self) -> bool {
        !self.has_peers() || self.has_upgraded_peers()
    }

    /// Whether merged and loaded lists take the chunked form, which has no room for tombstones.
    #[inline(always)]
    pub(crate) fn chunks_lists(&self) -> bool {
        !self.has_peers()
    }

    /// Whether bits and HyperLogLog registers are stored as overlay cells, which merge one by one,
    /// because other nodes may have the data.
    pub(crate) fn merges_overlay_cells(&self) -> bool {
        self.tracks_changes() && self.regime.load(Relaxed) != LOG | UNSHARED
    }

    /// Whether a deletion leaves no tombstone, and the log records the deleted name instead.
    #[inline(always)]
    pub(crate) fn logs_deletions_by_name(&self, now_ms: u64) -> bool {
        let merged_ms = self.merged_backup_ms.load(Relaxed);
        self.regime.load(Relaxed) == LOG | UNSHARED
            && (merged_ms == 0 || now_ms >= merged_ms.saturating_add(MERGING_MS))
    }

    /// Whether a deletion may remove the whole entry, because nobody needs a tombstone.
    #[inline(always)]
    pub(crate) fn deletes_without_tombstones(&self, now_ms: u64) -> bool {
        !self.tracks_changes() || self.logs_deletions_by_name(now_ms)
    }

    /// Whether eviction removes the whole entry and the log records its name, even if other nodes
    /// may have the key. A tombstone would take the memory that eviction has to free.
    pub(crate) fn logs_evictions_by_name(&self) -> bool {
        self.tracks_changes() && !self.has_peers()
    }

    /// Whether a command on several keys takes the multi-key lock. A write does, so that one drain
    /// takes all of it. With peers a read does too, so that it never sees half of a merged batch.
    #[inline(always)]
    pub(crate) fn takes_multi_key_lock(&self, is_write: bool) -> bool {
        self.has_peers() || is_write && self.tracks_changes()
    }
}

impl Keyspace {
    /// Whether the node has peers, or may get some without a restart.
    #[inline(always)]
    pub fn has_peers(&self) -> bool {
        self.history.has_peers()
    }

    /// Tells the store whether all other members run release 0.6.0 or a later one.
    pub fn set_upgraded_peers(&self, are_upgraded: bool) {
        if self.history.has_upgraded_peers() != are_upgraded {
            self.history.has_upgraded_peers.store(are_upgraded, Relaxed);
        }
    }

    /// Records that no other node has any of this node's data, so that deletions need no
    /// tombstones. Has no effect on a node that may get peers.
    pub fn note_unshared(&self) {
        self.history.regime.fetch_or(UNSHARED, Relaxed);
    }

    /// Whether a write keeps what it deletes as tombstones, and in which GC cycle.
    pub(crate) fn tombstones(&self) -> Tombstones {
        match self.history.tracks_changes() {
            true => Tombstones::Keep(self.gc_cycle()),
            false => Tombstones::Drop,
        }
    }

    pub fn gc_cycle(&self) -> GcCycle {
        self.gc.cycle()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use headcount_base::Replica;

    /// Returns whether changes are tracked, deletions are logged by name, and overlay cells merge.
    fn answers(keyspace: &Keyspace, now_ms: u64) -> [bool; 3] {
        let policy = &keyspace.history;
        let by_name = policy.logs_deletions_by_name(now_ms);
        [policy.tracks_changes(), by_name, policy.merges_overlay_cells()]
    }

    #[test]
    fn only_a_log_without_peers_gains_from_unshared_data() {
        for (history, shared, unshared) in [
            (ChangeHistory::None, [false; 3], [false; 3]),
            (ChangeHistory::Logged, [true, false, true], [true, true, false]),
            (ChangeHistory::Replicated, [true, false, true], [true, false, true]),
        ] {
            let keyspace = Keyspace::new(1, Replica::default(), history, 1);
            assert_eq!(answers(&keyspace, 1), shared, "{history:?}");
            keyspace.note_unshared();
            assert_eq!(answers(&keyspace, 1), unshared, "{history:?}");
        }
    }

    #[test]
    fn deletions_leave_tombstones_while_a_backup_is_merged() {
        let keyspace = Keyspace::new(1, Replica::default(), ChangeHistory::None, 1);
        keyspace.note_unshared();
        keyspace.history.start_logging();
        keyspace.history.note_merged_backup(5);
        assert_eq!(answers(&keyspace, 4 + MERGING_MS), [true, false, false]);
        assert_eq!(answers(&keyspace, 5 + MERGING_MS), [true, true, false]);
    }
}
