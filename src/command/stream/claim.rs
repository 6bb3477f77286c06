//! XCLAIM and XAUTOCLAIM.

use super::consume::{no_group, put_progress, touch};
use super::ids::{parse_id, parse_range};
use super::notify;
use super::reply::{reply_entry, reply_id};
use crate::{Args, Call, CommandError};
use headcount_base::Name;
use headcount_base::number::parse_i64;
use headcount_crdt::{ConsumerGroup, PartName, PendingEntry, Stream};
use headcount_resp::ReplyWriter;
use headcount_store::{EntryId, Missing, StreamEdit};

const NO_COUNT: CommandError = CommandError::fixed("ERR COUNT must be > 0");
/// Number of entries that XAUTOCLAIM claims by default, and how many times as many it
/// looks at.
const COUNT: usize = 100;
const COUNT_MAX: usize = isize::MAX as usize / 16;
const LOOKS_PER_CLAIM: usize = 10;

/// How entries are claimed.
struct Claim<'a> {
    group: &'a [u8],
    consumer: &'a [u8],
    idle_ms: u64,
    /// When the entries count as delivered.
    delivered_ms: u64,
    count: Option<u64>,
    /// Whether entries that no consumer has are claimed, too.
    force: bool,
    /// Whether entries that were deleted are claimed, too.
    takes_deleted: bool,
    only_ids: bool,
    now_ms: u64,
}

/// The result of trying to claim an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ClaimOutcome {
    /// The entry goes to the consumer. It was delivered this often before.
    Claimed { count: u64 },
    /// Another consumer has the entry, which has not been idle for long enough.
    Kept,
    /// The entry was deleted, so nobody has to acknowledge it any more.
    Deleted,
}

impl<'a> Claim<'a> {
    /// Parses `key group consumer min-idle-time`, which both commands begin with.
    fn parse(call: &Call<'a, '_>, command: &str) -> Result<Claim<'a>, CommandError> {
        let text = |at| call.args.get(at).unwrap_or_default();
        let idle_ms = parse_i64(text(4)).ok_or_else(|| {
            CommandError::text(format!("ERR Invalid min-idle-time argument for {command}"))
        })?;
        Ok(Claim {
            group: text(2),
            consumer: text(3),
            idle_ms: u64::try_from(idle_ms).unwrap_or(0),
            delivered_ms: call.now_ms(),
            count: None,
            force: false,
            takes_deleted: false,
            only_ids: false,
            now_ms: call.now_ms(),
        })
    }

    /// Decides on an entry, which is `pending` or not, and may no longer exist.
    fn decide(&self, pending: Option<&PendingEntry>, exists: bool) -> ClaimOutcome {
        let is_idle = |of: &PendingEntry| {
            of.is_returned() || self.now_ms.saturating_sub(of.delivered_ms) >= self.idle_ms
        };
        match (pending, exists || self.takes_deleted) {
            (Some(_), false) => ClaimOutcome::Deleted,
            (Some(of), true) if is_idle(of) => ClaimOutcome::Claimed { count: of.count },
            (None, true) if self.force => ClaimOutcome::Claimed { count: 1 },
            _ => ClaimOutcome::Kept,
        }
    }

    /// Carries out a decision on an entry. Returns whether that has gone to the consumer.
    fn apply(&self, stream: &mut StreamEdit<'_>, id: EntryId, outcome: ClaimOutcome) -> bool {
        let part = PartName::Pending { group: self.group, id };
        let ClaimOutcome::Claimed { count } = outcome else {
            if outcome == ClaimOutcome::Deleted {
                stream.drop_part(part);
            }
            return false;
        };
        let count = self
            .count
            .unwrap_or(count.saturating_add(u64::from(!self.only_ids)))
            .min(PendingEntry::COUNT_MAX);
        let pending = PendingEntry {
            consumer: Name::from_slice(self.consumer),
            delivered_ms: self.delivered_ms,
            count,
        };
        stream.put(part, &pending.encoded());
        true
    }

    /// Claims an entry if possible, and returns whether it has gone to the consumer.
    fn run(&self, stream: &mut StreamEdit<'_>, id: EntryId) -> bool {
        let outcome = {
            let view = stream.view();
            let pending = view.all().pending_entry(self.group, id);
            self.decide(pending.as_ref(), view.all().entries().find(id).is_some())
        };
        self.apply(stream, id, outcome)
    }

    /// Decides on the pending entries of XAUTOCLAIM from an id on, until `count` of them change.
    /// Returns these, and the id at which the next command continues.
    fn scan(
        &self,
        stream: &Stream,
        group: &ConsumerGroup<'_>,
        from: EntryId,
        count: usize,
    ) -> (Vec<(EntryId, ClaimOutcome)>, EntryId) {
        let (mut ids, mut find) =
            (group.pending_ids(from..=EntryId::MAX), stream.entries().finder());
        let looked_at = ids.by_ref().take(count.saturating_mul(LOOKS_PER_CLAIM));
        let outcomes = looked_at
            .map(|id| (id, self.decide(group.pending_entry(id).as_ref(), find(id).is_some())));
        let changes = outcomes.filter(|(_, it)| *it != ClaimOutcome::Kept).take(count).collect();
        (changes, ids.next().unwrap_or_default())
    }

    fn reply(&self, reply: &mut ReplyWriter<'_>, stream: &Stream, ids: &[EntryId]) {
        reply.array(ids.len());
        let mut find = stream.entries().finder();
        for id in ids {
            match (!self.only_ids).then(|| find(*id)).flatten() {
                Some(entry) => reply_entry(reply, entry.fields()),
                None => reply_id(reply, *id),
            }
        }
    }
}

