//! Carries events to feeds in other node groups (rule F of docs/design/recording.md).
//!
//! Each hop waits for a poll whose answers show that a majority has the events. That is nearly
//! always the next one, because its question follows the recorder's batches. Events are read from
//! their outboxes before a poll and posted after it. The receiver adds them to the feed after one
//! poll, and sends its receipt after the next. Only then do they leave their outboxes.

use super::facts::{RecorderEffect, RecorderFacts};
use super::key_queue::KeyQueue;
use super::poll::{BatchId, Poll};
use crate::wire::batch::DbKey;
use crate::wire::{FeedEntries, Parcel, RecorderMessage};
use headcount_base::{EntryId, MonoMs, NodeId, is_planted};
use headcount_store::{KeyRef, RecordedKeys};
use std::collections::BTreeMap;

/// The size at which a parcel is full, and what each outbox counts towards it.
const PARCEL_BYTES: usize = 256 << 10;
const OUTBOX_BYTES: usize = 64;
/// The time after which a parcel without a receipt is posted again.
const RECEIPT_MS: u64 = 1_000;
/// Number of outboxes that are listed for a feed. The survey finds any others.
const OUTBOXES_MAX: usize = 100_000;

#[derive(Debug, Default)]
pub(super) struct Relay {
    /// The keys with events in their outboxes, by the name of their feed.
    outboxes: BTreeMap<Vec<u8>, KeyQueue>,
    /// The parcel that is on its way to each group.
    outgoing: BTreeMap<String, Outgoing>,
    /// The latest parcel from each node.
    incoming: BTreeMap<NodeId, Incoming>,
}

#[derive(Debug)]
struct Outgoing {
    parcel: Parcel,
    /// The keys whose outboxes have the events, and their ids there.
    sources: Vec<(DbKey, Vec<EntryId>)>,
    /// When the parcel has to be posted.
    due_ms: MonoMs,
    /// When it was packed.
    packed_ms: MonoMs,
    /// The batch up to which the group has to have the outboxes. The next poll names it.
    last_batch: Option<BatchId>,
}

#[derive(Debug)]
struct Incoming {
    /// The parcel has no entries left once they are written.
    parcel: Parcel,
    needs_receipt: bool,
    /// The batch up to which the group has to have the feeds. The poll after the write names it.
    last_batch: Option<BatchId>,
}

impl Relay {
    pub(super) fn note_outbox(&mut self, key: DbKey, keys: &RecordedKeys<'_>) {
        let queue = keys.rules.feed_of(&key.1).map(|feed| self.outboxes.entry(feed).or_default());
        if let Some(queue) = queue.filter(|queue| queue.len() < OUTBOXES_MAX) {
            queue.push(key);
        }
    }

    pub(super) fn needs_poll(&self, now_ms: MonoMs) -> bool {
        self.incoming.values().any(|incoming| incoming.needs_receipt)
            || self.outgoing.values().any(|outgoing| outgoing.due_ms <= now_ms)
    }

    /// Whether another recorder waits for a receipt, and no peer has to catch up first.
    pub(super) fn is_awaited(&self) -> bool {
        self.incoming.values().any(|it| it.needs_receipt && it.last_batch.is_none())
    }

    /// When the oldest parcel without a receipt was packed (monotonic ms), and its group.
    pub(super) fn oldest(&self) -> Option<(MonoMs, &String)> {
        self.outgoing.iter().map(|(group, outgoing)| (outgoing.packed_ms, group)).min()
    }

