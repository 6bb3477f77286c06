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
use super::table::{Command, Flags, Group, KeySpec, Place, Route, Split};

const READ: &[KeySpec] = &[KeySpec::first(&["RO", "access"])];
const READ_TWO: &[KeySpec] = &[over(1, 2, &["RO", "access"])];
const READ_ALL: &[KeySpec] = &[over(1, -1, &["RO", "access"])];
const MEASURED: &[KeySpec] = &[KeySpec::first(&["RO"])];
const UPDATED: &[KeySpec] = &[KeySpec::first(&["RW", "access", "update"])];
const SET_KEY: &[KeySpec] = &[KeySpec::first(&["RW", "access", "update", "variable_flags"])];
const TAKEN: &[KeySpec] = &[KeySpec::first(&["RW", "access", "delete"])];
const DELETED: &[KeySpec] = &[KeySpec::first(&["RM", "delete"])];
const DELETED_IF: &[KeySpec] = &[KeySpec::first(&["RW", "delete", "variable_flags"])];
const APPENDED: &[KeySpec] = &[KeySpec::first(&["RW", "insert"])];
const PATCHED: &[KeySpec] = &[KeySpec::first(&["RW", "update"])];
const INSERTED: &[KeySpec] = &[KeySpec::first(&["OW", "insert"])];
const INSERTED_PAIRS: &[KeySpec] = &[over(2, -1, &["OW", "insert"])];
const OVERWRITTEN: &[KeySpec] = &[KeySpec::first(&["OW", "update"])];
const OVERWRITTEN_PAIRS: &[KeySpec] = &[over(2, -1, &["OW", "update"])];
const OVERWRITTEN_COUNTED: &[KeySpec] =
    &[KeySpec { place: Place::Counted { at: 1, step: 2 }, access: &["OW", "update"] }];

/// Describes keys at every `step`th argument, from the first one to `last`.
const fn over(step: i16, last: i16, access: &'static [&'static str]) -> KeySpec {
    KeySpec { place: Place::Range { first: 1, last, step }, access }
}

const SUBSTRING_COST: &str = "O(N) where N is the length of the returned string. The complexity is ultimately \
    determined by the returned length, but because creating a substring from an existing \
    string is very cheap, it can be considered O(1) for small strings.";

const BASE: Command = Command { group: Group::String, ..Command::routed(Route::ByKey) };

