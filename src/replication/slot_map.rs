//! The slot map: which group of nodes has the keys of each key slot, and which key slots are moving
//! to another group (see docs/design/groups.md).
//!
//! The nodes of a group hold the same keys. The group `main` has all slots that were never moved.
//! Maps merge by maximum, so nodes that have heard of the same events agree. `groups::moves` has
//! the protocol that advances a move.

use headcount_base::{FIRST_GROUP, KEY_SLOTS, NodeId, Replica, Stamp};
use headcount_store::SlotSet;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, LazyLock};
use xxhash_rust::xxh3::xxh3_64;

/// The phase of a slot's latest move.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub enum SlotPhase {
    /// The old group serves clients. The new one fetches the keys, and gets all changes.
    Copying,
    /// Once all members know of this phase, the new group serves clients. The old one delivers what
    /// it had written until then.
    HandingOver,
    /// The new group has the slot. The old one drops it.
    #[default]
    Done,
}

/// The assignment of a key slot to a group. Of two assignments of one slot, the greater one wins.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct SlotAssignment {
    /// Number of moves of the slot that were begun. A move that was replaced while it was copying
    /// does not count.
    turn: u32,
    phase: SlotPhase,
    /// The stamp of the request to move the slot, and the replica that received it.
    requested: (Stamp, Replica),
    from: String,
    to: String,
}

/// The assignment of slots that were never moved.
static NEVER_MOVED: LazyLock<SlotAssignment> = LazyLock::new(|| SlotAssignment {
    turn: 0,
    phase: SlotPhase::Done,
    requested: (Stamp::NEVER, Replica::NOBODY),
    from: FIRST_GROUP.to_owned(),
    to: FIRST_GROUP.to_owned(),
});

impl SlotAssignment {
    pub fn phase(&self) -> SlotPhase {
        self.phase
    }

    /// The group that the slot leaves.
    pub fn from(&self) -> &str {
        &self.from
    }

    /// The group that has the slot, or gets it.
    pub fn to(&self) -> &str {
        &self.to
    }

    /// The stamp of the latest request to move the slot, and the replica that received it.
    pub fn requested(&self) -> (Stamp, Replica) {
        self.requested
    }

    /// The group that serves clients.
    pub fn owner(&self) -> &str {
        if self.phase == SlotPhase::Copying { &self.from } else { &self.to }
    }

    /// Whether the nodes of a group hold the keys of the slot, or fetch them.
    pub fn is_kept_by(&self, group: &str) -> bool {
        self.to == group || self.phase != SlotPhase::Done && self.from == group
    }

    /// Whether the slot is on its way to another group.
    pub fn is_moving(&self) -> bool {
        self.phase != SlotPhase::Done
    }

    /// Returns this assignment in its next phase.
    fn stepped(&self) -> SlotAssignment {
        let phase = match self.phase {
            SlotPhase::Copying => SlotPhase::HandingOver,
            SlotPhase::HandingOver | SlotPhase::Done => SlotPhase::Done,
        };
        SlotAssignment { phase, ..self.clone() }
    }

    /// Returns the assignment that ends this move, and leaves the slot with its old group.
    fn abandoned(&self) -> SlotAssignment {
        let (turn, to) = (self.turn.saturating_add(1), self.from.clone());
        SlotAssignment { turn, phase: SlotPhase::Done, to, ..self.clone() }
    }
}

/// Consecutive slots with the same assignment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SlotRange<'a> {
    pub first: u16,
    pub last: u16,
    pub assignment: &'a SlotAssignment,
}

/// The error for slots whose move can no longer be replaced, because the new group has begun to
/// serve clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("slot {slot} is being handed over")]
pub struct HandingOver {
    pub(crate) slot: u16,
}

/// Assigns each key slot and each node to a group.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SlotMap {
    /// The groups of the nodes that are not in `main`, each with the node's incarnation.
    groups: Arc<BTreeMap<NodeId, (u64, String)>>,
    /// The assignments by the first slot of their range. Slots before the first range were never
    /// moved.
    assignments: BTreeMap<u16, SlotAssignment>,
    #[serde(skip)]
    hash: u64,
}

/// The nodes of one group. The first group has all nodes that are in no other.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct GroupNodes {
    is_first: bool,
    /// The ids of the group's nodes or, for the first group, of all others, in their order.
    listed: Vec<NodeId>,
}

