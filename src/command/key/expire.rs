//! EXPIRE, PEXPIRE, EXPIREAT and PEXPIREAT, which set the deadline of a key.

use super::expire_condition::ExpireCondition;
use super::{FIRST, linearizable};
use crate::shared::direct::{DirectCall, DirectEffect, valid};
use crate::shared::key_deadline::end_at;
use crate::shared::races::has_several_writers;
use crate::shared::time_unit::{TimeOption, invalid_expire_time};
use crate::table::class::{ClassRule, update_if_past};
use crate::table::{Command, Flags, KeySpec, Route};
use crate::{Call, CommandError};
use headcount_base::number::parse_i64;
use headcount_store::{AccessError, EventClasses, Mode};

pub(crate) const EXPIRE: Command = Command {
    name: "expire",
    class: ClassRule::HEARTBEAT
        .unless(|it, now_ms| update_if_past(TimeOption::EX, it.get(2), now_ms)),
    linearizable: Some(linearizable::expire),
    since: "1.0.0",
    summary: "Makes a key expire after a number of seconds.",
    syntax: "key seconds [NX | XX | GT | LT]",
    run: |call| set_deadline(call, "expire", TimeOption::EX),
    direct: Some(|call| set_directly(call, TimeOption::EX)),
    ..SETS_DEADLINE
};

pub(crate) const PEXPIRE: Command = Command {
    name: "pexpire",
    class: ClassRule::HEARTBEAT
        .unless(|it, now_ms| update_if_past(TimeOption::PX, it.get(2), now_ms)),
    linearizable: Some(linearizable::pexpire),
    since: "2.6.0",
    summary: "Makes a key expire after a number of milliseconds.",
    syntax: "key milliseconds [NX | XX | GT | LT]",
    run: |call| set_deadline(call, "pexpire", TimeOption::PX),
    direct: Some(|call| set_directly(call, TimeOption::PX)),
    ..SETS_DEADLINE
};

pub(crate) const EXPIREAT: Command = Command {
    name: "expireat",
    class: ClassRule::HEARTBEAT
        .unless(|it, now_ms| update_if_past(TimeOption::EXAT, it.get(2), now_ms)),
    since: "1.2.0",
    summary: "Makes a key expire at a Unix time in seconds.",
    syntax: "key unix-time-seconds [NX | XX | GT | LT]",
    run: |call| set_deadline(call, "expireat", TimeOption::EXAT),
    direct: Some(|call| set_directly(call, TimeOption::EXAT)),
    ..SETS_DEADLINE
};

pub(crate) const PEXPIREAT: Command = Command {
    name: "pexpireat",
    class: ClassRule::HEARTBEAT
        .unless(|it, now_ms| update_if_past(TimeOption::PXAT, it.get(2), now_ms)),
    since: "2.6.0",
    summary: "Makes a key expire at a Unix time in milliseconds.",
    syntax: "key unix-time-milliseconds [NX | XX | GT | LT]",
    run: |call| set_deadline(call, "pexpireat", TimeOption::PXAT),
    direct: Some(|call| set_directly(call, TimeOption::PXAT)),
    ..SETS_DEADLINE
};

/// Defaults for the rows of this file's commands.
const SETS_DEADLINE: Command = Command {
    arity: -3,
    direct_mode: Mode::Exclusive,
    flags: Flags::WRITE.or(Flags::FAST),
    keys: &[KeySpec { place: FIRST, access: &["RW", "update"] }],
    ..Command::routed(Route::ByKey)
};

/// Replies 1 if the deadline was set (or had passed, so that the key was deleted), and 0 if there
/// is no such key or the condition is not met.
fn set_deadline(
    call: &mut Call<'_, '_>,
    command: &str,
    time: TimeOption,
) -> Result<(), CommandError> {
    let condition = ExpireCondition::parse(call.args.from(3))?;
    let amount = call.integer(2)?;
    let at_ms = time.unit.deadline_ms(amount, time.base_ms(call.now_ms()));
    let at_ms = at_ms.ok_or_else(|| invalid_expire_time(command))?;
    let key = call.key(1);
    let done = match call.keys.deadline(key)? {
        // Deadlines before 1970 are stored as 0, which has passed too.
        Some(current_ms) if condition.allows(current_ms, at_ms) => {
            end_at(call.keys, key, Some(u64::try_from(at_ms).unwrap_or(0)))
        }
        None if has_several_writers(call.node, key.name) => {
            let (offered_ms, asked_ms) =
                (call.keys.offered_deadline(key), u64::try_from(at_ms).unwrap_or(0));
            if condition.allows(offered_ms, at_ms) {
                call.keys.offer_deadline(key, asked_ms);
            } else if condition.allows(None, at_ms) {
                // The earlier offer may or may not apply to the key that this one is meant for.
                call.keys.offer_deadline(key, asked_ms.max(offered_ms.unwrap_or(0)));
            }
            false
        }
        _ => false,
    };
    call.reply.integer(i64::from(done));
    Ok(())
}

/// Sets a deadline in the future on a key that exists.
fn set_directly(
    call: &mut DirectCall<'_, '_>,
    time: TimeOption,
) -> Result<DirectEffect, AccessError> {
    let condition = valid(ExpireCondition::parse(call.args.from(3)))?;
    let amount = call.args.get(2).and_then(parse_i64).ok_or(AccessError::NotInteger)?;
    let at_ms = time.unit.deadline_ms(amount, time.base_ms(call.key.now_ms()));
    let at_ms = at_ms.ok_or(AccessError::Overflow)?;
    if call.args.len() > 3 && !condition.allows(call.key.deadline()?, at_ms) {
        call.reply.integer(0);
        return Ok(DirectEffect::Unchanged);
    }
    call.key.set_deadline(valid(u64::try_from(at_ms))?)?;
    call.key.notify(EventClasses::GENERIC, "expire");
    call.reply.integer(1);
    Ok(DirectEffect::Changed)
}
