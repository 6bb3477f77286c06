//! Set commands, including those on members with a deadline.

mod algebra;
mod direct;
mod edit;
mod expire;
mod member_ttl;
mod members;
mod random;
mod read;
mod saddex;
mod scan;

use super::Call;
use super::table::{Command, Flags, Group, KeySpec, Place, Route};

const READ_FAST: Flags = Flags::READONLY.or(Flags::FAST);
const WRITE_FAST: Flags = Flags::WRITE.or(Flags::FAST);
const GROW: Flags = Flags::WRITE.or(Flags::DENYOOM);
const GROW_FAST: Flags = GROW.or(Flags::FAST);

const FIRST: Place = Place::Range { first: 1, last: 1, step: 1 };
const SECOND: Place = Place::Range { first: 2, last: 2, step: 1 };
const FROM_FIRST: Place = Place::Range { first: 1, last: -1, step: 1 };
const FROM_SECOND: Place = Place::Range { first: 2, last: -1, step: 1 };

/// Key access of commands that return metadata of the set but none of its content.
const LOOKS: &[KeySpec] = &[KeySpec { place: FIRST, access: &["RO"] }];
const READS: &[KeySpec] = &[KeySpec { place: FIRST, access: &["RO", "access"] }];
const ADDS: &[KeySpec] = &[KeySpec { place: FIRST, access: &["RW", "insert"] }];
const REMOVES: &[KeySpec] = &[KeySpec { place: FIRST, access: &["RW", "delete"] }];
const POPS: &[KeySpec] = &[KeySpec { place: FIRST, access: &["RW", "access", "delete"] }];
const UPDATES: &[KeySpec] = &[KeySpec { place: FIRST, access: &["RW", "update"] }];
const MOVES: &[KeySpec] = &[
    KeySpec { place: FIRST, access: &["RW", "access", "delete"] },
    KeySpec { place: SECOND, access: &["RW", "insert"] },
];
const READS_ALL: &[KeySpec] = &[KeySpec { place: FROM_FIRST, access: &["RO", "access"] }];
const READS_COUNTED: &[KeySpec] =
    &[KeySpec { place: Place::Counted { at: 1, step: 1 }, access: &["RO", "access"] }];
const STORES: &[KeySpec] = &[
    KeySpec { place: FIRST, access: &["OW", "update"] },
    KeySpec { place: FROM_SECOND, access: &["RO", "access"] },
];
/// Like [`STORES`], but with read access to the destination, which Redis reports for SINTERSTORE
/// only.
const STORES_RW: &[KeySpec] = &[
    KeySpec { place: FIRST, access: &["RW", "update"] },
    KeySpec { place: FROM_SECOND, access: &["RO", "access"] },
];

const BASE: Command = Command { group: Group::Set, ..Command::routed(Route::ByKey) };

