//! The membership view: the nodes whose confirmation is needed before tombstones are collected.
//!
//! The failure detector (`detector`) knows which nodes can be reached, and the view which nodes are
//! members. A member that cannot be reached stays one until it is removed. Views merge by maximum,
//! so nodes that have heard of the same events agree. Each node confirms under the hash of its
//! view.

use crate::groups::{GroupNodes, SlotMap};
use crate::wire::{Departures, MemberState, Objection, ViewEntry};
use headcount_base::{MonoMs, NodeId};
use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use xxhash_rust::xxh3::xxh3_64;

/// The membership view.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct MembershipView {
    /// This node's id.
    me: NodeId,
    /// All nodes that were ever members, ordered by their ids.
    nodes: Arc<Vec<ViewEntry>>,
    /// The positions of the members in `nodes`.
    members: Vec<usize>,
    /// The number of `nodes` in this node's group.
    known_in_my_group: usize,
    pub(crate) departures: Departures,
    /// When `departures.displaced_minutes` was last right; `None` if it has just been merged.
    pub(super) counted_ms: Option<MonoMs>,
    /// The hash of `nodes`, which is needed for every version report.
    members_hash: u64,
    /// Ids of the members that last agreed on the view; empty if this node has never agreed with
    /// another.
    quorum: Vec<NodeId>,
    slot_map: SlotMap,
    /// The nodes of this node's group according to `slot_map`. Each tick asks for every peer.
    own_group: GroupNodes,
}

impl MembershipView {
    /// Creates the view of a node that knows only itself.
    pub(crate) fn new(me: ViewEntry, group: &str) -> MembershipView {
        let mut slot_map = SlotMap::default();
        slot_map.join_group(me.node, me.incarnation, group);
        let own_group = slot_map.nodes_with(me.node);
        let mut view =
            MembershipView { me: me.node, slot_map, own_group, ..MembershipView::default() };
        view.merge(&me);
        view
    }

    /// This node's id.
    pub(crate) fn me(&self) -> NodeId {
        self.me
    }

    /// The slot map, which assigns key slots to groups.
    pub(crate) fn slot_map(&self) -> &SlotMap {
        &self.slot_map
    }

    /// Merges another node's slot map. Returns true if this node's map has changed.
    pub(crate) fn merge_slot_map(&mut self, slot_map: &SlotMap) -> bool {
        let has_changed = self.slot_map.merge(slot_map);
        if has_changed {
            self.own_group = self.slot_map.nodes_with(self.me);
            self.rehash();
        }
        has_changed
    }

    /// Whether a node is in the same group as this one, so that both keep the same keys.
    pub(crate) fn is_in_my_group(&self, node: NodeId) -> bool {
        self.own_group.contains(node)
    }

    /// Whether a node is in another group, while slots are moving to the group of this one.
    pub(crate) fn may_give_slots(&self, node: NodeId) -> bool {
        !self.is_in_my_group(node)
            && self.slot_map.is_moving_to(self.slot_map.group_of(self.me))
            && !headcount_base::is_planted!(CollectedNotMoved)
    }

    pub(crate) fn are_in_one_group(&self, one: NodeId, other: NodeId) -> bool {
        self.slot_map.group_of(one) == self.slot_map.group_of(other)
    }

    /// The members, each with its incarnation.
    pub(crate) fn incarnations(&self) -> Vec<(NodeId, u64)> {
        self.members().map(|entry| (entry.node, entry.incarnation)).collect()
    }

    /// What this view says against a node that describes itself by `entry`.
    pub(crate) fn objection_to(&self, entry: &ViewEntry) -> Option<Objection> {
        let known = self.get(entry.node).filter(|it| it.incarnation >= entry.incarnation)?;
        let is_same = known.incarnation == entry.incarnation;
        if known.removed >= entry.incarnation || is_same && !known.is_member() {
            return Some(Objection::Removed);
        }
        (!is_same || entry.boot_id.is_outdated_by(known.boot_id)).then_some(Objection::Outdated)
    }

    /// The members that last agreed on the view.
    pub(crate) fn quorum(&self) -> &[NodeId] {
        &self.quorum
    }

    /// Whether the current members are those that last agreed on the view.
    pub(crate) fn is_quorum(&self) -> bool {
        self.members().map(|entry| &entry.node).eq(&self.quorum)
    }

    /// Records that the current members agree on the view.
    pub(crate) fn note_agreed(&mut self) {
        if self.others().next().is_some() {
            self.quorum = self.members().map(|entry| entry.node).collect();
        }
    }

