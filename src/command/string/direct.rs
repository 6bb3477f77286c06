//! The direct functions of GET, MGET, INCR and their like.

use crate::shared::direct::{DirectCall, DirectEffect};
use headcount_base::number::parse_i64;
use headcount_store::{AccessError, EventClasses};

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
