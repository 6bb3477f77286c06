//! This node's version vectors. The section "Version vectors" of docs/design/replication.md
//! explains what each of them means, and what raises it.

mod ended_logs;
mod inbound;
mod reports;

pub(crate) use ended_logs::EndedBatchLogs;
pub(crate) use inbound::Inbound;
pub(crate) use reports::VersionReports;

use super::peers::KnownCommands;
use super::wire::{VersionVector, vector};
use headcount_base::{NodeId, Replica, is_planted};
use std::collections::BTreeMap;

/// Lower and upper bounds of what this node has of each batch log.
#[derive(Debug, Default)]
pub(crate) struct Versions {
    /// For each replica, the batch up to which this node has all batches in memory.
    holds: VersionVector,
    /// What this node would still have after a crash.
    durable: VersionVector,
    /// Upper bound of this node's state: it contains nothing of later batches of any batch log.
    may: VersionVector,
    inbound: BTreeMap<Replica, Inbound>,
    /// The batches whose multi-key commands other nodes have forwarded to this one.
    forwarded: VersionVector,
}

impl Versions {
    /// Creates the versions of a state that was read from disk, and so is durable.
    pub(crate) fn restored(
        holds: VersionVector,
        may: VersionVector,
        inbound: BTreeMap<Replica, Inbound>,
    ) -> Versions {
        Versions { durable: holds.clone(), holds, may, inbound, ..Versions::default() }
    }

    /// What this node has in memory.
    pub(crate) fn holds(&self) -> &VersionVector {
        &self.holds
    }

    /// The batch up to which this node has all of a batch log in memory.
    pub(crate) fn held(&self, batch_log: Replica) -> u64 {
        self.holds.get(&batch_log).copied().unwrap_or(0)
    }

    /// What this node may confirm: the durable batches if its state `survives` a crash, and
    /// otherwise those in memory.
    pub(crate) fn certain(&self, survives: bool) -> &VersionVector {
        if survives && !is_planted!(ReportedBeforeDurable) { &self.durable } else { &self.holds }
    }

    /// Upper bound of this node's state.
    pub(crate) fn may(&self) -> &VersionVector {
        &self.may
    }

    /// The last batch of a replica of which this node may have a part.
    pub(crate) fn last_of(&self, batch_log: Replica) -> u64 {
        self.may.get(&batch_log).max(self.holds.get(&batch_log)).copied().unwrap_or(0)
    }

    /// For each replica, the batches that have arrived from it.
    pub(crate) fn inbound(&self) -> &BTreeMap<Replica, Inbound> {
        &self.inbound
    }

    /// The last batch that was merged from a replica.
    pub(crate) fn delivered(&self, batch_log: Replica) -> u64 {
        self.inbound.get(&batch_log).map_or(0, Inbound::delivered)
    }

    fn commands_of(&self, batch_log: Replica) -> u64 {
        let forwarded = self.forwarded.get(&batch_log).copied().unwrap_or(0);
        self.held(batch_log).max(self.delivered(batch_log)).max(forwarded)
    }

    /// The batches of whose multi-key commands this node can give a peer all that it lacks.
    pub(crate) fn commands_to_give(&self) -> VersionVector {
        let mut upto = self.forwarded.clone();
        vector::join(&mut upto, self.holds());
        upto
    }

    pub(crate) fn note_commands(&mut self, forwarded: &VersionVector) {
        vector::join(&mut self.forwarded, forwarded);
    }

    /// Records that this node has added a batch to its own batch log.
    pub(crate) fn wrote(&mut self, me: Replica, seq: u64) {
        vector::raise(&mut self.holds, me, seq);
        vector::raise(&mut self.may, me, seq);
    }

    /// Whether this batch of a replica has not been merged before.
    pub(crate) fn is_new(&mut self, batch_log: Replica, seq: u64) -> bool {
        self.inbound.entry(batch_log).or_default().is_new(seq)
    }

    /// Whether this node has all batches that `node` has written, according to that node's version
    /// report. A report follows the batches that it covers, so any that are missing have left the
    /// sender's window and will not come.
    pub(crate) fn has_all_from(&self, node: NodeId, reported: &VersionVector) -> bool {
        reported
            .exceeding(&self.holds)
            .all(|(batch_log, seq)| batch_log.node_id() != node || seq == 0)
    }

    /// Records that a peer's batch is merged. `incomplete` means that a delta had a causal gap.
    /// Returns true if this node now lacks something of the batch log.
    pub(crate) fn received(&mut self, batch_log: Replica, seq: u64, incomplete: bool) -> bool {
        let inbound = self.inbound.entry(batch_log).or_default();
        let gap = inbound.merged(seq, incomplete);
        inbound.extend(&mut self.holds, batch_log);
        vector::raise(&mut self.may, batch_log, seq);
        gap
    }

    /// Records that a peer's batches from `first` to `last` have nothing for this node. Returns
    /// true if this node now lacks something of the batch log.
    pub(crate) fn skipped(&mut self, batch_log: Replica, first: u64, last: u64) -> bool {
        let inbound = self.inbound.entry(batch_log).or_default();
        let gap = inbound.skipped(first, last);
        inbound.extend(&mut self.holds, batch_log);
        vector::raise(&mut self.may, batch_log, last);
        gap
    }

    /// Raises the upper bound, before states that `may` covers enter the store.
    pub(crate) fn expect(&mut self, may: &VersionVector) {
        vector::join(&mut self.may, may);
    }

    /// Records that this node has everything that a peer held, which may have closed gaps.
    pub(crate) fn joined(&mut self, held: &VersionVector) {
        vector::join(&mut self.holds, held);
        for (batch_log, inbound) in &self.inbound {
            inbound.extend(&mut self.holds, *batch_log);
        }
    }

    /// Records that this node has all that is left of an ended batch log, whose last batch is
    /// `upto`.
    pub(crate) fn close_gap(&mut self, batch_log: Replica, upto: u64) {
        vector::raise(&mut self.holds, batch_log, upto);
    }

    /// Moves the entries of all but the `active` replicas to the histories of the vectors.
    pub(crate) fn settle(&mut self, active: &[Replica]) {
        self.holds.settle(active);
        for vector in [&mut self.may, &mut self.durable, &mut self.forwarded] {
            vector.settle(active);
            vector.share_history_of(&self.holds);
        }
    }

    /// Discards which batches have arrived from other than the `current` writers, if all are held.
    pub(crate) fn discard_inbound_besides(&mut self, current: &[Replica]) {
        let held = |batch_log: &Replica| self.holds.get(batch_log).copied().unwrap_or(0);
        self.inbound.retain(|it, inbound| current.contains(it) || inbound.delivered() > held(it));
    }

    /// Records what would survive a crash.
    pub(crate) fn persisted(&mut self, holds: VersionVector) {
        self.durable = holds;
    }
}

/// A command also counts as known if this node will get it only key by key.
impl KnownCommands for Versions {
    fn all(&self) -> VersionVector {
        self.may.keys().map(|batch_log| (*batch_log, self.commands_of(*batch_log))).collect()
    }

    fn lacked(&self, needs: &VersionVector) -> impl Iterator<Item = Replica> {
        needs.iter().filter(|(it, seq)| self.commands_of(**it) < **seq).map(|(it, _)| *it)
    }
}
