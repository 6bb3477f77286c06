//! XACK and XPENDING.

use super::consume::no_group;
use super::ids::{parse_ids, parse_range};
use super::reply::reply_id;
use crate::{Args, Call, CommandError};
use either::{Left, Right};
use headcount_base::number::parse_i64;
use headcount_crdt::{ConsumerGroup, PartName};
use headcount_resp::ReplyWriter;
use headcount_store::{EntryId, Missing};
use std::ops::RangeInclusive;

pub(super) fn xack(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let (key, group) = (call.key(1), call.args.get(2).unwrap_or_default());
    // As in Redis, the ids are not checked if there is no such consumer group.
    let is_there = call.keys.stream(key)?.is_some_and(|stream| stream.all().has_group(group));
    if !is_there {
        call.reply.integer(0);
        return Ok(());
    }
    let ids = parse_ids(call.args.from(3).iter())?;
    let acknowledged = call.keys.edit_stream(key, Missing::Skip, |stream| {
        ids.iter().filter(|id| stream.drop_part(PartName::Pending { group, id: **id })).count()
    })?;
    call.reply.integer(acknowledged.unwrap_or(0) as i64);
    Ok(())
}

/// Which of the pending entries XPENDING lists.
struct XpendingQuery<'a> {
    idle_ms: u64,
    range: RangeInclusive<EntryId>,
    count: usize,
    consumer: Option<&'a [u8]>,
}

impl<'a> XpendingQuery<'a> {
    /// Parses `[IDLE min-idle-time] start end count [consumer]`. Redis checks only the number of
    /// all words, so without IDLE it ignores up to two after the consumer.
    fn parse(args: Args<'a>) -> Result<XpendingQuery<'a>, CommandError> {
        if !(3..=6).contains(&args.len()) {
            return Err(CommandError::SYNTAX);
        }
        let has_idle = args.get(0).is_some_and(|word| word.eq_ignore_ascii_case(b"idle"));
        let range = args.from(if has_idle { 2 } else { 0 });
        let integer = |text: &[u8]| parse_i64(text).ok_or(CommandError::NOT_INTEGER);
        let idle_ms = if has_idle { integer(args.get(1).unwrap_or_default())? } else { 0 };
        if range.len() < 3 {
            return Err(CommandError::SYNTAX);
        }
        let count = usize::try_from(integer(&range[2])?).unwrap_or(0);
        let idle_ms = u64::try_from(idle_ms).unwrap_or(0);
        let consumer = range.get(3);
        Ok(XpendingQuery { idle_ms, range: parse_range(&range[0], &range[1])?, count, consumer })
    }
}

pub(super) fn xpending(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let (key, name) = (call.key(1), call.args.get(2).unwrap_or_default());
    let options = call.args.from(3);
    let query = if options.is_empty() { None } else { Some(XpendingQuery::parse(options)?) };
    let stream = call.keys.stream(key)?;
    let group = stream.as_ref().and_then(|stream| stream.all().group(name));
    let group = group.ok_or_else(|| no_group(key.name, name, ""))?;
    let Some(query) = query else {
        summarize(&mut call.reply, &group);
        return Ok(());
    };
    let now_ms = call.keys.now_ms();
    let pending = match query.consumer {
        Some(consumer) => Left(group.pending_of(consumer, query.range)),
        None => Right(group.pending(query.range)),
    };
    let found: Vec<_> = pending
        .map(|(id, of)| (id, now_ms.saturating_sub(of.delivered_ms), of))
        .filter(|(_, idle_ms, of)| of.is_returned() || *idle_ms >= query.idle_ms)
        .take(query.count)
        .collect();
    call.reply.array(found.len());
    for (id, idle_ms, of) in found {
        call.reply.array(4);
        reply_id(&mut call.reply, id);
        call.reply.bulk(&of.consumer);
        call.reply.integer(if of.is_returned() { -1 } else { idle_ms as i64 });
        call.reply.integer(of.count as i64);
    }
    Ok(())
}

/// Replies with the number of pending entries, their first and last id, and the consumers that have
/// them.
fn summarize(reply: &mut ReplyWriter<'_>, group: &ConsumerGroup<'_>) {
    reply.array(4);
    reply.integer(group.pending_count() as i64);
    let Some(ends) = group.pending_ends() else {
        reply.null();
        reply.null();
        return reply.null_array();
    };
    ends.into_iter().for_each(|id| reply_id(reply, id));
    let consumers: Vec<_> = group.pending_by_consumer().collect();
    reply.array(consumers.len());
    for (consumer, count) in consumers {
        reply.array(2);
        reply.bulk(consumer);
        reply.bulk_integer(count as i64);
    }
}