pub(super) fn xclaim(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let key = call.key(1);
    let group = call.args.get(2).unwrap_or_default();
    if call.keys.stream(key)?.is_none_or(|stream| !stream.all().has_group(group)) {
        return Err(no_group(key.name, group, ""));
    }
    let mut claim = Claim::parse(call, "XCLAIM")?;
    let ids = call.args.from(5).iter().map_while(|text| parse_id(text, 0).ok());
    let ids: Vec<EntryId> = ids.collect();
    // The clock does not advance while commands are replayed.
    let latest_ms = if call.session.execution.is_own { u64::MAX } else { claim.now_ms };
    let last = parse_options(&mut claim, call.args.from(5 + ids.len()), latest_ms)?;
    // A file may say that a deleted entry is still pending. A command that Redis replicates, which
    // drops such an entry, always has LASTID.
    claim.takes_deleted = call.session.execution.is_own && claim.force && last.is_none();
    let reply = &mut call.reply;
    let is_new = call.keys.edit_stream(key, Missing::Skip, |stream| {
        if let Some(last) = last {
            raise(stream, claim.group, last);
        }
        let claimed: Vec<EntryId> = ids.into_iter().filter(|id| claim.run(stream, *id)).collect();
        claim.reply(reply, stream.view().all(), &claimed);
        touch(stream, claim.group, claim.consumer, claim.now_ms, !claimed.is_empty())
    })?;
    if is_new.flatten() == Some(true) {
        notify(call, "xgroup-createconsumer", key);
    }
    Ok(())
}

