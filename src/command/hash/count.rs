//! HINCRBY and HINCRBYFLOAT.

use super::notify;
use crate::shared::direct::{DirectCall, DirectEffect};
use crate::shared::recording::{record_field, record_float};
use crate::{Call, CommandError};
use headcount_base::long_double::LongDouble;
use headcount_base::number::parse_i64;
use headcount_store::EventClasses;
use headcount_store::{AccessError, Missing};

const NOT_INTEGER: CommandError = CommandError::fixed("ERR hash value is not an integer");
const NOT_FLOAT: CommandError = CommandError::fixed("ERR hash value is not a float");
const NOT_A_NUMBER: CommandError = CommandError::fixed("ERR value is NaN or Infinity");
const NOT_FINITE: CommandError = CommandError::fixed("ERR increment would produce NaN or Infinity");

pub(super) fn hincrby(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let by = call.integer(3)?;
    let (key, args) = (call.key(1), call.args);
    let sum = call.keys.edit_hash(key, Missing::Create, |hash| hash.add(&args[2], by))?;
    match sum {
        Some(Ok(sum)) => {
            record_field(call, key, by);
            notify(call, "hincrby", key);
            call.reply.integer(sum);
        }
        Some(Err(AccessError::NotInteger)) => return Err(NOT_INTEGER),
        Some(Err(error)) => return Err(error.into()),
        None => call.reply.integer(by),
    }
    Ok(())
}

/// Runs HINCRBY on a hash that exists.
pub(super) fn hincrby_directly(call: &mut DirectCall<'_, '_>) -> Result<DirectEffect, AccessError> {
    let by = parse_i64(&call.args[3]).ok_or(AccessError::NotInteger)?;
    let sum = call.key.add_to_field(&call.args[2], by)?;
    call.key.notify(EventClasses::HASH, "hincrby");
    call.reply.integer(sum);
    Ok(DirectEffect::Changed)
}

/// Checks the increment before the field, as Redis does.
pub(super) fn hincrbyfloat(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let (key, args) = (call.key(1), call.args);
    let by = LongDouble::parse(&args[3]).ok_or(CommandError::NOT_FLOAT)?;
    if !by.is_finite() {
        return Err(NOT_A_NUMBER);
    }
    let sum = call.keys.edit_hash(key, Missing::Create, |hash| {
        let value = match hash.view().get(&args[2]) {
            Some(text) => LongDouble::parse(&text).ok_or(NOT_FLOAT)?,
            None => LongDouble::from_i64(0),
        };
        let sum = value + by;
        if !sum.is_finite() {
            return Err(NOT_FINITE);
        }
        let sum = sum.to_redis_string();
        hash.move_to(&args[2], &sum).map_err(|_| NOT_FLOAT)?;
        Ok(sum)
    })?;
    let sum = sum.unwrap_or(Err(NOT_FLOAT))?;
    record_float(call, key, by);
    notify(call, "hincrbyfloat", key);
    call.reply.bulk(sum.as_bytes());
    Ok(())
}
