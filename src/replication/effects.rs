//! What the four parts ask the engine to do. A part changes only its own state and the store.

use crate::batch_logs::LogEffect;
use crate::caller::Now;
use crate::peers::PeerEffect;
use crate::wire::{ReleasedBatches, ViewEntry};
use headcount_base::NodeId;

/// A change outside the part that returns it.
#[derive(Debug)]
pub(crate) enum Effect {
    Peers(PeerEffect),
    Logs(LogEffect),
    /// Makes a tick due at once, unless the last one has just run.
    WakeSoon,
    /// Another node's entry in the membership view has changed by a merge.
    EntryMerged {
        before: Option<Box<ViewEntry>>,
        now: Now,
        after: Box<ViewEntry>,
    },
    /// This node has ended the membership of an incarnation. `why` completes "node N …" in the log.
    MemberRemoved {
        node: NodeId,
        incarnation: u64,
        why: &'static str,
    },
    /// The peers have to get the membership view.
    ViewChanged,
    /// This node writes in a fresh epoch, and so begins a new batch log.
    EpochBegun,
    /// This node knows in which epoch it writes, so that clients need not wait for that any more.
    EpochSettled,
    /// These members keep more garbage from being collected than its budget allows.
    GarbageWaitsFor(Vec<NodeId>),
    /// The replies of this primary may now show writes that its own batches lack (Q6).
    ForeignWritesShown,
    /// A peer has released slots that this node's group gets (Q6).
    SlotsReleased {
        node: NodeId,
        batches: Option<ReleasedBatches>,
        now: Now,
    },
}

impl From<PeerEffect> for Effect {
    fn from(effect: PeerEffect) -> Effect {
        Effect::Peers(effect)
    }
}

impl From<LogEffect> for Effect {
    fn from(effect: LogEffect) -> Effect {
        Effect::Logs(effect)
    }
}

/// Effects in the order in which the engine has to carry them out, before it calls a part again.
#[derive(Debug, Default)]
#[must_use]
pub(crate) struct Effects(pub(crate) Vec<Effect>);

impl Effects {
    pub(crate) fn push(&mut self, effect: impl Into<Effect>) {
        self.0.push(effect.into());
    }

    pub(crate) fn append(&mut self, later: Effects) {
        self.0.extend(later.0);
    }
}
