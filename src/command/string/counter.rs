//! INCR, DECR, INCRBY, DECRBY and INCRBYFLOAT.

use crate::{Call, CommandError};
use headcount_base::decimal::Decimal;
use headcount_base::long_double::LongDouble;
use headcount_store::{EventClasses, KeyRef};

pub(super) const DECREMENT_OVERFLOW: CommandError =
    CommandError::fixed("ERR decrement would overflow");
const NOT_FINITE: CommandError = CommandError::fixed("ERR increment would produce NaN or Infinity");

pub(super) fn incrby(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let by = call.integer(2)?;
    add(call, by)
}

pub(super) fn decrby(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let by = call.integer(2)?.checked_neg().ok_or(DECREMENT_OVERFLOW)?;
    add(call, by)
}

pub(super) fn add(call: &mut Call<'_, '_>, by: i64) -> Result<(), CommandError> {
    let key = call.key(1);
    let value = call.keys.add(key, by)?;
    record_integer(call, key, by);
    call.keys.notify(EventClasses::STRING, "incrby", key);
    call.reply.integer(value);
    Ok(())
}

/// Checks the key before the increment, as Redis does.
pub(super) fn incrbyfloat(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let key = call.key(1);
    let value = match call.keys.string(key)? {
        Some(string) => LongDouble::parse(&string).ok_or(CommandError::NOT_FLOAT)?,
        None => LongDouble::from_i64(0),
    };
    let by = LongDouble::parse(&call.args[2]).ok_or(CommandError::NOT_FLOAT)?;
    let sum = value + by;
    if !sum.is_finite() {
        return Err(NOT_FINITE);
    }
    let sum = sum.to_redis_string();
    call.keys.move_number_to(key, &sum)?;
    record_float(call, key, by);
    call.keys.notify(EventClasses::STRING, "incrbyfloat", key);
    call.reply.bulk(sum.as_bytes());
    Ok(())
}

/// Adds an increment to the key's history. One that is imported was not made now, and is left out.
#[inline(always)]
pub(super) fn record_integer(call: &Call<'_, '_>, key: KeyRef<'_>, by: i64) {
    if !call.session.execution.is_importer {
        call.keys.record_increment(key, by);
    }
}

/// As [`record_integer`], for a key that is held exclusively.
pub(super) fn record_float(call: &mut Call<'_, '_>, key: KeyRef<'_>, by: LongDouble) {
    if call.node.keyspace.recording.has_history(key.name)
        && !call.session.execution.is_importer
        && let Some(by) = Decimal::parse(by.to_redis_string().as_bytes())
    {
        call.keys.record_decimal(key, &by);
    }
}
