//! Chooses one node to report what all nodes of a group see: expiry, and changes for BCAST.
//!
//! That is the group's primary or, if that is not paired with this node, the next in the roster.

use super::{SingleServerView, State};
use crate::Node;
use headcount_base::{KEY_SLOTS, NodeId, UnixMs, key_slot};
use headcount_replication::{Sender, Service, SingleServerMessage, SlotMap};
use std::sync::Arc;

/// The facts about a node that decide whether it is a primary.
#[derive(Clone, Default, PartialEq, Eq)]
pub(super) struct Placement {
    pub(super) node: NodeId,
    pub(super) group: String,
    /// Since when the node has served clients, if it does (Unix ms).
    pub(super) since_ms: Option<UnixMs>,
}

impl State {
    /// Finds the primaries, and tells them which keys this node's clients read from them. Returns
    /// whether that has changed.
    pub(super) fn choose_primaries(&mut self) -> bool {
        let others = self.members.values().map(|member| &member.pairing.placement);
        let serving: Vec<_> = others
            .chain([&self.own])
            .filter(|it| it.since_ms.is_some())
            .map(|it| it.node)
            .collect();
        let primary_of = |group: &str| self.roster.first_of(group, |it| serving.contains(&it.node));
        self.is_follower = primary_of(&self.own.group).is_some_and(|node| node != self.own.node);
        let mut has_changed = false;
        for member in self.members.values_mut() {
            let read = match &member.pairing.placement.group {
                group if primary_of(group) != Some(member.node) => Vec::new(),
                group if *group == self.own.group => self.primary_prefixes.clone(),
                _ => vec![Vec::new()],
            };
            if read != member.pairing.read_there {
                let prefixes = read.iter().map(Vec::as_slice).collect();
                member.send(&SingleServerMessage::ReadsFrom { prefixes });
                (member.pairing.read_there, has_changed) = (read, true);
            }
        }
        has_changed
    }
}

impl SingleServerView {
    /// Whether this node publishes the events of a key's expiry. While a slot moves, two groups
    /// have its keys. A node without a majority publishes none, because the other nodes may have
    /// renewed the key.
    pub(crate) fn reports_expiry(&self, key: &[u8]) -> bool {
        if self.role.get().is_some_and(|role| role.is_in_minority()) {
            return false;
        }
        let Some(table) = self.slot_table.get().filter(|_| self.is_on()) else { return true };
        !self.state.lock().is_follower && table.answers(key_slot(key), Sender::Client)
    }

    /// Whether this node tells tracking clients of a flush. A group without slots has nothing that
    /// they can have cached.
    pub(crate) fn reports_flush(&self) -> bool {
        let Some(table) = self.slot_table.get().filter(|_| self.is_on()) else { return true };
        let answers = |sender| (0..KEY_SLOTS as u16).any(|slot| table.answers(slot, sender));
        answers(Sender::Client) || answers(Sender::Peer)
    }

    /// Returns whether a move has advanced since the last call. The slot table publishes a new copy
    /// of its map in each step, also in those that follow a move or a change of members.
    fn note_slot_map(&self, current: &Arc<SlotMap>) -> bool {
        let before = std::mem::replace(&mut *self.slot_map.lock(), current.clone());
        !Arc::ptr_eq(&before, current)
            && (current.is_moving() || current.ranges().ne(before.ranges()))
    }

    /// Keeps those keys of this node that the clients of `node` read here. `None` is this node.
    pub(crate) fn retain_read_here(&self, node: Option<NodeId>, keys: &mut Vec<&[u8]>) {
        let state = self.state.lock();
        let has = |prefixes: &[Vec<u8>], key: &[u8]| prefixes.iter().any(|it| key.starts_with(it));
        match node.map(|node| state.members.get(&node)) {
            None => keys.retain(|key| !(state.is_follower && has(&state.primary_prefixes, key))),
            Some(Some(member)) => keys.retain(|key| has(&member.pairing.reads_here, key)),
            Some(None) => keys.clear(),
        }
    }

    pub(super) fn identity<'p>(&self, own: &'p Placement) -> SingleServerMessage<'p> {
        let id_base = self.ids.get().map_or(0, |ids| ids.base);
        SingleServerMessage::Identity { id_base, group: &own.group, since_ms: own.since_ms }
    }
}

impl Node {
    /// Follows the state of the engine, whose lock the caller must not hold. The peers' thread
    /// calls this after each tick while the view is on.
    pub fn tick_single_server(&self) {
        let (Some(cluster), single_server) = (&self.cluster, &self.single_server) else { return };
        self.check_losses(cluster);
        let (own, roster) = {
            let engine = cluster.engine.lock();
            let since_ms = match engine.leadership.own_service() {
                Service::Since(since_ms) => Some(UnixMs::new(since_ms)),
                Service::Loading | Service::Ending => None,
            };
            let node = engine.settings().node;
            (
                Placement { node, group: engine.settings().group.clone(), since_ms },
                engine.leadership.roster().clone(),
            )
        };
        let _changing = single_server.changing.lock();
        if single_server.state.lock().own != own {
            single_server.send_to_all(&single_server.identity(&own));
            single_server.state.lock().own = own;
            self.follow_primaries();
        }
        if single_server.state.lock().roster != roster {
            single_server.state.lock().roster = roster;
            self.follow_primaries();
        }
        if single_server.note_slot_map(&cluster.slot_table.slot_map()) {
            // The new group of a slot does not know who has read its keys.
            self.tracking.invalidate_own_clients();
        }
        self.end_broken_pairings();
    }

    /// Reacts to a change of the nodes or the prefixes. A change of a key can go unreported while
    /// one node takes the reporting over from another, so the caches are dropped then.
    pub(super) fn follow_primaries(&self) {
        let has_changed = self.single_server.state.lock().choose_primaries();
        if has_changed {
            self.tracking.invalidate_own_clients();
        }
    }
}