/// Parses the options after the ids of XCLAIM. Returns the id of LASTID.
fn parse_options(
    claim: &mut Claim<'_>,
    args: Args<'_>,
    latest_ms: u64,
) -> Result<Option<EntryId>, CommandError> {
    let (mut last, mut at) = (None, 0);
    while let Some(word) = args.get(at) {
        let name = word.to_ascii_uppercase();
        let number = |text: &[u8]| {
            let name = String::from_utf8_lossy(&name);
            let refusal = || format!("ERR Invalid {name} option argument for XCLAIM");
            parse_i64(text).ok_or_else(|| CommandError::text(refusal()))
        };
        match (name.as_slice(), args.get(at + 1)) {
            (b"FORCE", _) => (claim.force, at) = (true, at + 1),
            (b"JUSTID", _) => (claim.only_ids, at) = (true, at + 1),
            (b"IDLE", Some(text)) => {
                let idle_ms = u64::try_from(number(text)?).unwrap_or(0);
                (claim.delivered_ms, at) = (claim.now_ms.saturating_sub(idle_ms), at + 2);
            }
            (b"TIME", Some(text)) => {
                let at_ms = u64::try_from(number(text)?).unwrap_or(claim.now_ms);
                (claim.delivered_ms, at) = (at_ms.min(latest_ms), at + 2);
            }
            (b"RETRYCOUNT", Some(text)) => {
                (claim.count, at) = (u64::try_from(number(text)?).ok(), at + 2);
            }
            (b"LASTID", Some(text)) => (last, at) = (Some(parse_id(text, 0)?), at + 2),
            _ => {
                let word = String::from_utf8_lossy(word);
                return Err(CommandError::text(format!("ERR Unrecognized XCLAIM option '{word}'")));
            }
        }
    }
    Ok(last)
}

/// Makes a consumer group count everything up to an entry as delivered, if it does not yet.
fn raise(stream: &mut StreamEdit<'_>, group: &[u8], id: EntryId) {
    let progress = stream.view().all().group(group).map(|group| group.progress);
    if let Some(mut progress) = progress.filter(|progress| progress.delivered.last() < id) {
        progress.delivered.floor = id;
        put_progress(stream, group, &progress);
    }
}

pub(super) fn xautoclaim(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let mut claim = Claim::parse(call, "XAUTOCLAIM")?;
    let from = *parse_range(&call.args[5], b"+")?.start();
    let (mut count, mut at) = (COUNT, 6);
    while let Some(word) = call.args.get(at) {
        match (word.to_ascii_lowercase().as_slice(), call.args.get(at + 1)) {
            (b"count", Some(number)) => {
                let number = parse_i64(number).ok_or(CommandError::NOT_INTEGER)?;
                count = usize::try_from(number)
                    .ok()
                    .filter(|n| (1..=COUNT_MAX).contains(n))
                    .ok_or(NO_COUNT)?;
                at += 2;
            }
            (b"justid", _) => (claim.only_ids, at) = (true, at + 1),
            _ => return Err(CommandError::SYNTAX),
        }
    }
    let key = call.key(1);
    let missing = || no_group(key.name, claim.group, "");
    let view = call.keys.stream(key)?.ok_or_else(missing)?;
    let group = view.all().group(claim.group).ok_or_else(missing)?;
    let (changes, next) = claim.scan(view.all(), &group, from, count);
    let ids = |are_deleted: bool| -> Vec<EntryId> {
        let is_meant = |it: &&(_, ClaimOutcome)| (it.1 == ClaimOutcome::Deleted) == are_deleted;
        changes.iter().filter(is_meant).map(|(id, _)| *id).collect()
    };
    let (claimed, deleted) = (ids(false), ids(true));
    call.reply.array(3);
    reply_id(&mut call.reply, next);
    claim.reply(&mut call.reply, view.all(), &claimed);
    call.reply.array(deleted.len());
    deleted.iter().for_each(|id| reply_id(&mut call.reply, *id));
    if changes.is_empty() && view.all().note_poll(claim.group, claim.consumer, claim.now_ms) {
        return Ok(());
    }
    drop(group);
    drop(view);
    let is_new = call.keys.edit_stream(key, Missing::Skip, |stream| {
        changes.iter().for_each(|(id, outcome)| _ = claim.apply(stream, *id, *outcome));
        touch(stream, claim.group, claim.consumer, claim.now_ms, !claimed.is_empty())
    })?;
    if is_new.flatten() == Some(true) {
        notify(call, "xgroup-createconsumer", key);
    }
    Ok(())
}
