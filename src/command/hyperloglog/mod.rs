//! HyperLogLog commands. A HyperLogLog is a string that estimates the number of distinct elements.

mod add;
mod count;
mod debug;

use super::table::{Command, Flags, Group, KeySpec, Place, Route};

const ADDED: &[KeySpec] = &[KeySpec::first(&["RW", "insert"])];
/// PFCOUNT needs write access because it caches the cardinality in the string.
const COUNTED: &[KeySpec] =
    &[KeySpec { place: Place::Range { first: 1, last: -1, step: 1 }, access: &["RW", "access"] }];
const MERGED: &[KeySpec] = &[
    KeySpec::first(&["RW", "access", "insert"]),
    KeySpec { place: Place::Range { first: 2, last: -1, step: 1 }, access: &["RO", "access"] },
];
const LOOKED_AT: &[KeySpec] =
    &[KeySpec { place: Place::Range { first: 2, last: 2, step: 1 }, access: &["RW", "access"] }];

const BASE: Command = Command { group: Group::HyperLogLog, ..Command::routed(Route::ByKey) };

pub const ROWS: &[Command] = &[
    Command {
        name: "pfadd",
        arity: -2,
        flags: Flags::WRITE.or(Flags::DENYOOM).or(Flags::FAST),
        keys: ADDED,
        since: "2.8.9",
        summary: "Adds elements to a HyperLogLog key. Creates the key if it doesn't exist.",
        complexity: "O(1) to add every element.",
        syntax: "key [element [element ...]]",
        run: add::pfadd,
        ..BASE
    },
    Command {
        name: "pfcount",
        arity: -2,
        flags: Flags::READONLY.or(Flags::MAY_WRITE),
        keys: COUNTED,
        since: "2.8.9",
        summary: "Returns the approximated cardinality of the set(s) observed by the HyperLogLog key(s).",
        complexity: "O(1) with a very small average constant time when called with a single key. O(N) \
            with N being the number of keys, and much bigger constant times, when called with multiple \
            keys.",
        syntax: "key [key ...]",
        run: count::pfcount,
        ..BASE
    },
    Command {
        name: "pfdebug",
        arity: 3,
        flags: Flags::WRITE.or(Flags::DENYOOM).or(Flags::ADMIN).or(Flags::INTERNAL),
        keys: LOOKED_AT,
        since: "2.8.9",
        summary: "Internal commands for debugging HyperLogLog values.",
        complexity: "N/A",
        syntax: "subcommand key",
        run: debug::pfdebug,
        ..BASE
    },
    Command {
        name: "pfmerge",
        arity: -2,
        flags: Flags::WRITE.or(Flags::DENYOOM),
        keys: MERGED,
        since: "2.8.9",
        summary: "Merges one or more HyperLogLog values into a single key.",
        complexity: "O(N) to merge N HyperLogLogs, but with high constant times.",
        syntax: "destkey [sourcekey [sourcekey ...]]",
        run: add::pfmerge,
        ..BASE
    },
    Command {
        name: "pfselftest",
        arity: 1,
        flags: Flags::ADMIN.or(Flags::INTERNAL),
        since: "2.8.9",
        summary: "An internal command for testing HyperLogLog values.",
        complexity: "N/A",
        run: debug::pfselftest,
        route: Route::Local,
        ..BASE
    },
];
