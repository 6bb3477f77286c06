//! The horizon is the last time at which a feed or its keys may have lost events: a node has
//! started without data, or a backup was restored (rule A3 of docs/design/recording.md).
//!
//! A start without data is known from the member's incarnation, which is stored. A restore is known
//! only in memory, and its node tells all members every five seconds. So if all nodes restart
//! during the audit after a restore into a group that had lost nothing, the restore has to be
//! repeated.

use super::facts::{RecorderEffect, RecorderFacts};
use crate::wire::RecorderMessage;
use headcount_base::{MonoMs, NodeId, UnixMs};
use headcount_store::RecordedKeys;
use std::collections::BTreeMap;

/// Interval at which a node repeats that it has restored events, for members that were away.
const REPEAT_MS: u64 = 5_000;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Horizon {
    /// [`RecorderFacts::joined_ms`].
    joined_ms: Option<UnixMs>,
    /// When the latest restore ended (Unix ms).
    restored_ms: Option<UnixMs>,
    /// The number of restores. It changes even if the clock of an earlier one was ahead.
    restores: u64,
}

impl Horizon {
    pub(super) fn latest_ms(self) -> Option<UnixMs> {
        self.joined_ms.max(self.restored_ms)
    }
}

/// What this node knows of the restores on all members.
#[derive(Debug, Default)]
pub(super) struct Restores {
    /// When each node last restored events (Unix ms).
    ended_ms: BTreeMap<NodeId, UnixMs>,
    count: u64,
    /// When the members were last told of this node's restore.
    told_ms: MonoMs,
}

impl Restores {
    /// Notes a node's restore, and returns whether it is new.
    pub(super) fn note(&mut self, node: NodeId, ended_ms: UnixMs) -> bool {
        let is_new = self.ended_ms.insert(node, ended_ms) != Some(ended_ms);
        self.count += u64::from(is_new);
        is_new
    }

    /// Tells all members of this node's restore, from its end until its events have expired.
    pub(super) fn tell(
        &mut self,
        keys: &RecordedKeys<'_>,
        facts: &RecorderFacts<'_>,
        effects: &mut Vec<RecorderEffect>,
    ) {
        let ended_ms = keys.keyspace.recording.events_restored_ms(keys.now_ms);
        if let Some(ended_ms) = ended_ms.filter(|ms| *ms >= keys.oldest_ms()).map(UnixMs::new)
            && (self.note(facts.node, ended_ms) || facts.now.mono_ms >= self.told_ms + REPEAT_MS)
        {
            self.told_ms = facts.now.mono_ms;
            let others = facts.roster.entries.iter().filter(|it| it.node != facts.node);
            let message = RecorderMessage::Restored(ended_ms);
            effects.extend(others.map(|it| RecorderEffect::Send(it.node, message.clone())));
        }
    }

    pub(super) fn horizon(&self, facts: &RecorderFacts<'_>) -> Horizon {
        let restored_ms = self.ended_ms.values().copied().max();
        Horizon { joined_ms: facts.joined_ms, restored_ms, restores: self.count }
    }
}
