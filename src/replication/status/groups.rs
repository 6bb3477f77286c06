//! The groups of nodes, and how many key slots each of them has.

use super::Status;
use crate::groups::SlotAssignment;
use crate::wire::Service;
use std::collections::BTreeSet;

/// A group of nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupStatus<'s> {
    pub name: &'s str,
    /// Number of nodes in the group.
    pub nodes: usize,
    /// The first and the last slot of each range that the group serves.
    pub ranges: Vec<(u16, u16)>,
    /// Number of slots that the group serves; `arriving` counts those that it is getting.
    pub slots: usize,
    pub arriving: usize,
}

impl Status {
    /// Returns all groups: first those with slots, ordered by their first slot, then the others by
    /// name.
    pub fn groups(&self) -> Vec<GroupStatus<'_>> {
        let nodes = || self.peers.iter().map(|peer| &*peer.group).chain([&*self.group]);
        let owners = self.slot_map.ranges().map(|range| range.assignment.owner());
        let (mut names, all): (Vec<&str>, BTreeSet<&str>) = (Vec::new(), nodes().collect());
        for name in owners.chain(all) {
            if !names.contains(&name) {
                names.push(name);
            }
        }
        let group = |name| GroupStatus {
            name,
            nodes: nodes().filter(|group| *group == name).count(),
            ranges: self.ranges(|assignment| assignment.owner() == name),
            slots: self.count_slots(|assignment| assignment.owner() == name),
            arriving: self
                .count_slots(|assignment| assignment.owner() != name && assignment.to() == name),
        };
        names.into_iter().map(group).collect()
    }

    /// The groups that have slots but no node that this node can reach.
    pub fn groups_down(&self) -> Vec<GroupStatus<'_>> {
        let is_reached = |name: &str| {
            self.group == name || self.peers.iter().any(|peer| peer.group == name && peer.out_up())
        };
        let mut groups = self.groups();
        groups.retain(|group| group.slots > 0 && !is_reached(group.name));
        groups
    }

    /// The groups that serve their slots although they have lost the keys. A node that is still
    /// loading may yet get them from another node of its group.
    pub fn groups_lost(&self) -> Vec<GroupStatus<'_>> {
        let reached = self.peers.iter().filter(|peer| peer.is_reached());
        let nodes = reached.map(|peer| (&*peer.group, peer.service));
        let nodes = nodes.chain([(&*self.group, self.service)]);
        let serving = nodes.filter(|(_, service)| matches!(service, Service::Since(_)));
        let serving: BTreeSet<&str> = serving.map(|(group, _)| group).collect();
        let mut groups = self.groups();
        groups.retain(|it| it.slots > 0 && self.losses.contains_key(it.name));
        groups.retain(|it| serving.contains(it.name));
        groups
    }

    /// Number of slots that are moving to another group.
    pub fn slots_moving(&self) -> usize {
        self.count_slots(SlotAssignment::is_moving)
    }

    fn count_slots(&self, is_met: impl Fn(&SlotAssignment) -> bool) -> usize {
        let ranges = self.ranges(is_met);
        ranges.iter().map(|(first, last)| usize::from(last - first) + 1).sum()
    }

    /// The slots whose assignments meet a condition, as the first and the last one of each range.
    fn ranges(&self, is_met: impl Fn(&SlotAssignment) -> bool) -> Vec<(u16, u16)> {
        let mut ranges: Vec<(u16, u16)> = Vec::new();
        for range in self.slot_map.ranges().filter(|range| is_met(range.assignment)) {
            match ranges.last_mut() {
                Some((_, last)) if *last + 1 == range.first => *last = range.last,
                _ => ranges.push((range.first, range.last)),
            }
        }
        ranges
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use headcount_base::{Replica, Stamp};

    #[test]
    fn slots_belong_to_the_old_group_until_it_hands_them_over() {
        let mut status = Status { group: "main".to_owned(), ..Status::default() };
        let by = (Stamp::at_ms(1), Replica { node: 1, epoch: 1 });
        status.slot_map.assign(&(0..=99).collect(), "b", by).expect("nothing moves yet");
        let shown = |status: &Status| -> Vec<(String, usize, usize)> {
            let groups = status.groups();
            groups.iter().map(|it| (it.name.to_owned(), it.slots, it.arriving)).collect()
        };
        assert_eq!(shown(&status), [("main".to_owned(), 16_384, 0)]);
        assert_eq!(status.slots_moving(), 100);
        status.slot_map.step();
        assert_eq!(shown(&status), [("b".to_owned(), 100, 0), ("main".to_owned(), 16_284, 0)]);
        assert_eq!(status.groups()[1].ranges, [(100, 16_383)]);
    }
}
