//! Reading entries as a member of a consumer group.

use super::reply::{reply_delivered_entry, reply_entry, reply_id};
use crate::CommandError;
use headcount_base::Replica;
use headcount_crdt::{
    ConsumerGroup, GcCycle, GroupProgress, PartName, PendingEntry, Stream, StreamEntry,
};
use headcount_resp::ReplyWriter;
use headcount_store::{BlockedConsumer, Claimant, EntryId, KeyRef, Keys, Missing, StreamEdit};
use smallvec::SmallVec;

/// The number of entries that are delivered without an allocation.
const FEW: usize = 4;

/// Returns the error for a consumer group that does not exist. `context` follows its name.
pub(super) fn no_group(key: &[u8], group: &[u8], context: &str) -> CommandError {
    let [key, group] = [key, group].map(String::from_utf8_lossy);
    CommandError::text(format!("NOGROUP No such key '{key}' or consumer group '{group}'{context}"))
}

/// What a consumer reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ConsumerRead {
    /// Entries that were not delivered to any consumer yet.
    New,
    /// The consumer's own entries after this one that it has not acknowledged.
    History(EntryId),
}

/// The entries that were delivered to a consumer.
pub(super) struct Consumed {
    pub(crate) entries: usize,
    pub(crate) is_new_consumer: bool,
}

/// Delivers entries to a consumer, and writes them into `reply`, which stays empty without any.
pub(super) fn consume(
    keys: &mut Keys<'_>,
    key: KeyRef<'_>,
    reader: &BlockedConsumer,
    wanted: ConsumerRead,
    count: Option<usize>,
    reply: &mut ReplyWriter<'_>,
) -> Result<Consumed, CommandError> {
    let (now_ms, gap_cycle, claimant) =
        (keys.now_ms(), keys.gap_cycle(), keys.claims().claimant(key));
    let consumed = keys.edit_stream(key, Missing::Skip, |stream| {
        let count = count.unwrap_or(usize::MAX);
        let entries = match wanted {
            ConsumerRead::New => {
                deliver(stream, reader, &claimant, count, (now_ms, gap_cycle), reply)?
            }
            ConsumerRead::History(after) => redeliver(stream, reader, after, count, now_ms, reply)?,
        };
        let is_active = entries > 0 && !reader.acknowledges;
        let is_new_consumer = touch(stream, &reader.group, &reader.consumer, now_ms, is_active)?;
        Some(Consumed { entries, is_new_consumer })
    })?;
    consumed
        .flatten()
        .ok_or_else(|| no_group(key.name, &reader.group, " in XREADGROUP with GROUP option"))
}

/// Whether a consumer that asks for new entries gets none, and its attempt needs no write.
pub(super) fn polls_in_vain(keys: &Keys<'_>, stream: &Stream, reader: &BlockedConsumer) -> bool {
    let is_done = |group: ConsumerGroup<'_>| group.deliverable(keys.gap_cycle()).next().is_none();
    reader.claims_after_ms.is_none()
        && stream.group(&reader.group).is_some_and(is_done)
        && stream.note_poll(&reader.group, &reader.consumer, keys.now_ms())
}

/// Updates the consumer's seen time, and its active time if it was `active`. Returns whether it is
/// new, or `None` if there is no such consumer group.
pub(super) fn touch(
    stream: &mut StreamEdit<'_>,
    group: &[u8],
    consumer: &[u8],
    now_ms: u64,
    active: bool,
) -> Option<bool> {
    let known = {
        let view = stream.view();
        let all = view.all();
        all.has_group(group).then_some(())?;
        if !active && all.note_poll(group, consumer, now_ms) {
            return Some(false);
        }
        all.consumer(group, consumer)
    };
    let mut activity = known.unwrap_or_default();
    activity.seen_ms = now_ms;
    if active {
        activity.active_ms = Some(now_ms);
    }
    if known != Some(activity) {
        stream.put(PartName::Consumer { group, consumer }, &activity.encoded());
    }
    Some(known.is_none())
}

