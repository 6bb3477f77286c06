//! Chooses the recorder of a group: of the fit nodes that this one reaches, the first in the
//! roster. Nodes may choose differently, so each poll asks for a majority (E3).
//!
//! A node is *fit* if it is connected to a majority of its group whose clocks agree with its own. A
//! node whose clock was ahead comes last until that time is reached, because it may have removed
//! members too early.
//!
//! If no other node is fit, a node whose clock was ahead becomes the recorder all the same. It then
//! announces leaves for the members that it has removed too early.

use super::facts::{GroupPeer, RecorderEffect, RecorderFacts};
use crate::wire::{Fitness, RecorderMessage};
use headcount_base::{MonoMs, NodeId, UnixMs, is_planted};
use std::collections::BTreeMap;

/// Interval after which a fit node tells its peers so again, at its next tick.
const REPEAT_MS: u64 = 150;
/// For so long a node whose clock was ahead leaves it to its peers to become fit.
const DEFER_MS: u64 = 3_000;

#[derive(Debug, Default)]
pub(super) struct Election {
    own: Fitness,
    /// When that last changed.
    changed_ms: MonoMs,
    /// When the peers were last told.
    told_ms: MonoMs,
    /// What each peer has said, and when (monotonic ms).
    heard: BTreeMap<NodeId, (Fitness, MonoMs)>,
}

impl Election {
    pub(super) fn is_candidate(&self) -> bool {
        self.own != Fitness::Unfit
    }

    pub(super) fn note_fitness(&mut self, node: NodeId, fitness: Fitness, now_ms: MonoMs) {
        self.heard.insert(node, (fitness, now_ms));
    }

    /// Whether this node is connected to a majority whose clocks agree with its own. It has removed
    /// what expires until `purged_until_ms`.
    pub(super) fn fitness(&self, facts: &RecorderFacts<'_>, purged_until_ms: UnixMs) -> Fitness {
        let wall_ms = facts.now.wall_ms;
        let agrees =
            |it: &GroupPeer| it.is_up && it.wall_ms.is_some_and(|ms| facts.agrees(ms, wall_ms));
        // Other threads read the clock a little later, which must not end a term.
        let slack_ms = if self.own == Fitness::Fit { facts.clock_slack_ms } else { 0 };
        let was_ahead = purged_until_ms > wall_ms.saturating_add(slack_ms);
        match facts.is_majority(agrees) {
            false => Fitness::Unfit,
            true if was_ahead && !is_planted!(RecordsAfterWrongClock) => Fitness::WasAhead,
            true => Fitness::Fit,
        }
    }

    /// Sets this node's fitness, and tells the peers.
    pub(super) fn stand(
        &mut self,
        own: Fitness,
        facts: &RecorderFacts<'_>,
        effects: &mut Vec<RecorderEffect>,
    ) {
        let now_ms = facts.now.mono_ms;
        if own != self.own {
            self.changed_ms = now_ms;
        }
        if own != self.own || self.is_candidate() && now_ms >= self.told_ms + REPEAT_MS {
            (self.own, self.told_ms) = (own, now_ms);
            let tell =
                |it: &GroupPeer| RecorderEffect::Send(it.node, RecorderMessage::Fitness(own));
            effects.extend(facts.connected().map(tell));
        }
    }

    /// The node that this one takes for the recorder; `None` if it reaches no fit one.
    pub(super) fn choice(&self, facts: &RecorderFacts<'_>) -> Option<NodeId> {
        let fitness_of = |node| match self.heard.get(&node) {
            _ if node == facts.node => self.own,
            Some((fitness, at_ms)) if facts.now.mono_ms <= *at_ms + facts.silent_ms => *fitness,
            _ => Fitness::Unfit,
        };
        let first = |fitness| {
            facts
                .roster
                .first_of(facts.group, |it| it.is_online() && fitness_of(it.node) == fitness)
        };
        let defers =
            facts.connected().next().is_some() && facts.now.mono_ms < self.changed_ms + DEFER_MS;
        first(Fitness::Fit).or_else(|| first(Fitness::WasAhead).filter(|_| !defers))
    }
}