impl GroupNodes {
    pub(crate) fn contains(&self, node: NodeId) -> bool {
        self.listed.binary_search(&node).is_ok() != self.is_first
    }
}

impl SlotMap {
    /// Whether there is more than one group, or ever was.
    pub fn is_divided(&self) -> bool {
        self.hash != 0
    }

    /// Hash of the map; 0 while there is only the first group.
    pub fn hash(&self) -> u64 {
        self.hash
    }

    /// Hash of the assignments of slots, which changes with each request for a move and each step.
    pub(crate) fn hash_of_slots(&self) -> u64 {
        xxh3_64(&postcard::to_vec(&self.assignments).unwrap_or_default())
    }

    fn rehash(&mut self) {
        let is_divided = !self.groups.is_empty() || !self.assignments.is_empty();
        let bytes = postcard::to_vec(&(&self.groups, &self.assignments)).unwrap_or_default();
        self.hash = if is_divided { xxh3_64(&bytes).max(1) } else { 0 };
    }

    /// Records the group of a node.
    pub(crate) fn join_group(&mut self, node: NodeId, incarnation: u64, group: &str) {
        if group != FIRST_GROUP || self.groups.contains_key(&node) {
            Arc::make_mut(&mut self.groups).insert(node, (incarnation, group.to_owned()));
            self.rehash();
        }
    }

    /// The group of a node.
    pub fn group_of(&self, node: NodeId) -> &str {
        self.groups.get(&node).map_or(FIRST_GROUP, |(_, group)| group)
    }

    /// The nodes of the group that `node` is in.
    pub(crate) fn nodes_with(&self, node: NodeId) -> GroupNodes {
        let group = self.group_of(node);
        let is_first = group == FIRST_GROUP;
        let listed = self.groups.iter().filter(|(_, (_, theirs))| (theirs == group) != is_first);
        GroupNodes { is_first, listed: listed.map(|(node, _)| *node).collect() }
    }

    pub fn assignment(&self, slot: u16) -> &SlotAssignment {
        self.assignments
            .range(..=slot)
            .next_back()
            .map_or(&*NEVER_MOVED, |(_, assignment)| assignment)
    }

