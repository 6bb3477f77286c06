//! Commands on the bits of strings.

mod bit;
mod count;
mod field;
mod field_type;
mod operation;

use super::table::common::{GROW, READS, READS_AND_UPDATES};
use super::table::{Command, CommandGroup, Flags, KeyPositions, KeySpec, Route};
use crate::table::class::{Class, ClassRule, read_unless_any};

const FIELDS: &[KeySpec] = &[KeySpec::first(&["RW", "access", "update", "variable_flags"])];
const COMBINED: &[KeySpec] = &[
    KeySpec {
        place: KeyPositions::Range { first: 2, last: 2, step: 1 },
        access: &["OW", "update"],
    },
    KeySpec {
        place: KeyPositions::Range { first: 3, last: -1, step: 1 },
        access: &["RO", "access"],
    },
];

const BASE: Command = Command { group: CommandGroup::Bitmap, ..Command::routed(Route::ByKey) };

pub(crate) const ROWS: &[Command] = &[
    Command {
        name: "bitcount",
        arity: -2,
        flags: Flags::READONLY,
        keys: READS,
        since: "2.6.0",
        summary: "Replies with how many bits of a string, or of a part of it, are 1.",
        complexity: "O(N)",
        syntax: "key [start end [BYTE | BIT]]",
        run: count::bitcount,
        ..BASE
    },
    Command {
        name: "bitfield",
        class: ClassRule::DECISION.unless(|it, _| read_unless_any(it.from(2), &["set", "incrby"])),
        arity: -2,
        flags: GROW,
        keys: FIELDS,
        access: Some(field::access),
        since: "3.2.0",
        summary: "Reads, writes and increments integers of any width at bit offsets in a string.",
        complexity: "O(1) per operation",
        syntax: "key [GET encoding offset | [OVERFLOW <WRAP | SAT | FAIL>] <SET encoding offset value | \
            INCRBY encoding offset increment> [GET encoding offset | [OVERFLOW <WRAP | SAT | FAIL>] \
            <SET encoding offset value | INCRBY encoding offset increment> ...]]",
        run: field::bitfield,
        ..BASE
    },
    Command {
        name: "bitfield_ro",
        arity: -2,
        flags: Flags::READONLY.or(Flags::FAST),
        keys: READS,
        since: "6.0.0",
        summary: "Reads integers of any width at bit offsets in a string.",
        complexity: "O(1) per operation",
        syntax: "key [GET encoding offset [GET encoding offset ...]]",
        run: field::bitfield_ro,
        ..BASE
    },
    Command {
        name: "bitop",
        arity: -4,
        flags: GROW,
        keys: COMBINED,
        since: "2.6.0",
        summary: "Combines strings bit by bit into a destination key.",
        complexity: "O(N)",
        syntax: "<AND | OR | XOR | NOT | DIFF | DIFF1 | ANDOR | ONE> destkey key [key ...]",
        run: operation::bitop,
        ..BASE
    },
    Command {
        name: "bitpos",
        arity: -3,
        flags: Flags::READONLY,
        keys: READS,
        since: "2.8.7",
        summary: "Replies with the offset of the first bit that has the given value.",
        complexity: "O(N)",
        syntax: "key bit [start [end [BYTE | BIT]]]",
        run: count::bitpos,
        ..BASE
    },
    Command {
        name: "getbit",
        arity: 3,
        flags: Flags::READONLY.or(Flags::FAST),
        keys: READS,
        since: "2.2.0",
        summary: "Reads one bit of a string.",
        syntax: "key offset",
        run: bit::getbit,
        ..BASE
    },
    Command {
        name: "setbit",
        class: ClassRule::HEARTBEAT
            .unless(|it, _| (it.get(3) != Some(b"1")).then_some(Class::Update)),
        arity: 4,
        flags: GROW,
        keys: READS_AND_UPDATES,
        since: "2.2.0",
        summary: "Writes one bit of a string, which grows as needed, and replies with the old bit.",
        syntax: "key offset value",
        run: bit::setbit,
        ..BASE
    },
];
