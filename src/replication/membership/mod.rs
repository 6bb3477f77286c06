//! Membership: who this node is, which nodes belong to its cluster, and whose data may merge.
//!
//! | file | decides |
//! |---|---|
//! | `members` | who joins the membership view, and who is removed from it |
//! | `greetings` | whether a node that connects may be a peer |
//! | `epochs` | in which epoch this node writes (R1) |
//! | `own_data` | when this node leaves, resets, or gives up data that is old (R8) |
//!
//! The other parts read the identity and the view as facts. This part owns both, so it gets the
//! peers and the batch logs as arguments.

mod epochs;
mod greetings;
mod members;
mod own_data;
#[cfg(test)]
mod tests;

pub(crate) use own_data::Restart;

use crate::admission::{Admission, Provenance};
use crate::batch_logs::{BatchLogs, Cluster};
use crate::caller::Now;
use crate::effects::Effects;
use crate::groups::SlotMap;
use crate::identity::ReplicaIdentity;
use crate::journal::ReplicaState;
use crate::members::{FailureDetector, MembershipView};
use crate::peers::PeerTable;
use crate::settings::ReplicationSettings;
use crate::status::{Health, Standoff};
use crate::versions::VersionReports;
use headcount_base::{MonoMs, NodeId, UnixMs};
use own_data::Departure;
use rand::RngExt;
use rand::rngs::SmallRng;

/// This node's identity, and what it knows of the members.
pub struct Membership {
    identity: ReplicaIdentity,
    view: MembershipView,
    detector: FailureDetector,
    admission: Admission,
    /// Set while this node is leaving the cluster, or giving up its data. It then dials nobody.
    departure: Option<Departure>,
}

impl Membership {
    /// Creates the membership of a node that knows no other one.
    pub(crate) fn new(settings: ReplicationSettings, rng: &mut SmallRng) -> Membership {
        let (detector_seed, boot_nonce) = (rng.random(), rng.random());
        let identity = ReplicaIdentity::new(settings, boot_nonce);
        Membership {
            view: MembershipView::new(identity.entry(), &identity.settings().group),
            detector: FailureDetector::new(identity.settings(), detector_seed),
            admission: Admission::new(Provenance::new(identity.settings().incarnation)),
            departure: None,
            identity,
        }
    }

    /// Continues with the members and the epochs that an earlier boot has stored.
    pub(crate) fn restore(&mut self, state: &ReplicaState, now: Now) -> Effects {
        let effects = self.admit(&state.view, now);
        let departures = &state.departures;
        self.view.merge_departures(&departures.electorate, &departures.displaced_minutes);
        self.view.merge_slot_map(&state.slot_map);
        self.view.restore_quorum(state.quorum.clone());
        self.admission.loaded = state.holds.clone();
        self.admission.provenance = match state.provenance.is_unknown() {
            true => Provenance::presumed(state.incarnation, &state.view),
            false => state.provenance.clone(),
        };
        let (is_stale, has_met) =
            (state.stale_since_ms.is_some(), self.view.others().next().is_some());
        self.identity.restart(state.epochs.clone(), state.record_groups, is_stale, has_met, now);
        effects
    }

    /// Takes over the count of connections from `before`, the membership that this node had until
    /// its data was loaded.
    pub(crate) fn succeed(&mut self, before: &Membership) {
        self.identity.continue_count(&before.identity);
    }

    /// Who this node is, and in which epoch it writes.
    pub fn identity(&self) -> &ReplicaIdentity {
        &self.identity
    }

    pub(crate) fn settings(&self) -> &ReplicationSettings {
        self.identity.settings()
    }

    pub(crate) fn view(&self) -> &MembershipView {
        &self.view
    }

    /// The slot map, which assigns key slots to groups.
    pub fn slot_map(&self) -> &SlotMap {
        self.view.slot_map()
    }

    /// Merges a slot map. Returns whether this node's map has changed.
    pub(crate) fn merge_slot_map(&mut self, slot_map: &SlotMap) -> bool {
        self.view.merge_slot_map(slot_map)
    }

    /// Applies a changed configuration. The node's id, epoch and incarnation stay as they are.
    pub(crate) fn configure(&mut self, settings: ReplicationSettings) {
        self.identity.configure(settings);
    }

    /// Records whether this node keeps its state on disk.
    pub(crate) fn set_survives(&mut self, survives: bool) {
        self.identity.set_survives(survives);
    }

    /// Whether no other node can have this node's data, so that the store needs no tombstones.
    pub(crate) fn has_no_peer_ever(&self) -> bool {
        self.settings().is_alone() && self.view.others().next().is_none()
    }

    /// Bundles this node's identity and view with its `peers`, as the methods of `BatchLogs` need
    /// them.
    pub(crate) fn cluster<'a>(&'a self, peers: &'a PeerTable) -> Cluster<'a> {
        Cluster { identity: &self.identity, view: &self.view, peers }
    }

    fn reports<'a>(&'a self, peers: &'a PeerTable, logs: &'a BatchLogs) -> VersionReports<'a> {
        self.cluster(peers).reports(&logs.versions)
    }

    /// When this part has to be advanced next (monotonic ms).
    pub(crate) fn deadline_ms(&self) -> MonoMs {
        match self.identity.is_asking() || self.departure.is_some() {
            true => MonoMs::ZERO,
            false => self.detector.deadline_ms(),
        }
    }

    /// What the failure detector thinks of a member.
    pub(crate) fn health_of(&self, node: NodeId) -> Health {
        self.detector.health(node).unwrap_or(Health::Down)
    }

    /// Where this node's data comes from, and what the members have confirmed of it (R8).
    pub(crate) fn provenance(&self) -> &Provenance {
        &self.admission.provenance
    }

    /// Whether this node's data lacks deletions whose tombstones another group has collected. Its
    /// own group has admitted it all the same.
    pub(crate) fn lacks_in_other_groups(&self) -> bool {
        self.admission.lacks_in_other_groups
    }

    /// Why this node stays out of the cluster, if it does.
    pub(crate) fn standoff(&self, now: Now) -> Option<&Standoff> {
        self.admission.standoff(now)
    }

    /// When this node has given up its keys because the cluster refused them; `None` if that has
    /// not happened since the process started.
    pub(crate) fn gave_up_ms(&self) -> Option<UnixMs> {
        self.admission.gave_up_ms
    }
}
