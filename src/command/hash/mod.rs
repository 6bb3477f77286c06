//! Hash commands, including those on fields with a deadline.

mod count;
mod edit;
mod expire;
mod expiring;
mod fields;
mod random;
mod read;
mod scan;

use super::shared::member_deadline::removed;
use super::table::common::{ADDS, LOOKS, READS, READS_AND_UPDATES, REMOVES, UPDATES};
use super::table::{Command, CommandGroup, Flags, Route};
use super::{Call, CommandError};
use crate::table::class::ClassRule;
use headcount_store::Mode;
use headcount_store::{EventClasses, KeyRef};

/// Defaults for the rows of reading commands.
const READ: Command = Command {
    arity: 2,
    flags: Flags::READONLY,
    keys: READS,
    group: CommandGroup::Hash,
    since: "2.0.0",
    syntax: "key",
    ..Command::routed(Route::ByKey)
};

const READ_FAST: Command = Command { flags: Flags::READONLY.or(Flags::FAST), ..READ };

const GROW: Command =
    Command { flags: Flags::WRITE.or(Flags::DENYOOM).or(Flags::FAST), keys: UPDATES, ..READ };

const SHRINK: Command = Command { flags: Flags::WRITE.or(Flags::FAST), keys: REMOVES, ..READ };

pub(crate) const ROWS: &[Command] = &[
    Command {
        name: "hset",
        class: ClassRule::OVERWRITE,
        arity: -4,
        summary: "Writes hash fields, and replies with how many of them are new.",
        complexity: "O(N) for N given fields",
        syntax: "key field value [field value ...]",
        run: edit::hset,
        ..GROW
    },
    Command {
        name: "hmset",
        class: ClassRule::OVERWRITE,
        arity: -4,
        summary: "Writes hash fields like HSET, but replies with OK.",
        complexity: "O(N) for N given fields",
        syntax: "key field value [field value ...]",
        run: edit::hmset,
        ..GROW
    },
    Command {
        name: "hsetnx",
        arity: 4,
        keys: ADDS,
        summary: "Writes a hash field unless it exists.",
        syntax: "key field value",
        run: edit::hsetnx,
        ..GROW
    },
    Command {
        name: "hdel",
        class: ClassRule::UPDATE,
        arity: -3,
        summary: "Removes hash fields. The key disappears with its last field.",
        complexity: "O(N) for N given fields",
        syntax: "key field [field ...]",
        run: edit::hdel,
        ..SHRINK
    },
    Command {
        name: "hget",
        arity: 3,
        summary: "Reads one hash field.",
        syntax: "key field",
        run: read::hget,
        ..READ_FAST
    },
    Command {
        name: "hmget",
        arity: -3,
        summary: "Reads several hash fields.",
        complexity: "O(N) for N given fields",
        syntax: "key field [field ...]",
        run: read::hmget,
        ..READ_FAST
    },
    Command {
        name: "hgetall",
        summary: "Reads a whole hash.",
        complexity: "O(N) for N fields in the hash",
        tips: &["nondeterministic_output_order"],
        run: read::hgetall,
        ..READ
    },
    Command {
        name: "hkeys",
        summary: "Lists the names of a hash's fields.",
        complexity: "O(N) for N fields in the hash",
        tips: &["nondeterministic_output_order"],
        run: read::hkeys,
        ..READ
    },
    Command {
        name: "hvals",
        summary: "Lists the values of a hash's fields.",
        complexity: "O(N) for N fields in the hash",
        tips: &["nondeterministic_output_order"],
        run: read::hvals,
        ..READ
    },
    Command {
        name: "hlen",
        keys: LOOKS,
        summary: "Counts the fields of a hash.",
        run: read::hlen,
        ..READ_FAST
    },
    Command {
        name: "hexists",
        arity: 3,
        keys: LOOKS,
        summary: "Replies with 1 if a hash has the field, otherwise with 0.",
        syntax: "key field",
        run: read::hexists,
        ..READ_FAST
    },
    Command {
        name: "hstrlen",
        arity: 3,
        keys: LOOKS,
        since: "3.2.0",
        summary: "Replies with the size of a hash field's value in bytes.",
        syntax: "key field",
        run: read::hstrlen,
        ..READ_FAST
    },
    Command {
        name: "hincrby",
        class: ClassRule::COUNT,
        direct: Some(count::hincrby_directly),
        direct_mode: Mode::Exclusive,
        direct_member: Some(2),
        arity: 4,
        keys: READS_AND_UPDATES,
        summary: "Adds an integer to a hash field. A missing field counts as 0.",
        syntax: "key field increment",
        run: count::hincrby,
        ..GROW
    },
    Command {
        name: "hincrbyfloat",
        class: ClassRule::COUNT,
        arity: 4,
        keys: READS_AND_UPDATES,
        since: "2.6.0",
        summary: "Adds a decimal number to a hash field. A missing field counts as 0.",
        syntax: "key field increment",
        run: count::hincrbyfloat,
        ..GROW
    },
    Command {
        name: "hrandfield",
        arity: -2,
        since: "6.2.0",
        summary: "Picks fields of a hash at random.",
        complexity: "O(N) for N fields in the reply",
        syntax: "key [count [WITHVALUES]]",
        tips: &["nondeterministic_output"],
        run: random::hrandfield,
        ..READ
    },
    Command {
        name: "hscan",
        arity: -3,
        since: "2.8.0",
        summary: "Reads a hash in pages, by a cursor.",
        complexity: "O(1) per page, O(N) for all N elements",
        syntax: "key cursor [MATCH pattern] [COUNT count] [NOVALUES]",
        tips: &["nondeterministic_output"],
        run: scan::hscan,
        ..READ
    },
    expire::HEXPIRE,
    expire::HPEXPIRE,
    expire::HEXPIREAT,
    expire::HPEXPIREAT,
    expire::HTTL,
    expire::HPTTL,
    expire::HEXPIRETIME,
    expire::HPEXPIRETIME,
    expire::HPERSIST,
    expiring::HSETEX,
    expiring::HGETEX,
    expiring::HGETDEL,
];

/// Publishes a keyspace event of the hash.
fn notify(call: &Call<'_, '_>, event: &'static str, key: KeyRef<'_>) {
    call.keys.notify(EventClasses::HASH, event, key);
}

/// Publishes the events of removed fields, and that of the key's deletion if no field is left.
fn notify_removed(call: &Call<'_, '_>, key: KeyRef<'_>) -> Result<(), CommandError> {
    Ok(removed(call.keys, EventClasses::HASH, "hdel", key)?)
}

fn reply_count(call: &mut Call<'_, '_>, count: usize) {
    call.reply.integer(i64::try_from(count).unwrap_or(i64::MAX));
}
