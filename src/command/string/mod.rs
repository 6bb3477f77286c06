//! String and counter commands.

mod compare;
mod condition;
mod counter;
mod direct;
mod expiry_options;
mod increx;
mod lcs;
mod linearizable;
mod many;
mod range;
mod set;
mod size_limit;
mod value;

use super::shared::time_unit::TimeOption;
use super::table::common::{ADDS, LOOKS, POPS, READS, READS_AND_UPDATES, UPDATES};
use super::table::{Command, CommandGroup, Flags, KeyPositions, KeySpec, Route, Split};
use crate::table::class::{Class, ClassRule, decision_if_any, of_read_with_deadline};
use headcount_store::Mode;

const READ_TWO: &[KeySpec] = &[over(1, 2, &["RO", "access"])];
const READ_ALL: &[KeySpec] = &[over(1, -1, &["RO", "access"])];
const SET_KEY: &[KeySpec] = &[KeySpec::first(&["RW", "access", "update", "variable_flags"])];
const DELETED: &[KeySpec] = &[KeySpec::first(&["RM", "delete"])];
const DELETED_IF: &[KeySpec] = &[KeySpec::first(&["RW", "delete", "variable_flags"])];
const INSERTED: &[KeySpec] = &[KeySpec::first(&["OW", "insert"])];
const INSERTED_PAIRS: &[KeySpec] = &[over(2, -1, &["OW", "insert"])];
const OVERWRITTEN: &[KeySpec] = &[KeySpec::first(&["OW", "update"])];
const OVERWRITTEN_PAIRS: &[KeySpec] = &[over(2, -1, &["OW", "update"])];
const OVERWRITTEN_COUNTED: &[KeySpec] =
    &[KeySpec { place: KeyPositions::Counted { at: 1, step: 2 }, access: &["OW", "update"] }];

/// Describes keys at every `step`th argument, from the first one to `last`.
const fn over(step: i16, last: i16, access: &'static [&'static str]) -> KeySpec {
    KeySpec { place: KeyPositions::Range { first: 1, last, step }, access }
}

const SUBSTRING_COST: &str = "O(N) for N bytes in the reply";

const BASE: Command = Command { group: CommandGroup::String, ..Command::routed(Route::ByKey) };