    /// Iterates over all slots, as ranges with the same assignment.
    pub fn ranges(&self) -> impl Iterator<Item = SlotRange<'_>> {
        let before = self.assignments.keys().next().copied().unwrap_or(KEY_SLOTS as u16);
        let first = (before > 0).then_some((0, &*NEVER_MOVED));
        let starts = first
            .into_iter()
            .chain(self.assignments.iter().map(|(start, assignment)| (*start, assignment)));
        let ends = starts.clone().skip(1).map(|(start, _)| start).chain([KEY_SLOTS as u16]);
        starts.zip(ends).map(|((first, assignment), end)| SlotRange {
            first,
            last: end - 1,
            assignment,
        })
    }

    /// The old and the new group of each range that is being handed over to another group.
    pub fn hand_overs(&self) -> impl Iterator<Item = (&str, &str)> {
        let all = self.assignments.values().filter(|it| it.phase == SlotPhase::HandingOver);
        all.map(|it| (it.from(), it.to())).filter(|(from, to)| from != to)
    }

    /// Whether any slot is moving.
    pub fn is_moving(&self) -> bool {
        self.assignments.values().any(SlotAssignment::is_moving)
    }

    /// Whether any slot is moving to this group.
    pub(crate) fn is_moving_to(&self, group: &str) -> bool {
        self.assignments.values().any(|assignment| assignment.is_moving() && assignment.to == group)
    }

    /// The slots whose assignments meet a condition.
    pub fn slots(&self, is_met: impl Fn(&SlotAssignment) -> bool) -> SlotSet {
        self.ranges()
            .filter(|range| is_met(range.assignment))
            .map(|range| range.first..=range.last)
            .collect()
    }

    /// Merges another map. Returns true if this one has changed.
    pub(crate) fn merge(&mut self, other: &SlotMap) -> bool {
        let before = self.hash;
        if other.hash == before {
            return false;
        }
        for (node, theirs) in other.groups.iter() {
            let mine = Arc::make_mut(&mut self.groups).entry(*node).or_default();
            *mine = theirs.max(mine).clone();
        }
        let starts: BTreeSet<u16> =
            self.assignments.keys().chain(other.assignments.keys()).copied().collect();
        let later = |slot: u16| self.assignment(slot).max(other.assignment(slot)).clone();
        self.set_assignments(starts.iter().map(|slot| (*slot, later(*slot))).collect());
        self.hash != before
    }

    /// Checks that none of these slots is being handed over.
    pub fn check(&self, slots: &SlotSet) -> Result<(), HandingOver> {
        let is_over = |slot: &u16| self.assignment(*slot).phase == SlotPhase::HandingOver;
        slots.iter().find(is_over).map_or(Ok(()), |slot| Err(HandingOver { slot }))
    }

    /// Moves slots to a group, and returns how many have changed their assignment. A slot that is
    /// there already stays. A slot that is being copied to another group is redirected.
    ///
    /// # Errors
    /// One of the slots is being handed over.
    pub fn assign(
        &mut self,
        slots: &SlotSet,
        to: &str,
        requested: (Stamp, Replica),
    ) -> Result<usize, HandingOver> {
        self.check(slots)?;
        let (mut assignments, mut count) = (BTreeMap::new(), 0);
        for SlotRange { first, last, assignment } in self.ranges() {
            let moved = SlotAssignment {
                turn: assignment.turn + u32::from(assignment.phase == SlotPhase::Done),
                phase: SlotPhase::Copying,
                requested,
                from: assignment.owner().to_owned(),
                to: to.to_owned(),
            };
            let mut was_assigned = None;
            for slot in first..=last {
                let is_assigned = slots.contains(slot) && assignment.to != to;
                count += usize::from(is_assigned);
                if was_assigned != Some(is_assigned) {
                    assignments
                        .insert(slot, if is_assigned { moved.clone() } else { assignment.clone() });
                }
                was_assigned = Some(is_assigned);
            }
        }
        self.set_assignments(assignments);
        Ok(count)
    }

    /// Advances all moves to their next phase. Call this once all members have finished the current
    /// step.
    pub fn step(&mut self) {
        self.step_where(|_| true);
    }

    /// As [`SlotMap::step`], but abandons the moves to groups that no longer have a member. Nobody
    /// would have their keys, and a move that waited would hold up all garbage collection.
    pub(crate) fn step_where(&mut self, has_member: impl Fn(&str) -> bool) {
        let next = |it: &SlotAssignment| match it.is_moving() && !has_member(&it.to) {
            true => it.abandoned(),
            false => it.stepped(),
        };
        let assignments = self.assignments.iter().map(|(start, it)| (*start, next(it)));
        self.set_assignments(assignments.collect());
    }

    /// Replaces the assignments, and joins adjacent ranges that are equal.
    fn set_assignments(&mut self, assignments: BTreeMap<u16, SlotAssignment>) {
        self.assignments.clear();
        let mut last = NEVER_MOVED.clone();
        for (start, assignment) in assignments {
            if assignment != last {
                last = assignment.clone();
                self.assignments.insert(start, assignment);
            }
        }
        self.rehash();
    }

    /// The stamp of the latest request to move any slot.
    pub(crate) fn latest(&self) -> Stamp {
        self.assignments.values().map(|assignment| assignment.requested.0).max().unwrap_or_default()
    }

    /// Encodes the map.
    pub(crate) fn to_bytes(&self) -> Vec<u8> {
        // Serialising plain structures into memory cannot fail.
        postcard::to_vec(self).unwrap_or_default()
    }

    /// Decodes a map; `None` if the bytes are not one. Later releases may append fields.
    pub(crate) fn read(bytes: &[u8]) -> Option<SlotMap> {
        SlotMap::take(bytes).map(|(map, _)| map)
    }

    /// As [`SlotMap::read`], and returns the bytes after the map.
    pub(crate) fn take(bytes: &[u8]) -> Option<(SlotMap, &[u8])> {
        let (mut map, rest) = postcard::take_from_bytes::<SlotMap>(bytes).ok()?;
        map.assignments.retain(|slot, _| usize::from(*slot) < KEY_SLOTS);
        map.rehash();
        Some((map, rest))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn by(node: u32, ms: u64) -> (Stamp, Replica) {
        (Stamp::at_ms(ms), Replica { node, epoch: 1 })
    }

    fn set(slots: impl IntoIterator<Item = u16>) -> SlotSet {
        slots.into_iter().collect()
    }

    fn shared(map: &SlotMap) -> SlotSet {
        map.slots(|assignment| assignment.is_kept_by("main") && assignment.is_kept_by("b"))
    }

    fn owners(map: &SlotMap) -> Vec<(u16, u16, &str)> {
        map.ranges().map(|range| (range.first, range.last, range.assignment.owner())).collect()
    }

    #[test]
    fn a_slot_is_answered_by_one_group_throughout_its_move() {
        let mut map = SlotMap::default();
        assert_eq!(map.assign(&set(5..=6), "b", by(1, 1)), Ok(2));
        assert_eq!(owners(&map), [(0, 4, "main"), (5, 6, "main"), (7, 16_383, "main")]);
        assert_eq!(shared(&map), set(5..=6));
        map.step();
        assert_eq!(owners(&map), [(0, 4, "main"), (5, 6, "b"), (7, 16_383, "main")]);
        assert_eq!(map.assign(&set([6]), "c", by(1, 2)), Err(HandingOver { slot: 6 }));
        map.step();
        assert!(!map.is_moving() && shared(&map).is_empty());
        assert_eq!(map.assign(&set([6]), "b", by(1, 3)), Ok(0), "it is there");
        assert_eq!(map.assign(&set([6]), "main", by(1, 4)), Ok(1));
        map.step();
        map.step();
        assert_eq!(map.assignment(6).owner(), "main");
        assert_ne!(map.assignment(6), map.assignment(7), "of two moves the later one counts");
    }

    #[test]
    fn a_decision_wins_over_a_later_request() {
        let (mut one, mut other) = (SlotMap::default(), SlotMap::default());
        one.assign(&set(0..10), "b", by(1, 1)).expect("a move");
        other.merge(&one);
        one.step();
        other.assign(&set(0..20), "c", by(2, 2)).expect("a move");
        assert_eq!(other.assignment(0).to(), "c", "a move that is copying can be replaced");
        let mut both = one.clone();
        assert!(both.merge(&other) && other.merge(&one));
        assert_eq!(both, other);
        assert!(!both.merge(&other));
        assert_eq!((both.assignment(0).owner(), both.assignment(10).to()), ("b", "c"));
    }

    #[test]
    fn a_cancelled_move_leaves_the_slot_where_it_was() {
        let mut map = SlotMap::default();
        map.assign(&set([1]), "b", by(1, 1)).expect("a move");
        assert_eq!(map.assign(&set([1]), "main", by(1, 2)), Ok(1));
        assert_eq!((map.assignment(1).from(), map.assignment(1).to()), ("main", "main"));
        assert!(!map.assignment(1).is_kept_by("b"));
    }

    #[test]
    fn a_move_to_a_group_without_members_ends_in_either_phase() {
        for steps in 0..2 {
            let mut map = SlotMap::default();
            map.assign(&set([1]), "b", by(1, 1)).expect("a move");
            map.assign(&set([2]), "c", by(1, 1)).expect("a move");
            (0..steps).for_each(|_| map.step());
            let mut peer = map.clone();
            map.step_where(|group| group != "b");
            assert!(peer.merge(&map) && peer == map);
            assert!(!map.assignment(1).is_moving());
            assert_eq!([1, 2].map(|slot| map.assignment(slot).owner()), ["main", "c"]);
        }
    }

    #[test]
    fn a_map_is_read_as_it_was_written() {
        let mut map = SlotMap::default();
        assert!(!map.is_divided());
        map.join_group(NodeId::new(7), 1, FIRST_GROUP);
        assert!(!map.is_divided());
        map.join_group(NodeId::new(7), 1, "b");
        assert!(
            map.is_divided()
                && map.group_of(NodeId::new(7)) == "b"
                && map.group_of(NodeId::new(8)) == FIRST_GROUP
        );
        map.assign(&set(9..=10), "b", by(1, 1)).expect("a move");
        let bytes = [map.to_bytes(), b"later fields".to_vec()].concat();
        assert_eq!(SlotMap::read(&bytes), Some(map.clone()));
        assert_eq!(SlotMap::read(b""), None);
        let mut other = SlotMap::default();
        assert!(other.merge(&map) && other == map);
    }
}
