//! XREAD and XREADGROUP, which can wait for new entries.

use super::consume::{ConsumerRead, consume, no_group, polls_in_vain};
use super::ids::parse_id;
use super::notify;
use super::reply::reply_entries;
use crate::blocking::wait;
use crate::{Args, Call, CommandError};
use headcount_base::number::parse_i64;
use headcount_base::{Name, Scratch};
use headcount_config::KeyLevel;
use headcount_crdt::EntryFields;
use headcount_node::Node;
use headcount_resp::{Protocol, ReplyWriter};
use headcount_store::{
    BlockedConsumer, BlockedOperation, BlockedRead, EntryId, KeyRef, Keys, Waiter,
};
use smallvec::SmallVec;
use std::sync::atomic::Ordering;

const IN_XREADGROUP: &str = " in XREADGROUP with GROUP option";
const NO_GROUP_OPTION: CommandError =
    CommandError::fixed("ERR Missing GROUP option for XREADGROUP");
const NEW_WITHOUT_GROUP: CommandError = CommandError::fixed(
    "ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option.",
);
const NOT_A_TIMEOUT: CommandError =
    CommandError::fixed("ERR timeout is not an integer or out of range");
const NOT_IDLE_TIME: CommandError =
    CommandError::fixed("ERR min-idle-time is not an integer or out of range");
const NEGATIVE_IDLE_TIME: CommandError =
    CommandError::fixed("ERR min-idle-time must be a positive integer");
/// Minimum interval at which a blocked client searches for entries to claim while there are none.
const LOOKS_EVERY_MS: u64 = 100;
const NEGATIVE_TIMEOUT: CommandError = CommandError::fixed("ERR timeout is negative");

/// Where a client begins to read a stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Start {
    After(EntryId),
    /// `$`: after the last entry.
    End,
    /// `+`: with the last entry.
    Last,
    Consumer(ConsumerRead),
    /// `>`, if the consumer group is known to have no new entries.
    Drained,
}

struct XreadOptions<'a> {
    count: Option<usize>,
    timeout_ms: Option<u64>,
    reader: Option<BlockedConsumer>,
    keys: Args<'a>,
    ids: Args<'a>,
}

/// Implements XREAD, and XREADGROUP if `by_group` is set.
pub(super) fn xread(call: &mut Call<'_, '_>, by_group: bool) -> Result<(), CommandError> {
    let options = XreadOptions::parse(call.args, by_group)?;
    let (db, mut starts) = (call.session.db, options.starts(call)?);
    let (mut found, mut streams) = (Scratch::new(), 0);
    let wanted = options.keys.iter().zip(&mut starts);
    for (name, start) in wanted.filter(|(_, start)| **start != Start::Drained) {
        let (key, from) = (KeyRef::new(db, name), found.len());
        let mut reply = ReplyWriter::new(&mut found, call.reply.protocol());
        begin_stream(&mut reply, name);
        let entries = match (*start, &options.reader) {
            (Start::Consumer(wanted), Some(reader)) => {
                let consumed = consume(call.keys, key, reader, wanted, options.count, &mut reply)?;
                if consumed.is_new_consumer {
                    notify(call, "xgroup-createconsumer", key);
                }
                // A consumer's own entries are listed even if there are none.
                consumed.entries + usize::from(wanted != ConsumerRead::New)
            }
            _ => {
                let seen = start.resolve(call.node, call.keys, key)?;
                *start = Start::After(seen);
                with_unseen(call.node, call.keys, key, seen, options.count, |entries| {
                    reply_entries(&mut reply, entries)
                })?
            }
        };
        match entries {
            0 => found.truncate(from),
            _ => streams += 1,
        }
    }
    if streams > 0 {
        begin_reply(&mut call.reply, streams);
        call.reply.raw(&found);
        return Ok(());
    }
    wait_for_entries(call, options, &starts)
}

/// Blocks the client if it asked for that.
fn wait_for_entries(
    call: &mut Call<'_, '_>,
    options: XreadOptions<'_>,
    starts: &[Start],
) -> Result<(), CommandError> {
    let Some(timeout_ms) = options.timeout_ms else {
        call.reply.null_array();
        return Ok(());
    };
    // Waiting changes the keys' lists of clients.
    if !call.session.execution.in_exec && !call.keys.are_exclusive() {
        return Err(CommandError::NeedsExclusive);
    }
    let seen = options.keys.iter().zip(starts).map(|(name, start)| match start {
        Start::After(seen) => (Name::from_slice(name), *seen),
        _ => (Name::from_slice(name), EntryId::MIN),
    });
    let (count, reader) = (options.count, options.reader);
    let read = BlockedRead { seen: seen.collect(), count, reader };
    wait(call, options.keys.iter(), BlockedOperation::Read(Box::new(read)), timeout_ms);
    Ok(())
}