pub(crate) const ROWS: &[Command] = &[
    Command {
        name: "append",
        arity: 3,
        flags: Flags::WRITE.or(Flags::DENYOOM).or(Flags::FAST),
        keys: ADDS,
        linearizable: Some(linearizable::append),
        since: "2.0.0",
        summary: "Extends a string at its end, and replies with the new length. A missing key \
                  counts as empty.",
        complexity: "Amortised O(1) for a short addition",
        syntax: "key value",
        run: range::append,
        ..BASE
    },
    Command {
        name: "decr",
        class: ClassRule::COUNT,
        arity: 2,
        flags: Flags::WRITE.or(Flags::DENYOOM).or(Flags::FAST).or(Flags::SHARED_FIRST),
        keys: READS_AND_UPDATES,
        linearizable: Some(linearizable::decr),
        since: "1.0.0",
        summary: "Subtracts 1 from a counter. A missing key counts as 0.",
        syntax: "key",
        direct: Some(direct::decr),
        run: |call| counter::add(call, -1),
        ..BASE
    },
    Command {
        name: "decrby",
        class: ClassRule::COUNT,
        arity: 3,
        flags: Flags::WRITE.or(Flags::DENYOOM).or(Flags::FAST).or(Flags::SHARED_FIRST),
        keys: READS_AND_UPDATES,
        linearizable: Some(linearizable::decrby),
        since: "1.0.0",
        summary: "Subtracts an integer from a counter. A missing key counts as 0.",
        syntax: "key decrement",
        direct: Some(direct::decrby),
        run: counter::decrby,
        ..BASE
    },
    Command {
        name: "delex",
        class: ClassRule::UPDATE.unless(|it, _| (it.len() > 2).then_some(Class::Decision)),
        arity: -2,
        flags: Flags::WRITE.or(Flags::FAST),
        keys: DELETED_IF,
        access: Some(compare::access_of_delex),
        linearizable: Some(compare::linearizable_delex),
        since: "8.4.0",
        summary: "Removes a key, optionally only if its string or that string's digest equals or \
                  differs from a given one.",
        complexity: "O(1) to compare values, O(N) to compare the digest of N bytes",
        syntax: "key [IFEQ ifeq-value | IFNE ifne-value | IFDEQ ifdeq-digest | IFDNE ifdne-digest]",
        run: compare::delex,
        ..BASE
    },
    Command {
        name: "delifeq",
        arity: 3,
        flags: Flags::WRITE.or(Flags::FAST),
        keys: DELETED,
        linearizable: Some(compare::linearizable_delifeq),
        since: "valkey 9.0",
        summary: "Deletes a key if its value is equal to a string.",
        syntax: "key value",
        run: compare::delifeq,
        ..BASE
    },
    Command {
        name: "digest",
        arity: 2,
        flags: Flags::READONLY.or(Flags::FAST),
        keys: READS,
        linearizable: Some(compare::linearizable_digest),
        since: "8.4.0",
        summary: "Computes the digest of a string (XXH3), for the conditions of SET and DELEX.",
        complexity: "O(N) for a string of N bytes",
        syntax: "key",
        run: compare::reply_digest,
        ..BASE
    },
    Command {
        name: "get",
        arity: 2,
        flags: Flags::READONLY.or(Flags::FAST),
        keys: READS,
        linearizable: Some(linearizable::get),
        since: "1.0.0",
        summary: "Reads a string or counter.",
        syntax: "key",
        direct: Some(direct::get),
        run: value::get,
        ..BASE
    },
    Command {
        name: "getdel",
        arity: 2,
        flags: Flags::WRITE.or(Flags::FAST),
        keys: POPS,
        linearizable: Some(linearizable::getdel),
        since: "6.2.0",
        summary: "Reads a string or counter and removes the key.",
        syntax: "key",
        run: value::getdel,
        ..BASE
    },
    Command {
        name: "getex",
        class: ClassRule::HEARTBEAT.unless(of_read_with_deadline),
        direct: Some(direct::getex),
        direct_mode: Mode::Exclusive,
        arity: -2,
        flags: Flags::WRITE.or(Flags::FAST),
        keys: READS_AND_UPDATES,
        since: "6.2.0",
        summary: "Reads a string or counter, and can change or cancel its expiry.",
        syntax: "key [EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT \
            unix-time-milliseconds | PERSIST]",
        run: value::getex,
        ..BASE
    },
    Command {
        name: "getrange",
        arity: 4,
        flags: Flags::READONLY,
        keys: READS,
        since: "2.4.0",
        summary: "Reads the bytes of a string between two offsets.",
        complexity: SUBSTRING_COST,
        syntax: "key start end",
        run: range::getrange,
        ..BASE
    },
    Command {
        name: "getset",
        arity: 3,
        flags: Flags::WRITE.or(Flags::DENYOOM).or(Flags::FAST),
        keys: READS_AND_UPDATES,
        linearizable: Some(linearizable::getset),
        since: "1.0.0",
        summary: "Writes a string and replies with the one that it replaces.",
        syntax: "key value",
        run: value::getset,
        ..BASE
    },
    Command {
        name: "incr",
        class: ClassRule::COUNT,
        arity: 2,
        flags: Flags::WRITE.or(Flags::DENYOOM).or(Flags::FAST).or(Flags::SHARED_FIRST),
        keys: READS_AND_UPDATES,
        linearizable: Some(linearizable::incr),
        since: "1.0.0",
        summary: "Adds 1 to a counter. A missing key counts as 0.",
        syntax: "key",
        direct: Some(direct::incr),
        run: |call| counter::add(call, 1),
        ..BASE
    },
    Command {
        name: "incrby",
        class: ClassRule::COUNT,
        arity: 3,
        flags: Flags::WRITE.or(Flags::DENYOOM).or(Flags::FAST).or(Flags::SHARED_FIRST),
        keys: READS_AND_UPDATES,
        linearizable: Some(linearizable::incrby),
        since: "1.0.0",
        summary: "Adds an integer to a counter. A missing key counts as 0.",
        syntax: "key increment",
        direct: Some(direct::incrby),
        run: counter::incrby,
        ..BASE
    },
    Command {
        name: "incrbyfloat",
        class: ClassRule::COUNT,
        arity: 3,
        flags: Flags::WRITE.or(Flags::DENYOOM).or(Flags::FAST),
        keys: READS_AND_UPDATES,
        since: "2.6.0",
        summary: "Adds a decimal number to a counter. A missing key counts as 0.",
        syntax: "key increment",
        run: counter::incrbyfloat,
        ..BASE
    },
    Command {
        name: "increx",
        class: ClassRule::LIMIT.unless(|it, _| decision_if_any(it.from(2), &["lbound", "ubound"])),
        arity: -2,
        flags: Flags::WRITE.or(Flags::DENYOOM).or(Flags::FAST),
        keys: READS_AND_UPDATES,
        linearizable: Some(increx::linearizable::increx),
        since: "8.8.0",
        summary: "Adds a number to a counter, within optional bounds, and can set its expiry. A \
                  missing key counts as 0.",
        syntax: "key [BYFLOAT increment | BYINT increment] [LBOUND lowerbound] [UBOUND upperbound] \
            [SATURATE] [EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT \
            unix-time-milliseconds | PERSIST] [ENX]",
        run: increx::increx,
        ..BASE
    },
    Command {
        name: "lcs",
        arity: -3,
        flags: Flags::READONLY,
        keys: READ_TWO,
        since: "7.0.0",
        summary: "Computes the longest subsequence that two strings share.",
        complexity: "O(N*M) for strings of N and M bytes",
        syntax: "key1 key2 [LEN] [IDX] [MINMATCHLEN min-match-len] [WITHMATCHLEN]",
        run: lcs::lcs,
        ..BASE
    },
    Command {
        name: "mget",
        arity: -2,
        flags: Flags::READONLY.or(Flags::FAST),
        keys: READ_ALL,
        linearizable: Some(linearizable::mget),
        since: "1.0.0",
        summary: "Reads several strings or counters in one step.",
        complexity: "O(N) for N given keys",
        syntax: "key [key ...]",
        tips: &["request_policy:multi_shard"],
        direct_each: Some(direct::mget),
        run: many::mget,
        route: Route::Split(Split::Values),
        ..BASE
    },
    Command {
        name: "mset",
        class: ClassRule::OVERWRITE,
        arity: -3,
        flags: Flags::WRITE.or(Flags::DENYOOM),
        keys: OVERWRITTEN_PAIRS,
        linearizable: Some(linearizable::mset),
        since: "1.0.1",
        summary: "Writes several strings in one step.",
        complexity: "O(N) for N given keys",
        syntax: "key value [key value ...]",
        tips: &["request_policy:multi_shard", "response_policy:all_succeeded"],
        run: many::mset,
        route: Route::Split(Split::Pairs),
        ..BASE
    },
    Command {
        name: "msetex",
        class: ClassRule::OVERWRITE.unless(|it, _| many::class_of_msetex(it)),
        arity: -4,
        flags: Flags::WRITE.or(Flags::DENYOOM).or(Flags::MOVABLEKEYS),
        keys: OVERWRITTEN_COUNTED,
        since: "8.4.0",
        summary: "Writes several strings in one step, all with the same expiry time.",
        complexity: "O(N) for N given keys",
        syntax: "numkeys key value [key value ...] [NX | XX] [EX seconds | PX milliseconds | EXAT unix-time-seconds | \
            PXAT unix-time-milliseconds | KEEPTTL]",
        tips: &["request_policy:multi_shard", "response_policy:all_succeeded"],
        run: many::msetex,
        ..BASE
    },
    Command {
        name: "msetnx",
        arity: -3,
        flags: Flags::WRITE.or(Flags::DENYOOM),
        keys: INSERTED_PAIRS,
        since: "1.0.1",
        summary: "Writes several strings in one step, or none if any of the keys exists.",
        complexity: "O(N) for N given keys",
        syntax: "key value [key value ...]",
        tips: &["request_policy:multi_shard", "response_policy:agg_min"],
        run: many::msetnx,
        ..BASE
    },
    Command {
        name: "psetex",
        class: ClassRule::OVERWRITE,
        arity: 4,
        flags: Flags::WRITE.or(Flags::DENYOOM),
        keys: OVERWRITTEN,
        since: "2.6.0",
        summary: "Writes a string that expires after a number of milliseconds.",
        syntax: "key milliseconds value",
        run: |call| set::set_expiring(call, "psetex", TimeOption::PX),
        ..BASE
    },
    Command {
        name: "set",
        class: ClassRule::OVERWRITE.unless(|it, _| set::class_by_options(it.from(3))),
        direct: Some(direct::set),
        direct_mode: Mode::Exclusive,
        arity: -3,
        flags: Flags::WRITE.or(Flags::DENYOOM),
        keys: SET_KEY,
        access: Some(set::access),
        linearizable: Some(linearizable::set),
        since: "1.0.0",
        summary: "Writes a string in place of any earlier value, optionally under a condition or \
                  with an expiry time.",
        syntax: "key value [NX | XX | IFEQ ifeq-value | IFNE ifne-value | IFDEQ ifdeq-digest | IFDNE \
            ifdne-digest] [GET] [EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT \
            unix-time-milliseconds | KEEPTTL]",
        run: set::set,
        ..BASE
    },
    Command {
        name: "setex",
        class: ClassRule::OVERWRITE,
        arity: 4,
        flags: Flags::WRITE.or(Flags::DENYOOM),
        keys: OVERWRITTEN,
        since: "2.0.0",
        summary: "Writes a string that expires after a number of seconds.",
        syntax: "key seconds value",
        run: |call| set::set_expiring(call, "setex", TimeOption::EX),
        ..BASE
    },
    Command {
        name: "setnx",
        arity: 3,
        flags: Flags::WRITE.or(Flags::DENYOOM).or(Flags::FAST),
        keys: INSERTED,
        linearizable: Some(linearizable::setnx),
        since: "1.0.0",
        summary: "Writes a string unless the key exists.",
        syntax: "key value",
        run: set::setnx,
        ..BASE
    },
    Command {
        name: "setrange",
        arity: 4,
        flags: Flags::WRITE.or(Flags::DENYOOM),
        keys: UPDATES,
        since: "2.2.0",
        summary: "Writes bytes at an offset into a string, which is padded with zeros as needed.",
        complexity: "O(M) for M written bytes, unless the string must be copied",
        syntax: "key offset value",
        run: range::setrange,
        ..BASE
    },
    Command {
        name: "strlen",
        arity: 2,
        flags: Flags::READONLY.or(Flags::FAST),
        keys: LOOKS,
        linearizable: Some(linearizable::strlen),
        since: "2.2.0",
        summary: "Replies with the size of a string in bytes.",
        syntax: "key",
        run: value::strlen,
        ..BASE
    },
    Command {
        name: "substr",
        arity: 4,
        flags: Flags::READONLY,
        keys: READS,
        since: "1.0.0",
        summary: "The old name of GETRANGE.",
        complexity: SUBSTRING_COST,
        syntax: "key start end",
        run: range::getrange,
        ..BASE
    },
];
