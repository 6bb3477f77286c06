//! Set commands, including those on members with a deadline.

mod algebra;
mod cardinality;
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
use super::shared::stored_deadlines::KeptBy;
use super::table::common::{
    ADDS, GROW, GROW_FAST, LOOKS, MOVES, POPS, READS, REMOVES, UPDATES, WRITE_FAST,
};
use super::table::{Command, CommandGroup, Flags, KeyPositions, KeySpec, Route};
use crate::table::class::ClassRule;

const READ_FAST: Flags = Flags::READONLY.or(Flags::FAST);

const FROM_FIRST: KeyPositions = KeyPositions::Range { first: 1, last: -1, step: 1 };
const FROM_SECOND: KeyPositions = KeyPositions::Range { first: 2, last: -1, step: 1 };

const READS_ALL: &[KeySpec] = &[KeySpec { place: FROM_FIRST, access: &["RO", "access"] }];
const READS_COUNTED: &[KeySpec] =
    &[KeySpec { place: KeyPositions::Counted { at: 1, step: 1 }, access: &["RO", "access"] }];
const STORES: &[KeySpec] =
    &[KeySpec::first(&["OW", "update"]), KeySpec { place: FROM_SECOND, access: &["RO", "access"] }];
/// Like [`STORES`], but with read access to the destination, which Redis reports for SINTERSTORE
/// only.
const STORES_RW: &[KeySpec] =
    &[KeySpec::first(&["RW", "update"]), KeySpec { place: FROM_SECOND, access: &["RO", "access"] }];

const BASE: Command = Command { group: CommandGroup::Set, ..Command::routed(Route::ByKey) };

pub(crate) const ROWS: &[Command] = &[
    Command {
        name: "sadd",
        class: ClassRule::COUNT,
        arity: -3,
        flags: GROW_FAST,
        keys: ADDS,
        since: "1.0.0",
        summary: "Puts members into a set, and replies with how many of them are new.",
        complexity: "O(N) for N given elements",
        syntax: "key member [member ...]",
        direct: Some(direct::sadd),
        run: edit::sadd,
        ..BASE
    },
    Command {
        name: "srem",
        class: ClassRule::UPDATE,
        arity: -3,
        flags: WRITE_FAST,
        keys: REMOVES,
        since: "1.0.0",
        summary: "Takes the given members out of a set. The key disappears with its last member.",
        complexity: "O(N) for N given members",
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
        summary: "Transfers a member between two sets.",
        syntax: "source destination member",
        run: edit::smove,
        ..BASE
    },
    Command {
        name: "scard",
        direct: Some(direct::scard),
        arity: 2,
        flags: READ_FAST,
        keys: LOOKS,
        since: "1.0.0",
        summary: "Counts the members of a set.",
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
        summary: "Replies with 1 if a set has the member, otherwise with 0.",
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
        summary: "Tells for each given member whether a set has it.",
        complexity: "O(N) for N given members",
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
        summary: "Reads a whole set.",
        complexity: "O(N) for N members in the set",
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
        summary: "Reads a set in pages, by a cursor.",
        complexity: "O(1) per page, O(N) for all N elements",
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
        summary: "Takes members out of a set at random. The key disappears with its last member.",
        complexity: "O(N) for a count of N",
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
        summary: "Picks members of a set at random, and leaves them in it.",
        complexity: "O(N) for a count of N or -N",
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
        summary: "Lists the members that any of the given sets has.",
        complexity: "O(N) for N members in all of the sets together",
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
        summary: "Lists the members that all of the given sets have.",
        complexity: "At most O(N*M) for M sets, of which the smallest has N members",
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
        summary: "Lists the members of the first set that none of the others has.",
        complexity: "O(N) for N members in all of the sets together",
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
        summary: "Writes the result of SUNION to a key.",
        complexity: "O(N) for N members in all of the sets together",
        syntax: "destination key [key ...]",
        run: |call| algebra::store(call, "sunionstore", KeptBy::Any, algebra::union),
        ..BASE
    },
    Command {
        name: "sinterstore",
        arity: -3,
        flags: GROW,
        keys: STORES_RW,
        since: "1.0.0",
        summary: "Writes the result of SINTER to a key.",
        complexity: "At most O(N*M) for M sets, of which the smallest has N members",
        syntax: "destination key [key ...]",
        run: |call| {
            algebra::store(call, "sinterstore", KeptBy::All, |sources| {
                algebra::intersection(sources).collect()
            })
        },
        ..BASE
    },
    Command {
        name: "sdiffstore",
        arity: -3,
        flags: GROW,
        keys: STORES,
        since: "1.0.0",
        summary: "Writes the result of SDIFF to a key.",
        complexity: "O(N) for N members in all of the sets together",
        syntax: "destination key [key ...]",
        run: |call| algebra::store(call, "sdiffstore", KeptBy::First, algebra::difference),
        ..BASE
    },
    Command {
        name: "sintercard",
        arity: -3,
        flags: Flags::READONLY.or(Flags::MOVABLEKEYS),
        keys: READS_COUNTED,
        since: "7.0.0",
        summary: "Counts the members that all of the given sets have, up to an optional limit.",
        complexity: "At most O(N*M) for M sets, of which the smallest has N members",
        syntax: "numkeys key [key ...] [LIMIT limit]",
        run: cardinality::sintercard,
        ..BASE
    },
    Command {
        name: "sunioncard",
        arity: -3,
        flags: Flags::READONLY.or(Flags::MOVABLEKEYS),
        keys: READS_COUNTED,
        since: "8.10.0",
        summary: "Counts or estimates the members that any of the given sets has, up to an optional limit.",
        complexity: "O(N) for N members in all of the sets together",
        syntax: "numkeys key [key ...] [APPROX] [LIMIT limit]",
        run: cardinality::sunioncard,
        ..BASE
    },
    Command {
        name: "sdiffcard",
        arity: -3,
        flags: Flags::READONLY.or(Flags::MOVABLEKEYS),
        keys: READS_COUNTED,
        since: "8.10.0",
        summary: "Counts the members that only the first of the given sets has, up to an optional limit.",
        complexity: "O(N) for N members in all of the sets together",
        syntax: "numkeys key [key ...] [LIMIT limit]",
        run: cardinality::sdiffcard,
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
