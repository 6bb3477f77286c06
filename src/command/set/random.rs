//! SPOP and SRANDMEMBER.

use crate::shared::random_count::{self, DrawCount, Repeats};
use crate::{Call, CommandError, shared::member_deadline};
use headcount_resp::ReplyWriter;
use headcount_store::{Claimant, EventClasses, Missing, SetEdit};

pub(super) fn spop(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    match call.args.len() {
        2 => pop_one(call),
        3 => pop_many(call),
        _ => Err(CommandError::SYNTAX),
    }
}

fn pop_one(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let key = call.key(1);
    let claimant = call.keys.claims().claimant(key);
    match call.keys.edit_set(key, Missing::Skip, |set| pop(set, &claimant))?.flatten() {
        Some(member) => {
            member_deadline::removed(call.keys, EventClasses::SET, "spop", key)?;
            call.reply.bulk(&member);
        }
        None => call.reply.null(),
    }
    Ok(())
}

fn pop_many(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let count = call.integer(2).ok().and_then(|count| usize::try_from(count).ok());
    let count = count.ok_or(CommandError::OUT_OF_RANGE)?;
    let key = call.key(1);
    let len = call.keys.set(key)?.map(|set| set.len());
    call.check_load(count.min(len.unwrap_or(0)))?;
    let claimant = call.keys.claims().claimant(key);
    // If every member is popped, the key is deleted as a whole.
    if len.is_some_and(|len| len <= count) {
        show_distinct(call, count, |reply, len| reply.set(len))?;
        if let Some(set) = call.keys.set(key)? {
            claimant.claim_members(&set);
        }
        call.keys.delete(key);
        return Ok(member_deadline::removed(call.keys, EventClasses::SET, "spop", key)?);
    }
    let popped = call.keys.edit_set(key, Missing::Skip, |set| {
        (0..count).map_while(|_| pop(set, &claimant)).collect::<Vec<_>>()
    })?;
    let popped = popped.unwrap_or_default();
    if !popped.is_empty() {
        call.keys.notify(EventClasses::SET, "spop", key);
    }
    call.reply.set(popped.len());
    for member in &popped {
        call.reply.bulk(member);
    }
    Ok(())
}

/// Removes one random member.
fn pop(set: &mut SetEdit<'_>, claimant: &Claimant<'_>) -> Option<Vec<u8>> {
    let member = random_count::draw(&set.view())?.to_vec();
    set.pop(&member, claimant);
    Some(member)
}

pub(super) fn srandmember(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    match call.args.len() {
        2 => show_one(call),
        3 => show_many(call),
        _ => Err(CommandError::SYNTAX),
    }
}

fn show_one(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let set = call.keys.set(call.key(1))?;
    match set.as_ref().and_then(random_count::draw) {
        Some(member) => call.reply.bulk(member),
        None => call.reply.null(),
    }
    Ok(())
}

fn show_many(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    match random_count::parse(call, None)?.0 {
        DrawCount::Repeated(repeats) => show_repeated(call, repeats),
        DrawCount::Distinct(count) => show_distinct(call, count, |reply, len| reply.array(len)),
    }
}

/// Replies with up to `count` distinct random members. `head` writes the reply's header, which
/// differs between a set and an array.
fn show_distinct(
    call: &mut Call<'_, '_>,
    count: usize,
    head: impl FnOnce(&mut ReplyWriter<'_>, usize),
) -> Result<(), CommandError> {
    let set = call.keys.set(call.key(1))?;
    let members =
        set.as_ref().map(|set| random_count::draw_distinct(set, count)).unwrap_or_default();
    head(&mut call.reply, members.len());
    for member in members {
        call.reply.bulk(member);
    }
    Ok(())
}

fn show_repeated(call: &mut Call<'_, '_>, repeats: Repeats) -> Result<(), CommandError> {
    let Some(set) = call.keys.set(call.key(1))? else {
        call.reply.array(0);
        return Ok(());
    };
    let show = |reply: &mut ReplyWriter<'_>| {
        reply.bulk(random_count::draw(&set).unwrap_or_default());
    };
    let head = |reply: &mut ReplyWriter<'_>| reply.array(repeats.count);
    random_count::write_repeated(&mut call.reply, call.session, repeats, head, show)
}
