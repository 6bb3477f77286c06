//! The membership view: the nodes whose confirmation is needed before tombstones are collected.
//!
//! The failure detector (`detector`) knows which nodes can be reached, and the view which nodes are
//! members. A member that cannot be reached stays one until it is removed. Views merge by maximum,
//! so nodes that have heard of the same events agree. Each node confirms under the hash of its
//! view.

use crate::groups::{GroupNodes, SlotMap};
use crate::wire::{Departures, MemberState, ViewEntry};
use headcount_base::NodeId;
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
    /// The hash of `nodes`, which is needed for every version report.
    members_hash: u64,
    /// Ids of the members that last agreed on the view; empty if this node has never agreed with
    /// another.
    quorum: Vec<NodeId>,
    /// The latest incarnation of each former member. This node may have data of it that nobody else
    /// has.
    former: BTreeMap<NodeId, u64>,
    /// The earliest incarnation of each node that a peer had met before a later one replaced it.
    /// This node has the peer's data, and so may have what that incarnation had.
    inherited: BTreeMap<NodeId, u64>,
    /// The incarnations that this node had met in earlier boots. Every greeting of this boot names
    /// them.
    met_earlier: Vec<(NodeId, u64)>,
    slot_map: SlotMap,
    /// The nodes of this node's group according to `slot_map`. Each tick asks for every peer.
    own_group: GroupNodes,
    in_sync_replicas: InSyncReplicas,
}

