//! SEXPIRE, STTL, SPERSIST and their variants, which set, read and remove the deadlines of members
//! as in Redis 8.12.

use super::{BASE, READ_FAST, READS, UPDATES, WRITE_FAST, members};
use crate::shared::member_deadline::{self, MemberCondition, counted, deadline_of, reply_times};
use crate::shared::time_unit::TimeOption;
use crate::table::Command;
use crate::table::class::{ClassRule, update_if_past};
use crate::{Args, Call, CommandError};
use headcount_store::Kind;

pub(crate) const SEXPIRE: Command = Command {
    name: "sexpire",
    class: ClassRule::HEARTBEAT
        .unless(|it, now_ms| update_if_past(TimeOption::EX, it.get(2), now_ms)),
    summary: "Makes set members expire after a number of seconds.",
    syntax: "key seconds [NX | XX | GT | LT] MEMBERS nummembers member [member ...]",
    run: |call| set_deadlines(call, "sexpire", TimeOption::EX),
    ..SETS_DEADLINE
};

pub(crate) const SPEXPIRE: Command = Command {
    name: "spexpire",
    class: ClassRule::HEARTBEAT
        .unless(|it, now_ms| update_if_past(TimeOption::PX, it.get(2), now_ms)),
    summary: "Makes set members expire after a number of milliseconds.",
    syntax: "key milliseconds [NX | XX | GT | LT] MEMBERS nummembers member [member ...]",
    run: |call| set_deadlines(call, "spexpire", TimeOption::PX),
    ..SETS_DEADLINE
};

pub(crate) const SEXPIREAT: Command = Command {
    name: "sexpireat",
    class: ClassRule::HEARTBEAT
        .unless(|it, now_ms| update_if_past(TimeOption::EXAT, it.get(2), now_ms)),
    summary: "Makes set members expire at a Unix time in seconds.",
    syntax: "key unix-time-seconds [NX | XX | GT | LT] MEMBERS nummembers member [member ...]",
    run: |call| set_deadlines(call, "sexpireat", TimeOption::EXAT),
    ..SETS_DEADLINE
};

pub(crate) const SPEXPIREAT: Command = Command {
    name: "spexpireat",
    class: ClassRule::HEARTBEAT
        .unless(|it, now_ms| update_if_past(TimeOption::PXAT, it.get(2), now_ms)),
    summary: "Makes set members expire at a Unix time in milliseconds.",
    syntax: "key unix-time-milliseconds [NX | XX | GT | LT] MEMBERS nummembers member [member ...]",
    run: |call| set_deadlines(call, "spexpireat", TimeOption::PXAT),
    ..SETS_DEADLINE
};

/// Defaults for the rows of this file's commands.
const SETS_DEADLINE: Command = Command {
    arity: -6,
    flags: WRITE_FAST,
    keys: UPDATES,
    since: "8.12.0",
    complexity: "O(N) for N given members",
    ..BASE
};

pub(crate) const STTL: Command = Command {
    name: "sttl",
    summary: "Replies with the seconds that set members have left to live.",
    tips: &["nondeterministic_output"],
    run: |call| times(call, TimeOption::EX),
    ..ASKS
};

pub(crate) const SPTTL: Command = Command {
    name: "spttl",
    summary: "Replies with the milliseconds that set members have left to live.",
    tips: &["nondeterministic_output"],
    run: |call| times(call, TimeOption::PX),
    ..ASKS
};

pub(crate) const SEXPIRETIME: Command = Command {
    name: "sexpiretime",
    summary: "Replies with the Unix times in seconds at which set members expire.",
    run: |call| times(call, TimeOption::EXAT),
    ..ASKS
};

pub(crate) const SPEXPIRETIME: Command = Command {
    name: "spexpiretime",
    summary: "Replies with the Unix times in milliseconds at which set members expire.",
    run: |call| times(call, TimeOption::PXAT),
    ..ASKS
};

pub(crate) const SPERSIST: Command = Command {
    name: "spersist",
    class: ClassRule::UPDATE,
    flags: WRITE_FAST,
    keys: UPDATES,
    summary: "Cancels the expiry of set members.",
    run: spersist,
    ..ASKS
};

/// Defaults for the rows of the commands that read deadlines.
const ASKS: Command = Command {
    arity: -5,
    flags: READ_FAST,
    keys: READS,
    since: "8.12.0",
    complexity: "O(N) for N given members",
    syntax: "key MEMBERS nummembers member [member ...]",
    ..super::BASE
};

const CUT_SHORT: CommandError =
    CommandError::fixed("ERR MEMBERS requires at least nummembers and one member argument");
const NOT_ABOVE_0: CommandError =
    CommandError::fixed("ERR Parameter `numMembers` should be greater than 0");
const TWO_CONDITIONS: CommandError = CommandError::fixed("ERR Multiple condition flags specified");

const NOT_POSITIVE: CommandError =
    CommandError::fixed("ERR Number of members must be a positive integer");

// All these commands check the key's type before their arguments, as in Redis.

fn set_deadlines(
    call: &mut Call<'_, '_>,
    command: &str,
    time: TimeOption,
) -> Result<(), CommandError> {
    call.keys.set(call.key(1))?;
    let at_ms = deadline_of(time, &call.args[2], command, call.now_ms())?;
    let (condition, names) = parse(call.args)?;
    member_deadline::set_if(call, Kind::Set, names, at_ms, condition)
}

fn times(call: &mut Call<'_, '_>, time: TimeOption) -> Result<(), CommandError> {
    let set = call.keys.set(call.key(1))?;
    let names = counted(call.args, 2, "members", NOT_POSITIVE)?;
    let end = |name: &[u8]| set.as_ref().and_then(|set| set.deadline(name)).into();
    reply_times(&mut call.reply, names, time, call.keys.now_ms(), end);
    Ok(())
}

fn spersist(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    call.keys.set(call.key(1))?;
    let names = counted(call.args, 2, "members", NOT_POSITIVE)?;
    member_deadline::persist_each(call, names)
}

/// Parses the condition and the members, which follow the time in any order.
fn parse(args: Args<'_>) -> Result<(MemberCondition, Args<'_>), CommandError> {
    let (mut condition, mut conflict, mut names) = (None, false, None);
    let mut at = 3;
    while let Some(word) = args.get(at) {
        at += 1;
        if word.eq_ignore_ascii_case(b"members") {
            if names.is_some() {
                return Err(members::TWICE);
            }
            if args.len() < at + 2 {
                return Err(CUT_SHORT);
            }
            let counted = members::counted(args, at, NOT_ABOVE_0)?;
            at += 1 + counted.len();
            names = Some(counted);
        } else if let Some(given) = MemberCondition::parse(word) {
            conflict |= condition.replace(given).is_some_and(|before| before != given);
        } else {
            return Err(members::unknown(word));
        }
    }
    let names = names.ok_or(members::MISSING)?;
    match conflict {
        true => Err(TWO_CONDITIONS),
        false => Ok((condition.unwrap_or(MemberCondition::Always), names)),
    }
}
