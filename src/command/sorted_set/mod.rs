//! Sorted set commands.

mod add;
mod algebra;
mod blocking;
mod events;
pub(crate) mod geo;
pub(crate) mod pop;
mod random;
pub(crate) mod range;
mod read;
mod remove;
mod reply;
mod scan;

use super::shared::stored_deadlines::KeptBy;
use super::table::common::{
    GROW, GROW_FAST, LOOKS, POPS, POPS_ALL, POPS_COUNTED, POPS_COUNTED_SECOND, READS,
    READS_AND_UPDATES, REMOVES, SECOND, UPDATES, WRITE_FAST,
};
use super::table::{Command, CommandGroup, Flags, KeyPositions, KeySpec, Route};
use crate::table::class::ClassRule;
use headcount_store::ScoreEnd;

const READ: Flags = Flags::READONLY;
const READ_FAST: Flags = READ.or(Flags::FAST);
const READ_MOVABLE: Flags = READ.or(Flags::MOVABLEKEYS);
const WRITE_MOVABLE: Flags = Flags::WRITE.or(Flags::MOVABLEKEYS);
const GROW_MOVABLE: Flags = GROW.or(Flags::MOVABLEKEYS);

const BLOCKING_POP: Flags = WRITE_FAST.or(Flags::BLOCKING);

const COUNTED: KeyPositions = KeyPositions::Counted { at: 1, step: 1 };

const READS_COUNTED: &[KeySpec] = &[KeySpec { place: COUNTED, access: &["RO", "access"] }];
const STORES: &[KeySpec] =
    &[KeySpec::first(&["OW", "update"]), KeySpec { place: SECOND, access: &["RO", "access"] }];
const STORES_COUNTED: &[KeySpec] = &[
    KeySpec::first(&["OW", "update"]),
    KeySpec { place: KeyPositions::Counted { at: 2, step: 1 }, access: &["RO", "access"] },
];

const BASE: Command = Command { group: CommandGroup::SortedSet, ..Command::routed(Route::ByKey) };

