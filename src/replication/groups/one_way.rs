//! A hand-over of slots (Q6). The old group stops serving them for good. With a quorum, the new
//! group takes decisions only once it has what the old one has released.

use super::move_facts::MoveFacts;
use super::moves::{MoveEffect, SETTLING_TIMEOUTS};
use super::step::{MoveStep, OneWayStage};
use crate::caller::Now;
use crate::wire::ReleasedBatches;
use headcount_base::{MonoMs, NodeId, is_planted};
use std::collections::{BTreeMap, BTreeSet};

/// The last copy of moving slots, for as long as batches alone keep it up to date.
#[derive(Debug, Default)]
pub(crate) struct SlotCopy {
    /// The hash of the membership view under which the slots were copied.
    view: Option<u64>,
    /// The view under which this node, as a primary, last got writes that its batches lack.
    fetched_in: Option<u64>,
}

impl SlotCopy {
    pub(crate) fn view(&self) -> Option<u64> {
        self.view
    }

    /// Records that this node has exchanged with all members under a view.
    pub(super) fn note_exchanged(&mut self, view: u64) {
        self.view = (self.fetched_in != Some(view)).then_some(view);
    }

    /// Records that other keys are kept or sent to other groups, as after a cancelled move.
    pub(super) fn note_new_division(&mut self) {
        self.view = None;
    }

    /// Records that the replies of this node may show writes of other nodes from now on.
    pub(crate) fn note_fetched(&mut self, view: u64) {
        if !is_planted!(ReleaseOmitsFetched) {
            (self.view, self.fetched_in) = (None, Some(view));
        }
    }
}

/// What a node of a new group waits for, once all nodes have stopped serving the slots.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Need {
    Release,
    /// The group needs no quorum, and so no release.
    Nothing,
    /// The node has started during the hand-over, and is copying the keys from a connected peer.
    /// That wait has no limit, because the node would answer with a part of the keys.
    Copy,
}

/// What a node knows of the current hand-over.
#[derive(Debug, Default)]
pub(crate) struct OneWayHandOver {
    pub(super) stage: OneWayStage,
    /// When this node learned of the hand-over.
    since_ms: Option<MonoMs>,
    /// When each connected peer's first release arrived (monotonic ms), and the batches it names.
    releases: BTreeMap<NodeId, (MonoMs, Option<ReleasedBatches>)>,
    /// The groups of the peers from which this node has fetched after a release.
    fetched: BTreeSet<String>,
}

impl OneWayHandOver {
    pub(crate) fn note_release(
        &mut self,
        node: NodeId,
        batches: Option<ReleasedBatches>,
        now: Now,
    ) {
        self.releases.entry(node).or_insert((now.mono_ms, batches));
    }

    /// Whether this node has all that the old groups have answered on the slots that it gets.
    pub(crate) fn has_fetched(&self) -> bool {
        self.stage == OneWayStage::Fetched
    }

    pub(super) fn is_busy(&self) -> bool {
        matches!(
            self.stage,
            OneWayStage::Settling | OneWayStage::Fetching | OneWayStage::Unreleased
        )
    }

    pub(super) fn advance(
        &mut self,
        (step, need): (&MoveStep, Need),
        copy: &SlotCopy,
        facts: &impl MoveFacts,
        now: Now,
    ) -> Option<MoveEffect> {
        let (slot_map, settings) = (facts.slot_map(), facts.settings());
        self.releases.retain(|node, _| facts.is_up(*node));
        let has_batches = |node, it: ReleasedBatches| {
            copy.view() == Some(it.copied_in) && facts.has_received(node, it.seq)
        };
        let fetched = self.releases.iter().filter(|(node, (at_ms, batches))| {
            facts.has_compared(**node, *at_ms) || batches.is_some_and(|it| has_batches(**node, it))
        });
        self.fetched.extend(fetched.map(|(node, _)| slot_map.group_of(*node).to_owned()));
        // A node of this group sends a release only when it has fetched from all old groups.
        let has_all = need == Need::Nothing
            || self.fetched.contains(&settings.group)
            || slot_map
                .hand_overs()
                .all(|(from, to)| to != settings.group || self.fetched.contains(from));
        let waited_ms = now.mono_ms - *self.since_ms.get_or_insert(now.mono_ms);
        let is_settled = match step {
            MoveStep::Settled(_) => true,
            MoveStep::Settling(_) => false,
            MoveStep::Announced => waited_ms >= settings.node_timeout_ms / 3,
        };
        self.stage = match self.stage {
            OneWayStage::Settling if !is_settled => OneWayStage::Settling,
            _ if has_all => OneWayStage::Fetched,
            OneWayStage::Settling | OneWayStage::Fetching if need == Need::Copy => {
                OneWayStage::Fetching
            }
            _ if waited_ms >= settings.node_timeout_ms * SETTLING_TIMEOUTS => OneWayStage::Overdue,
            OneWayStage::Unreleased => OneWayStage::Unreleased,
            _ if self.releases.is_empty() && waited_ms >= settings.silent_ms() => {
                OneWayStage::Unreleased
            }
            _ => OneWayStage::Fetching,
        };
        let is_needed =
            |node: &&NodeId| !has_all && !self.fetched.contains(slot_map.group_of(**node));
        self.releases.keys().find(is_needed).copied().map(MoveEffect::CompareWith)
    }
}
