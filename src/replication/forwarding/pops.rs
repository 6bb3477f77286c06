//! Tells the primary whether the reply to a blocking pop has arrived.
//!
//! The client's node gives each such request a random *ticket*. The primary's store keeps the
//! popped elements under that ticket (Q7). Only the client's node knows whether it has got the
//! reply, and says so in a *verdict*, which travels like a request for the primary. The primary
//! takes the verdicts for its own group from its queue.
//!
//! A verdict may overtake its request, or arrive twice. A verdict that is dropped leaves an element
//! popped, so that none is delivered twice. All times are monotonic.

use super::HOPS_MAX;
use headcount_base::MonoMs;
use headcount_store::POP_RECORD_MS;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// How long the verdicts of other nodes are kept.
const KEPT_MS: u64 = 600_000;
/// Maximum number of verdicts that wait for one group.
const VERDICTS_MAX: usize = 1 << 16;

/// Whether the client's node has got the reply to a pop.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Verdict {
    pub ticket: u64,
    pub is_missed: bool,
    /// How many nodes have forwarded the verdict.
    pub hops: u8,
}

/// The verdicts that wait to be sent to a primary, or for this node to act on them.
#[derive(Debug, Default)]
pub struct VerdictQueue {
    /// The verdicts for each group by their tickets, each with its expiry time.
    outgoing: BTreeMap<String, BTreeMap<u64, (Verdict, MonoMs)>>,
}

impl VerdictQueue {
    /// Queues a verdict for the primary of a group. Missed replies have room reserved.
    pub fn queue(&mut self, group: &str, verdict: Verdict, now_ms: MonoMs) {
        let queue = self.outgoing.entry(group.to_owned()).or_default();
        if queue.len() < if verdict.is_missed { VERDICTS_MAX } else { VERDICTS_MAX / 2 } {
            let kept_ms =
                if verdict.hops == 0 && verdict.is_missed { POP_RECORD_MS } else { KEPT_MS };
            queue.insert(verdict.ticket, (verdict, now_ms + kept_ms));
        }
    }

    /// The groups for which verdicts wait.
    pub fn groups(&self) -> Vec<String> {
        self.outgoing.keys().cloned().collect()
    }

    /// The verdicts for a group. They stay queued until [`VerdictQueue::confirm`].
    pub fn verdicts(&self, group: &str) -> Vec<Verdict> {
        self.outgoing.get(group).into_iter().flatten().map(|(_, (verdict, _))| *verdict).collect()
    }

    /// Drops verdicts that were acted on or that another node has taken over, unless they have come
    /// back since.
    pub fn confirm(&mut self, group: &str, verdicts: &[Verdict]) {
        let Some(queue) = self.outgoing.get_mut(group) else { return };
        for verdict in verdicts {
            if queue.get(&verdict.ticket).is_some_and(|(queued, _)| queued == verdict) {
                queue.remove(&verdict.ticket);
            }
        }
    }

    /// Takes over a verdict from another node, unless the verdict goes in a circle.
    pub fn receive(&mut self, verdict: Verdict, own_group: &str, now_ms: MonoMs) {
        if verdict.hops < HOPS_MAX {
            self.queue(own_group, Verdict { hops: verdict.hops + 1, ..verdict }, now_ms);
        }
    }

    /// Drops the verdicts that have been kept for too long.
    pub fn expire(&mut self, now_ms: MonoMs) {
        self.outgoing.retain(|_, queue| {
            queue.retain(|_, (_, expires_at_ms)| now_ms < *expires_at_ms);
            !queue.is_empty()
        });
    }

    pub fn is_empty(&self) -> bool {
        self.outgoing.is_empty()
    }
}
