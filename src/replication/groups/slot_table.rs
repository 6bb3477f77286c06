//! The key slots that this node serves. The command dispatcher reads them for every request,
//! without the engine's lock.

use super::owners::{Owners, Sender};
use super::step::{HandOverState, OneWayStage};
use crate::class::PrimaryRoute;
use crate::slot_map::{SlotAssignment, SlotMap, SlotPhase};
use headcount_base::{KEY_SLOTS, key_slot};
use headcount_store::SlotSet;
use parking_lot::RwLock;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

/// The slots that this node serves.
#[derive(Debug)]
pub struct SlotTable {
    /// Whether the node serves some slots only.
    is_partial: AtomicBool,
    for_clients: SlotBits,
    for_peers: SlotBits,
    /// Whether the node serves slots that their old group has not released.
    has_unreleased: AtomicBool,
    published: RwLock<Published>,
}

/// The slot map and the owners that belong to the current bitmaps.
#[derive(Debug, Default)]
struct Published {
    slot_map: Arc<SlotMap>,
    owners: Arc<Owners>,
    /// The slots that their old group has not released, and what becomes of decisions on them.
    unreleased: Option<(SlotSet, PrimaryRoute)>,
}

#[derive(Debug)]
struct SlotBits(Box<[AtomicU64]>);

impl SlotBits {
    fn all() -> SlotBits {
        SlotBits((0..KEY_SLOTS / 64).map(|_| AtomicU64::new(u64::MAX)).collect())
    }

    fn has(&self, slot: u16) -> bool {
        let word = self.0.get(usize::from(slot) / 64);
        word.is_some_and(|word| word.load(Ordering::Acquire) >> (slot % 64) & 1 != 0)
    }

    fn set(&self, slots: &SlotSet) {
        self.0
            .iter()
            .zip(slots.words())
            .for_each(|(word, bits)| word.store(bits, Ordering::Release));
    }
}

impl Default for SlotTable {
    fn default() -> SlotTable {
        SlotTable {
            is_partial: AtomicBool::new(false),
            for_clients: SlotBits::all(),
            for_peers: SlotBits::all(),
            has_unreleased: AtomicBool::new(false),
            published: RwLock::default(),
        }
    }
}

impl SlotTable {
    /// Whether the node serves some slots only.
    #[inline]
    pub fn is_partial(&self) -> bool {
        self.is_partial.load(Ordering::Acquire)
    }

    /// Whether this node executes a request for a slot if it comes from `sender`.
    pub fn answers(&self, slot: u16, sender: Sender) -> bool {
        match sender {
            Sender::Client => self.for_clients.has(slot),
            Sender::Peer => self.for_peers.has(slot),
        }
    }

    /// Whether the node serves a key for which its old group may still take decisions (Q6).
    #[inline]
    pub fn is_unreleased(&self, key: &[u8]) -> bool {
        self.has_unreleased.load(Ordering::Acquire)
            && self
                .published
                .read()
                .unreleased
                .as_ref()
                .is_some_and(|it| it.0.contains(key_slot(key)))
    }

    /// Whether decisions on such keys wait or are refused; `None` if there are no such keys.
    pub fn route_of_unreleased(&self) -> Option<PrimaryRoute> {
        self.published.read().unreleased.as_ref().map(|(_, route)| *route)
    }

    /// The slot map, which assigns key slots to groups.
    pub fn slot_map(&self) -> Arc<SlotMap> {
        self.published.read().slot_map.clone()
    }

    /// The current owners of all slots.
    pub fn owners(&self) -> Arc<Owners> {
        self.published.read().owners.clone()
    }

    /// Publishes which slots this node serves, as a member of `group`.
    pub(super) fn publish(&self, slot_map: &SlotMap, state: &HandOverState, group: &str) {
        let slots = |sender| {
            slot_map
                .slots(|assignment| state.serving_group(assignment, group, sender) == Some(group))
        };
        let (for_clients, for_peers) = (slots(Sender::Client), slots(Sender::Peer));
        // The bitmaps change under the lock, so that no reader gets owners that are newer than they
        // are.
        let mut published = self.published.write();
        let mut owners = Owners::new(slot_map, state, group, published.owners.version);
        owners.hand_overs =
            published.owners.hand_overs + u64::from(change_hands(&published.slot_map, slot_map));
        // The steps that follow a change of members move no keys.
        let has_moved = slot_map.is_moving() || slot_map.ranges().ne(published.slot_map.ranges());
        owners.version += u64::from(has_moved || owners != *published.owners);
        let unreleased = unreleased(slot_map, state, group);
        self.has_unreleased.store(unreleased.is_some(), Ordering::Release);
        *published = Published {
            slot_map: Arc::new(slot_map.clone()),
            owners: Arc::new(owners),
            unreleased,
        };
        self.for_clients.set(&for_clients);
        self.for_peers.set(&for_peers);
        self.is_partial.store(!for_clients.others().is_empty(), Ordering::Release);
    }
}

/// The slots that a node of `group` serves without their release, and the route of their decisions.
fn unreleased(
    slot_map: &SlotMap,
    state: &HandOverState,
    group: &str,
) -> Option<(SlotSet, PrimaryRoute)> {
    let route = match state.stage {
        OneWayStage::Unreleased => PrimaryRoute::Wait,
        OneWayStage::Overdue => PrimaryRoute::NoQuorum,
        OneWayStage::Settling | OneWayStage::Fetching | OneWayStage::Fetched => return None,
    };
    let arrives = |it: &SlotAssignment| {
        it.phase() == SlotPhase::HandingOver && it.to() == group && it.from() != group
    };
    Some((slot_map.slots(arrives), route))
}

/// Whether another group may serve a slot under the second map than under the first.
fn change_hands(before: &SlotMap, after: &SlotMap) -> bool {
    fn owners(slot_map: &SlotMap) -> Vec<(u16, &str)> {
        let mut all: Vec<_> =
            slot_map.ranges().map(|it| (it.first, it.assignment.owner())).collect();
        all.dedup_by_key(|(_, owner)| *owner);
        all
    }
    let mut ranges = before.ranges().chain(after.ranges());
    ranges.any(|it| it.assignment.phase() == SlotPhase::HandingOver)
        || owners(before) != owners(after)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_version_changes_only_with_the_owners() {
        let table = SlotTable::default();
        let versions = ["b", "b", headcount_base::FIRST_GROUP].map(|group| {
            table.publish(&SlotMap::default(), &HandOverState::default(), group);
            table.owners().version
        });
        assert_eq!(versions, [1, 1, 2]);
    }
}
