//! Carries out CLUSTER FORGET, LEAVE and RESET, moves of key slots, and DUMP.

use super::ReplicationEngine;
use crate::caller::Now;
use crate::groups::HandingOver;
use crate::leadership::{LeaveRefusal, LeaveWait};
use crate::wire::message::ControlMessage;
use crate::wire::{MemberState, Payload};
use headcount_base::NodeId;
use headcount_crdt::Key;
use headcount_store::{Keyspace, SlotSet};

impl ReplicationEngine {
    /// Removes a member for CLUSTER FORGET. Returns false if there is no such member. Nothing waits
    /// for the removed node's confirmation any more, and its data never merges again.
    pub fn forget(&mut self, node: NodeId) -> bool {
        let effects = self.membership.remove(node, MemberState::Removed);
        let was_member = !effects.0.is_empty();
        self.carry_out(effects);
        was_member
    }

    /// Begins CLUSTER LEAVE, or extends it. Unless this node shuts down within `for_ms`, it stays a
    /// member. Returns what the node has yet to hand over, if anything.
    ///
    /// # Errors
    /// The node's group would lose its keys or its majority. Nothing has changed.
    pub fn prepare_to_leave(
        &mut self,
        keyspace: &Keyspace,
        for_ms: u64,
        now: Now,
    ) -> Result<Option<LeaveWait>, LeaveRefusal> {
        let successors = self.leadership.successors(facts!(self))?;
        if !self.leadership.is_leaving() {
            self.drain(keyspace, now);
        }
        self.leadership.leave_within(for_ms, facts!(self), now);
        self.peers.request_syncs(self.logs.last_batch());
        Ok(self.leadership.leave_wait(
            keyspace,
            &successors,
            self.settings().survives,
            facts!(self),
        ))
    }

    /// Ends this node's membership at a shutdown, by [`ReplicationEngine::leave`]. That happens
    /// only if CLUSTER LEAVE is in progress, and the node has handed over its data and its role.
    pub fn leave_if_prepared(&mut self, keyspace: &Keyspace, now: Now) {
        if !self.leadership.is_leaving() {
            return;
        }
        self.drain(keyspace, now);
        if self.leadership.has_handed_over(keyspace, facts!(self)) {
            tracing::warn!("This node has left the cluster");
            self.peers.request_syncs(self.logs.last_batch());
            self.leave(keyspace, now);
        } else {
            tracing::warn!("This node stays a member: it has not handed everything over");
        }
    }

    /// Begins CLUSTER RESET on a node without keys. The node leaves the cluster and, a moment
    /// later, clears its membership view. With `hard` it also takes a new node id. It refuses
    /// clients until then, because it would drop their writes.
    pub fn reset(&mut self, keyspace: &Keyspace, hard: bool, now: Now) {
        self.leadership.stay(now);
        self.catching_up.stop_serving(now);
        self.leave(keyspace, now);
        self.membership.schedule_reset(hard, self.logs.last_batch(), now);
    }

    /// Sends all local writes to the peers, and then tells them that this node leaves. The caller
    /// has to flush the connections before closing them.
    pub fn leave(&mut self, keyspace: &Keyspace, now: Now) {
        self.drain(keyspace, now);
        let effects = self.membership.leave(now);
        self.carry_out(effects);
        // When a member leaves, its peers give up each stored fence unless the member's last report
        // shows that it has met none of the absent members. So a fresh report goes first.
        let report = ControlMessage::VersionReport(Box::new(self.version_report()));
        self.peers.send_to_all_after(self.logs.last_batch(), &report.to_frame());
        self.peers.send_to_all_after(self.logs.last_batch(), &ControlMessage::Leaving.to_frame());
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
        let mut slot_map = self.membership.slot_map().clone();
        let requested = (keyspace.stamp(now.wall_ms.get()), self.membership.identity().replica());
        let count = slot_map.assign(slots, to, requested)?;
        self.learn_slot_map(keyspace, &slot_map);
        Ok(count)
    }

    /// Builds the DUMP payload of the key that `read` returns. The caller must not hold any key.
    pub fn dump(
        &mut self,
        keyspace: &Keyspace,
        now: Now,
        read: impl FnOnce() -> Option<Key>,
    ) -> Option<Payload> {
        // The payload has two version vectors. `holds` names the batches that the state certainly
        // includes, so it is copied before the key is read. `may` names all batches that the state
        // can include, so it is copied after the key's latest writes were drained into a batch.
        let holds = self.logs.versions.holds().clone();
        let state = read()?;
        self.drain(keyspace, now);
        let origin = self.membership.origin_of_backup(holds, self.logs.versions.may(), &self.logs);
        Some(Payload { read_ms: now.wall_ms, origin, state })
    }

    /// Builds the DUMP payload of a key that a transaction or script has locked.
    ///
    /// The writes of that transaction or script must not be drained before it ends, so they are in
    /// no batch yet. The payload's upper bound (`may`) therefore includes the next batch.
    pub fn dump_held(&mut self, keyspace: &Keyspace, state: Key, now: Now) -> Payload {
        self.logs.close_batch(self.membership.cluster(&self.peers));
        let may = match keyspace.has_dirty() {
            true => self.logs.name_next_batch(self.membership.identity().replica()),
            false => self.logs.versions.may().clone(),
        };
        let holds = self.logs.versions.holds().clone();
        let origin = self.membership.origin_of_backup(holds, &may, &self.logs);
        Payload { read_ms: now.wall_ms, origin, state }
    }
}
