//! Deadlines of members of hashes, sets and sorted sets, as three servers have them: Redis
//! (HEXPIRE, HTTL, SEXPIRE, STTL …), KeyDB (EXPIREMEMBER, and TTL, PTTL and PERSIST with a member)
//! and Dragonfly (FIELDTTL, FIELDEXPIRE).

use crate::shared::races::has_several_writers;
use crate::shared::time_unit::{TimeOption, TimeUnit, invalid_expire_time};
use crate::{Args, Call, CommandError};
use headcount_base::number::parse_i64;
use headcount_resp::ReplyWriter;
use headcount_store::{
    AccessError, EventClasses, KeyRef, Keys, Kind, MemberDeadlines, MemberExpiry,
};

const NEGATIVE: CommandError = CommandError::fixed("ERR invalid expire time, must be >= 0");

/// Latest deadline of a field or member that Redis accepts, in Unix milliseconds. Using the same
/// limit everywhere keeps all nodes in agreement.
pub const LATEST_MS: u64 = 0xffff_ffff_fffe >> 2;

// Replies in place of a time.
const NO_DEADLINE: i64 = -1;
const NO_KEY: i64 = -2;

// Redis's replies for a single member.
const NOT_IN: i64 = -2;
const NOT_ALLOWED: i64 = 0;
const SET: i64 = 1;
const PERSISTED: i64 = 1;
const DELETED: i64 = 2;

/// The condition under which a member's deadline is replaced.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum MemberCondition {
    Always,
    /// NX: only if the member has no deadline.
    None,
    /// XX: only if the member has a deadline.
    Some,
    /// GT: only if the new deadline is later. A member without one counts as infinitely late.
    Later,
    /// LT: only if the new deadline is earlier.
    Earlier,
}

impl MemberCondition {
    /// Parses a condition. Returns `None` for any other word.
    pub(crate) fn parse(word: &[u8]) -> Option<MemberCondition> {
        match word.to_ascii_lowercase().as_slice() {
            b"nx" => Some(MemberCondition::None),
            b"xx" => Some(MemberCondition::Some),
            b"gt" => Some(MemberCondition::Later),
            b"lt" => Some(MemberCondition::Earlier),
            _ => None,
        }
    }

    fn allows(self, current_ms: Option<u64>, at_ms: u64) -> bool {
        match self {
            MemberCondition::Always => true,
            MemberCondition::None => current_ms.is_none(),
            MemberCondition::Some => current_ms.is_some(),
            MemberCondition::Later => current_ms.is_some_and(|current_ms| at_ms > current_ms),
            MemberCondition::Earlier => current_ms.is_none_or(|current_ms| at_ms < current_ms),
        }
    }
}

/// Returns the members that follow `FIELDS number` or `MEMBERS number`, which must be at argument
/// `at`. `noun` is the word in lower case. `no_number` is the error for a number below 1. Fails if
/// the word is missing, or the number is not that of the members.
pub(crate) fn counted<'a>(
    args: Args<'a>,
    at: usize,
    noun: &str,
    no_number: CommandError,
) -> Result<Args<'a>, CommandError> {
    if !args.get(at).is_some_and(|word| word.eq_ignore_ascii_case(noun.as_bytes())) {
        let noun = noun.to_ascii_uppercase();
        return Err(CommandError::text(format!(
            "ERR Mandatory argument {noun} is missing or not at the right position"
        )));
    }
    let count =
        args.get(at + 1).and_then(parse_i64).filter(|count| *count >= 1).ok_or(no_number)?;
    let members = args.from(at + 2);
    match usize::try_from(count).is_ok_and(|count| count == members.len()) {
        true => Ok(members),
        false => Err(CommandError::text(format!(
            "ERR The `num{noun}` parameter must match the number of arguments"
        ))),
    }
}

/// Returns the Unix time in milliseconds that `number` specifies. Fails if `number` is not an
/// integer or negative, or the time is later than Redis accepts.
pub(crate) fn deadline_of(
    time: TimeOption,
    number: &[u8],
    command: &str,
    now_ms: u64,
) -> Result<u64, CommandError> {
    let amount = parse_i64(number).ok_or(CommandError::NOT_INTEGER)?;
    if amount < 0 {
        return Err(NEGATIVE);
    }
    let amount_ms = time.unit.deadline_ms(amount, 0).and_then(|ms| u64::try_from(ms).ok());
    let at_ms = amount_ms.and_then(|amount_ms| amount_ms.checked_add(time.base_ms(now_ms)));
    at_ms.filter(|at_ms| *at_ms <= LATEST_MS).ok_or_else(|| invalid_expire_time(command))
}

