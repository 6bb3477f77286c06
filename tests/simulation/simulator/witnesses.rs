//! Finds out which other nodes have the events that a node is about to lose.

use super::delivery;
use super::keys::{KeyId, is_typed};
use super::node::Process;
use super::oracle::{EventId, KeyContents};
use super::plan::NodeIndex;
use super::reading::state;
use super::survival::Holder;
use super::types::witnessed;
use super::world::World;
use headcount_crdt::Key;
use std::collections::BTreeSet;

/// What a process stored when it was killed.
pub struct LastStates {
    boot: usize,
    key_ids: Vec<KeyId>,
    states: Vec<Key>,
}

impl World {
    /// Records the events that the other running nodes have, when a node loses its data. `has_keys`
    /// is false if the node has already emptied its store.
    pub fn look_for_witnesses(&mut self, node: NodeIndex, has_keys: bool) -> Result<(), String> {
        let mut found = Vec::new();
        for other in self.nodes.iter().filter(|other| other.index != node) {
            let Some(process) = &other.process else { continue };
            for key_id in self.history.key_ids() {
                let mut seen = self.shown_events(other.index, key_id)?;
                if let Some(id) = seen.iter().find(|id| self.is_unsynced(node, **id)) {
                    let (event, other) = (self.history.show(*id), other.index);
                    return Err(format!("node {other} has what node {node} would lose: {event}"));
                }
                // A key does not show a DEL, nor a write that another one has replaced.
                if has_keys && self.have_same_key(node, other.index, key_id) {
                    let events = self.history.of(key_id).map(|(id, _)| id);
                    seen.extend(events.filter(|id| self.is_known_to_have(node, *id)));
                }
                found.extend(seen.into_iter().map(|id| (id, holder(process))));
            }
            let deliveries = |node| self.all_states(node, &[]);
            if has_keys && !self.is_divided() && deliveries(node) == deliveries(other.index) {
                let all = (0..self.history.len()).filter(|id| self.history.event(*id).is_apart());
                let held = all.filter(|id| self.is_known_to_have(node, *id));
                found.extend(held.map(|id| (id, holder(process))));
            }
        }
        for (id, holder) in found {
            self.survival.witnesses.entry(id).or_default().insert(holder);
        }
        Ok(())
    }

    /// Records that a node has merged a batch of the boot `sender`. Among several groups the batch
    /// need not have had all keys, so the node witnesses only those that it now stores as the
    /// sender does.
    pub fn note_merged(&mut self, sender: usize, to: NodeIndex, epoch: u32, seq: u64) {
        let from = self.boots[sender].node;
        let Some(process) = &self.nodes[to].process else { return };
        let (number, witness) = (process.number, holder(process));
        self.survival.merged.insert((number, (sender, epoch, seq)));
        for id in (0..self.history.len()).filter(|_| self.is_divided()).collect::<Vec<_>>() {
            let event = self.history.event(id);
            if self.batch_of(id) == (sender, epoch, seq)
                && !event.is_apart()
                && self.is_known_to_have(from, id)
                && self.have_same_key(from, to, event.key_id)
            {
                self.survival.witnesses.entry(id).or_default().insert(witness);
            }
        }
    }

    /// What a running node stores of these keys, and of those whose commands are recorded apart.
    fn all_states(&self, node: NodeIndex, key_ids: &[KeyId]) -> Vec<Key> {
        let Some(process) = &self.nodes[node].process else { return Vec::new() };
        let wall_ms = self.now(node).wall_ms.get();
        let states = key_ids.iter().map(|key_id| state(&process.keyspace, *key_id, wall_ms));
        states.chain(delivery::states(&process.keyspace, wall_ms)).collect()
    }

    /// Records what a node stores when its process is killed.
    pub fn note_last_states(&mut self, node: NodeIndex) {
        let Some(process) = self.nodes[node].process.as_ref().filter(|_| self.is_watched()) else {
            return;
        };
        let key_ids = Vec::from_iter(self.history.key_ids());
        let last =
            LastStates { boot: process.number, states: self.all_states(node, &key_ids), key_ids };
        self.survival.last_states.insert(self.nodes[node].memory, last);
    }

    /// Records that a kill has lost no write, if the node has started with all that it had stored.
    pub fn look_for_last_states(&mut self, node: NodeIndex) {
        if let Some(last) = self.survival.last_states.remove(&self.nodes[node].memory)
            && self.nodes[node].process.as_ref().is_some_and(|it| it.keeps_log)
            && self.all_states(node, &last.key_ids) == last.states
        {
            let boot = &mut self.boots[last.boot];
            boot.kept_drain = boot.kept_drain.max(boot.lost_after.map(|(drain, _)| drain));
        }
    }

    /// The writes that a node shows in a key.
    pub fn shown_events(
        &self,
        node: NodeIndex,
        key_id: KeyId,
    ) -> Result<BTreeSet<EventId>, String> {
        let Some(process) = &self.nodes[node].process else { return Ok(BTreeSet::new()) };
        let wall_ms = self.now(node).wall_ms.get();
        if is_typed(key_id) {
            let seen = witnessed(&self.history, &process.keyspace, key_id, wall_ms)?;
            return Ok(seen.into_iter().collect());
        }
        let key = state(&process.keyspace, key_id, wall_ms);
        Ok(KeyContents::of(&self.history, key_id, &key)?.events())
    }

    /// Whether the node has promised to send the event only when it is durable, and it is not.
    fn is_unsynced(&self, node: NodeIndex, id: EventId) -> bool {
        let (origin, setting) = (self.history.event(id).origin, &self.plan.setting);
        let is_pending = |process: &Process| {
            process.number == origin.process
                && process.engine.handles().progress.logged() < origin.drain
        };
        setting.durable
            && setting.syncs_before_sending
            && self.nodes[node].process.as_ref().is_some_and(is_pending)
    }

    /// Whether two running nodes store the same state of a key. Among several groups, an empty
    /// state may only mean that a third node keeps the key.
    fn have_same_key(&self, one: NodeIndex, other: NodeIndex, key_id: KeyId) -> bool {
        let [one, other] = [one, other].map(|node| {
            let process = self.nodes[node].process.as_ref()?;
            Some(state(&process.keyspace, key_id, self.now(node).wall_ms.get()))
        });
        one == other && one.is_some_and(|key| !key.generations().is_empty() || !self.is_divided())
    }

    /// Whether the running process of a node has acknowledged the event, or was seen to have it.
    pub fn is_known_to_have(&self, node: NodeIndex, id: EventId) -> bool {
        let Some(process) = &self.nodes[node].process else { return false };
        let boot = &self.boots[self.history.event(id).origin.process];
        boot.memory == self.nodes[node].memory && self.is_kept(id)
            || self.has_received(process, id)
            || self.survival.witnesses.get(&id).is_some_and(|all| all.contains(&holder(process)))
    }

    /// Whether a process has merged the batch of an event, and those before it. Among several
    /// groups, its batch need not have had the event's key.
    pub fn has_received(&self, process: &Process, id: EventId) -> bool {
        !self.is_divided()
            && !self.survival.has_gap(self.history.event(id).origin.epoch)
            && self.survival.merged.contains(&(process.number, self.batch_of(id)))
    }

    /// Whether the cluster has several groups.
    pub fn is_divided(&self) -> bool {
        self.plan.setting.groups.iter().any(|group| *group != 0)
    }
}

fn holder(process: &Process) -> Holder {
    (process.number, process.incarnation)
}
