//! TTL, PTTL, EXPIRETIME, PEXPIRETIME and PERSIST, which read or remove the deadline of a key.

use super::{FIRST, linearizable};
use crate::shared::key_deadline::end_at;
use crate::shared::time_unit::TimeUnit;
use crate::table::class::ClassRule;
use crate::table::{Command, Flags, KeySpec, Route};
use crate::{Call, CommandError, shared::member_deadline};

/// Replies of TTL and its siblings in place of a time.
const NO_KEY: i64 = -2;
const NO_DEADLINE: i64 = -1;

pub(crate) const TTL: Command = Command {
    name: "ttl",
    arity: -2,
    linearizable: Some(linearizable::ttl),
    since: "1.0.0",
    summary: "Replies with the seconds that a key, or a member of it, has left to live.",
    syntax: "key [member]",
    tips: &["nondeterministic_output"],
    run: |call| time_left(call, "ttl", TimeUnit::Seconds),
    ..READS_DEADLINE
};

pub(crate) const PTTL: Command = Command {
    name: "pttl",
    arity: -2,
    linearizable: Some(linearizable::pttl),
    since: "2.6.0",
    summary: "Replies with the milliseconds that a key, or a member of it, has left to live.",
    syntax: "key [member]",
    tips: &["nondeterministic_output"],
    run: |call| time_left(call, "pttl", TimeUnit::Milliseconds),
    ..READS_DEADLINE
};

pub(crate) const EXPIRETIME: Command = Command {
    name: "expiretime",
    since: "7.0.0",
    summary: "Replies with the Unix time in seconds at which a key expires.",
    run: |call| reply_deadline(call, |at_ms| TimeUnit::Seconds.of_ms(at_ms)),
    ..READS_DEADLINE
};

pub(crate) const PEXPIRETIME: Command = Command {
    name: "pexpiretime",
    since: "7.0.0",
    summary: "Replies with the Unix time in milliseconds at which a key expires.",
    run: |call| reply_deadline(call, |at_ms| TimeUnit::Milliseconds.of_ms(at_ms)),
    ..READS_DEADLINE
};

pub(crate) const PERSIST: Command = Command {
    name: "persist",
    class: ClassRule::UPDATE,
    arity: -2,
    flags: Flags::WRITE.or(Flags::FAST),
    keys: &[KeySpec { place: FIRST, access: &["RW", "update"] }],
    linearizable: Some(linearizable::persist),
    since: "2.2.0",
    summary: "Cancels the expiry of a key, or of a member of it.",
    syntax: "key [member]",
    run: persist,
    ..READS_DEADLINE
};

/// Defaults for the rows of this file's commands.
const READS_DEADLINE: Command = Command {
    arity: 2,
    flags: Flags::READONLY.or(Flags::FAST),
    keys: &[KeySpec { place: FIRST, access: &["RO", "access"] }],
    syntax: "key",
    ..Command::routed(Route::ByKey)
};

fn time_left(call: &mut Call<'_, '_>, name: &str, unit: TimeUnit) -> Result<(), CommandError> {
    if names_member(call, name)? {
        return member_deadline::ttl(call, unit);
    }
    let now_ms = call.now_ms();
    reply_deadline(call, |at_ms| unit.of_ms(at_ms.saturating_sub(now_ms)))
}

fn reply_deadline(
    call: &mut Call<'_, '_>,
    shown: impl FnOnce(u64) -> i64,
) -> Result<(), CommandError> {
    let key = call.key(1);
    let answer = match call.keys.deadline(key)? {
        None => NO_KEY,
        Some(None) => call.keys.implied_deadline_ms(key)?.map_or(NO_DEADLINE, shown),
        Some(Some(at_ms)) => shown(at_ms),
    };
    call.reply.integer(answer);
    Ok(())
}

/// Replies 1 if a deadline was removed, and 0 if there was none.
fn persist(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    if names_member(call, PERSIST.name)? {
        return member_deadline::persist(call);
    }
    let key = call.key(1);
    let removed = match call.keys.deadline(key)? {
        Some(Some(_)) => end_at(call.keys, key, None),
        Some(None) => false,
        None => {
            call.keys.withdraw_offers(key);
            false
        }
    };
    call.reply.integer(i64::from(removed));
    Ok(())
}

/// Whether the request refers to a member of the key. The table's arity sets no upper bound, so
/// this function checks it.
fn names_member(call: &Call<'_, '_>, name: &str) -> Result<bool, CommandError> {
    match call.args.len() {
        ..=2 => Ok(false),
        3 => Ok(true),
        _ => Err(CommandError::arity(name)),
    }
}
