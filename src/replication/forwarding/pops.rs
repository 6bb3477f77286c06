//! Tells the primary whether the reply to a blocking pop has arrived.
//!
//! The client's node gives each such request a random *ticket*. The primary's store keeps the
//! popped elements under that ticket (Q7). Only the client's node knows whether it has got the
//! reply, and says so in a *verdict*, which travels like a request for the primary. The primary
//! takes the verdicts for its own group from its queue.
//!
//! A verdict may overtake its request, or arrive twice. A node that has taken a verdict over may
//! end before it can act on it, so the client's node repeats its missed replies whenever the roster
//! changes. A verdict that is dropped leaves an element popped, so that none is delivered twice.
//! All times are monotonic.
//!
//! An element stays popped if no verdict arrives within an hour, or if its slot has moved. Returned
//! elements of different clients may change places.

use super::HOPS_MAX;
use headcount_base::MonoMs;
use headcount_store::POP_RECORD_MS;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, VecDeque};

/// How long the verdicts of other nodes are kept.
const KEPT_MS: u64 = 600_000;
/// Maximum number of verdicts that wait for one group.
const VERDICTS_MAX: usize = 1 << 16;
/// Maximum number of missed replies that a node repeats. The oldest one makes room for a new one.
const REPEATED_MAX: usize = VERDICTS_MAX / 8;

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
    /// The replies that this node's clients have missed, the oldest first.
    missed: VecDeque<MissedReply>,
    /// The digest of the roster when `missed` was last queued.
    roster_digest: u64,
}

#[derive(Debug)]
struct MissedReply {
    group: String,
    verdict: Verdict,
    expires_at_ms: MonoMs,
}

impl VerdictQueue {
    /// Queues a verdict for the primary of a group. Missed replies have room reserved.
    pub fn queue(&mut self, group: &str, verdict: Verdict, now_ms: MonoMs) {
        let is_repeated = verdict.hops == 0 && verdict.is_missed;
        let expires_at_ms = now_ms + if is_repeated { POP_RECORD_MS } else { KEPT_MS };
        self.insert(group, verdict, expires_at_ms);
        if is_repeated {
            if self.missed.len() == REPEATED_MAX {
                self.missed.pop_front();
            }
            self.missed.push_back(MissedReply { group: group.to_owned(), verdict, expires_at_ms });
        }
    }

    /// In a full queue a missed reply replaces the verdict with the next ticket, which is a random
    /// one. Most verdicts that wait for long have no record, so a new one is worth more.
    fn insert(&mut self, group: &str, verdict: Verdict, expires_at_ms: MonoMs) {
        let queue = self.outgoing.entry(group.to_owned()).or_default();
        if queue.len() == VERDICTS_MAX
            && verdict.is_missed
            && let Some((&next, _)) = queue.range(verdict.ticket..).chain(queue.iter()).next()
        {
            queue.remove(&next);
        }
        if verdict.is_missed || queue.len() < VERDICTS_MAX / 2 {
            queue.insert(verdict.ticket, (verdict, expires_at_ms));
        }
    }

    /// Queues the missed replies of this node's clients again, if the roster has changed since the
    /// last call. `digest` is the result of `Roster::digest`.
    pub fn note_roster(&mut self, digest: u64) {
        if std::mem::replace(&mut self.roster_digest, digest) != digest {
            let missed = std::mem::take(&mut self.missed);
            missed.iter().for_each(|it| self.insert(&it.group, it.verdict, it.expires_at_ms));
            self.missed = missed;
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
        while self.missed.pop_front_if(|it| it.expires_at_ms <= now_ms).is_some() {}
        self.outgoing.retain(|_, queue| {
            queue.retain(|_, (_, expires_at_ms)| now_ms < *expires_at_ms);
            !queue.is_empty()
        });
    }

    /// Whether no verdict waits, and none may have to be repeated.
    pub fn is_empty(&self) -> bool {
        self.outgoing.is_empty() && self.missed.is_empty()
    }
}
