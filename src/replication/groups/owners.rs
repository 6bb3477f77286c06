//! A snapshot of which group serves each key slot, as one node sees it.

use super::step::HandOverState;
use crate::slot_map::SlotMap;
use headcount_base::FIRST_GROUP;

/// Who has sent a request to this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sender {
    Client,
    /// A node that forwards the requests of its clients. In a move, it may be one step ahead of
    /// this node or one step behind.
    Peer,
}

/// Where the requests for a slot are executed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Owner {
    ThisNode,
    /// The group with this index in [`Owners::groups`].
    Group(usize),
    /// Requests wait until the next group to serve has every write that the other has acknowledged.
    Settling,
}

/// The owners of all slots at one moment.
#[derive(Debug, PartialEq, Eq)]
pub struct Owners {
    /// The names of this node's group, and then of all others that keep any slot.
    pub groups: Vec<String>,
    /// A number that rises with each step of a move, and whenever an owner changes.
    pub version: u64,
    /// A number that rises whenever slots may change hands, but not while they are only copied.
    pub hand_overs: u64,
    ranges: Vec<OwnedRange>,
}

/// Consecutive slots with the same owner.
#[derive(Debug, PartialEq, Eq)]
struct OwnedRange {
    last: u16,
    for_clients: Owner,
    for_peers: Owner,
}

impl Default for Owners {
    fn default() -> Owners {
        Owners::new(&SlotMap::default(), &HandOverState::default(), FIRST_GROUP, 0)
    }
}

impl Owners {
    /// The index of this node's group in [`Owners::groups`].
    pub const OWN_GROUP: usize = 0;
    /// An index that stands for the primary of this node's group instead of this node.
    pub const OWN_PRIMARY: usize = usize::MAX;

    pub(super) fn new(
        slot_map: &SlotMap,
        state: &HandOverState,
        own_group: &str,
        version: u64,
    ) -> Owners {
        let mut groups = vec![own_group.to_owned()];
        let mut index_of = |name: &str| {
            groups.iter().position(|known| known == name).unwrap_or_else(|| {
                groups.push(name.to_owned());
                groups.len() - 1
            })
        };
        let mut ranges = Vec::new();
        for range in slot_map.ranges() {
            let assignment = range.assignment;
            index_of(assignment.to());
            if assignment.is_moving() {
                index_of(assignment.from());
            }
            let mut owner = |sender| match state.serving_group(assignment, own_group, sender) {
                Some(group) if group == own_group => Owner::ThisNode,
                Some(group) => Owner::Group(index_of(group)),
                None => Owner::Settling,
            };
            let (for_clients, for_peers) = (owner(Sender::Client), owner(Sender::Peer));
            ranges.push(OwnedRange { last: range.last, for_clients, for_peers });
        }
        Owners { groups, version, hand_overs: 0, ranges }
    }

    /// Returns where a request for a slot is executed if it comes from `sender`.
    pub fn of(&self, slot: u16, sender: Sender) -> Owner {
        let range = self.ranges.get(self.ranges.partition_point(|range| range.last < slot));
        range.map_or(Owner::ThisNode, |range| match sender {
            Sender::Client => range.for_clients,
            Sender::Peer => range.for_peers,
        })
    }

    /// The name of the group with this index.
    pub fn name(&self, group: usize) -> &str {
        let group = if group == Owners::OWN_PRIMARY { Owners::OWN_GROUP } else { group };
        self.groups.get(group).map_or("", String::as_str)
    }

    /// Whether this node serves some slots only.
    pub fn is_partial(&self) -> bool {
        self.ranges.iter().any(|range| range.for_clients != Owner::ThisNode)
    }

    /// Whether commands on any slot have to wait.
    pub fn is_any_settling(&self) -> bool {
        self.ranges.iter().any(|range| range.for_clients == Owner::Settling)
    }
}
