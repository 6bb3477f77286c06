//! XINFO.
//!
//! Once the nodes have noticed concurrent writes to a stream, `lag` is the number of entries that
//! are left to deliver, and ENTRIESREAD has no effect on it. `entries-added` includes an entry that
//! IDMP has removed again, and all entries of a node whose XADD has survived a DEL.
//!
//! Unlike Redis 8.6 and 8.8, XINFO STREAM has the fields on idempotency tokens only once tokens are
//! used or configured, and `nacked-count` only while entries are given back.

use super::group::no_such_group;
use super::reply::{reply_entries, reply_entry, reply_id};
use crate::{Call, CommandError, subcommand_refused};
use headcount_base::number::parse_i64;
use headcount_crdt::{ConsumerGroup, Stream, StreamEntry};
use headcount_resp::ReplyWriter;
use headcount_store::EntryId;

/// Number of entries that FULL lists by default.
const COUNT: usize = 10;
/// Entries that Redis keeps in one node of its radix tree.
const NODE_ENTRIES: usize = 100;

fn field(reply: &mut ReplyWriter<'_>, name: &str, value: u64) {
    reply.bulk(name.as_bytes());
    reply.integer(value as i64);
}

fn field_id(reply: &mut ReplyWriter<'_>, name: &str, id: EntryId) {
    reply.bulk(name.as_bytes());
    reply_id(reply, id);
}

/// Writes a number, or null if it is not known.
fn field_known(reply: &mut ReplyWriter<'_>, name: &str, value: Option<u64>) {
    reply.bulk(name.as_bytes());
    match value {
        Some(value) => reply.integer(value as i64),
        None => reply.null(),
    }
}

pub(super) fn stream(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let is = |at: usize, name: &[u8]| {
        call.args.get(at).is_some_and(|word: &[u8]| word.eq_ignore_ascii_case(name))
    };
    let full = match call.args.len() {
        3 => None,
        4 if is(3, b"full") => Some(COUNT),
        6 if is(3, b"full") && is(4, b"count") => {
            let count = parse_i64(&call.args[5]).ok_or(CommandError::NOT_INTEGER)?;
            Some(match usize::try_from(count) {
                Ok(0) => usize::MAX,
                Ok(count) => count,
                Err(_) => COUNT,
            })
        }
        _ => return Err(subcommand_refused("XINFO", &call.args[1])),
    };
    let stream = call.keys.stream(call.key(2))?.ok_or(CommandError::NO_SUCH_KEY)?;
    let (stream, reply) = (stream.all(), &mut call.reply);
    let tokens = stream.token_settings();
    let own_fields = if full.is_some() { 9 } else { 10 };
    reply.map(own_fields + if tokens.is_some() { 6 } else { 0 });
    describe(reply, stream);
    if let Some(settings) = tokens {
        let tracked = stream.index().tokens();
        field(reply, "idmp-duration", settings.duration_s);
        field(reply, "idmp-maxsize", settings.max);
        field(reply, "pids-tracked", tracked.producer_count() as u64);
        field(reply, "iids-tracked", tracked.token_count() as u64);
        field(reply, "iids-added", settings.added);
        field(reply, "iids-duplicates", settings.duplicates);
    }
    match full {
        Some(count) => list(reply, stream, count),
        None => {
            field(reply, "groups", stream.group_count() as u64);
            let [first, last] = stream.first_and_last().map_or([None, None], |ends| ends.map(Some));
            let mut entry = |name: &str, entry: Option<StreamEntry<'_>>| {
                reply.bulk(name.as_bytes());
                match entry {
                    Some(entry) => reply_entry(reply, entry.fields()),
                    None => reply.null(),
                }
            };
            entry("first-entry", first);
            entry("last-entry", last);
        }
    }
    Ok(())
}

fn describe(reply: &mut ReplyWriter<'_>, stream: &Stream) {
    let length = stream.length();
    let nodes = length.div_ceil(NODE_ENTRIES) as u64;
    let first = stream.entries().first().unwrap_or_default();
    field(reply, "length", length as u64);
    field(reply, "radix-tree-keys", nodes);
    field(reply, "radix-tree-nodes", nodes + 1);
    field_id(reply, "last-generated-id", stream.last_id());
    field_id(reply, "max-deleted-entry-id", stream.ledger().max_deleted);
    field(reply, "entries-added", stream.added());
    field_id(reply, "recorded-first-entry-id", first);
}