    /// Restores the quorum of an earlier boot.
    pub(crate) fn restore_quorum(&mut self, quorum: Vec<NodeId>) {
        self.quorum = quorum;
    }

    /// Returns the members that are not `here`, if this side of a network partition may remove
    /// them. The flag says whether another member runs at the same address, which means that the
    /// node has lost its data and was restarted with an empty `dir`.
    ///
    /// A group of which no node is here keeps its members, because only they have its keys.
    pub(crate) fn missing(&self, here: &BTreeSet<NodeId>) -> Vec<(NodeId, bool)> {
        let (present, away): (Vec<&ViewEntry>, Vec<&ViewEntry>) =
            self.members().partition(|entry| here.contains(&entry.node));
        let is_taken = |address: &str| present.iter().any(|entry| entry.address == address);
        let missing: BTreeMap<NodeId, bool> =
            away.iter().map(|entry| (entry.node, is_taken(&entry.address))).collect();
        // A node that was replaced is not on the other side of a network partition.
        let is_here = |node: &NodeId| here.contains(node) || missing.get(node) == Some(&true);
        let decides = self.decides(&is_here);
        let has_group_here = |node: NodeId| {
            here.iter().any(|other| self.is_member(*other) && self.are_in_one_group(node, *other))
        };
        match decides {
            true => missing.into_iter().filter(|(node, _)| has_group_here(*node)).collect(),
            false => Vec::new(),
        }
    }

    /// Merges the entry of one node, and returns true if the view has changed. The later
    /// incarnation wins. For the same incarnation, the later membership state wins, and so does the
    /// later boot with its address. The latest removed incarnation is kept in any case.
    pub(crate) fn merge(&mut self, entry: &ViewEntry) -> bool {
        let mut known = self.get(entry.node).unwrap_or(entry).clone();
        let removed = known.removed.max(entry.removed);
        match known.incarnation.cmp(&entry.incarnation) {
            Ordering::Less => known = entry.clone(),
            Ordering::Equal => {
                known.state = known.state.max(entry.state);
                // A node that has moved has restarted, so its latest boot has the current
                // address.
                if (known.boot_id, &known.address) < (entry.boot_id, &entry.address) {
                    (known.boot_id, known.address) = (entry.boot_id, entry.address.clone());
                }
            }
            Ordering::Greater => {}
        }
        self.put(ViewEntry { removed, ..known })
    }

    /// Adds or replaces an entry, and returns true if the view has changed.
    fn put(&mut self, entry: ViewEntry) -> bool {
        match self.nodes.binary_search_by_key(&entry.node, |known| known.node) {
            Ok(at) if self.nodes[at] == entry => return false,
            Ok(at) => Arc::make_mut(&mut self.nodes)[at] = entry,
            Err(at) => {
                // The list stays for ever and seldom grows, so it gets no spare room.
                let nodes = Arc::make_mut(&mut self.nodes);
                nodes.reserve_exact(1);
                nodes.insert(at, entry);
            }
        }
        self.rehash();
        true
    }

    /// Advances the membership state of a node. Returns false if the node is not in the view, or
    /// already had this state or a later one.
    pub(crate) fn set_state(&mut self, node: NodeId, state: MemberState) -> bool {
        let Some(entry) = self.get(node).filter(|it| it.state < state).cloned() else {
            return false;
        };
        self.put(if state == MemberState::Removed {
            entry.removed()
        } else {
            ViewEntry { state, ..entry }
        })
    }

    pub(crate) fn get(&self, node: NodeId) -> Option<&ViewEntry> {
        self.nodes.binary_search_by_key(&node, |entry| entry.node).ok().map(|at| &self.nodes[at])
    }

    /// Whether a node is a member.
    pub(crate) fn is_member(&self, node: NodeId) -> bool {
        self.get(node).is_some_and(ViewEntry::is_member)
    }

    /// The members, in the order of their ids.
    pub(crate) fn members(&self) -> impl Iterator<Item = &ViewEntry> {
        self.members.iter().map(|at| &self.nodes[*at])
    }

    /// The members except this node.
    pub(crate) fn others(&self) -> impl Iterator<Item = &ViewEntry> {
        self.members().filter(|entry| entry.node != self.me)
    }

    /// Number of known nodes, including this one and those that have been removed.
    pub(crate) fn count_known(&self) -> usize {
        self.nodes.len()
    }

    /// Like [`MembershipView::count_known`], for this node's group.
    pub(crate) fn count_known_in_my_group(&self) -> usize {
        self.known_in_my_group
    }

    pub(crate) fn entries(&self) -> &Arc<Vec<ViewEntry>> {
        &self.nodes
    }