pub(crate) const ROWS: &[Command] = &[
    Command {
        name: "zadd",
        class: ClassRule::UPDATE.unless(|it, _| add::class_by_options(it)),
        arity: -4,
        flags: GROW_FAST,
        keys: UPDATES,
        since: "1.2.0",
        summary: "Gives members of a sorted set their scores, and inserts those that are new.",
        complexity: "O(log(N)) per given member, for N members in the sorted set",
        syntax: "key [NX | XX] [GT | LT] [CH] [INCR] score member [score member ...]",
        run: add::zadd,
        ..BASE
    },
    Command {
        name: "zincrby",
        class: ClassRule::COUNT,
        arity: 4,
        flags: GROW_FAST,
        keys: READS_AND_UPDATES,
        since: "1.2.0",
        summary: "Adds a number to a member's score. A missing member counts as 0.",
        complexity: "O(log(N)) for N members in the sorted set",
        syntax: "key increment member",
        run: add::zincrby,
        ..BASE
    },
    Command {
        name: "zrem",
        class: ClassRule::UPDATE,
        arity: -3,
        flags: WRITE_FAST,
        keys: REMOVES,
        since: "1.2.0",
        summary: "Takes the given members out of a sorted set. The key disappears with its last \
                  member.",
        complexity: "O(M*log(N)) to remove M of N members",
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
        summary: "Counts the members of a sorted set.",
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
        summary: "Reads one member's score.",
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
        summary: "Reads the scores of several members.",
        complexity: "O(N) for N given members",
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
        summary: "Replies with a member's rank, where the lowest score has rank 0.",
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
        summary: "Replies with a member's rank, where the highest score has rank 0.",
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
        summary: "Picks members of a sorted set at random.",
        complexity: "O(N) for N elements in the reply",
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
        summary: "Reads a sorted set in pages, by a cursor.",
        complexity: "O(1) per page, O(N) for all N elements",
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
        summary: "Takes members from the low end of a sorted set. The key disappears with its last \
                  member.",
        complexity: "O(M*log(N)) to take M of N members",
        syntax: "key [count]",
        run: |call| pop::pop_from_one(call, ScoreEnd::Min),
        ..BASE
    },
    Command {
        name: "zpopmax",
        arity: -2,
        flags: WRITE_FAST,
        keys: POPS,
        since: "5.0.0",
        summary: "Takes members from the high end of a sorted set. The key disappears with its \
                  last member.",
        complexity: "O(M*log(N)) to take M of N members",
        syntax: "key [count]",
        run: |call| pop::pop_from_one(call, ScoreEnd::Max),
        ..BASE
    },
    Command {
        name: "zmpop",
        arity: -4,
        flags: WRITE_MOVABLE,
        keys: POPS_COUNTED,
        since: "7.0.0",
        summary: "Takes members from either end of the first of several sorted sets that has any.",
        complexity: "O(K+M*log(N)) for K given keys, to take M of N members",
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
        summary: "Takes the lowest member of the first of several sorted sets that has one, and \
                  waits if all are empty.",
        complexity: "O(log(N)) for N members in the sorted set",
        syntax: "key [key ...] timeout",
        run: |call| blocking::pop_one(call, ScoreEnd::Min),
        ..BASE
    },
    Command {
        name: "bzpopmax",
        arity: -3,
        flags: BLOCKING_POP,
        keys: POPS_ALL,
        since: "5.0.0",
        summary: "Takes the highest member of the first of several sorted sets that has one, and \
                  waits if all are empty.",
        complexity: "O(log(N)) for N members in the sorted set",
        syntax: "key [key ...] timeout",
        run: |call| blocking::pop_one(call, ScoreEnd::Max),
        ..BASE
    },
    Command {
        name: "bzmpop",
        arity: -5,
        flags: WRITE_MOVABLE.or(Flags::BLOCKING),
        keys: POPS_COUNTED_SECOND,
        since: "7.0.0",
        summary: "ZMPOP that waits while all of the sorted sets are empty.",
        complexity: "O(K+M*log(N)) for K given keys, to take M of N members",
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
        summary: "Lists the members that any of the given sorted sets has, with their scores \
                  combined.",
        complexity: "O(N+M*log(M)) for N members in all inputs together and M in the result",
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
        summary: "Lists the members that all of the given sorted sets have, with their scores \
                  combined.",
        complexity: "At most O(N*K+M*log(M)) for K inputs, of which the smallest has N members, \
                     and M members in the result",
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
        summary: "Lists the members of the first sorted set that none of the others has.",
        complexity: "At most O(L+(N-K)*log(N)) for L members in all inputs together, N in the \
                     first and K in the result",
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
        summary: "Counts the members that all of the given sorted sets have, up to an optional \
                  limit.",
        complexity: "At most O(N*K) for K inputs, of which the smallest has N members",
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
        summary: "Writes the result of ZUNION to a key.",
        complexity: "O(N+M*log(M)) for N members in all inputs together and M in the result",
        syntax: "destination numkeys key [key ...] [WEIGHTS weight [weight ...]] [AGGREGATE <SUM \
            | MIN | MAX | COUNT>]",
        run: |call| algebra::store(call, "zunionstore", KeptBy::Any, algebra::union),
        ..BASE
    },
    Command {
        name: "zinterstore",
        arity: -4,
        flags: GROW_MOVABLE,
        keys: STORES_COUNTED,
        since: "2.0.0",
        summary: "Writes the result of ZINTER to a key.",
        complexity: "At most O(N*K+M*log(M)) for K inputs, of which the smallest has N members, \
                     and M members in the result",
        syntax: "destination numkeys key [key ...] [WEIGHTS weight [weight ...]] [AGGREGATE <SUM \
            | MIN | MAX | COUNT>]",
        run: |call| algebra::store(call, "zinterstore", KeptBy::All, algebra::intersection),
        ..BASE
    },
    Command {
        name: "zdiffstore",
        arity: -4,
        flags: GROW_MOVABLE,
        keys: STORES_COUNTED,
        since: "6.2.0",
        summary: "Writes the result of ZDIFF to a key.",
        complexity: "At most O(L+(N-K)*log(N)) for L members in all inputs together, N in the \
                     first and K in the result",
        syntax: "destination numkeys key [key ...]",
        run: |call| algebra::store(call, "zdiffstore", KeptBy::First, algebra::difference),
        ..BASE
    },
];