/// Sets the deadline of each member as HEXPIRE and SEXPIRE do, and replies with the results.
pub(crate) fn set_if(
    call: &mut Call<'_, '_>,
    kind: Kind,
    names: Args<'_>,
    at_ms: u64,
    condition: MemberCondition,
) -> Result<(), CommandError> {
    let (key, now_ms) = (call.key(1), call.now_ms());
    let edited = call.keys.edit_deadlines(key, |members| {
        let set = |name| set_deadline(members, name, at_ms, condition, now_ms);
        names.iter().map(set).collect::<Vec<_>>()
    })?;
    if condition.allows(None, at_ms) {
        let is_missing =
            |at: usize| edited.as_ref().is_none_or(|(_, replies)| replies[at] == NOT_IN);
        offer(call, &[kind], names, is_missing, at_ms);
    }
    if let Some((kind, replies)) = &edited {
        let (class, [expire, _, remove]) = events(*kind);
        if replies.contains(&DELETED) {
            removed(call.keys, class, remove, key)?;
        } else if replies.contains(&SET) {
            call.keys.notify(class, expire, key);
        }
    }
    reply_each(&mut call.reply, names, edited);
    Ok(())
}

/// Offers a deadline to the members at whose positions `is_missing` is true, unless only one node
/// writes the key.
fn offer(
    call: &mut Call<'_, '_>,
    kinds: &[Kind],
    names: Args<'_>,
    is_missing: impl Fn(usize) -> bool,
    at_ms: u64,
) {
    let key = call.key(1);
    if (0..names.len()).any(&is_missing) && has_several_writers(call.node, key.name) {
        let missing = names.iter().enumerate().filter(|(at, _)| is_missing(*at));
        let missing: Vec<&[u8]> = missing.map(|(_, name)| name).collect();
        call.keys.offer_member_deadlines(key, kinds, &missing, at_ms);
    }
}

/// Sets the deadline of a member if the condition allows it, and returns the reply. A deadline that
/// has passed removes the member.
fn set_deadline(
    members: &mut dyn MemberDeadlines,
    name: &[u8],
    at_ms: u64,
    condition: MemberCondition,
    now_ms: u64,
) -> i64 {
    let is_allowed = match members.end(name) {
        MemberExpiry::NotIn => return NOT_IN,
        MemberExpiry::Never => condition.allows(None, at_ms),
        MemberExpiry::At(current_ms) => condition.allows(Some(current_ms), at_ms),
    };
    if !is_allowed {
        return NOT_ALLOWED;
    }
    members.set_deadline(name, Some(at_ms));
    if at_ms <= now_ms { DELETED } else { SET }
}

/// Removes the deadline of each member as HPERSIST and SPERSIST do, and replies with the results.
pub(crate) fn persist_each(call: &mut Call<'_, '_>, names: Args<'_>) -> Result<(), CommandError> {
    let key = call.key(1);
    let edited = call.keys.edit_deadlines(key, |members| {
        let mut persist = |name: &[u8]| match members.end(name) {
            MemberExpiry::NotIn => NOT_IN,
            MemberExpiry::Never => NO_DEADLINE,
            MemberExpiry::At(_) => {
                members.set_deadline(name, None);
                PERSISTED
            }
        };
        names.iter().map(&mut persist).collect::<Vec<_>>()
    })?;
    if let Some((kind, _)) = edited.as_ref().filter(|(_, replies)| replies.contains(&PERSISTED)) {
        let (class, [_, persist, _]) = events(*kind);
        call.keys.notify(class, persist, key);
    }
    reply_each(&mut call.reply, names, edited);
    Ok(())
}

/// Replies with the results of an edit, which are `None` if there is no such key.
fn reply_each(reply: &mut ReplyWriter<'_>, names: Args<'_>, edited: Option<(Kind, Vec<i64>)>) {
    let replies = edited.map_or_else(|| vec![NOT_IN; names.len()], |(_, replies)| replies);
    reply.array(replies.len());
    replies.into_iter().for_each(|number| reply.integer(number));
}

/// Replies with the deadline of each member: the time left, as HTTL does, or the Unix time, as
/// HEXPIRETIME does.
pub(crate) fn reply_times(
    reply: &mut ReplyWriter<'_>,
    names: Args<'_>,
    time: TimeOption,
    now_ms: u64,
    end: impl Fn(&[u8]) -> MemberExpiry,
) {
    reply.array(names.len());
    names
        .iter()
        .for_each(|name| reply.integer(time_of(end(name), time.unit, time.base_ms(now_ms))));
}

