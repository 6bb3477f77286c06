//! Who has to learn of a node's changes, and so what it remembers of them.

use super::keyspace::Keyspace;
use headcount_crdt::{GcEpoch, Tombstones};
use std::sync::atomic::Ordering;

/// The history that a node keeps of its keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum ChangeHistory {
    /// None: nobody has to learn of changes, so deleted data leaves no trace.
    None,
    /// For the log: which keys have changed, and tombstones if other nodes may have the data.
    Logged,
    /// For peers as well: tombstones, digests by which nodes find their differences, and what this
    /// node had counted before each change.
    Replicated,
}

const NONE: u8 = ChangeHistory::None as u8;
const LOGGED: u8 = ChangeHistory::Logged as u8;

impl Keyspace {
    /// The history that this node keeps.
    pub fn history(&self) -> ChangeHistory {
        match self.history.load(Ordering::Relaxed) {
            NONE => ChangeHistory::None,
            LOGGED => ChangeHistory::Logged,
            _ => ChangeHistory::Replicated,
        }
    }

    /// Whether the log or peers have to learn of changes and deletions.
    #[inline]
    pub(crate) fn keeps_history(&self) -> bool {
        self.history.load(Ordering::Relaxed) != NONE
    }

    /// Whether there are, or may be, peers.
    #[inline]
    pub fn has_peers(&self) -> bool {
        self.history.load(Ordering::Relaxed) > LOGGED
    }

    /// Keeps a history for the log from now on, on a node that had none. The caller holds all
    /// shards exclusively.
    pub(crate) fn begin_history(&self) {
        self.history.store(LOGGED, Ordering::Relaxed);
    }

    /// What a write does with the data that it deletes.
    pub(crate) fn tombstones(&self) -> Tombstones {
        match self.keeps_history() {
            true => Tombstones::Keep(self.gc_epoch()),
            false => Tombstones::Drop,
        }
    }

    pub(crate) fn gc_epoch(&self) -> GcEpoch {
        GcEpoch(self.gc_epoch.load(Ordering::SeqCst))
    }
}