/// Writes entries, and all consumer groups with their consumers.
fn list(reply: &mut ReplyWriter<'_>, stream: &Stream, count: usize) {
    reply.bulk(b"entries");
    let entries = stream.entries_in(EntryId::MIN..=EntryId::MAX).take(count);
    reply_entries(reply, entries.map(|entry| entry.fields()));
    reply.bulk(b"groups");
    let groups: Vec<ConsumerGroup<'_>> = stream.groups().collect();
    reply.array(groups.len());
    for group in groups {
        let pending = group.pending_count();
        let with_consumers: usize = group.pending_by_consumer().map(|(_, count)| count).sum();
        let returned = pending.saturating_sub(with_consumers);
        reply.map(7 + usize::from(returned > 0));
        describe_group(reply, &group);
        field(reply, "pel-count", pending as u64);
        // Redis has the field since 8.8, where it can be 0.
        if returned > 0 {
            field(reply, "nacked-count", returned as u64);
        }
        reply.bulk(b"pending");
        let first: Vec<_> = group.pending(EntryId::MIN..=EntryId::MAX).take(count).collect();
        reply.array(first.len());
        for (id, of) in first {
            reply.array(4);
            reply_id(reply, id);
            reply.bulk(&of.consumer);
            reply.integer(of.delivered_ms as i64);
            reply.integer(of.count as i64);
        }
        list_consumers(reply, &group, count);
    }
}

fn list_consumers(reply: &mut ReplyWriter<'_>, group: &ConsumerGroup<'_>, count: usize) {
    reply.bulk(b"consumers");
    let consumers: Vec<_> = group.consumers().collect();
    reply.array(consumers.len());
    for (name, activity) in consumers {
        let first: Vec<_> =
            group.pending_of(name, EntryId::MIN..=EntryId::MAX).take(count).collect();
        reply.map(5);
        reply.bulk(b"name");
        reply.bulk(name);
        field(reply, "seen-time", activity.seen_ms);
        reply.bulk(b"active-time");
        reply.integer(activity.active_ms.map_or(-1, |active_ms| active_ms as i64));
        field(reply, "pel-count", group.pending_count_of(name) as u64);
        reply.bulk(b"pending");
        reply.array(first.len());
        for (id, of) in first {
            reply.array(3);
            reply_id(reply, id);
            reply.integer(of.delivered_ms as i64);
            reply.integer(of.count as i64);
        }
    }
}

/// Writes four fields that both forms of the reply have.
fn describe_group(reply: &mut ReplyWriter<'_>, group: &ConsumerGroup<'_>) {
    reply.bulk(b"name");
    reply.bulk(group.name);
    field_id(reply, "last-delivered-id", group.progress.delivered.last());
    field_known(reply, "entries-read", group.entries_read());
    field_known(reply, "lag", group.lag());
}

pub(super) fn groups(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let stream = call.keys.stream(call.key(2))?.ok_or(CommandError::NO_SUCH_KEY)?;
    let (groups, reply): (Vec<_>, _) = (stream.all().groups().collect(), &mut call.reply);
    reply.array(groups.len());
    for group in groups {
        reply.map(6);
        reply.bulk(b"name");
        reply.bulk(group.name);
        field(reply, "consumers", group.consumer_count() as u64);
        field(reply, "pending", group.pending_count() as u64);
        field_id(reply, "last-delivered-id", group.progress.delivered.last());
        field_known(reply, "entries-read", group.entries_read());
        field_known(reply, "lag", group.lag());
    }
    Ok(())
}

pub(super) fn consumers(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let (key, name) = (call.key(2), call.args.get(3).unwrap_or_default());
    let stream = call.keys.stream(key)?.ok_or(CommandError::NO_SUCH_KEY)?;
    let group = stream.all().group(name).ok_or_else(|| no_such_group(key.name, name))?;
    let (consumers, now_ms): (Vec<_>, _) = (group.consumers().collect(), call.keys.now_ms());
    call.reply.array(consumers.len());
    for (name, activity) in consumers {
        let reply = &mut call.reply;
        reply.map(4);
        reply.bulk(b"name");
        reply.bulk(name);
        field(reply, "pending", group.pending_count_of(name) as u64);
        field(reply, "idle", now_ms.saturating_sub(activity.seen_ms));
        reply.bulk(b"inactive");
        let inactive = |active_ms: u64| now_ms.saturating_sub(active_ms) as i64;
        reply.integer(activity.active_ms.map_or(-1, inactive));
    }
    Ok(())
}
