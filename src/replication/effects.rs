//! What the parts of the engine (membership, catching up, garbage and leadership) ask the engine to
//! do. A part does not change the peers or another part itself. It returns an effect instead.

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
    /// Acknowledges the batches of this peer at once.
    Acknowledge(NodeId, Now),
    /// A merge has changed another node's entry in the membership view. `before` is `None` if the
    /// view had no entry for that node.
    EntryMerged {
        before: Option<Box<ViewEntry>>,
        now: Now,
        after: Box<ViewEntry>,
    },
    /// This node has ended the membership of `node`, whose incarnation was `incarnation`. `why`
    /// completes "node N …" in the log.
    MemberRemoved {
        node: NodeId,
        incarnation: u64,
        why: &'static str,
    },
    /// The peers have to get the membership view.
    ViewChanged,
    /// This node writes in a fresh epoch, and so begins a new batch log.
    EpochBegun,
    /// This node has decided in which epoch it writes. Clients, which had to wait for that
    /// decision, may be served once the node has caught up.
    EpochSettled,
    /// The garbage exceeds its budget, and waits for the confirmations of these members. The list
    /// is empty while the garbage is within its budget.
    GarbageWaitsFor(Vec<NodeId>),
    /// The replies of this primary may now show writes of other nodes. This node's own batches lack
    /// those writes, so a group that takes over its slots needs an anti-entropy round (Q6).
    ForeignWritesShown,
    /// A peer has *released* slots that are moving to this node's group: their old group serves
    /// them no more, and this node may fetch them from that peer (Q6).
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
