//! This node's identity: its settings, its boot id, and the epoch in which it writes.
//!
//! Rule R1: a node counts in an epoch only if it has everything that any other node has of it. So a
//! node that starts with data on disk chooses an epoch for which that is known ([`Epochs`]). Its
//! disk may be an old copy, though, so the node first asks the members, and those that have met a
//! later boot refuse it. If they do not all answer in time, it writes in a fresh epoch.
//!
//! A node that is given no peer takes a fresh epoch, too, because its directory may be a copy from
//! before other nodes dialled it. With 16 epochs a node relies on its disk instead. Otherwise a
//! node that restarts again and again while a member is down would collect more and more epochs.

mod epochs;

use super::caller::Now;
use super::settings::ReplicationSettings;
use super::wire::{BootId, ClientAddress, Greeting, Lineage, ViewEntry};
use headcount_base::{MonoMs, NodeId, Replica, is_planted};

pub(crate) use epochs::Epochs;

/// How long a starting node waits for all members to admit it.
const ANSWERED_WITHIN_MS: u64 = 1_000;
/// With more epochs than this, a node takes no fresh one and trusts that its disk is not an old
/// copy. Otherwise a node that keeps restarting while a member is down would accumulate epochs
/// without bound.
const EPOCHS_MAX: usize = 16;

/// The identity of this node.
pub struct ReplicaIdentity {
    settings: ReplicationSettings,
    boot_id: BootId,
    /// The epochs of this node's current incarnation.
    epochs: Epochs,
    proposal: Option<EpochProposal>,
    /// Number of record groups that this incarnation had logged when the boot began.
    record_groups_at_start: u64,
    /// Number of greetings, one for each connection that was dialled.
    connection_count: u64,
}

/// A closed epoch that this node is about to write in again, unless a member has met a later boot.
#[derive(Clone, Copy, Debug)]
struct EpochProposal {
    /// The epoch to write in instead if the members do not answer in time.
    fresh: u32,
    until_ms: MonoMs,
}

/// The outcome of a proposal to reuse an epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Decision {
    /// The members have not all answered yet.
    Pending,
    /// The node writes in the proposed epoch.
    Accepted,
    /// The node has to write in a fresh epoch.
    Expired,
}

impl ReplicaIdentity {
    /// Creates the identity of a node that starts without data. `nonce` is the random part of its
    /// boot id.
    pub(crate) fn new(settings: ReplicationSettings, nonce: u64) -> ReplicaIdentity {
        let boot_id = BootId { start: 1, nonce };
        ReplicaIdentity {
            boot_id,
            epochs: Epochs::begin(settings.epoch, !settings.is_alone(), boot_id.start),
            proposal: None,
            record_groups_at_start: 0,
            connection_count: 0,
            settings,
        }
    }

    pub(crate) fn settings(&self) -> &ReplicationSettings {
        &self.settings
    }

    /// Applies a changed configuration, except for the node id, epoch and incarnation.
    pub(crate) fn configure(&mut self, settings: ReplicationSettings) {
        let ReplicationSettings { node, epoch, incarnation, .. } = self.settings;
        self.settings = ReplicationSettings { node, epoch, incarnation, ..settings };
    }

    /// Sets whether the node's state survives a crash from now on.
    pub(crate) fn set_survives(&mut self, survives: bool) {
        self.settings.survives = survives;
    }

    /// The replica as which this node writes.
    pub fn replica(&self) -> Replica {
        self.settings.node.in_epoch(self.settings.epoch)
    }

    /// The replica id under which the store has to write. While the members are asked whether an
    /// epoch may be reused, this has the fresh epoch, and the node writes nothing.
    pub fn writes_as(&self) -> Replica {
        let fresh = self.proposal.map(|proposal| proposal.fresh);
        Replica { epoch: fresh.unwrap_or(self.settings.epoch), ..self.replica() }
    }

    pub(crate) fn boot_id(&self) -> BootId {
        self.boot_id
    }

    /// Number of record groups that this incarnation had logged when the boot began.
    pub(crate) fn record_groups_at_start(&self) -> u64 {
        self.record_groups_at_start
    }

    /// This node's entry in the membership view.
    pub(crate) fn entry(&self) -> ViewEntry {
        let ReplicationSettings { node, incarnation, address, .. } = &self.settings;
        ViewEntry { boot_id: self.boot_id, ..ViewEntry::member(*node, *incarnation, address) }
    }

    /// The greeting for the handshake of the next connection. `met` has the members.
    pub(crate) fn greeting(
        &mut self,
        clients: ClientAddress,
        met: Vec<(NodeId, u64)>,
        lineage: Lineage,
    ) -> Greeting {
        self.connection_count += 1;
        let ReplicationSettings { node, epoch, incarnation, databases, .. } = self.settings;
        Greeting {
            node,
            epoch,
            epochs: Vec::new(),
            incarnation,
            boot_id: self.boot_id,
            kept: self.record_groups_at_start,
            is_outdated: false,
            address: self.settings.address.clone(),
            clients,
            connection_number: self.connection_count,
            databases,
            met,
            lineage: Some(lineage),
        }
    }

    /// Takes over the number of connections from the identity that this one replaces.
    pub(crate) fn continue_count(&mut self, before: &ReplicaIdentity) {
        self.connection_count = before.connection_count;
    }
}

