//! The limits that the documentation names for groups that lose their data, as conditions on single
//! events.

use super::allowances::Allowance;
use super::keys::KeyId;
use super::node::Node;
use super::oracle::{Effect, EventId};
use super::plan::NodeIndex;
use super::reading::state;
use super::world::World;
use headcount_base::NodeId;
use headcount_replication::Status;
use std::collections::BTreeSet;

/// The events of one key that a limit allows to be missing.
#[derive(Clone, Debug, Default)]
pub struct Excuses {
    /// The writes that the key contains in the end.
    present: BTreeSet<EventId>,
    /// The writes that may be missing, and are.
    absent: BTreeSet<EventId>,
    /// The events that may be missing and only remove something.
    others: Vec<EventId>,
}

impl Excuses {
    pub fn is_present(&self, id: EventId) -> bool {
        self.present.contains(&id)
    }

    /// Number of ways in which the limits may apply. In way 0 none does.
    pub fn choices(&self) -> usize {
        match self.absent.is_empty() && self.others.is_empty() {
            true => 1,
            false => 3 + self.others.len(),
        }
    }

    /// Whether an event is missing in one of the ways. The writes show that themselves. Of the
    /// other events all count, none, or one.
    pub fn is_missing(&self, id: EventId, choice: usize) -> bool {
        let choice = choice % self.choices();
        match self.others.iter().position(|other| *other == id) {
            Some(at) => choice >= 2 && choice != 3 + at,
            None => choice >= 1 && self.absent.contains(&id),
        }
    }
}

impl World {
    pub fn excuses(&self, key_id: KeyId) -> Excuses {
        let present = self.holders().next().map(|node| self.events_at(node.index, key_id));
        let (present, mut excuses) = (present.unwrap_or_default(), Excuses::default());
        for (id, event) in self.history.of(key_id) {
            if !self.is_exposed(id) && !self.is_fetched_in_part(id, &present) {
                continue;
            }
            if event.effect == Effect::Other {
                excuses.others.push(id);
            } else if !present.contains(&id) {
                // The write may have been dropped after it had replaced earlier ones.
                excuses.absent.extend(self.with_replaced(id, &present));
            }
        }
        Excuses { present, ..excuses }
    }

    /// A write, those that it has replaced, and so on, except for the `present` ones.
    fn with_replaced(&self, id: EventId, present: &BTreeSet<EventId>) -> BTreeSet<EventId> {
        let (mut all, mut open) = (BTreeSet::from([id]), vec![id]);
        while let Some(id) = open.pop() {
            let replaced = self.history.event(id).resets.iter().copied();
            open.extend(replaced.filter(|it| !present.contains(it) && all.insert(*it)));
        }
        all
    }

    /// Whether the event has added a member that its node has lost, after another node had fetched
    /// a page with other members of the same drain. These are `present`, or that node has removed
    /// them.
    fn is_fetched_in_part(&self, id: EventId, present: &BTreeSet<EventId>) -> bool {
        let event = self.history.event(id);
        let elsewhere = self.history.of(event.key_id).map(|(_, it)| it);
        let elsewhere = elsewhere.filter(|it| it.origin.process != event.origin.process);
        let mut fetched =
            elsewhere.flat_map(|it| &it.resets).filter(|it| **it != id).chain(present);
        matches!(event.effect, Effect::Insert(..))
            && self.plan.setting.has_tiny_pages
            && !self.delivers_in_order()
            && !present.contains(&id)
            && fetched.any(|other| self.history.event(*other).origin == event.origin)
            && !self.is_certain(id)
            && self.tolerance.allows(Allowance::PartialBatch)
    }

    /// The writes that a running node has of a key.
    pub fn events_at(&self, node: NodeIndex, key_id: KeyId) -> BTreeSet<EventId> {
        self.shown_events(node, key_id).unwrap_or_default()
    }

    /// Records the keys of which a group may lose its last copy, because this node loses its data
    /// after the others did. To be called before it does, if its process is running.
    pub fn note_emptied(&mut self, node: NodeIndex) {
        let group = self.group_of(node);
        let others = (0..self.nodes.len()).filter(|at| *at != node && self.group_of(*at) == group);
        let others: Vec<NodeIndex> = others.collect();
        let is_whole = |other: &NodeIndex| self.has_kept_data(*other) && !self.is_removed(*other);
        let state_at = |node: NodeIndex, key_id: KeyId| {
            let process = self.nodes[node].process.as_ref()?;
            let key = state(&process.keyspace, key_id, self.now(node).wall_ms.get());
            Some((self.events_at(node, key_id), key.max_stamp()))
        };
        let is_exposed = |key_id: &KeyId| {
            let own = state_at(node, *key_id);
            // A node that has nothing of a key cannot lose its last copy.
            own.as_ref().is_none_or(|(_, stamp)| {
                stamp.0 > 0 && others.iter().all(|other| state_at(*other, *key_id) != own)
            })
        };
        let is_last = self.is_divided() && !others.iter().any(is_whole);
        let key_ids = Vec::from_iter(self.history.key_ids().filter(|it| is_last && is_exposed(it)));
        let events = |key_id: &KeyId| self.history.of(*key_id).map(|(id, _)| id);
        let exposed = key_ids.iter().flat_map(events).collect();
        let vanished = key_ids.iter().filter(|it| self.has_only_copy(node, **it)).flat_map(events);
        let vanished = Vec::from_iter(vanished);
        self.survival.vanished.extend(vanished);
        self.survival.note_emptied(node, is_last.then_some(exposed));
    }

    fn has_kept_data(&self, node: NodeIndex) -> bool {
        self.survival.has_fetched(node) && !self.survival.was_emptied(node)
    }

    /// Whether a running node that has known this one has it as a member no longer. Slots may have
    /// moved to its group since, without it.
    fn is_removed(&self, node: NodeIndex) -> bool {
        let id = NodeId::new(self.nodes[node].id);
        let running = self.nodes.iter().filter(|it| it.index != node && it.process.is_some());
        let mut judges = running.map(|it| it.index).filter(|it| self.has_kept_data(*it));
        judges.any(|judge| self.status(judge).peers.iter().all(|peer| peer.node != id))
    }

    /// Whether a running node has a key that no other running node has, and that is not on its way.
    fn has_only_copy(&self, node: NodeIndex, key_id: KeyId) -> bool {
        let has_key = |node: &&Node| {
            let (wall_ms, mut running) = (node.now(self.now_ms).wall_ms, node.process.iter());
            running.any(|it| !state(&it.keyspace, key_id, wall_ms.get()).generations().is_empty())
        };
        let mut connections = self.network.connections.values().filter(|it| it.dialler == node);
        self.nodes.iter().filter(has_key).map(|it| it.index).eq([node])
            && connections.all(|it| it.flights.is_empty())
    }

    /// Records the running nodes that this one has not known for two looks in a row. It may collect
    /// garbage without them.
    pub fn look_for_unmet_nodes(&mut self, node: NodeIndex) {
        let Some(process) = &self.nodes[node].process else { return };
        let Status { peers, view_agreed, sync_rounds, .. } = process.engine.status(self.now(node));
        if view_agreed && sync_rounds > 0 && peers.len() + 1 >= self.plan.setting.nodes {
            self.survival.note_met_all(node);
        }
        for other in self.nodes.iter().filter(|other| other.index != node) {
            let Some(theirs) = &other.process else { continue };
            let is_known = peers.iter().any(|peer| peer.node == NodeId::new(other.id));
            if self.survival.note_look(process.number, theirs.number, is_known) {
                self.history.note_apart(theirs.number);
            }
        }
    }
}
