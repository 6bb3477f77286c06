//! This node's own batches, its version vectors, and the journal that takes both to the disk.
//!
//! A *batch log* is the numbered sequence of the batches of one replica. Two version vectors say
//! how much this node has of each batch log. `holds` names the batches that it certainly has.
//! `may`, the *upper bound*, names the last batch of which it may have anything.
//!
//! A *drain* copies the changed keys from the store into the *open batch*. No version vector covers
//! these writes until that batch is closed. The copies also miss whatever the store merges or drops
//! after the drain. So the open batch is closed before each of these:
//!
//! - A version report is sent (R2).
//! - A record group goes to the disk.
//! - Another batch is appended.
//! - The slot map changes, which decides the keys that other groups get.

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
    /// The drain that has to be on disk before this node lets a hand-over of slots end. Otherwise a
    /// restart could bring back the earlier slot map, in which the old group still serves the
    /// slots.
    pub(crate) hand_over_drain: u64,
    /// Whether a running script has called DUMP, whose payload promises that the next batch has all
    /// writes of the script. If so, nothing is drained until the script has ended.
    is_next_batch_named: bool,
}

/// This node's identity, its membership view and its peers: who writes this node's batches, and who
/// receives them.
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
    /// Keeps all batches so far from the nodes that join later. Those fetch states instead (R4).
    WithholdBatches,
    /// Makes all that this node has now durable.
    PersistAll,
    /// Withdraws the journal's claims that expired key generations are causally stable.
    WithdrawStable,
    /// Records a step of the garbage collector, and its time.
    Collected(CollectorStep, UnixMs),
    /// Raises `holds` of an ended batch log to this batch, past a gap that no member can fill.
    CloseGap(Replica, u64),
    /// Discards the record of which batches have arrived, for all writers except these.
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

    /// Returns this node's upper bound (`may`), raised to its next batch so that it also covers
    /// undrained writes. That batch is put off until the running script has ended, so it will have
    /// all of the script's writes.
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