pub const ROWS: &[Command] = &[
    Command {
        name: "sadd",
        arity: -3,
        flags: GROW_FAST,
        keys: ADDS,
        since: "1.0.0",
        summary: "Adds one or more members to a set. Creates the key if it doesn't exist.",
        complexity: "O(1) for each element added, so O(N) to add N elements when the command is \
            called with multiple arguments.",
        syntax: "key member [member ...]",
        direct: Some(direct::sadd),
        run: edit::sadd,
        ..BASE
    },
    Command {
        name: "srem",
        arity: -3,
        flags: WRITE_FAST,
        keys: REMOVES,
        since: "1.0.0",
        summary: "Removes one or more members from a set. Deletes the set if the last member was \
            removed.",
        complexity: "O(N) where N is the number of members to be removed.",
        syntax: "key member [member ...]",
        run: edit::srem,
        ..BASE
    },
    Command {
        name: "smove",
        arity: 4,
        flags: WRITE_FAST,
        keys: MOVES,
        since: "1.0.0",
        summary: "Moves a member from one set to another.",
        syntax: "source destination member",
        run: edit::smove,
        ..BASE
    },
    Command {
        name: "scard",
        arity: 2,
        flags: READ_FAST,
        keys: LOOKS,
        since: "1.0.0",
        summary: "Returns the number of members in a set.",
        syntax: "key",
        run: read::scard,
        ..BASE
    },
    Command {
        name: "sismember",
        arity: 3,
        flags: READ_FAST,
        keys: LOOKS,
        since: "1.0.0",
        summary: "Determines whether a member belongs to a set.",
        syntax: "key member",
        direct: Some(direct::sismember),
        run: read::sismember,
        ..BASE
    },
    Command {
        name: "smismember",
        arity: -3,
        flags: READ_FAST,
        keys: READS,
        since: "6.2.0",
        summary: "Determines whether multiple members belong to a set.",
        complexity: "O(N) where N is the number of elements being checked for membership",
        syntax: "key member [member ...]",
        run: read::smismember,
        ..BASE
    },
    Command {
        name: "smembers",
        arity: 2,
        flags: Flags::READONLY,
        keys: READS,
        since: "1.0.0",
        summary: "Returns all members of a set.",
        complexity: "O(N) where N is the set cardinality.",
        syntax: "key",
        tips: &["nondeterministic_output_order"],
        run: read::smembers,
        ..BASE
    },
    Command {
        name: "sscan",
        arity: -3,
        flags: Flags::READONLY,
        keys: READS,
        since: "2.8.0",
        summary: "Iterates over members of a set.",
        complexity: "O(1) for every call. O(N) for a complete iteration, including enough \
            command calls for the cursor to return back to 0. N is the number of elements inside \
            the collection.",
        syntax: "key cursor [MATCH pattern] [COUNT count]",
        tips: &["nondeterministic_output"],
        run: scan::sscan,
        ..BASE
    },
    Command {
        name: "spop",
        arity: -2,
        flags: WRITE_FAST,
        keys: POPS,
        since: "1.0.0",
        summary: "Returns one or more random members from a set after removing them. Deletes the \
            set if the last member was popped.",
        complexity: "Without the count argument O(1), otherwise O(N) where N is the value of the \
            passed count.",
        syntax: "key [count]",
        tips: &["nondeterministic_output"],
        run: random::spop,
        ..BASE
    },
    Command {
        name: "srandmember",
        arity: -2,
        flags: Flags::READONLY,
        keys: READS,
        since: "1.0.0",
        summary: "Get one or multiple random members from a set",
        complexity: "Without the count argument O(1), otherwise O(N) where N is the absolute \
            value of the passed count.",
        syntax: "key [count]",
        tips: &["nondeterministic_output"],
        run: random::srandmember,
        ..BASE
    },
    Command {
        name: "sunion",
        arity: -2,
        flags: Flags::READONLY,
        keys: READS_ALL,
        since: "1.0.0",
        summary: "Returns the union of multiple sets.",
        complexity: "O(N) where N is the total number of elements in all given sets.",
        syntax: "key [key ...]",
        tips: &["nondeterministic_output_order"],
        run: |call| algebra::show(call, algebra::union),
        ..BASE
    },
    Command {
        name: "sinter",
        arity: -2,
        flags: Flags::READONLY,
        keys: READS_ALL,
        since: "1.0.0",
        summary: "Returns the intersect of multiple sets.",
        complexity: "O(N*M) worst case where N is the cardinality of the smallest set and M is \
            the number of sets.",
        syntax: "key [key ...]",
        tips: &["nondeterministic_output_order"],
        run: |call| algebra::show(call, |sources| algebra::intersection(sources).collect()),
        ..BASE
    },
    Command {
        name: "sdiff",
        arity: -2,
        flags: Flags::READONLY,
        keys: READS_ALL,
        since: "1.0.0",
        summary: "Returns the difference of multiple sets.",
        complexity: "O(N) where N is the total number of elements in all given sets.",
        syntax: "key [key ...]",
        tips: &["nondeterministic_output_order"],
        run: |call| algebra::show(call, algebra::difference),
        ..BASE
    },
    Command {
        name: "sunionstore",
        arity: -3,
        flags: GROW,
        keys: STORES,
        since: "1.0.0",
        summary: "Stores the union of multiple sets in a key.",
        complexity: "O(N) where N is the total number of elements in all given sets.",
        syntax: "destination key [key ...]",
        run: |call| algebra::store(call, "sunionstore", algebra::union),
        ..BASE
    },
    Command {
        name: "sinterstore",
        arity: -3,
        flags: GROW,
        keys: STORES_RW,
        since: "1.0.0",
        summary: "Stores the intersect of multiple sets in a key.",
        complexity: "O(N*M) worst case where N is the cardinality of the smallest set and M is \
            the number of sets.",
        syntax: "destination key [key ...]",
        run: |call| {
            algebra::store(call, "sinterstore", |sources| algebra::intersection(sources).collect())
        },
        ..BASE
    },
    Command {
        name: "sdiffstore",
        arity: -3,
        flags: GROW,
        keys: STORES,
        since: "1.0.0",
        summary: "Stores the difference of multiple sets in a key.",
        complexity: "O(N) where N is the total number of elements in all given sets.",
        syntax: "destination key [key ...]",
        run: |call| algebra::store(call, "sdiffstore", algebra::difference),
        ..BASE
    },
    Command {
        name: "sintercard",
        arity: -3,
        flags: Flags::READONLY.or(Flags::MOVABLEKEYS),
        keys: READS_COUNTED,
        since: "7.0.0",
        summary: "Returns the number of members of the intersect of multiple sets.",
        complexity: "O(N*M) worst case where N is the cardinality of the smallest set and M is \
            the number of sets.",
        syntax: "numkeys key [key ...] [LIMIT limit]",
        run: algebra::sintercard,
        ..BASE
    },
    saddex::SADDEX,
    expire::SEXPIRE,
    expire::SPEXPIRE,
    expire::SEXPIREAT,
    expire::SPEXPIREAT,
    expire::STTL,
    expire::SPTTL,
    expire::SEXPIRETIME,
    expire::SPEXPIRETIME,
    expire::SPERSIST,
    member_ttl::FIELDTTL,
    member_ttl::FIELDEXPIRE,
    member_ttl::EXPIREMEMBER,
    member_ttl::EXPIREMEMBERAT,
    member_ttl::PEXPIREMEMBERAT,
];

/// Replies with a number of members or keys.
fn reply_count(call: &mut Call<'_, '_>, count: usize) {
    call.reply.integer(i64::try_from(count).unwrap_or(i64::MAX));
}
