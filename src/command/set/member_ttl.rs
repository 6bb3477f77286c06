//! Dragonfly's FIELDTTL and FIELDEXPIRE, and KeyDB's EXPIREMEMBER and its variants: deadlines of
//! members of sets, hashes and sorted sets.

use super::{BASE, GROW_FAST, READ_FAST, READS, UPDATES, WRITE_FAST, reply_count};
use crate::shared::time_unit::TimeOption;
use crate::shared::time_unit::{TimeUnit, invalid_expire_time};
use crate::table::Command;
use crate::table::class::{ClassRule, update_if_past};
use crate::{Call, CommandError, shared::member_deadline};

pub(crate) const FIELDTTL: Command = Command {
    name: "fieldttl",
    arity: 3,
    flags: READ_FAST,
    keys: READS,
    summary: "Replies with the seconds that a member of a set, hash or sorted set has left to \
              live.",
    syntax: "key member",
    run: fieldttl,
    ..OF_MEMBER
};

pub(crate) const FIELDEXPIRE: Command = Command {
    name: "fieldexpire",
    class: ClassRule::HEARTBEAT,
    arity: -4,
    flags: GROW_FAST,
    summary: "Makes members of a set, hash or sorted set expire after a number of seconds.",
    complexity: "O(N) for N given members",
    syntax: "key seconds member [member ...]",
    run: fieldexpire,
    ..OF_MEMBER
};

pub(crate) const EXPIREMEMBER: Command = Command {
    name: "expiremember",
    class: ClassRule::HEARTBEAT
        .unless(|it, now_ms| update_if_past(TimeOption::PX, it.get(3), now_ms)),
    arity: -4,
    summary: "Makes a member of a set, hash or sorted set expire after a number of seconds or \
              milliseconds.",
    syntax: "key member time [S | MS]",
    run: expiremember,
    ..OF_MEMBER
};

pub(crate) const EXPIREMEMBERAT: Command = Command {
    name: "expirememberat",
    class: ClassRule::HEARTBEAT
        .unless(|it, now_ms| update_if_past(TimeOption::EXAT, it.get(3), now_ms)),
    summary: "Makes a member of a set, hash or sorted set expire at a Unix time in seconds.",
    syntax: "key member unix-time-seconds",
    run: expirememberat,
    ..OF_MEMBER
};

pub(crate) const PEXPIREMEMBERAT: Command = Command {
    name: "pexpirememberat",
    class: ClassRule::HEARTBEAT
        .unless(|it, now_ms| update_if_past(TimeOption::PXAT, it.get(3), now_ms)),
    summary: "Makes a member of a set, hash or sorted set expire at a Unix time in milliseconds.",
    syntax: "key member unix-time-milliseconds",
    run: pexpirememberat,
    ..OF_MEMBER
};

/// Defaults for the rows of this file's commands.
const OF_MEMBER: Command =
    Command { arity: 4, flags: WRITE_FAST, keys: UPDATES, since: "headcount 0.1", ..BASE };

const TOO_MANY_ARGUMENTS: CommandError = CommandError::fixed("ERR Invalid number of arguments");
const INVALID_UNIT: CommandError = CommandError::fixed("ERR Invalid unit arg");

/// The reply of FIELDTTL for a missing member.
const NO_FIELD: i64 = -3;

// The replies of FIELDEXPIRE for each member.
const FIELD_SET: i64 = 1;
const FIELD_MISSING: i64 = -2;

/// Implements `FIELDEXPIRE key seconds member…`.
fn fieldexpire(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let at_ms = TimeUnit::Seconds.deadline_from_now(call.integer(2)?, call.now_ms())?;
    let names = call.args.from(3);
    let found = member_deadline::set(call, names, at_ms)?;
    call.reply.array(found.len());
    for is_there in found {
        call.reply.integer(if is_there { FIELD_SET } else { FIELD_MISSING });
    }
    Ok(())
}

/// Implements `FIELDTTL key member`.
fn fieldttl(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    member_deadline::reply_ttl(call, TimeUnit::Seconds, NO_FIELD)
}

/// Implements `EXPIREMEMBER key member n [s | ms]`.
fn expiremember(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let span = call.integer(3)?;
    if call.args.len() > 5 {
        return Err(TOO_MANY_ARGUMENTS);
    }
    let unit = call.args.get(4).map_or(Ok(TimeUnit::Seconds), parse_unit)?;
    expire_member(call, EXPIREMEMBER.name, unit.deadline_ms(span, call.now_ms()))
}

/// Implements `EXPIREMEMBERAT key member unix-time-seconds`.
fn expirememberat(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let at = call.integer(3)?;
    expire_member(call, EXPIREMEMBERAT.name, TimeUnit::Seconds.deadline_ms(at, 0))
}

/// Implements `PEXPIREMEMBERAT key member unix-time-milliseconds`.
fn pexpirememberat(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let at = call.integer(3)?;
    expire_member(call, PEXPIREMEMBERAT.name, TimeUnit::Milliseconds.deadline_ms(at, 0))
}

fn expire_member(
    call: &mut Call<'_, '_>,
    command: &str,
    at_ms: Option<i64>,
) -> Result<(), CommandError> {
    let at_ms = at_ms.ok_or_else(|| invalid_expire_time(command))?;
    // Deadlines before 1970 are stored as 0, which has passed too.
    let at_ms = u64::try_from(at_ms).unwrap_or(0);
    let name = call.args.from(2).first(1);
    let found = member_deadline::set(call, name, at_ms)?;
    reply_count(call, usize::from(found.contains(&true)));
    Ok(())
}

fn parse_unit(unit: &[u8]) -> Result<TimeUnit, CommandError> {
    if unit.eq_ignore_ascii_case(b"s") {
        Ok(TimeUnit::Seconds)
    } else if unit.eq_ignore_ascii_case(b"ms") {
        Ok(TimeUnit::Milliseconds)
    } else {
        Err(INVALID_UNIT)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn units_are_s_and_ms_in_any_case() {
        for unit in ["s", "S"] {
            assert_eq!(parse_unit(unit.as_bytes()), Ok(TimeUnit::Seconds), "{unit}");
        }
        for unit in ["ms", "Ms", "MS"] {
            assert_eq!(parse_unit(unit.as_bytes()), Ok(TimeUnit::Milliseconds), "{unit}");
        }
        for unit in ["", "m", "sec", "us"] {
            assert_eq!(parse_unit(unit.as_bytes()), Err(INVALID_UNIT), "{unit}");
        }
    }
}