/// Returns the deadline of a member relative to `base_ms`. Seconds are rounded up, unlike those of
/// TTL.
fn time_of(end: MemberExpiry, unit: TimeUnit, base_ms: u64) -> i64 {
    let left_ms = match end {
        MemberExpiry::NotIn => return NOT_IN,
        MemberExpiry::Never => return NO_DEADLINE,
        MemberExpiry::At(at_ms) => at_ms.saturating_sub(base_ms),
    };
    let left = match unit {
        TimeUnit::Seconds => left_ms.div_ceil(1_000),
        TimeUnit::Milliseconds => left_ms,
    };
    i64::try_from(left).unwrap_or(i64::MAX)
}

/// Implements `TTL key member` and `PTTL key member`. Fails if the key has a type whose members
/// cannot expire.
pub(crate) fn ttl(call: &mut Call<'_, '_>, unit: TimeUnit) -> Result<(), CommandError> {
    reply_ttl(call, unit, NO_KEY)
}

/// Replies with the remaining time of the member (argument 2) of the key (argument 1), or with
/// `if_no_member` if the key does not contain it.
pub(crate) fn reply_ttl(
    call: &mut Call<'_, '_>,
    unit: TimeUnit,
    if_no_member: i64,
) -> Result<(), CommandError> {
    let ttl = match call.keys.member_expiry_of(call.key(1), &call.args[2])? {
        None => NO_KEY,
        Some(MemberExpiry::NotIn) => if_no_member,
        Some(MemberExpiry::Never) => NO_DEADLINE,
        Some(MemberExpiry::At(at_ms)) => unit.of_ms(at_ms.saturating_sub(call.now_ms())),
    };
    call.reply.integer(ttl);
    Ok(())
}

/// Implements `PERSIST key member`.
pub(crate) fn persist(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let (key, name) = (call.key(1), &call.args[2]);
    let persisted = call.keys.edit_deadlines(key, |members| {
        matches!(members.end(name), MemberExpiry::At(_)) && members.set_deadline(name, None)
    })?;
    let persisted = persisted.filter(|(_, persisted)| *persisted);
    if let Some((kind, _)) = persisted {
        let (class, [_, persist, _]) = events(kind);
        call.keys.notify(class, persist, key);
    }
    call.reply.integer(i64::from(persisted.is_some()));
    Ok(())
}

/// Sets the deadline of members; one that has passed removes them. Returns for each name whether
/// the key contained it.
pub(crate) fn set(
    call: &mut Call<'_, '_>,
    names: Args<'_>,
    at_ms: u64,
) -> Result<Vec<bool>, CommandError> {
    let key = call.key(1);
    let found = call.keys.edit_deadlines(key, |members| {
        names.iter().map(|name| members.set_deadline(name, Some(at_ms))).collect::<Vec<_>>()
    })?;
    let Some((kind, found)) = found else {
        offer(call, &[Kind::Set, Kind::Hash, Kind::SortedSet], names, |_| true, at_ms);
        return Ok(vec![false; names.len()]);
    };
    offer(call, &[kind], names, |at| !found[at], at_ms);
    if found.contains(&true) {
        let (class, [expire, _, remove]) = events(kind);
        match at_ms <= call.now_ms() {
            true => removed(call.keys, class, remove, key)?,
            false => call.keys.notify(class, expire, key),
        }
    }
    Ok(found)
}

/// Returns the class of a type's events, and the events for setting a deadline, removing one, and
/// removing members.
fn events(kind: Kind) -> (EventClasses, [&'static str; 3]) {
    match kind {
        Kind::Hash => (EventClasses::HASH, ["hexpire", "hpersist", "hdel"]),
        Kind::SortedSet => (EventClasses::SORTED_SET, ["zexpire", "zpersist", "zrem"]),
        _ => (EventClasses::SET, ["sexpire", "spersist", "srem"]),
    }
}

/// Publishes that members were removed, and the key's deletion if none is left.
pub(crate) fn removed(
    keys: &Keys<'_>,
    class: EventClasses,
    event: &'static str,
    key: KeyRef<'_>,
) -> Result<(), AccessError> {
    if keys.reports_events() {
        keys.notify(class, event, key);
        let is_gone = !keys.exists(key)?;
        keys.notify_deleted(is_gone, key);
    }
    Ok(())
}