/// The choice of the epoch.
impl ReplicaIdentity {
    pub(crate) fn epochs(&self) -> &Epochs {
        &self.epochs
    }

    /// Continues an incarnation that has written in `epochs` and logged this many `record_groups`.
    /// `is_stale` means that some of its latest writes are lost, and `has_met` that it has members
    /// to ask. The epoch in the settings must be a fresh one.
    pub(crate) fn restart(
        &mut self,
        epochs: Epochs,
        record_groups: u64,
        is_stale: bool,
        has_met: bool,
        now: Now,
    ) {
        self.epochs = epochs.started_again(has_met && !self.settings.is_alone());
        if is_stale {
            // Peers and backups may have more of the open epochs than this node will ever know.
            self.epochs.abandon_open();
        }
        (self.boot_id.start, self.record_groups_at_start) = (self.epochs.starts, record_groups);
        if is_planted!(EpochNotHeard) {
            self.epochs.close_all();
        }
        let fresh = self.settings.epoch;
        let known = self.reusable_epoch(has_met);
        self.settings.epoch = known.unwrap_or(fresh);
        if known.is_some() && has_met && !self.settings.is_alone() {
            self.epochs.take(fresh, true);
            self.proposal =
                Some(EpochProposal { fresh, until_ms: now.mono_ms + ANSWERED_WITHIN_MS });
        }
        self.epochs.take(self.settings.epoch, !self.settings.is_alone());
    }

    /// Returns an epoch of an earlier boot that this boot may write in, or ask the members about.
    fn reusable_epoch(&self, has_met: bool) -> Option<u32> {
        let is_alone = self.settings.is_alone();
        // Without members, nobody can be asked whether the directory is an old copy.
        match has_met && !is_alone || self.epochs.count() >= EPOCHS_MAX {
            true => self.epochs.unheard().or_else(|| self.epochs.closed()),
            false => self.epochs.unheard().filter(|_| is_alone),
        }
    }

    /// Whether the node is still asking the members if it may reuse its epoch. It writes nothing
    /// meanwhile.
    pub(crate) fn is_asking(&self) -> bool {
        self.proposal.is_some()
    }

    /// Decides whether to write in the proposed epoch. `is_agreed` means that every member has
    /// admitted this node, and that the node has all that any of them has of the epoch.
    pub(crate) fn decide(&mut self, is_agreed: bool, now: Now) -> Decision {
        let Some(proposal) = self.proposal else { return Decision::Pending };
        if !is_agreed && now.mono_ms < proposal.until_ms {
            return Decision::Pending;
        }
        if !is_agreed && self.epochs.count() <= EPOCHS_MAX {
            return Decision::Expired;
        }
        self.proposal = None;
        self.epochs.drop(proposal.fresh);
        Decision::Accepted
    }

    /// Gives up the proposed epoch, in which this boot has written nothing, and switches to the
    /// fresh one. `has_all` says whether this node has all that any member has of the proposed
    /// epoch. Returns false if no epoch was proposed.
    pub(crate) fn write_fresh(&mut self, has_all: bool) -> bool {
        let Some(proposal) = self.proposal.take() else { return false };
        self.epochs.set_open(self.settings.epoch, !has_all);
        self.settings.epoch = proposal.fresh;
        self.epochs.take(proposal.fresh, true);
        true
    }

    /// The batch logs that this incarnation has written in earlier boots. The list is empty while
    /// the current epoch is not decided.
    pub(crate) fn earlier_batch_logs(&self) -> Vec<Replica> {
        if self.proposal.is_some() {
            return Vec::new();
        }
        let Replica { node, epoch } = self.replica();
        self.epochs.others_than(epoch).map(|epoch| Replica { node, epoch }).collect()
    }

    /// Reviews an epoch of an earlier boot; see [`Epochs::review`].
    pub(crate) fn review_epoch(&mut self, epoch: u32, has_all: bool, all_have: bool) {
        self.epochs.review(epoch, has_all, all_have);
    }

    /// Opens or closes the current epoch: while it is open, others may have more of it than this
    /// node would have after a crash.
    pub(crate) fn set_open(&mut self, is_open: bool) {
        self.epochs.set_open(self.settings.epoch, is_open);
    }

    /// Whether others may have more of the current epoch than this node would have after a crash.
    pub(crate) fn is_open(&self) -> bool {
        self.epochs.is_open(self.settings.epoch)
    }

    /// Abandons an epoch of an earlier boot, so that its counts can be folded.
    pub(crate) fn abandon_epoch(&mut self, epoch: u32) {
        self.epochs.abandon(epoch);
    }

    /// Closes the current epoch at a clean stop, unless the node doubts its own disk.
    pub(crate) fn close_epoch(&mut self) {
        if self.proposal.is_none() {
            self.epochs.close_current();
        }
    }

    /// Abandons the open epochs, because a node that has more of them may never be asked.
    pub(crate) fn abandon_open_epochs(&mut self) {
        self.epochs.abandon_open();
    }

    /// Continues as a new incarnation that is at least `latest`, and writes as `replica`.
    pub(crate) fn renew(&mut self, replica: Replica, latest: u64) {
        (self.settings.node, self.settings.epoch) = (replica.node_id(), replica.epoch);
        self.settings.incarnation = (self.settings.incarnation + 1).max(latest);
        self.epochs = Epochs::begin(replica.epoch, !self.settings.is_alone(), self.epochs.starts);
        self.proposal = None;
    }
}
