//! HyperLogLog commands. A HyperLogLog is a string that estimates the number of distinct elements.

mod add;
mod count;
mod debug;

use super::table::common::ADDS;
use super::table::{Command, CommandGroup, Flags, KeyPositions, KeySpec, Route};
use crate::table::class::ClassRule;

/// PFCOUNT needs write access because it caches the cardinality in the string.
const COUNTED: &[KeySpec] = &[KeySpec {
    place: KeyPositions::Range { first: 1, last: -1, step: 1 },
    access: &["RW", "access"],
}];
const MERGED: &[KeySpec] = &[
    KeySpec::first(&["RW", "access", "insert"]),
    KeySpec {
        place: KeyPositions::Range { first: 2, last: -1, step: 1 },
        access: &["RO", "access"],
    },
];
const LOOKED_AT: &[KeySpec] = &[KeySpec {
    place: KeyPositions::Range { first: 2, last: 2, step: 1 },
    access: &["RW", "access"],
}];

const BASE: Command = Command { group: CommandGroup::HyperLogLog, ..Command::routed(Route::ByKey) };

pub(crate) const ROWS: &[Command] = &[
    Command {
        name: "pfadd",
        class: ClassRule::HEARTBEAT,
        arity: -2,
        flags: Flags::WRITE.or(Flags::DENYOOM).or(Flags::FAST),
        keys: ADDS,
        since: "2.8.9",
        summary: "Records elements in a HyperLogLog, starting a new one if needed.",
        complexity: "O(1) per element",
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
        summary: "Estimates how many distinct elements one or several HyperLogLogs have recorded \
                  together.",
        complexity: "O(1) for one key; O(N) for N keys, with a much larger constant",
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
        summary: "Shows or converts the representation of a HyperLogLog, for tests.",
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
        summary: "Adds what the source HyperLogLogs have recorded to the destination.",
        complexity: "O(N) for N keys, with a large constant",
        syntax: "destkey [sourcekey [sourcekey ...]]",
        run: add::pfmerge,
        ..BASE
    },
    Command {
        name: "pfselftest",
        arity: 1,
        flags: Flags::ADMIN.or(Flags::INTERNAL),
        since: "2.8.9",
        summary: "Checks the implementation of HyperLogLog, for tests.",
        complexity: "N/A",
        run: debug::pfselftest,
        route: Route::Local,
        ..BASE
    },
];
