//! HEXPIRE, HTTL, HPERSIST and their variants, which set, read and remove the deadlines of fields.

use super::{READ, READ_FAST, UPDATES, fields};
use crate::shared::member_deadline::{self, MemberCondition, deadline_of, reply_times};
use crate::shared::time_unit::TimeOption;
use crate::table::class::{ClassRule, update_if_past};
use crate::table::{Command, Flags};
use crate::{Args, Call, CommandError};
use headcount_store::Kind;

const NO_NUMBER: CommandError =
    CommandError::fixed("ERR Parameter `numFields` should be greater than 0");
const NO_FIELD: CommandError =
    CommandError::fixed("ERR FIELDS requires at least numfields and one field argument");
const NO_FIELDS: CommandError = CommandError::fixed("ERR missing FIELDS argument");
const MANY_CONDITIONS: CommandError = CommandError::fixed("ERR Multiple condition flags specified");

pub(crate) const HEXPIRE: Command = Command {
    name: "hexpire",
    class: ClassRule::HEARTBEAT
        .unless(|it, now_ms| update_if_past(TimeOption::EX, it.get(2), now_ms)),
    summary: "Makes hash fields expire after a number of seconds.",
    syntax: "key seconds [NX | XX | GT | LT] FIELDS numfields field [field ...]",
    run: |call| set_deadlines(call, "hexpire", TimeOption::EX),
    ..SETS_DEADLINE
};

pub(crate) const HPEXPIRE: Command = Command {
    name: "hpexpire",
    class: ClassRule::HEARTBEAT
        .unless(|it, now_ms| update_if_past(TimeOption::PX, it.get(2), now_ms)),
    summary: "Makes hash fields expire after a number of milliseconds.",
    syntax: "key milliseconds [NX | XX | GT | LT] FIELDS numfields field [field ...]",
    run: |call| set_deadlines(call, "hpexpire", TimeOption::PX),
    ..SETS_DEADLINE
};

pub(crate) const HEXPIREAT: Command = Command {
    name: "hexpireat",
    class: ClassRule::HEARTBEAT
        .unless(|it, now_ms| update_if_past(TimeOption::EXAT, it.get(2), now_ms)),
    summary: "Makes hash fields expire at a Unix time in seconds.",
    syntax: "key unix-time-seconds [NX | XX | GT | LT] FIELDS numfields field [field ...]",
    run: |call| set_deadlines(call, "hexpireat", TimeOption::EXAT),
    ..SETS_DEADLINE
};

pub(crate) const HPEXPIREAT: Command = Command {
    name: "hpexpireat",
    class: ClassRule::HEARTBEAT
        .unless(|it, now_ms| update_if_past(TimeOption::PXAT, it.get(2), now_ms)),
    summary: "Makes hash fields expire at a Unix time in milliseconds.",
    syntax: "key unix-time-milliseconds [NX | XX | GT | LT] FIELDS numfields field [field ...]",
    run: |call| set_deadlines(call, "hpexpireat", TimeOption::PXAT),
    ..SETS_DEADLINE
};

/// Defaults for the rows of the commands that set deadlines.
const SETS_DEADLINE: Command = Command {
    arity: -6,
    flags: Flags::WRITE.or(Flags::DENYOOM).or(Flags::FAST),
    keys: UPDATES,
    since: "7.4.0",
    complexity: "O(N) for N given fields",
    ..READ
};

pub(crate) const HTTL: Command = Command {
    name: "httl",
    summary: "Replies with the seconds that hash fields have left to live.",
    tips: &["nondeterministic_output"],
    run: |call| times(call, TimeOption::EX),
    ..ASKS
};

pub(crate) const HPTTL: Command = Command {
    name: "hpttl",
    summary: "Replies with the milliseconds that hash fields have left to live.",
    tips: &["nondeterministic_output"],
    run: |call| times(call, TimeOption::PX),
    ..ASKS
};

pub(crate) const HEXPIRETIME: Command = Command {
    name: "hexpiretime",
    summary: "Replies with the Unix times in seconds at which hash fields expire.",
    run: |call| times(call, TimeOption::EXAT),
    ..ASKS
};

pub(crate) const HPEXPIRETIME: Command = Command {
    name: "hpexpiretime",
    summary: "Replies with the Unix times in milliseconds at which hash fields expire.",
    run: |call| times(call, TimeOption::PXAT),
    ..ASKS
};

pub(crate) const HPERSIST: Command = Command {
    name: "hpersist",
    class: ClassRule::UPDATE,
    flags: Flags::WRITE.or(Flags::FAST),
    keys: UPDATES,
    summary: "Cancels the expiry of hash fields.",
    run: hpersist,
    ..ASKS
};

/// Defaults for the rows of this file's commands.
const ASKS: Command = Command {
    arity: -5,
    since: "7.4.0",
    complexity: "O(N) for N given fields",
    syntax: "key FIELDS numfields field [field ...]",
    ..READ_FAST
};

// All these commands check the key's type before their arguments, as in Redis.

fn set_deadlines(
    call: &mut Call<'_, '_>,
    command: &str,
    time: TimeOption,
) -> Result<(), CommandError> {
    call.keys.hash(call.key(1))?;
    let at_ms = deadline_of(time, &call.args[2], command, call.now_ms())?;
    let (names, condition) = parse_options(call.args.from(3))?;
    member_deadline::set_if(call, Kind::Hash, names, at_ms, condition)
}

/// Parses the fields and the condition, which may precede or follow them.
fn parse_options(mut args: Args<'_>) -> Result<(Args<'_>, MemberCondition), CommandError> {
    let (mut names, mut condition, mut is_ambiguous) = (None, None, false);
    while let Some(word) = args.get(0) {
        args = args.from(1);
        if let Some(given) = MemberCondition::parse(word) {
            is_ambiguous |= condition.replace(given).is_some_and(|earlier| earlier != given);
        } else if !word.eq_ignore_ascii_case(b"fields") {
            return Err(fields::unknown(word));
        } else if names.is_some() {
            return Err(fields::REPEATED);
        } else if args.len() < 2 {
            return Err(NO_FIELD);
        } else {
            let given = fields::leading(args, 1, NO_NUMBER)?;
            (names, args) = (Some(given), args.from(1 + given.len()));
        }
    }
    let names = names.ok_or(NO_FIELDS)?;
    match is_ambiguous {
        true => Err(MANY_CONDITIONS),
        false => Ok((names, condition.unwrap_or(MemberCondition::Always))),
    }
}

fn times(call: &mut Call<'_, '_>, time: TimeOption) -> Result<(), CommandError> {
    let hash = call.keys.hash(call.key(1))?;
    let names = fields::named(call.args)?;
    let end = |name: &[u8]| hash.as_ref().and_then(|hash| hash.deadline(name)).into();
    reply_times(&mut call.reply, names, time, call.keys.now_ms(), end);
    Ok(())
}

fn hpersist(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    call.keys.hash(call.key(1))?;
    let names = fields::named(call.args)?;
    member_deadline::persist_each(call, names)
}