pub const ROWS: &[Command] = &[
    Command {
        name: "append",
        arity: 3,
        flags: Flags::WRITE.or(Flags::DENYOOM).or(Flags::FAST),
        keys: APPENDED,
        linearizable: Some(linearizable::append),
        since: "2.0.0",
        summary: "Appends a string to the value of a key. Creates the key if it doesn't exist.",
        complexity: "O(1). The amortized time complexity is O(1) assuming the appended value is small and \
            the already present value is of any size, since the dynamic string library used by \
            Redis will double the free space available on every reallocation.",
        syntax: "key value",
        run: range::append,
        ..BASE
    },
    Command {
        name: "decr",
        arity: 2,
        flags: Flags::WRITE.or(Flags::DENYOOM).or(Flags::FAST).or(Flags::SHARED_FIRST),
        keys: UPDATED,
        linearizable: Some(linearizable::decr),
        since: "1.0.0",
        summary: "Decrements the integer value of a key by one. Uses 0 as initial value if the key \
            doesn't exist.",
        syntax: "key",
        direct: Some(direct::decr),
        run: |call| counter::add(call, -1),
        ..BASE
    },
    Command {
        name: "decrby",
        arity: 3,
        flags: Flags::WRITE.or(Flags::DENYOOM).or(Flags::FAST).or(Flags::SHARED_FIRST),
        keys: UPDATED,
        linearizable: Some(linearizable::decrby),
        since: "1.0.0",
        summary: "Decrements a number from the integer value of a key. Uses 0 as initial value if the \
            key doesn't exist.",
        syntax: "key decrement",
        direct: Some(direct::decrby),
        run: counter::decrby,
        ..BASE
    },
    Command {
        name: "delex",
        arity: -2,
        flags: Flags::WRITE.or(Flags::FAST),
        keys: DELETED_IF,
        access: Some(compare::access_of_delex),
        linearizable: Some(compare::linearizable_delex),
        since: "8.4.0",
        summary: "Conditionally removes the specified key based on value or digest comparison.",
        complexity: "O(1) for IFEQ/IFNE, O(N) for IFDEQ/IFDNE where N is the length of the string value.",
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
        keys: READ,
        linearizable: Some(compare::linearizable_digest),
        since: "8.4.0",
        summary: "Returns the XXH3 hash of a string value.",
        complexity: "O(N) where N is the length of the string value.",
        syntax: "key",
        run: compare::reply_digest,
        ..BASE
    },
    Command {
        name: "get",
        arity: 2,
        flags: Flags::READONLY.or(Flags::FAST),
        keys: READ,
        linearizable: Some(linearizable::get),
        since: "1.0.0",
        summary: "Returns the string value of a key.",
        syntax: "key",
        direct: Some(direct::get),
        run: value::get,
        ..BASE
    },
    Command {
        name: "getdel",
        arity: 2,
        flags: Flags::WRITE.or(Flags::FAST),
        keys: TAKEN,
        linearizable: Some(linearizable::getdel),
        since: "6.2.0",
        summary: "Returns the string value of a key after deleting the key.",
        syntax: "key",
        run: value::getdel,
        ..BASE
    },
    Command {
        name: "getex",
        arity: -2,
        flags: Flags::WRITE.or(Flags::FAST),
        keys: UPDATED,
        since: "6.2.0",
        summary: "Returns the string value of a key after setting its expiration time.",
        syntax: "key [EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT \
            unix-time-milliseconds | PERSIST]",
        run: value::getex,
        ..BASE
    },
    Command {
        name: "getrange",
        arity: 4,
        flags: Flags::READONLY,
        keys: READ,
        since: "2.4.0",
        summary: "Returns a substring of the string stored at a key.",
        complexity: SUBSTRING_COST,
        syntax: "key start end",
        run: range::getrange,
        ..BASE
    },
    Command {
        name: "getset",
        arity: 3,
        flags: Flags::WRITE.or(Flags::DENYOOM).or(Flags::FAST),
        keys: UPDATED,
        linearizable: Some(linearizable::getset),
        since: "1.0.0",
        summary: "Returns the previous string value of a key after setting it to a new value.",
        syntax: "key value",
        run: value::getset,
        ..BASE
    },
    Command {
        name: "incr",
        arity: 2,
        flags: Flags::WRITE.or(Flags::DENYOOM).or(Flags::FAST).or(Flags::SHARED_FIRST),
        keys: UPDATED,
        linearizable: Some(linearizable::incr),
        since: "1.0.0",
        summary: "Increments the integer value of a key by one. Uses 0 as initial value if the key \
            doesn't exist.",
        syntax: "key",
        direct: Some(direct::incr),
        run: |call| counter::add(call, 1),
        ..BASE
    },
    Command {
        name: "incrby",
        arity: 3,
        flags: Flags::WRITE.or(Flags::DENYOOM).or(Flags::FAST).or(Flags::SHARED_FIRST),
        keys: UPDATED,
        linearizable: Some(linearizable::incrby),
        since: "1.0.0",
        summary: "Increments the integer value of a key by a number. Uses 0 as initial value if the \
            key doesn't exist.",
        syntax: "key increment",
        direct: Some(direct::incrby),
        run: counter::incrby,
        ..BASE
    },
    Command {
        name: "incrbyfloat",
        arity: 3,
        flags: Flags::WRITE.or(Flags::DENYOOM).or(Flags::FAST),
        keys: UPDATED,
        since: "2.6.0",
        summary: "Increment the floating point value of a key by a number. Uses 0 as initial value if \
            the key doesn't exist.",
        syntax: "key increment",
        run: counter::incrbyfloat,
        ..BASE
    },
    Command {
        name: "increx",
        arity: -2,
        flags: Flags::WRITE.or(Flags::DENYOOM).or(Flags::FAST),
        keys: UPDATED,
        linearizable: Some(increx::linearizable::increx),
        since: "8.8.0",
        summary: "Increments the numeric value of a key by a number and sets its expiration time. Uses \
            0 as initial value if the key doesn't exist.",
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
        summary: "Finds the longest common substring.",
        complexity: "O(N*M) where N and M are the lengths of s1 and s2, respectively",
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
        summary: "Atomically returns the string values of one or more keys.",
        complexity: "O(N) where N is the number of keys to retrieve.",
        syntax: "key [key ...]",
        tips: &["request_policy:multi_shard"],
        direct_each: Some(direct::mget),
        run: many::mget,
        route: Route::Split(Split::Values),
        ..BASE
    },
    Command {
        name: "mset",
        arity: -3,
        flags: Flags::WRITE.or(Flags::DENYOOM),
        keys: OVERWRITTEN_PAIRS,
        linearizable: Some(linearizable::mset),
        since: "1.0.1",
        summary: "Atomically creates or modifies the string values of one or more keys.",
        complexity: "O(N) where N is the number of keys to set.",
        syntax: "key value [key value ...]",
        tips: &["request_policy:multi_shard", "response_policy:all_succeeded"],
        run: many::mset,
        route: Route::Split(Split::Pairs),
        ..BASE
    },
    Command {
        name: "msetex",
        arity: -4,
        flags: Flags::WRITE.or(Flags::DENYOOM).or(Flags::MOVABLEKEYS),
        keys: OVERWRITTEN_COUNTED,
        since: "8.4.0",
        summary: "Atomically sets the string values of one or more keys, with a shared expiration time.",
        complexity: "O(N) where N is the number of keys to set.",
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
        summary: "Atomically modifies the string values of one or more keys only when all keys don't \
            exist.",
        complexity: "O(N) where N is the number of keys to set.",
        syntax: "key value [key value ...]",
        tips: &["request_policy:multi_shard", "response_policy:agg_min"],
        run: many::msetnx,
        ..BASE
    },
    Command {
        name: "psetex",
        arity: 4,
        flags: Flags::WRITE.or(Flags::DENYOOM),
        keys: OVERWRITTEN,
        since: "2.6.0",
        summary: "Sets both string value and expiration time in milliseconds of a key. The key is \
            created if it doesn't exist.",
        syntax: "key milliseconds value",
        run: |call| set::set_expiring(call, "psetex", TimeOption::PX),
        ..BASE
    },
    Command {
        name: "set",
        arity: -3,
        flags: Flags::WRITE.or(Flags::DENYOOM),
        keys: SET_KEY,
        access: Some(set::access),
        linearizable: Some(linearizable::set),
        since: "1.0.0",
        summary: "Sets the string value of a key, ignoring its type. The key is created if it doesn't \
            exist.",
        syntax: "key value [NX | XX | IFEQ ifeq-value | IFNE ifne-value | IFDEQ ifdeq-digest | IFDNE \
            ifdne-digest] [GET] [EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT \
            unix-time-milliseconds | KEEPTTL]",
        run: set::set,
        ..BASE
    },
    Command {
        name: "setex",
        arity: 4,
        flags: Flags::WRITE.or(Flags::DENYOOM),
        keys: OVERWRITTEN,
        since: "2.0.0",
        summary: "Sets the string value and expiration time of a key. Creates the key if it doesn't \
            exist.",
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
        summary: "Set the string value of a key only when the key doesn't exist.",
        syntax: "key value",
        run: set::setnx,
        ..BASE
    },
    Command {
        name: "setrange",
        arity: 4,
        flags: Flags::WRITE.or(Flags::DENYOOM),
        keys: PATCHED,
        since: "2.2.0",
        summary: "Overwrites a part of a string value with another by an offset. Creates the key if it \
            doesn't exist.",
        complexity: "O(1), not counting the time taken to copy the new string in place. Usually, this \
            string is very small so the amortized complexity is O(1). Otherwise, complexity is \
            O(M) with M being the length of the value argument.",
        syntax: "key offset value",
        run: range::setrange,
        ..BASE
    },
    Command {
        name: "strlen",
        arity: 2,
        flags: Flags::READONLY.or(Flags::FAST),
        keys: MEASURED,
        linearizable: Some(linearizable::strlen),
        since: "2.2.0",
        summary: "Returns the length of a string value.",
        syntax: "key",
        run: value::strlen,
        ..BASE
    },
    Command {
        name: "substr",
        arity: 4,
        flags: Flags::READONLY,
        keys: READ,
        since: "1.0.0",
        summary: "Returns a substring from a string value.",
        complexity: SUBSTRING_COST,
        syntax: "key start end",
        run: range::getrange,
        ..BASE
    },
];
