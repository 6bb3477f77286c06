//! The state of the current step of the move protocol (see `moves`), and which group serves a slot
//! in each state.

use super::owners::Sender;
use crate::slot_map::{SlotAssignment, SlotPhase};
use crate::wire::message::MoveProgress;
use headcount_base::MonoMs;

/// What this node knows of the current step of all moves.
#[derive(Clone, Copy, Debug, Default)]
pub(super) enum MoveStep {
    /// Some members may not have heard of the step.
    #[default]
    Announced,
    /// All members know of the step, but some may lack what others had written until then. Commands
    /// on slots that are being handed over wait.
    Settling(SlotExchange),
    /// The new groups serve the slots that are being handed over.
    Settled(SlotExchange),
}

/// This node's part of a step that all members know of.
#[derive(Clone, Copy, Debug)]
pub(super) struct SlotExchange {
    /// The hash of the membership view, which identifies the step.
    pub(crate) view: u64,
    /// When this node learned that all members know of the step.
    pub(crate) since_ms: MonoMs,
    /// This node's last batch at that time, which it has to deliver to all members.
    pub(crate) last_batch: u64,
    /// The record group that completes what this node has fetched; `None` while it is fetching.
    pub(crate) fetched_in: Option<u64>,
    pub(crate) progress: MoveProgress,
}

impl MoveStep {
    pub(crate) fn exchange(&self) -> Option<&SlotExchange> {
        match self {
            MoveStep::Announced => None,
            MoveStep::Settling(exchange) | MoveStep::Settled(exchange) => Some(exchange),
        }
    }

    pub(crate) fn exchange_mut(&mut self) -> Option<&mut SlotExchange> {
        match self {
            MoveStep::Announced => None,
            MoveStep::Settling(exchange) | MoveStep::Settled(exchange) => Some(exchange),
        }
    }

    /// Returns this node's part of the step if its progress is exactly `progress`.
    pub(crate) fn exchange_at(&mut self, progress: MoveProgress) -> Option<&mut SlotExchange> {
        self.exchange_mut().filter(|exchange| exchange.progress == progress)
    }
}

/// How far a hand-over has come on this node. It never goes back.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum OneWayStage {
    /// All commands on the slots wait.
    #[default]
    Settling,
    /// Commands go to the new groups. Those for this node's group wait.
    Fetching,
    /// No release has arrived in time, so the old group may have no majority. This node's group
    /// counts, reads and updates, and its decisions still wait.
    Unreleased,
    /// As `Unreleased`, but decisions have waited too long, and are refused.
    Overdue,
    Fetched,
}

/// All that decides who serves the slots that are being handed over.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct HandOverState {
    pub(super) step: MoveStep,
    pub(super) stage: OneWayStage,
}

impl HandOverState {
    /// Returns the group that executes a request which `sender` has sent to a node of `own_group`;
    /// `None` if the request has to wait.
    pub(crate) fn serving_group<'a>(
        &self,
        assignment: &'a SlotAssignment,
        own_group: &'a str,
        sender: Sender,
    ) -> Option<&'a str> {
        if assignment.phase() != SlotPhase::HandingOver {
            return Some(assignment.owner());
        }
        if assignment.from() != assignment.to() {
            return match (self.stage, assignment.to() == own_group) {
                (OneWayStage::Settling, _) | (OneWayStage::Fetching, true) => None,
                _ => Some(assignment.to()),
            };
        }
        // A peer may know already that the new group serves the slot.
        if sender == Sender::Peer && assignment.to() == own_group {
            return Some(own_group);
        }
        match self.step {
            MoveStep::Announced => Some(assignment.from()),
            MoveStep::Settling(_) => None,
            MoveStep::Settled(_) => Some(assignment.to()),
        }
    }
}
