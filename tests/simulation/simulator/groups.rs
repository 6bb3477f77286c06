//! Groups of nodes that divide the keys among them: clients' commands are forwarded to a node that
//! has the key, and operators move keys between the groups.

use super::keys::{COPIES, KeyId, NAMED, PAIR_KEY_IDS, Use, name_of, use_of};
use super::node::Node;
use super::plan::{Command, NodeIndex};
use super::world::World;
use headcount_base::key_slot;
use headcount_replication::{Owner, Sender, SlotTable};
use headcount_store::SlotSet;
use std::sync::Arc;

/// The names of groups. At the end of each run, the first one gets all keys.
pub const GROUPS: [&str; 3] = ["main", "b", "c"];

/// Number of sets of keys that are moved as a whole.
pub const UNITS: usize = NAMED + 3;

/// Number of the set to which a key belongs. Commands that write several keys use only keys of the
/// first set.
fn unit_of(key_id: KeyId) -> usize {
    match use_of(key_id) {
        _ if key_id < 2 * NAMED => 1 + key_id % NAMED,
        Use::Hash => 1 + key_id - (NAMED + 2),
        _ => 0,
    }
}

/// The slots of the keys in the sets whose bits are set in `units`.
fn slots_of(units: u32) -> SlotSet {
    let key_ids = (0..=COPIES).filter(|key_id| units >> unit_of(*key_id) & 1 != 0);
    key_ids.map(|key_id| key_slot(name_of(key_id).as_bytes())).collect()
}

/// A key that the command names.
fn key_id_of(command: &Command) -> Option<KeyId> {
    match *command {
        Command::Count { key_id, .. }
        | Command::CountFloat { key_id, .. }
        | Command::CountZero { key_id }
        | Command::Set { key_id, .. }
        | Command::Append { key_id }
        | Command::Insert { key_id, .. }
        | Command::Remove { key_id, .. }
        | Command::Pop { key_id, .. }
        | Command::ExpireMember { key_id, .. }
        | Command::Expire { key_id, .. }
        | Command::Delete { key_id }
        | Command::Store { key_id, .. }
        | Command::TouchPair { key_id }
        | Command::Typed { key_id, .. } => Some(key_id),
        Command::SetPair { .. }
        | Command::CountPair
        | Command::DeletePair
        | Command::Delivery { .. } => Some(PAIR_KEY_IDS[0]),
        Command::Copy { .. }
        | Command::Rename { .. }
        | Command::Flush { .. }
        | Command::FlushAll
        | Command::Swap => None,
    }
}

impl World {
    pub fn group_of(&self, node: NodeIndex) -> &'static str {
        self.nodes[node].group
    }

    /// The running nodes that have all keys at the end.
    pub fn holders(&self) -> impl Iterator<Item = &Node> {
        let running = self.nodes.iter().filter(|node| node.process.is_some());
        running.filter(|node| self.group_of(node.index) == GROUPS[0])
    }

    pub fn assign(&mut self, on: NodeIndex, units: u32, to: usize) {
        let (now, slots) = (self.now(on), slots_of(units));
        let Some(process) = &mut self.nodes[on].process else { return };
        let moved = process.engine.assign_slots(&process.keyspace, &slots, GROUPS[to], now);
        self.note(|| format!("node {on} moves {units:b} to {}: {moved:?}", GROUPS[to]));
        self.follow_up(on);
    }

    /// The node that executes a client's command, which a node of another group forwards; `None`
    /// if no such node can be reached.
    pub fn answers(&self, client_of: NodeIndex, command: &Command) -> Option<NodeIndex> {
        if !self.is_divided() {
            return Some(client_of);
        }
        let slot = key_slot(name_of(key_id_of(command)?).as_bytes());
        let first = self.slot_table(client_of)?;
        if first.answers(slot, Sender::Client) {
            return Some(client_of);
        }
        let next = self.nearest(client_of, &group_of(&first, slot, Sender::Client))?;
        let second = self.slot_table(next)?;
        if second.answers(slot, Sender::Peer) {
            return Some(next);
        }
        let last = self.nearest(next, &group_of(&second, slot, Sender::Peer))?;
        self.slot_table(last)?.answers(slot, Sender::Peer).then_some(last)
    }

    fn slot_table(&self, node: NodeIndex) -> Option<Arc<SlotTable>> {
        let process = self.nodes[node].process.as_ref()?;
        let is_ready = process.engine.handles().readiness.is_ready() && !self.is_paused(node);
        is_ready.then(|| process.engine.handles().slot_table)
    }

    /// The first node of a group that a node reaches.
    fn nearest(&self, from: NodeIndex, group: &str) -> Option<NodeIndex> {
        let is_near = |to: &NodeIndex| {
            self.group_of(*to) == group
                && !self.nodes[*to].is_gone
                && self.slot_table(*to).is_some()
                && !self.network.is_cut(from, *to)
                && !self.network.is_cut(*to, from)
        };
        (0..self.nodes.len()).find(is_near)
    }

    /// Has the first group take all keys back, as soon as no move can be in the way.
    pub fn gather(&mut self) {
        let first = self.holders().map(|node| node.index).next();
        first.into_iter().for_each(|on| self.assign(on, u32::MAX, 0));
    }

    /// Checks that the first group has all keys, and the others none.
    pub fn is_gathered(&self) -> Result<(), String> {
        for node in self.nodes.iter().filter(|node| self.group_of(node.index) != GROUPS[0]) {
            let Some(process) = &node.process else { continue };
            let all = (0..=COPIES).map(|key_id| key_slot(name_of(key_id).as_bytes())).collect();
            if process.engine.membership.slot_map().is_moving() {
                return Err(format!("node {} knows of a move under way", node.index));
            }
            if process.keyspace.digests().has_keys_in(&all) {
                return Err(format!("node {} still has keys", node.index));
            }
        }
        Ok(())
    }
}

/// The group to which a node forwards the commands on a slot. The simulator's clients do not wait
/// for a hand-over to settle, and so reach the new group earlier than real ones.
fn group_of(table: &SlotTable, slot: u16, sender: Sender) -> String {
    let owners = table.owners();
    match owners.of(slot, sender) {
        Owner::Group(group) => owners.name(group).to_owned(),
        Owner::ThisNode | Owner::Settling => table.slot_map().assignment(slot).owner().to_owned(),
    }
}
