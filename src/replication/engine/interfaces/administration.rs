//! Changes the members and the slot map for an operator: CLUSTER MEET, FORGET, LEAVE, RESET, moves
//! of key slots, and the shutdown.

use crate::caller::Now;
use crate::engine::ReplicationEngine;
use crate::engine::{Departure, LeaveRefusal, LeaveWait};
use crate::groups::HandingOver;
use crate::service::LocalData;
use crate::wire::MemberState;
use crate::wire::message::ControlMessage;
use headcount_base::NodeId;
use headcount_store::{Keyspace, SlotSet};

/// Delay between CLUSTER RESET and its effect, so that the other nodes learn that this one leaves.
const FAREWELL_MS: u64 = 300;

/// Changes which nodes belong to the cluster, and which keys they hold.
pub struct Administration<'e> {
    engine: &'e mut ReplicationEngine,
}

impl ReplicationEngine {
    /// Borrows the engine to change the members or the slot map.
    #[inline]
    pub fn administration(&mut self) -> Administration<'_> {
        Administration { engine: self }
    }
}

impl Administration<'_> {
    /// Dials an address for CLUSTER MEET. Returns false if the node at this address is connected
    /// already.
    pub fn meet(&mut self, address: String) -> bool {
        self.engine.ticks.wake_soon();
        self.engine.peers.meet(&address)
    }

    /// Undoes [`Administration::meet`] for an address to which a host name no longer resolves.
    /// The address is still dialled if the configuration names it or a member announces it.
    pub fn unmeet(&mut self, address: &str) {
        if !self.engine.settings().seeds.iter().any(|seed| seed == address) {
            self.engine.peers.unmeet(address);
        }
    }

    /// Removes a member for CLUSTER FORGET. Returns false if there is no such member. Nothing waits
    /// for the removed node's confirmation any more, and its data never merges again.
    pub fn forget(&mut self, node: NodeId) -> bool {
        node != self.engine.settings().node
            && self.engine.remove_member(node, MemberState::Removed, "is removed")
    }

    /// Whether the group of a member would lack the majority of `primary-quorum` without it.
    pub fn is_needed_for_majority(&self, node: NodeId) -> bool {
        self.engine.majority_depends_on(node)
    }

    /// Begins or continues CLUSTER LEAVE. Returns what this node has yet to hand over, if anything.
    ///
    /// # Errors
    /// The node's group would lose its keys or its majority. Nothing has changed.
    pub fn prepare_to_leave(
        &mut self,
        keyspace: &Keyspace,
        now: Now,
    ) -> Result<Option<LeaveWait>, LeaveRefusal> {
        self.engine.begin_leaving(keyspace, now)
    }

    /// Whether the member with this address of its cluster port is leaving the cluster.
    pub fn is_leaving_at(&self, address: &str) -> bool {
        self.engine.roles.roster.others().any(|it| it.address == address && it.is_leaving())
    }

    /// Undoes [`Administration::prepare_to_leave`].
    pub fn stay(&mut self, now: Now) {
        self.engine.roles.leaving = None;
        self.engine.review_soon(now);
    }

    /// Calls [`Administration::leave`] at a shutdown, if this node was prepared for that and
    /// nothing depends on it any more.
    pub fn leave_if_prepared(&mut self, keyspace: &Keyspace, now: Now) {
        if self.engine.roles.leaving.is_none() {
            return;
        }
        self.engine.drain(keyspace, now);
        if self.engine.has_handed_over(keyspace) {
            tracing::warn!("This node has left the cluster");
            self.engine.request_syncs();
            self.leave(keyspace, now);
        } else {
            tracing::warn!("This node stays a member: it has not handed everything over");
        }
    }

    /// Begins CLUSTER RESET on a node without keys. The node leaves the cluster and, a moment
    /// later, clears its membership view. With `hard` it also takes a new node id. It refuses
    /// clients until then, because it would drop their writes.
    pub fn reset(&mut self, keyspace: &Keyspace, hard: bool, now: Now) {
        self.stay(now);
        let engine = &mut *self.engine;
        engine.gate.close(LocalData::Lacking, now);
        engine.gate.hold();
        engine.drain(keyspace, now);
        let wait_ms = if engine.view.others().next().is_some() { FAREWELL_MS } else { 0 };
        let since = engine.outbound.batch_log().last();
        engine.departure = Some(Departure::Reset { due_ms: now.mono_ms + wait_ms, hard, since });
        self.leave(keyspace, now);
    }

    /// Sends all local writes to the peers, and then tells them that this node leaves. The caller
    /// has to flush the connections before closing them.
    pub fn leave(&mut self, keyspace: &Keyspace, now: Now) {
        let engine = &mut *self.engine;
        engine.departure.get_or_insert(Departure::Shutdown);
        engine.admission.provenance.has_left = true;
        engine.drain(keyspace, now);
        engine.ticks.wake_soon();
        engine.detector.leave(now);
        engine.follow_detector(now);
        let last = engine.outbound.batch_log().last();
        // The peers keep only those stored fences that this node's last report names.
        let report = ControlMessage::VersionReport(Box::new(engine.version_report()));
        engine.peers.send_to_all_after(last, &report.to_frame());
        engine.peers.send_to_all_after(last, &ControlMessage::Leaving.to_frame());
    }

    /// Moves key slots to a group, and returns how many were not there yet.
    ///
    /// # Errors
    /// One of the slots is being handed over.
    pub fn assign_slots(
        &mut self,
        keyspace: &Keyspace,
        slots: &SlotSet,
        to: &str,
        now: Now,
    ) -> Result<usize, HandingOver> {
        let engine = &mut *self.engine;
        let mut slot_map = engine.view.slot_map().clone();
        let requested = (keyspace.stamp(now.wall_ms.get()), engine.me());
        let count = slot_map.assign(slots, to, requested)?;
        engine.learn_slot_map(keyspace, &slot_map);
        engine.ticks.wake_soon();
        Ok(count)
    }
}
