//! What this node has of all batch logs: its own batches, the versions of everybody's, and the
//! journal that takes them to the disk.
//!
//! Drained writes are in no version vector until their batch is closed, just like undrained ones.
//! But they no longer follow the store: they lack what is merged or dropped later. So the open
//! batch is closed before a version report (R2), before a record group, before another batch, and
//! before the keys that other groups get are chosen again.

mod atomic_writes;
mod confirmed;
mod drains;
mod durability;
mod received;

use crate::anti_entropy::RecentMerges;
use crate::identity::ReplicaIdentity;
use crate::journal::{Journal, ReplicaState};
use crate::members::MembershipView;
use crate::outbound::Outbound;
use crate::peers::PeerTable;
use crate::progress::DrainProgress;
use crate::tombstones::CollectorStep;
use crate::versions::{VersionReports, Versions};
use crate::wire::{VersionVector, vector};
use headcount_base::{Replica, UnixMs};
use std::sync::Arc;

/// The batches that this node has written and received, in memory and on their way to the disk.
#[derive(Default)]
pub struct BatchLogs {
    pub(crate) outbound: Outbound,
    pub(crate) versions: Versions,
    /// Records for the disk; `None` on a node that keeps nothing on disk.
    pub(crate) journal: Option<Journal>,
    /// Which writes peers and disk have confirmed. Other threads read it without the engine's lock.
    pub(crate) progress: Arc<DrainProgress>,
    pub(crate) recent_merges: RecentMerges,
    /// The drain that has to be on disk before this node lets a hand-over of slots end. A restart
    /// would otherwise bring back a slot map by which the old group serves.
    pub(crate) hand_over_drain: u64,
    /// Whether a payload of DUMP says that the next batch has all writes of the running script.
    is_next_batch_named: bool,
}

/// The writer of this node's batches, and their readers.
#[derive(Clone, Copy)]
pub(crate) struct Cluster<'a> {
    pub(crate) identity: &'a ReplicaIdentity,
    pub(crate) view: &'a MembershipView,
    pub(crate) peers: &'a PeerTable,
}

impl<'a> Cluster<'a> {
    /// Borrows the members' version reports, together with this node's own `versions`.
    pub(crate) fn reports(self, versions: &'a Versions) -> VersionReports<'a> {
        let Cluster { identity, view, peers } = self;
        VersionReports { identity, versions, view, peers }
    }
}

/// A change of the [`BatchLogs`] that a part of the engine asks for.
#[derive(Debug)]
pub(crate) enum LogEffect {
    /// Sends a node that joins later none of the batches so far (R4).
    WithholdBatches,
    /// Makes all that this node has now durable.
    PersistAll,
    /// Takes back what the journal has recorded as causally stable.
    WithdrawStable,
    /// Records a step of the garbage collector, and its time.
    Collected(CollectorStep, UnixMs),
    /// Counts a batch log that has ended as held up to this batch.
    CloseGap(Replica, u64),
    /// Forgets where the connections of all writers but these have stopped.
    DiscardInboundBesides(Vec<Replica>),
}

impl BatchLogs {
    /// Continues with the versions that an earlier boot has stored.
    pub(crate) fn restore(&mut self, state: &ReplicaState) {
        self.versions =
            Versions::restored(state.holds.clone(), state.may.clone(), state.inbound.clone());
        self.recent_merges.note_unlisted(self.versions.may());
    }

    /// Forgets all batches, because the store has been emptied.
    pub(crate) fn start_from_scratch(&mut self) {
        self.progress.note_given_up();
        self.outbound.restart(0);
        (self.versions, self.recent_merges) = Default::default();
    }

    /// Continues the batch log of `me` after the last batch of an earlier boot in the same epoch.
    pub(crate) fn continue_as(&mut self, me: Replica) {
        self.outbound.restart(self.versions.last_of(me));
    }

    /// The number of this node's last closed batch.
    pub fn last_batch(&self) -> u64 {
        self.outbound.batch_log().last()
    }

    /// Returns an upper bound of the store's state that also covers undrained writes. Those of the
    /// running script will all be in the next batch, which waits for the script's end.
    pub(crate) fn name_next_batch(&mut self, me: Replica) -> VersionVector {
        let mut may = self.versions.may().clone();
        vector::raise(&mut may, me, self.last_batch() + 1);
        self.is_next_batch_named = true;
        may
    }

    pub(crate) fn apply(&mut self, effect: LogEffect) {
        match effect {
            LogEffect::WithholdBatches => self.outbound.note_sent(self.last_batch()),
            LogEffect::PersistAll => self.persist_all(),
            LogEffect::WithdrawStable => self.journal.iter_mut().for_each(Journal::withdraw_stable),
            LogEffect::Collected(step, at_ms) => {
                self.journal.iter_mut().for_each(|journal| journal.collected(&step, at_ms));
            }
            LogEffect::CloseGap(batch_log, upto) => self.versions.close_gap(batch_log, upto),
            LogEffect::DiscardInboundBesides(current) => {
                self.versions.discard_inbound_besides(&current);
            }
        }
    }
}
