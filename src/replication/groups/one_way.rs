//! A hand-over of slots under `primary-quorum` (Q6). Two groups must never serve a slot at once, so
//! the old one stops for good, and the new one begins when it has what the old one has released.

use super::move_facts::MoveFacts;
use super::moves::{MoveEffect, SETTLING_TIMEOUTS};
use super::step::{MoveStep, OneWayStage};
use crate::caller::Now;
use std::collections::{BTreeMap, BTreeSet};

/// What a node knows of the current hand-over.
#[derive(Debug, Default)]
pub(crate) struct OneWayHandOver {
    pub(super) stage: OneWayStage,
    /// When this node learned of the hand-over (monotonic ms).
    since_ms: Option<u64>,
    /// When each connected peer's first release arrived (monotonic ms).
    releases: BTreeMap<u32, u64>,
    /// The groups of the peers from which this node has fetched after a release.
    fetched: BTreeSet<String>,
}

impl OneWayHandOver {
    pub(crate) fn note_release(&mut self, node: u32, now: Now) {
        self.releases.entry(node).or_insert(now.mono_ms);
    }

    /// Whether this node has all that the old groups have answered on the slots that it gets.
    pub(crate) fn has_fetched(&self) -> bool {
        self.stage == OneWayStage::Fetched
    }

    pub(super) fn is_busy(&self) -> bool {
        matches!(self.stage, OneWayStage::Settling | OneWayStage::Fetching)
    }

    pub(super) fn advance(
        &mut self,
        step: &MoveStep,
        facts: &impl MoveFacts,
        now: Now,
    ) -> Option<MoveEffect> {
        let (slot_map, settings) = (facts.slot_map(), facts.settings());
        self.releases.retain(|node, _| facts.is_up(*node));
        let compared =
            self.releases.iter().filter(|(node, at_ms)| facts.has_compared(**node, **at_ms));
        self.fetched.extend(compared.map(|(node, _)| slot_map.group_of(*node).to_owned()));
        // A node of this group sends a release only when it has fetched from all old groups.
        let has_all = self.fetched.contains(&settings.group)
            || slot_map
                .hand_overs()
                .all(|(from, to)| to != settings.group || self.fetched.contains(from));
        let waited_ms = now.mono_ms - *self.since_ms.get_or_insert(now.mono_ms);
        let is_settled = match step {
            MoveStep::Settled(_) => true,
            MoveStep::Settling(_) => false,
            MoveStep::Announced | MoveStep::HandingBack => {
                waited_ms >= settings.node_timeout_ms / 3
            }
        };
        self.stage = match self.stage {
            OneWayStage::Settling if !is_settled => OneWayStage::Settling,
            _ if has_all => OneWayStage::Fetched,
            _ if waited_ms < settings.node_timeout_ms * SETTLING_TIMEOUTS => OneWayStage::Fetching,
            _ => OneWayStage::Overdue,
        };
        let is_needed = |node: &&u32| !has_all && !self.fetched.contains(slot_map.group_of(**node));
        self.releases.keys().find(is_needed).copied().map(MoveEffect::CompareWith)
    }
}