    /// Records that an incarnation of a node was removed. Returns true if that was not known.
    pub(crate) fn raise_removed(&mut self, node: NodeId, incarnation: u64) -> bool {
        let entry = self.get(node).filter(|entry| entry.removed < incarnation).cloned();
        entry.is_some_and(|entry| self.put(ViewEntry { removed: incarnation, ..entry }))
    }

    /// Hash of the membership and the slot map. It leaves out addresses and boot ids, which do not
    /// matter for confirmations.
    pub(crate) fn hash(&self) -> u64 {
        self.hash_of_members() ^ self.slot_map.hash()
    }

    /// Hash of the membership alone.
    pub(crate) fn hash_of_members(&self) -> u64 {
        self.members_hash
    }

    /// Computes again all that follows from the entries.
    fn rehash(&mut self) {
        self.members = (0..self.nodes.len()).filter(|at| self.nodes[*at].is_member()).collect();
        self.known_in_my_group =
            self.nodes.iter().filter(|it| self.is_in_my_group(it.node)).count();
        let mut bytes = Vec::new();
        for entry in self.nodes.iter() {
            bytes.extend(entry.node.get().to_le_bytes());
            bytes.extend(entry.incarnation.to_le_bytes());
            bytes.push(entry.state as u8);
            bytes.extend(entry.removed.to_le_bytes());
        }
        self.members_hash = xxh3_64(&bytes);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::BootId;

    fn entry(node: u32, incarnation: u64, state: MemberState) -> ViewEntry {
        let entry = ViewEntry::member(NodeId::new(node), incarnation, "");
        if state == MemberState::Removed { entry.removed() } else { ViewEntry { state, ..entry } }
    }

    #[test]
    fn a_later_incarnation_is_a_member_again() {
        let mut view = MembershipView::default();
        assert!(view.merge(&entry(1, 5, MemberState::Member)));
        assert!(view.merge(&entry(1, 5, MemberState::Removed)));
        assert!(!view.merge(&entry(1, 5, MemberState::Member)), "a removal is for good");
        assert!(!view.is_member(NodeId::new(1)));
        assert!(view.merge(&entry(1, 6, MemberState::Member)));
        assert!(view.is_member(NodeId::new(1)));
    }

    #[test]
    fn a_group_that_is_away_as_a_whole_keeps_its_members() {
        let mut view = MembershipView::new(ViewEntry::member(NodeId::new(1), 5, "1:1"), "a");
        for (node, group) in [(2, "a"), (3, "a"), (4, "b"), (5, "b")] {
            view.merge(&ViewEntry::member(NodeId::new(node), 5, &format!("{node}:1")));
            view.slot_map.join_group(NodeId::new(node), 5, group);
        }
        view.note_agreed();
        assert_eq!(view.missing(&[1, 2, 3].map(NodeId::new).into()), []);
        let missing = view.missing(&[1, 2, 4].map(NodeId::new).into());
        assert_eq!(missing, [(NodeId::new(3), false), (NodeId::new(5), false)]);
    }

    #[test]
    fn a_node_has_the_address_of_its_latest_boot() {
        let boot_id = |start, address: &str| ViewEntry {
            boot_id: BootId { start, nonce: 9 - start },
            ..ViewEntry::member(NodeId::new(1), 5, address)
        };
        let entries =
            [boot_id(1, "b:1"), boot_id(2, "a:1"), ViewEntry::member(NodeId::new(1), 5, "c:1")];
        for order in [[0, 1, 2], [2, 1, 0], [1, 2, 0]] {
            let mut view = MembershipView::default();
            order.iter().for_each(|at| assert!(view.merge(&entries[*at]) || *at != 1));
            assert_eq!(
                view.get(NodeId::new(1)).map(|entry| &*entry.address),
                Some("a:1"),
                "{order:?}"
            );
        }
    }

    #[test]
    fn views_of_the_same_events_agree() {
        let events = [
            entry(1, 5, MemberState::Member),
            entry(2, 1, MemberState::Removed),
            entry(2, 3, MemberState::Member),
        ];
        let (mut a, mut b) = (MembershipView::default(), MembershipView::default());
        assert!(events.iter().all(|event| a.merge(event)));
        for event in events.iter().rev() {
            b.merge(event);
        }
        assert_eq!(a.hash(), b.hash());
        assert_eq!(
            a.get(NodeId::new(2)).map(|entry| entry.removed),
            Some(1),
            "also of one who is back"
        );
        assert_ne!(a.hash(), MembershipView::default().hash());
    }
}
