//! ZPOPMIN, ZPOPMAX and ZMPOP.

use super::reply::reply_members;
use crate::call::MANY;
use crate::{Args, Call, CommandError, shared::member_deadline};
use headcount_base::number::parse_i64;
use headcount_resp::ReplyWriter;
use headcount_store::{
    AccessError, Claimant, EventClasses, KeyRef, Keys, Missing, ScoreEnd, SortedEdit,
};

const BAD_NUMKEYS: CommandError = CommandError::fixed("ERR numkeys should be greater than 0");
const BAD_COUNT: CommandError = CommandError::fixed("ERR count should be greater than 0");

pub(crate) type Popped = Vec<(Vec<u8>, f64)>;

pub(super) fn pop_from_one(call: &mut Call<'_, '_>, edge: ScoreEnd) -> Result<(), CommandError> {
    if call.args.len() > 3 {
        return Err(CommandError::SYNTAX);
    }
    let count = match call.args.get(2) {
        None => None,
        Some(_) => {
            let count = call.integer(2).ok().and_then(|count| usize::try_from(count).ok());
            Some(count.ok_or(CommandError::OUT_OF_RANGE)?)
        }
    };
    let key = call.key(1);
    if let Some(count) = count.filter(|count| *count > MANY) {
        call.check_load(call.keys.sorted(key)?.map_or(0, |set| set.len()).min(count))?;
    }
    let popped = pop(call.keys, key, edge, count.unwrap_or(1), None)?.unwrap_or_default();
    if count.is_some() {
        reply_members(&mut call.reply, popped.into_iter(), true);
        return Ok(());
    }
    // Without a count, the reply is flat even in RESP3.
    call.reply.array(2 * popped.len());
    for (member, score) in popped {
        call.reply.bulk(&member);
        call.reply.double(score);
    }
    Ok(())
}

/// Implements `ZMPOP numkeys key… MIN|MAX [COUNT count]`.
pub(super) fn zmpop(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let (names, edge, count) = parse_zmpop(call.args)?;
    if !pop_first(call, names, edge, count, None)? {
        call.reply.null_array();
    }
    Ok(())
}

/// Pops from the first set that exists. Returns false, without a reply, if there is none.
pub(super) fn pop_first(
    call: &mut Call<'_, '_>,
    names: Args<'_>,
    edge: ScoreEnd,
    count: usize,
    ticket: Option<u64>,
) -> Result<bool, CommandError> {
    for name in names.iter() {
        let key = KeyRef::new(call.session.db, name);
        if let Some(popped) = pop(call.keys, key, edge, count, ticket)? {
            reply_popped(&mut call.reply, name, &popped);
            return Ok(true);
        }
    }
    Ok(false)
}

/// Replies with a key and the members popped from it, in the format of ZMPOP.
pub(crate) fn reply_popped(reply: &mut ReplyWriter<'_>, name: &[u8], popped: &Popped) {
    reply.array(2);
    reply.bulk(name);
    reply.array(popped.len());
    for (member, score) in popped {
        reply.array(2);
        reply.bulk(member);
        reply.double(*score);
    }
}

/// Replies with a key and the single member popped from it, in the format of BZPOPMIN.
pub(crate) fn reply_one_popped(reply: &mut ReplyWriter<'_>, name: &[u8], popped: &Popped) {
    reply.array(1 + 2 * popped.len());
    reply.bulk(name);
    for (member, score) in popped {
        reply.bulk(member);
        reply.double(*score);
    }
}

/// Parses the names of the keys, the end to pop from, and the number of members.
pub(super) fn parse_zmpop(args: Args<'_>) -> Result<(Args<'_>, ScoreEnd, usize), CommandError> {
    let numkeys = args.get(1).and_then(parse_i64).filter(|count| *count > 0).ok_or(BAD_NUMKEYS)?;
    let (rest, numkeys) = (args.from(2), usize::try_from(numkeys).unwrap_or(usize::MAX));
    let edge = match rest.get(numkeys) {
        Some(word) if word.eq_ignore_ascii_case(b"min") => ScoreEnd::Min,
        Some(word) if word.eq_ignore_ascii_case(b"max") => ScoreEnd::Max,
        _ => return Err(CommandError::SYNTAX),
    };
    let count = match rest.from(numkeys + 1).iter().collect::<Vec<_>>()[..] {
        [] => 1,
        [word, count, ..] if word.eq_ignore_ascii_case(b"count") => {
            let count = parse_i64(count).filter(|count| *count > 0).ok_or(BAD_COUNT)?;
            usize::try_from(count).unwrap_or(usize::MAX)
        }
        _ => return Err(CommandError::SYNTAX),
    };
    if rest.len() > numkeys + 3 {
        return Err(CommandError::SYNTAX);
    }
    Ok((rest.first(numkeys), edge, count))
}

/// Pops up to `count` members. Returns `None` if the set does not exist.
pub(crate) fn pop(
    keys: &mut Keys<'_>,
    key: KeyRef<'_>,
    edge: ScoreEnd,
    count: usize,
    ticket: Option<u64>,
) -> Result<Option<Popped>, AccessError> {
    let mut claimant = keys.claims().claimant(key);
    claimant.ticket = ticket;
    let popped = keys.edit_sorted(key, Missing::Skip, |set| take(set, edge, count, &claimant))?;
    if popped.as_ref().is_some_and(|popped| !popped.is_empty()) {
        let event = if edge == ScoreEnd::Min { "zpopmin" } else { "zpopmax" };
        member_deadline::removed(keys, EventClasses::SORTED_SET, event, key)?;
    }
    Ok(popped)
}

fn take(set: &mut SortedEdit<'_>, edge: ScoreEnd, count: usize, claimant: &Claimant<'_>) -> Popped {
    let view = set.view();
    let (len, count) = (view.len(), count.min(view.len()));
    let owned = |(member, score): (&[u8], f64)| (member.to_vec(), score);
    let popped: Popped = match edge {
        ScoreEnd::Min => view.range(0..count).map(owned).collect(),
        ScoreEnd::Max => view.range(len - count..len).rev().map(owned).collect(),
    };
    drop(view);
    for (member, score) in &popped {
        set.pop_scored(member, *score, claimant);
    }
    popped
}