/// The other nodes of this node's group that are known to have its keys, each with its incarnation.
/// They are recorded whenever all members have exchanged their keys, and are `None` before that.
/// Nodes that have joined since may lack keys that had moved to the group.
pub(crate) type InSyncReplicas = Option<Vec<(NodeId, u64)>>;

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
        !self.is_in_my_group(node) && self.slot_map.is_moving_to(self.slot_map.group_of(self.me))
    }

    pub(crate) fn are_in_one_group(&self, one: NodeId, other: NodeId) -> bool {
        self.slot_map.group_of(one) == self.slot_map.group_of(other)
    }

    pub(crate) fn in_sync_replicas(&self) -> &InSyncReplicas {
        &self.in_sync_replicas
    }

    /// Records the other nodes of this group as in-sync replicas, because all members have
    /// exchanged their keys.
    pub(crate) fn note_exchanged(&mut self) {
        self.in_sync_replicas = Some(self.own_group().collect());
    }

    /// Whether this incarnation of another node is known to have the keys of this node's group.
    pub(crate) fn is_in_sync_replica(&self, entry: &ViewEntry) -> bool {
        let it = (entry.node, entry.incarnation);
        match &self.in_sync_replicas {
            Some(in_sync_replicas) => in_sync_replicas.contains(&it),
            // A node that has lost its data since this one met it may not have fetched the keys
            // again.
            None => {
                self.own_group().any(|known| known == it) && !self.former.contains_key(&entry.node)
            }
        }
    }

    fn own_group(&self) -> impl Iterator<Item = (NodeId, u64)> {
        let own_group = self.others().filter(|entry| self.is_in_my_group(entry.node));
        own_group.map(|entry| (entry.node, entry.incarnation))
    }

    /// Takes over the in-sync replicas of an earlier boot or incarnation.
    pub(crate) fn restore_in_sync_replicas(&mut self, in_sync_replicas: InSyncReplicas) {
        self.in_sync_replicas = in_sync_replicas;
    }

    /// The incarnations of other nodes that are members here, or were.
    pub(crate) fn met(&self) -> impl Iterator<Item = (NodeId, u64)> {
        let members = self.members().map(|entry| (entry.node, entry.incarnation));
        let former = self.former.iter().map(|(node, incarnation)| (*node, *incarnation));
        let inherited = self.inherited.iter().map(|(node, incarnation)| (*node, *incarnation));
        members.chain(former).filter(|(node, _)| *node != self.me).chain(inherited)
    }

    /// Whether this boot has met an incarnation that a peer's view (`entries`) lists as removed.
    /// That matters only if this node has never agreed on the view with anybody.
    pub(crate) fn has_met_removed(&self, entries: &[ViewEntry]) -> bool {
        let is_removed = |(node, incarnation): (NodeId, u64)| {
            self.get(node).is_none_or(|known| known.removed < incarnation)
                && entries.iter().any(|it| it.node == node && it.removed >= incarnation)
        };
        self.quorum.is_empty()
            && self.met().filter(|it| !self.met_earlier.contains(it)).any(is_removed)
    }

    /// Treats as met the incarnations that a peer has `met` and that later ones have replaced in
    /// its view (`entries`). Incarnations that the peer knows to be removed are left out, because
    /// the peer took part in removing them.
    pub(crate) fn inherit(&mut self, met: &[(NodeId, u64)], entries: &[ViewEntry]) {
        for &(node, incarnation) in met {
            let is_replaced = |it: &ViewEntry| {
                it.node == node && it.incarnation > incarnation && it.removed < incarnation
            };
            if entries.iter().any(is_replaced) {
                let known = self.inherited.entry(node).or_insert(incarnation);
                *known = incarnation.min(*known);
            }
        }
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

    /// Restores the quorum of an earlier boot. Call this after the entries of its view are merged.
    pub(crate) fn restore_quorum(&mut self, quorum: Vec<NodeId>) {
        (self.quorum, self.met_earlier) = (quorum, self.met().collect());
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
        let ViewEntry { node, incarnation, state, .. } = entry;
        let before = match self.nodes.binary_search_by_key(&node, |known| known.node) {
            Ok(at) if self.nodes[at] == entry => return false,
            Ok(at) => Some(std::mem::replace(&mut Arc::make_mut(&mut self.nodes)[at], entry)),
            Err(at) => {
                Arc::make_mut(&mut self.nodes).insert(at, entry);
                None
            }
        };
        self.rehash();
        let member = before.filter(ViewEntry::is_member).map(|before| before.incarnation);
        let former = member.filter(|it| *it != incarnation || state != MemberState::Member);
        self.former.extend(former.map(|incarnation| (node, incarnation)));
        self.add_removals(&[]);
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

    /// Returns the entries of all members, and of the `others_max` former members with the latest
    /// incarnations. The latter come without their addresses.
    pub(crate) fn brief(&self, others_max: usize) -> Vec<ViewEntry> {
        let (mut brief, mut others): (Vec<ViewEntry>, Vec<ViewEntry>) =
            self.nodes.iter().cloned().partition(ViewEntry::is_member);
        others.sort_unstable_by_key(|entry| std::cmp::Reverse(entry.incarnation));
        let others = others.into_iter().take(others_max);
        brief.extend(others.map(|entry| ViewEntry { address: String::new(), ..entry }));
        brief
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
            boot_id: BootId { start, mark: 9 - start },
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

    /// A refusal carries the brief view, which has to fit in a handshake however many nodes there
    /// ever were.
    #[test]
    fn a_brief_view_names_all_members_and_few_others() {
        let mut view = MembershipView::default();
        for node in 1..=5_000 {
            let state = if node <= 50 { MemberState::Member } else { MemberState::Removed };
            let entry = entry(node, u64::MAX - u64::from(node), state);
            view.merge(&ViewEntry { address: "a".repeat(255), ..entry });
        }
        let brief = view.brief(1_000);
        assert_eq!(brief.iter().filter(|entry| entry.is_member()).count(), 50);
        let others: Vec<u32> = brief.iter().skip(50).map(|entry| entry.node.get()).collect();
        assert_eq!(others, (51..=1_050).collect::<Vec<u32>>(), "the latest memories");
        let bytes = postcard::to_stdvec(&brief).expect("bytes");
        assert!(bytes.len() < crate::wire::handshake::HANDSHAKE_LIMIT_BYTES, "{}", bytes.len());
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