/// Delivers the oldest entries that the consumer can claim, and then new ones.
fn deliver(
    stream: &mut StreamEdit<'_>,
    reader: &BlockedConsumer,
    claimant: &Claimant<'_>,
    count: usize,
    (now_ms, gap_cycle): (u64, GcCycle),
    reply: &mut ReplyWriter<'_>,
) -> Option<usize> {
    let (claimed, ids, progress) = {
        let view = stream.view();
        let mut group = view.all().group(&reader.group)?;
        let claimed = find_idle(view.all(), &group, reader, count, now_ms);
        let deliverable = group.deliverable(gap_cycle);
        let entries: SmallVec<_, FEW> = deliverable.take(count - claimed.len()).collect();
        if entries.is_empty() && claimed.is_empty() {
            return Some(0);
        }
        reply.array(claimed.len() + entries.len());
        for (entry, of) in &claimed {
            let idle_ms = now_ms.saturating_sub(of.delivered_ms);
            reply_delivered_entry(reply, entry, [idle_ms, of.count]);
        }
        for entry in &entries {
            match reader.claims_after_ms {
                Some(_) => reply_delivered_entry(reply, entry, [0, 0]),
                None => reply_entry(reply, entry.fields()),
            }
        }
        let claimed: Vec<(EntryId, PendingEntry)> =
            claimed.into_iter().map(|(entry, of)| (entry.id(), of)).collect();
        let ids: SmallVec<(EntryId, Replica), FEW> =
            entries.iter().map(|entry| (entry.id(), entry.tag().replica)).collect();
        claimant.claim_deliveries(&group, &entries);
        group.deliver(ids.iter().copied());
        (claimed, ids, group.progress)
    };
    for (id, of) in &claimed {
        let body = of.redelivered(&reader.consumer, now_ms).encoded();
        stream.put(PartName::Pending { group: &reader.group, id: *id }, &body);
    }
    if !claimed.is_empty() {
        // NOACK does not apply to claimed entries.
        touch(stream, &reader.group, &reader.consumer, now_ms, true)?;
    }
    if !ids.is_empty() {
        put_progress(stream, &reader.group, &progress);
    }
    if !reader.acknowledges {
        let pending =
            PendingEntry { consumer: reader.consumer.clone(), delivered_ms: now_ms, count: 1 };
        let body = pending.encoded();
        for (id, _) in &ids {
            stream.put(PartName::Pending { group: &reader.group, id: *id }, &body);
        }
    }
    Some(claimed.len() + ids.len())
}

/// Returns up to `count` entries that were not acknowledged for so long that the consumer claims
/// them, the oldest first.
fn find_idle<'s>(
    stream: &'s Stream,
    group: &ConsumerGroup<'_>,
    reader: &BlockedConsumer,
    count: usize,
    now_ms: u64,
) -> Vec<(StreamEntry<'s>, PendingEntry)> {
    let Some(idle_ms) = reader.claims_after_ms else { return Vec::new() };
    let idle = group
        .pending_by_age()
        .take_while(|(_, of)| now_ms.saturating_sub(of.delivered_ms) >= idle_ms);
    idle.filter_map(|(id, of)| Some((stream.entries().find(id)?, of))).take(count).collect()
}

/// Stores a consumer group's read position in this node's part of the stream.
pub(super) fn put_progress(stream: &mut StreamEdit<'_>, group: &[u8], progress: &GroupProgress) {
    let node = stream.write.replica().node;
    stream.put(PartName::Progress { group, node }, &progress.encoded());
}

fn redeliver(
    stream: &mut StreamEdit<'_>,
    reader: &BlockedConsumer,
    after: EntryId,
    count: usize,
    now_ms: u64,
    reply: &mut ReplyWriter<'_>,
) -> Option<usize> {
    let found;
    let again: Vec<(EntryId, PendingEntry)> = {
        let view = stream.view();
        let group = view.all().group(&reader.group)?;
        let from = after.next().into_iter();
        let mine = from.flat_map(|from| group.pending_of(&reader.consumer, from..=EntryId::MAX));
        let mut again: Vec<_> = mine.take(count).collect();
        reply.array(again.len());
        found = again.len();
        let mut find = view.all().entries().finder();
        again.retain(|(id, _)| {
            let entry = find(*id);
            match &entry {
                Some(entry) => reply_entry(reply, entry.fields()),
                None => {
                    reply.array(2);
                    reply_id(reply, *id);
                    reply.null_array();
                }
            }
            // A deleted entry does not count as delivered.
            entry.is_some()
        });
        again
    };
    for (id, of) in &again {
        let body = of.redelivered(&reader.consumer, now_ms).encoded();
        stream.put(PartName::Pending { group: &reader.group, id: *id }, &body);
    }
    Some(found)
}
