//! The direct functions of GET, MGET, SET, INCR and their like.

use super::condition::SetCondition;
use super::expiry_options::ExpiryOptions;
use super::set::SetOptions;
use crate::shared::direct::{DirectCall, DirectEffect, valid};
use headcount_base::number::parse_i64;
use headcount_store::{AccessError, Deadline, EventClasses};

pub(crate) fn decr(call: &mut DirectCall<'_, '_>) -> Result<DirectEffect, AccessError> {
    add(call, -1)
}

pub(crate) fn decrby(call: &mut DirectCall<'_, '_>) -> Result<DirectEffect, AccessError> {
    let by = parameter(call)?.checked_neg().ok_or(AccessError::Overflow)?;
    add(call, by)
}

pub(crate) fn incr(call: &mut DirectCall<'_, '_>) -> Result<DirectEffect, AccessError> {
    add(call, 1)
}

pub(crate) fn incrby(call: &mut DirectCall<'_, '_>) -> Result<DirectEffect, AccessError> {
    let by = parameter(call)?;
    add(call, by)
}

fn add(call: &mut DirectCall<'_, '_>, by: i64) -> Result<DirectEffect, AccessError> {
    let value = call.key.add(by)?;
    call.key.notify(EventClasses::STRING, "incrby");
    call.reply.integer(value);
    Ok(DirectEffect::Changed)
}

fn parameter(call: &DirectCall<'_, '_>) -> Result<i64, AccessError> {
    call.args.get(2).and_then(parse_i64).ok_or(AccessError::NotInteger)
}

pub(crate) fn get(call: &mut DirectCall<'_, '_>) -> Result<DirectEffect, AccessError> {
    let string = call.key.string()?;
    match &string {
        Some(string) => call.reply.bulk(string),
        None => call.reply.null(),
    }
    Ok(DirectEffect::of_read(string.is_some()))
}

/// Reads one of the keys of MGET, which shows a key of another type as missing.
pub(crate) fn mget(call: &mut DirectCall<'_, '_>) -> Result<DirectEffect, AccessError> {
    match get(call) {
        Err(AccessError::WrongType) => {
            call.reply.null();
            Ok(DirectEffect::Hit)
        }
        read => read,
    }
}

/// Reads a string that exists, and gives it a deadline in the future.
pub(crate) fn getex(call: &mut DirectCall<'_, '_>) -> Result<DirectEffect, AccessError> {
    let (mut expiry, mut words) = (ExpiryOptions::of_update(), call.args.from(2).iter());
    while let Some(word) = words.next() {
        valid(expiry.take(word, &mut words))?;
    }
    let Deadline::At(at_ms) = valid(expiry.deadline("getex", call.key.now_ms()))? else {
        return Err(AccessError::NeedsExclusive);
    };
    // This fails for a missing key, for which reading the string would already publish an event.
    call.key.deadline()?;
    call.reply.bulk(&call.key.string()?.ok_or(AccessError::NeedsExclusive)?);
    call.key.set_deadline(at_ms)?;
    call.key.notify(EventClasses::GENERIC, "expire");
    Ok(DirectEffect::Changed)
}

/// Replaces a string that exists, without a condition.
pub(crate) fn set(call: &mut DirectCall<'_, '_>) -> Result<DirectEffect, AccessError> {
    let options = valid(SetOptions::parse(call.args.from(3)))?;
    if options.get || options.condition != SetCondition::Always {
        return Err(AccessError::NeedsExclusive);
    }
    let deadline = valid(options.expiry.deadline("set", call.key.now_ms()))?;
    call.key.set_string(&call.args[2], deadline)?;
    call.key.notify(EventClasses::STRING, "set");
    if let Deadline::At(_) = deadline {
        call.key.notify(EventClasses::GENERIC, "expire");
    }
    call.reply.ok();
    Ok(DirectEffect::Changed)
}
