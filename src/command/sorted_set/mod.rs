//! Sorted set commands.

mod add;
mod algebra;
mod blocking;
mod events;
pub mod geo;
pub mod pop;
mod random;
pub mod range;
mod read;
mod remove;
mod reply;
mod scan;

use super::table::{Command, Flags, Group, KeySpec, Place, Route};
use headcount_store::Edge;

const READ: Flags = Flags::READONLY;
const READ_FAST: Flags = READ.or(Flags::FAST);
const READ_MOVABLE: Flags = READ.or(Flags::MOVABLEKEYS);
const WRITE_FAST: Flags = Flags::WRITE.or(Flags::FAST);
const WRITE_MOVABLE: Flags = Flags::WRITE.or(Flags::MOVABLEKEYS);
const GROW: Flags = Flags::WRITE.or(Flags::DENYOOM);
const GROW_FAST: Flags = GROW.or(Flags::FAST);
const GROW_MOVABLE: Flags = GROW.or(Flags::MOVABLEKEYS);

const BLOCKING_POP: Flags = WRITE_FAST.or(Flags::BLOCKING);

const SECOND: Place = Place::Range { first: 2, last: 2, step: 1 };
const COUNTED: Place = Place::Counted { at: 1, step: 1 };

/// Key access of commands that return metadata of the set but none of its content.
const LOOKS: &[KeySpec] = &[KeySpec::first(&["RO"])];
const READS: &[KeySpec] = &[KeySpec::first(&["RO", "access"])];
const UPDATES: &[KeySpec] = &[KeySpec::first(&["RW", "update"])];
const COUNTS: &[KeySpec] = &[KeySpec::first(&["RW", "access", "update"])];
const REMOVES: &[KeySpec] = &[KeySpec::first(&["RW", "delete"])];
const POPS: &[KeySpec] = &[KeySpec::first(&["RW", "access", "delete"])];
const POPS_COUNTED: &[KeySpec] = &[KeySpec { place: COUNTED, access: &["RW", "access", "delete"] }];
const POPS_ALL: &[KeySpec] = &[KeySpec {
    place: Place::Range { first: 1, last: -2, step: 1 },
    access: &["RW", "access", "delete"],
}];
const POPS_COUNTED_SECOND: &[KeySpec] =
    &[KeySpec { place: Place::Counted { at: 2, step: 1 }, access: &["RW", "access", "delete"] }];
const READS_COUNTED: &[KeySpec] = &[KeySpec { place: COUNTED, access: &["RO", "access"] }];
const STORES: &[KeySpec] =
    &[KeySpec::first(&["OW", "update"]), KeySpec { place: SECOND, access: &["RO", "access"] }];
const STORES_COUNTED: &[KeySpec] = &[
    KeySpec::first(&["OW", "update"]),
    KeySpec { place: Place::Counted { at: 2, step: 1 }, access: &["RO", "access"] },
];

const BASE: Command = Command { group: Group::SortedSet, ..Command::routed(Route::ByKey) };

