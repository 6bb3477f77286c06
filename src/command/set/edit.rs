//! SADD, SREM and SMOVE.

use super::reply_count;
use crate::{Call, CommandError, shared::member_deadline};
use headcount_store::{EventClasses, MemberDeadline, Missing, SetEdit};

pub(super) fn sadd(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let (key, members) = (call.key(1), call.args.from(2));
    let added = call.keys.edit_set(key, Missing::Create, |set| {
        members.iter().filter(|member| set.insert(member, MemberDeadline::Keep)).count()
    })?;
    if added.is_some_and(|added| added > 0) {
        call.keys.notify(EventClasses::SET, "sadd", key);
    }
    reply_count(call, added.unwrap_or(0));
    Ok(())
}

pub(super) fn srem(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let (key, members) = (call.key(1), call.args.from(2));
    let removed = call.keys.edit_set(key, Missing::Skip, |set| {
        members.iter().filter(|member| set.remove(member)).count()
    })?;
    if removed.is_some_and(|removed| removed > 0) {
        member_deadline::removed(call.keys, EventClasses::SET, "srem", key)?;
    }
    reply_count(call, removed.unwrap_or(0));
    Ok(())
}

/// Moves a member by SREM and SADD. The member takes its deadline along. If the destination has the
/// member already, the later deadline counts, as in a union.
pub(super) fn smove(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let moved = move_member(call)?;
    reply_count(call, usize::from(moved));
    Ok(())
}

fn move_member(call: &mut Call<'_, '_>) -> Result<bool, CommandError> {
    let (from, to) = (call.key(1), call.key(2));
    let args = call.args;
    let member = &args[3];
    // As in Redis, the destination's type does not matter if the source is missing. Otherwise both
    // types are checked before anything changes.
    let Some(source) = call.keys.set(from)? else { return Ok(false) };
    let moved = source.deadline(member);
    let known = call.keys.set(to)?.and_then(|set| set.deadline(member));
    let Some(moved) = moved.filter(|_| from.name != to.name) else { return Ok(moved.is_some()) };
    let at_ms = known.map_or(moved, |known| known.zip(moved).map(|(one, other)| one.max(other)));
    let is_kept = at_ms == known.flatten();
    let deadline = if is_kept { MemberDeadline::Keep } else { MemberDeadline::Set(at_ms) };
    call.keys.edit_set(from, Missing::Skip, |set| set.remove(member))?;
    member_deadline::removed(call.keys, EventClasses::SET, "srem", from)?;
    let add = |set: &mut SetEdit<'_>| set.insert(member, deadline);
    if call.keys.edit_set(to, Missing::Create, add)? == Some(true) {
        call.keys.notify(EventClasses::SET, "sadd", to);
    }
    Ok(true)
}