    /// Packs a parcel for each group that has none on its way. The poll `number` begins next.
    pub(super) fn pack(&mut self, number: u64, keys: &RecordedKeys<'_>, facts: &RecorderFacts<'_>) {
        for (feed, queue) in &mut self.outboxes {
            let Some(group) = facts.group_of(feed) else { continue };
            if self.outgoing.get(group).is_some_and(|known| known.parcel.number != number) {
                continue;
            }
            let mut bytes = 0;
            while bytes < PARCEL_BYTES
                && let Some((key, ())) = queue.pop()
            {
                let entries = keys.read_outbox(KeyRef::new(key.0, &key.1), PARCEL_BYTES - bytes);
                bytes += OUTBOX_BYTES + entries.iter().map(|it| it.body.len()).sum::<usize>();
                if entries.is_empty() {
                    continue;
                }
                let outgoing = self.outgoing.entry(group.to_owned()).or_insert_with(|| {
                    let parcel = Parcel { number, feeds: Vec::new() };
                    Outgoing {
                        parcel,
                        sources: Vec::new(),
                        due_ms: MonoMs::ZERO,
                        packed_ms: facts.now.mono_ms,
                        last_batch: None,
                    }
                });
                let (ids, bodies) = entries.into_iter().map(|it| (it.id, it.body)).unzip();
                outgoing.parcel.feeds.push(FeedEntries { db: key.0, name: feed.clone(), bodies });
                outgoing.sources.push((key, ids));
            }
        }
    }

    /// Takes each parcel one hop further, after a poll has succeeded.
    pub(super) fn advance(
        &mut self,
        poll: &Poll,
        keys: &RecordedKeys<'_>,
        facts: &RecorderFacts<'_>,
        effects: &mut Vec<RecorderEffect>,
    ) {
        let now_ms = facts.now.mono_ms;
        // A parcel keeps its batch, so that a peer that always lags confirms it in the end.
        let is_confirmed = |batch: &mut Option<BatchId>| {
            *batch = batch.or(poll.last_batch);
            batch.is_none_or(|batch| poll.confirms(batch, facts))
        };
        for (group, outgoing) in &mut self.outgoing {
            if outgoing.due_ms > now_ms || !is_confirmed(&mut outgoing.last_batch) {
                continue;
            }
            outgoing.due_ms = now_ms + RECEIPT_MS;
            effects.push(RecorderEffect::Post(group.clone(), outgoing.parcel.clone()));
            if is_planted!(OutboxClearedEarly) {
                outgoing.clear_outboxes(keys);
            }
        }
        for (node, Incoming { parcel, needs_receipt, last_batch }) in &mut self.incoming {
            if parcel.feeds.is_empty() && is_confirmed(last_batch) && std::mem::take(needs_receipt)
            {
                effects.push(RecorderEffect::Send(*node, RecorderMessage::Receipt(parcel.number)));
            }
            for FeedEntries { db, name, bodies } in std::mem::take(&mut parcel.feeds) {
                keys.add_to_feed(KeyRef::new(db, &name), &bodies);
            }
        }
    }

    /// Takes a parcel, unless this node may not write all of it. One that comes again is only
    /// confirmed again.
    pub(super) fn receive_parcel(
        &mut self,
        node: NodeId,
        parcel: Parcel,
        keys: &RecordedKeys<'_>,
        facts: &RecorderFacts<'_>,
    ) {
        let is_own = |feed: &FeedEntries| facts.owns_feed(feed.db, &feed.name, keys.keyspace);
        match self.incoming.get_mut(&node).filter(|known| known.parcel.number == parcel.number) {
            Some(known) => known.needs_receipt = true,
            None if parcel.feeds.iter().all(is_own) => {
                let incoming = Incoming { parcel, needs_receipt: true, last_batch: None };
                self.incoming.insert(node, incoming);
            }
            None => {}
        }
    }

    /// Removes the events of a parcel from their outboxes, because `group` has them.
    pub(super) fn receive_receipt(&mut self, group: &str, number: u64, keys: &RecordedKeys<'_>) {
        if self.outgoing.get(group).is_some_and(|outgoing| outgoing.parcel.number == number)
            && let Some(outgoing) = self.outgoing.remove(group)
        {
            outgoing.clear_outboxes(keys);
            // An outbox may have more than the parcel had room for.
            outgoing.sources.into_iter().for_each(|(key, _)| self.note_outbox(key, keys));
        }
    }
}

impl Outgoing {
    fn clear_outboxes(&self, keys: &RecordedKeys<'_>) {
        for ((db, name), ids) in &self.sources {
            keys.clear_outbox(KeyRef::new(*db, name), ids);
        }
    }
}