pub const ROWS: &[Command] = &[
    Command {
        name: "zadd",
        arity: -4,
        flags: GROW_FAST,
        keys: UPDATES,
        since: "1.2.0",
        summary: "Adds one or more members to a sorted set, or updates their scores. Creates the \
            key if it doesn't exist.",
        complexity: "O(log(N)) for each item added, where N is the number of elements in the \
            sorted set.",
        syntax: "key [NX | XX] [GT | LT] [CH] [INCR] score member [score member ...]",
        run: add::zadd,
        ..BASE
    },
    Command {
        name: "zincrby",
        arity: 4,
        flags: GROW_FAST,
        keys: COUNTS,
        since: "1.2.0",
        summary: "Increments the score of a member in a sorted set.",
        complexity: "O(log(N)) where N is the number of elements in the sorted set.",
        syntax: "key increment member",
        run: add::zincrby,
        ..BASE
    },
    Command {
        name: "zrem",
        arity: -3,
        flags: WRITE_FAST,
        keys: REMOVES,
        since: "1.2.0",
        summary: "Removes one or more members from a sorted set. Deletes the sorted set if all \
            members were removed.",
        complexity: "O(M*log(N)) with N being the number of elements in the sorted set and M the \
            number of elements to be removed.",
        syntax: "key member [member ...]",
        run: remove::zrem,
        ..BASE
    },
    Command {
        name: "zcard",
        arity: 2,
        flags: READ_FAST,
        keys: LOOKS,
        since: "1.2.0",
        summary: "Returns the number of members in a sorted set.",
        syntax: "key",
        run: read::zcard,
        ..BASE
    },
    Command {
        name: "zscore",
        arity: 3,
        flags: READ_FAST,
        keys: READS,
        since: "1.2.0",
        summary: "Returns the score of a member in a sorted set.",
        syntax: "key member",
        run: read::zscore,
        ..BASE
    },
    Command {
        name: "zmscore",
        arity: -3,
        flags: READ_FAST,
        keys: READS,
        since: "6.2.0",
        summary: "Returns the score of one or more members in a sorted set.",
        complexity: "O(N) where N is the number of members being requested.",
        syntax: "key member [member ...]",
        run: read::zmscore,
        ..BASE
    },
    Command {
        name: "zrank",
        arity: -3,
        flags: READ_FAST,
        keys: READS,
        since: "2.0.0",
        summary: "Returns the index of a member in a sorted set ordered by ascending scores.",
        complexity: "O(log(N))",
        syntax: "key member [WITHSCORE]",
        run: |call| read::rank(call, |rank, _| rank),
        ..BASE
    },
    Command {
        name: "zrevrank",
        arity: -3,
        flags: READ_FAST,
        keys: READS,
        since: "2.0.0",
        summary: "Returns the index of a member in a sorted set ordered by descending scores.",
        complexity: "O(log(N))",
        syntax: "key member [WITHSCORE]",
        run: |call| read::rank(call, |rank, len| len - 1 - rank),
        ..BASE
    },
    Command {
        name: "zrandmember",
        arity: -2,
        flags: READ,
        keys: READS,
        since: "6.2.0",
        summary: "Returns one or more random members from a sorted set.",
        complexity: "O(N) where N is the number of elements returned",
        syntax: "key [count [WITHSCORES]]",
        tips: &["nondeterministic_output"],
        run: random::zrandmember,
        ..BASE
    },
    Command {
        name: "zscan",
        arity: -3,
        flags: READ,
        keys: READS,
        since: "2.8.0",
        summary: "Iterates over members and scores of a sorted set.",
        complexity: "O(1) for every call. O(N) for a complete iteration, including enough \
            command calls for the cursor to return back to 0. N is the number of elements inside \
            the collection.",
        syntax: "key cursor [MATCH pattern] [COUNT count] [NOSCORES]",
        tips: &["nondeterministic_output"],
        run: scan::zscan,
        ..BASE
    },
    Command {
        name: "zpopmin",
        arity: -2,
        flags: WRITE_FAST,
        keys: POPS,
        since: "5.0.0",
        summary: "Returns the lowest-scoring members from a sorted set after removing them. \
            Deletes the sorted set if the last member was popped.",
        complexity: "O(log(N)*M) with N being the number of elements in the sorted set, and M \
            being the number of elements popped.",
        syntax: "key [count]",
        run: |call| pop::pop_from_one(call, Edge::Min),
        ..BASE
    },
    Command {
        name: "zpopmax",
        arity: -2,
        flags: WRITE_FAST,
        keys: POPS,
        since: "5.0.0",
        summary: "Returns the highest-scoring members from a sorted set after removing them. \
            Deletes the sorted set if the last member was popped.",
        complexity: "O(log(N)*M) with N being the number of elements in the sorted set, and M \
            being the number of elements popped.",
        syntax: "key [count]",
        run: |call| pop::pop_from_one(call, Edge::Max),
        ..BASE
    },
    Command {
        name: "zmpop",
        arity: -4,
        flags: WRITE_MOVABLE,
        keys: POPS_COUNTED,
        since: "7.0.0",
        summary: "Returns the highest- or lowest-scoring members from one or more sorted sets \
            after removing them. Deletes the sorted set if the last member was popped.",
        complexity: "O(K) + O(M*log(N)) where K is the number of provided keys, N being the \
            number of elements in the sorted set, and M being the number of elements popped.",
        syntax: "numkeys key [key ...] <MIN | MAX> [COUNT count]",
        run: pop::zmpop,
        ..BASE
    },
    Command {
        name: "bzpopmin",
        arity: -3,
        flags: BLOCKING_POP,
        keys: POPS_ALL,
        since: "5.0.0",
        summary: "Removes and returns the member with the lowest score from one or more sorted sets. \
            Blocks until a member is available otherwise. Deletes the sorted set if the last element \
            was popped.",
        complexity: "O(log(N)) with N being the number of elements in the sorted set.",
        syntax: "key [key ...] timeout",
        run: |call| blocking::pop_one(call, Edge::Min),
        ..BASE
    },
    Command {
        name: "bzpopmax",
        arity: -3,
        flags: BLOCKING_POP,
        keys: POPS_ALL,
        since: "5.0.0",
        summary: "Removes and returns the member with the highest score from one or more sorted sets. \
            Blocks until a member available otherwise. Deletes the sorted set if the last element was \
            popped.",
        complexity: "O(log(N)) with N being the number of elements in the sorted set.",
        syntax: "key [key ...] timeout",
        run: |call| blocking::pop_one(call, Edge::Max),
        ..BASE
    },
    Command {
        name: "bzmpop",
        arity: -5,
        flags: WRITE_MOVABLE.or(Flags::BLOCKING),
        keys: POPS_COUNTED_SECOND,
        since: "7.0.0",
        summary: "Removes and returns a member by score from one or more sorted sets. Blocks until a \
            member is available otherwise. Deletes the sorted set if the last element was popped.",
        complexity: "O(K) + O(M*log(N)) where K is the number of provided keys, N being the number of \
            elements in the sorted set, and M being the number of elements popped.",
        syntax: "timeout numkeys key [key ...] <MIN | MAX> [COUNT count]",
        run: blocking::bzmpop,
        ..BASE
    },
    Command {
        name: "zunion",
        arity: -3,
        flags: READ_MOVABLE,
        keys: READS_COUNTED,
        since: "6.2.0",
        summary: "Returns the union of multiple sorted sets.",
        complexity: "O(N)+O(M*log(M)) with N being the sum of the sizes of the input sorted \
            sets, and M being the number of elements in the resulting sorted set.",
        syntax: "numkeys key [key ...] [WEIGHTS weight [weight ...]] [AGGREGATE <SUM | MIN | \
            MAX | COUNT>] [WITHSCORES]",
        run: |call| algebra::show(call, "zunion", algebra::union),
        ..BASE
    },
    Command {
        name: "zinter",
        arity: -3,
        flags: READ_MOVABLE,
        keys: READS_COUNTED,
        since: "6.2.0",
        summary: "Returns the intersect of multiple sorted sets.",
        complexity: "O(N*K)+O(M*log(M)) worst case with N being the smallest input sorted set, K \
            being the number of input sorted sets and M being the number of elements in the \
            resulting sorted set.",
        syntax: "numkeys key [key ...] [WEIGHTS weight [weight ...]] [AGGREGATE <SUM | MIN | \
            MAX | COUNT>] [WITHSCORES]",
        run: |call| algebra::show(call, "zinter", algebra::intersection),
        ..BASE
    },
    Command {
        name: "zdiff",
        arity: -3,
        flags: READ_MOVABLE,
        keys: READS_COUNTED,
        since: "6.2.0",
        summary: "Returns the difference between multiple sorted sets.",
        complexity: "O(L + (N-K)log(N)) worst case where L is the total number of elements in \
            all the sets, N is the size of the first set, and K is the size of the result set.",
        syntax: "numkeys key [key ...] [WITHSCORES]",
        run: |call| algebra::show(call, "zdiff", algebra::difference),
        ..BASE
    },
    Command {
        name: "zintercard",
        arity: -3,
        flags: READ_MOVABLE,
        keys: READS_COUNTED,
        since: "7.0.0",
        summary: "Returns the number of members of the intersect of multiple sorted sets.",
        complexity: "O(N*K) worst case with N being the smallest input sorted set, K being the \
            number of input sorted sets.",
        syntax: "numkeys key [key ...] [LIMIT limit]",
        run: algebra::zintercard,
        ..BASE
    },
    Command {
        name: "zunionstore",
        arity: -4,
        flags: GROW_MOVABLE,
        keys: STORES_COUNTED,
        since: "2.0.0",
        summary: "Stores the union of multiple sorted sets in a key.",
        complexity: "O(N)+O(M log(M)) with N being the sum of the sizes of the input sorted \
            sets, and M being the number of elements in the resulting sorted set.",
        syntax: "destination numkeys key [key ...] [WEIGHTS weight [weight ...]] [AGGREGATE <SUM \
            | MIN | MAX | COUNT>]",
        run: |call| algebra::store(call, "zunionstore", algebra::union),
        ..BASE
    },
    Command {
        name: "zinterstore",
        arity: -4,
        flags: GROW_MOVABLE,
        keys: STORES_COUNTED,
        since: "2.0.0",
        summary: "Stores the intersect of multiple sorted sets in a key.",
        complexity: "O(N*K)+O(M*log(M)) worst case with N being the smallest input sorted set, K \
            being the number of input sorted sets and M being the number of elements in the \
            resulting sorted set.",
        syntax: "destination numkeys key [key ...] [WEIGHTS weight [weight ...]] [AGGREGATE <SUM \
            | MIN | MAX | COUNT>]",
        run: |call| algebra::store(call, "zinterstore", algebra::intersection),
        ..BASE
    },
    Command {
        name: "zdiffstore",
        arity: -4,
        flags: GROW_MOVABLE,
        keys: STORES_COUNTED,
        since: "6.2.0",
        summary: "Stores the difference of multiple sorted sets in a key.",
        complexity: "O(L + (N-K)log(N)) worst case where L is the total number of elements in \
            all the sets, N is the size of the first set, and K is the size of the result set.",
        syntax: "destination numkeys key [key ...]",
        run: |call| algebra::store(call, "zdiffstore", algebra::difference),
        ..BASE
    },
];
