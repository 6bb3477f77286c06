//! Returns the elements of a forwarded blocking pop to their key if the reply has not arrived.
//!
//! The client's node gives each such request a random *ticket*. The primary keeps, under that
//! ticket, the write that undoes the pop. Only the client's node knows whether it has got the
//! reply, and says so in a *verdict*, which travels like a request for the primary. A verdict may
//! overtake its request, or arrive twice. Whatever is dropped here leaves an element popped, so
//! that none is delivered twice. All times are monotonic.
//!
//! Under `primary-quorum` the store keeps the pops instead, and the primary takes the verdicts for
//! its own group from the queue (Q7).

use super::HOPS_MAX;
use headcount_base::MonoMs;
use headcount_store::POP_RECORD_MS;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// How long pops and the verdicts of other nodes are kept.
const KEPT_MS: u64 = 600_000;
/// Size of the kept pops, beyond which the oldest are dropped.
const KEPT_BYTES: usize = 64 << 20;
/// Memory that a pop takes besides its command.
const OVERHEAD_BYTES: usize = 192;
/// Maximum number of verdicts that wait for one group, and of those that wait for their pops.
const VERDICTS_MAX: usize = 1 << 16;

/// Whether the client's node has got the reply to a pop.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Verdict {
    pub ticket: u64,
    pub is_missed: bool,
    /// How many nodes have forwarded the verdict.
    pub hops: u8,
}

/// The write that returns popped elements to their key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Undo {
    pub db: u16,
    /// The command in RESP.
    pub request: Vec<u8>,
}

/// A node's pops that wait for verdicts, and its verdicts that wait to be sent.
#[derive(Debug, Default)]
pub struct PopLedger {
    /// The pops by rising numbers, and so in the order in which they were kept.
    pops: BTreeMap<u64, Pop>,
    /// The number of each ticket's pop.
    numbers: BTreeMap<u64, u64>,
    bytes: usize,
    /// The tickets of missed replies whose pops are unknown here, each with its expiry time.
    early: BTreeMap<u64, MonoMs>,
    /// The verdicts for each group by their tickets, each with its expiry time.
    outgoing: BTreeMap<String, BTreeMap<u64, (Verdict, MonoMs)>>,
}

#[derive(Debug)]
struct Pop {
    ticket: u64,
    undo: Undo,
    is_missed: bool,
    expires_at_ms: MonoMs,
}

impl PopLedger {
    /// Notes a pop that this node has executed, before its reply is sent.
    pub fn keep(&mut self, ticket: u64, undo: Undo, now_ms: MonoMs) {
        self.release(ticket);
        let bytes = undo.request.len() + OVERHEAD_BYTES;
        if bytes > KEPT_BYTES {
            return;
        }
        let number = self.pops.last_key_value().map_or(0, |(last, _)| last + 1);
        let is_missed = self.early.remove(&ticket).is_some();
        self.pops.insert(number, Pop { ticket, undo, is_missed, expires_at_ms: now_ms + KEPT_MS });
        self.numbers.insert(ticket, number);
        self.bytes += bytes;
        self.trim(now_ms);
    }

    /// Drops a pop, because it was delivered or has been undone.
    pub fn release(&mut self, ticket: u64) {
        if let Some(pop) = self.numbers.remove(&ticket).and_then(|it| self.pops.remove(&it)) {
            self.bytes -= pop.undo.request.len() + OVERHEAD_BYTES;
        }
    }

    /// Drops all pops, because a successor of this node may have popped the same elements.
    pub fn lose_role(&mut self) {
        (self.pops, self.numbers, self.bytes) = Default::default();
    }

    /// The tickets of the pops that have to be undone. The latest comes first, which restores the
    /// order of a list.
    pub fn missed(&self) -> Vec<u64> {
        self.pops.values().rev().filter(|pop| pop.is_missed).map(|pop| pop.ticket).collect()
    }

    /// The write that undoes a pop, while that is kept.
    pub fn undo(&self, ticket: u64) -> Option<Undo> {
        Some(self.pops.get(self.numbers.get(&ticket)?)?.undo.clone())
    }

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

    /// The verdicts for a group. They stay queued until [`PopLedger::confirm`].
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

    /// Takes over a verdict. One on an unknown pop is queued even if this node is the primary,
    /// because it may be that of a minority, and follow the right one later.
    pub fn receive(&mut self, verdict: Verdict, own_group: &str, now_ms: MonoMs) {
        match self.numbers.get(&verdict.ticket).and_then(|number| self.pops.get_mut(number)) {
            Some(pop) if verdict.is_missed => pop.is_missed = true,
            Some(_) => self.release(verdict.ticket),
            None => {
                if verdict.is_missed && self.early.len() < VERDICTS_MAX {
                    self.early.insert(verdict.ticket, now_ms + KEPT_MS);
                }
                if verdict.hops < HOPS_MAX {
                    self.queue(own_group, Verdict { hops: verdict.hops + 1, ..verdict }, now_ms);
                }
            }
        }
    }

    /// Drops what has been kept for too long.
    pub fn expire(&mut self, now_ms: MonoMs) {
        self.trim(now_ms);
        self.early.retain(|_, expires_at_ms| now_ms < *expires_at_ms);
        self.outgoing.retain(|_, queue| {
            queue.retain(|_, (_, expires_at_ms)| now_ms < *expires_at_ms);
            !queue.is_empty()
        });
    }

    /// Whether nothing is kept.
    pub fn is_empty(&self) -> bool {
        self.pops.is_empty() && self.early.is_empty() && self.outgoing.is_empty()
    }

    fn trim(&mut self, now_ms: MonoMs) {
        while let Some((_, oldest)) = self.pops.first_key_value()
            && (self.bytes > KEPT_BYTES || oldest.expires_at_ms <= now_ms)
        {
            self.release(oldest.ticket);
        }
    }
}