/// Begins a reply with the entries of so many streams.
fn begin_reply(reply: &mut ReplyWriter<'_>, streams: usize) {
    match reply.protocol() {
        Protocol::Resp2 => reply.array(streams),
        Protocol::Resp3 => reply.map(streams),
    }
}

fn begin_stream(reply: &mut ReplyWriter<'_>, name: &[u8]) {
    if reply.protocol() == Protocol::Resp2 {
        reply.array(2);
    }
    reply.bulk(name);
}

/// Whether XREAD follows the order of ids, as in Redis, instead of that of arrival. The order of
/// arrival differs between nodes, and a client does not notice when its primary changes.
fn goes_by_id(node: &Node, key: KeyRef<'_>) -> bool {
    node.level_of(key.name) != KeyLevel::Local
}

/// Calls `visit` with up to `count` entries that follow the last one that the client has seen, if
/// there may be any. Returns their number, which `visit` has to count.
fn with_unseen(
    node: &Node,
    keys: &Keys<'_>,
    key: KeyRef<'_>,
    seen: EntryId,
    count: Option<usize>,
    visit: impl FnOnce(&mut dyn Iterator<Item = EntryFields<'_>>) -> usize,
) -> Result<usize, CommandError> {
    let Some(stream) = keys.stream(key)? else { return Ok(0) };
    let count = count.unwrap_or(usize::MAX);
    if stream.has_late() && !goes_by_id(node, key) {
        let entries = stream.all().entries_after(seen).take(count);
        return Ok(visit(&mut entries.map(|entry| entry.fields())));
    }
    let Some(first) = seen.next().filter(|_| seen < stream.last_id()) else { return Ok(0) };
    Ok(visit(&mut stream.entries_in(first..=EntryId::MAX).take(count)))
}

/// Whether a blocked client can be served from a key, if only with an error.
pub(crate) fn has_new_entries(
    node: &Node,
    keys: &Keys<'_>,
    key: KeyRef<'_>,
    read: &BlockedRead,
    waiter: &Waiter,
) -> bool {
    let Ok(Some(stream)) = keys.stream(key) else { return read.reader.is_some() };
    let Some(reader) = &read.reader else {
        return with_unseen(node, keys, key, seen_of(read, key), Some(1), |it| it.count()) == Ok(1);
    };
    let Some(group) = stream.all().group(&reader.group) else { return true };
    if group.deliverable(keys.gap_cycle()).next().is_some() {
        return true;
    }
    let now_ms = keys.now_ms();
    let (Some(idle_ms), Some(claims_at)) = (reader.claims_after_ms, waiter.claims_at(key)) else {
        return false;
    };
    if now_ms < claims_at.load(Ordering::Relaxed) {
        return false;
    }
    let oldest = group.pending_by_age().find(|(id, _)| stream.all().entries().find(*id).is_some());
    let next_ms = match oldest {
        Some((_, of)) => of.delivered_ms.saturating_add(idle_ms),
        None => now_ms.saturating_add(idle_ms.max(LOOKS_EVERY_MS)),
    };
    claims_at.store(next_ms, Ordering::Relaxed);
    next_ms <= now_ms
}

fn seen_of(read: &BlockedRead, key: KeyRef<'_>) -> EntryId {
    let known = read.seen.iter().find(|(name, _)| **name == *key.name);
    known.map_or(EntryId::MIN, |(_, seen)| *seen)
}

/// Serves a client that has waited for a key.
pub(crate) fn serve(
    node: &Node,
    keys: &mut Keys<'_>,
    key: KeyRef<'_>,
    blocked: &BlockedRead,
    reply: &mut ReplyWriter<'_>,
) -> Result<(), CommandError> {
    begin_reply(reply, 1);
    begin_stream(reply, key.name);
    match &blocked.reader {
        Some(reader) => {
            consume(keys, key, reader, ConsumerRead::New, blocked.count, reply)?;
        }
        None => {
            let seen = seen_of(blocked, key);
            with_unseen(node, keys, key, seen, blocked.count, |it| reply_entries(reply, it))?;
        }
    }
    Ok(())
}

impl Start {
    fn parse(text: &[u8], by_group: bool) -> Result<Start, CommandError> {
        match (text, by_group) {
            (b"$" | b"+", true) => {
                let id = char::from(text[0]);
                Err(CommandError::text(format!(
                    "ERR The {id} ID is meaningless in the context of XREADGROUP: you want to read the history of this \
                     consumer by specifying a proper ID, or use the > ID to get new messages. The {id} ID would just \
                     return an empty result set."
                )))
            }
            (b"$", false) => Ok(Start::End),
            (b"+", false) => Ok(Start::Last),
            (b">", false) => Err(NEW_WITHOUT_GROUP),
            (b">", true) => Ok(Start::Consumer(ConsumerRead::New)),
            (text, true) => Ok(Start::Consumer(ConsumerRead::History(parse_id(text, 0)?))),
            (text, false) => Ok(Start::After(parse_id(text, 0)?)),
        }
    }

    /// Returns the last entry that the client has seen.
    fn resolve(
        self,
        node: &Node,
        keys: &Keys<'_>,
        key: KeyRef<'_>,
    ) -> Result<EntryId, CommandError> {
        let end = || match keys.stream(key)? {
            None => Ok(EntryId::MIN),
            Some(stream) if !stream.has_late() || goes_by_id(node, key) => Ok(stream.last_id()),
            Some(stream) => Ok(stream.all().last_arrival()),
        };
        match self {
            Start::After(seen) => Ok(seen),
            Start::End | Start::Consumer(_) | Start::Drained => end(),
            Start::Last => {
                let stream = keys.stream(key)?;
                let last = stream
                    .as_ref()
                    .and_then(|it| it.entries_in(EntryId::MIN..=EntryId::MAX).next_back());
                match last.and_then(|last| last.id.previous()) {
                    Some(before) => Ok(before),
                    None => end(),
                }
            }
        }
    }
}

impl<'a> XreadOptions<'a> {
    /// Checks the streams, and returns where the client begins to read each of them.
    fn starts(&self, call: &Call<'_, '_>) -> Result<SmallVec<Start, 4>, CommandError> {
        let mut starts = SmallVec::new();
        for (name, id) in self.keys.iter().zip(self.ids.iter()) {
            let stream = call.keys.stream(KeyRef::new(call.session.db, name))?;
            let Some(reader) = &self.reader else {
                starts.push(Start::parse(id, false)?);
                continue;
            };
            let stream = stream.filter(|stream| stream.all().has_group(&reader.group));
            let stream = stream.ok_or_else(|| no_group(name, &reader.group, IN_XREADGROUP))?;
            let start = Start::parse(id, true)?;
            let is_drained = start == Start::Consumer(ConsumerRead::New)
                && polls_in_vain(call.keys, stream.all(), reader);
            starts.push(if is_drained { Start::Drained } else { start });
        }
        Ok(starts)
    }

    fn parse(args: Args<'a>, by_group: bool) -> Result<XreadOptions<'a>, CommandError> {
        let (mut count, mut timeout_ms, mut group, mut acknowledges) = (None, None, None, false);
        let mut claims_after_ms = None;
        let mut at = 1;
        loop {
            let rest = args.from(at + 1);
            let mut word = SmallVec::<u8, 8>::from(args.get(at).ok_or(CommandError::SYNTAX)?);
            word.make_ascii_lowercase();
            match (&word[..], rest.len()) {
                (b"block", 1..) => {
                    let timeout = parse_i64(&rest[0]).ok_or(NOT_A_TIMEOUT)?;
                    timeout_ms = Some(u64::try_from(timeout).map_err(|_| NEGATIVE_TIMEOUT)?);
                    at += 2;
                }
                (b"count", 1..) => {
                    let number = parse_i64(&rest[0]).ok_or(CommandError::NOT_INTEGER)?;
                    count = usize::try_from(number).ok().filter(|count| *count > 0);
                    at += 2;
                }
                (b"group", 2..) => {
                    only_for_groups("GROUP", by_group)?;
                    group = Some((Name::from_slice(&rest[0]), Name::from_slice(&rest[1])));
                    at += 3;
                }
                (b"noack", _) => {
                    only_for_groups("NOACK", by_group)?;
                    (acknowledges, at) = (true, at + 1);
                }
                (b"claim", 1..) => {
                    only_for_groups("CLAIM", by_group)?;
                    let idle_ms = parse_i64(&rest[0]).ok_or(NOT_IDLE_TIME)?;
                    claims_after_ms = Some(u64::try_from(idle_ms).map_err(|_| NEGATIVE_IDLE_TIME)?);
                    at += 2;
                }
                (b"streams", 1..) => {
                    if rest.len() % 2 == 1 {
                        let name = String::from_utf8_lossy(&args[0]).to_ascii_lowercase();
                        return Err(CommandError::text(format!(
                            "ERR Unbalanced '{name}' list of streams: for each stream key an ID, '+', or '$' must be \
                             specified."
                        )));
                    }
                    if by_group && group.is_none() {
                        return Err(NO_GROUP_OPTION);
                    }
                    let reader = group.map(|(group, consumer)| BlockedConsumer {
                        group,
                        consumer,
                        acknowledges,
                        claims_after_ms,
                    });
                    let (keys, ids) = (rest.first(rest.len() / 2), rest.from(rest.len() / 2));
                    return Ok(XreadOptions { count, timeout_ms, reader, keys, ids });
                }
                _ => return Err(CommandError::SYNTAX),
            }
        }
    }
}

fn only_for_groups(option: &str, by_group: bool) -> Result<(), CommandError> {
    match by_group {
        true => Ok(()),
        false => Err(CommandError::text(format!(
            "ERR The {option} option is only supported by XREADGROUP. You called XREAD instead."
        ))),
    }
}
