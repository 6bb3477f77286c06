//! Commands on ranges of sorted sets: by rank, by score or by name.

mod bounds;
mod count;
mod options;
mod remove;
mod show;
mod store;

use super::{BASE, GROW, READ, READ_FAST, READS, REMOVES, STORES};
use crate::table::class::ClassRule;
use crate::table::{Command, Flags};
use bounds::By;
use options::Preset;

const WRITE: Flags = Flags::WRITE;

pub(crate) const ROWS: &[Command] = &[
    Command {
        name: "zrange",
        arity: -4,
        flags: READ,
        keys: READS,
        since: "1.2.0",
        summary: "Reads the part of a sorted set between two ranks, scores or names.",
        complexity: "O(log(N)+M) to read M of N members",
        syntax: "key start stop [BYSCORE | BYLEX] [REV] [LIMIT offset count] [WITHSCORES]",
        run: |call| show::show(call, Preset::default()),
        ..BASE
    },
    Command {
        name: "zrevrange",
        arity: -4,
        flags: READ,
        keys: READS,
        since: "1.2.0",
        summary: "Reads the part of a sorted set between two ranks, from high to low.",
        complexity: "O(log(N)+M) to read M of N members",
        syntax: "key start stop [WITHSCORES]",
        run: |call| show::show(call, Preset::named(By::Rank, true)),
        ..BASE
    },
    Command {
        name: "zrangebyscore",
        arity: -4,
        flags: READ,
        keys: READS,
        since: "1.0.5",
        summary: "Reads the part of a sorted set between two scores.",
        complexity: "O(log(N)+M) to read M of N members",
        syntax: "key min max [WITHSCORES] [LIMIT offset count]",
        run: |call| show::show(call, Preset::named(By::Score, false)),
        ..BASE
    },
    Command {
        name: "zrevrangebyscore",
        arity: -4,
        flags: READ,
        keys: READS,
        since: "2.2.0",
        summary: "Reads the part of a sorted set between two scores, from high to low.",
        complexity: "O(log(N)+M) to read M of N members",
        syntax: "key max min [WITHSCORES] [LIMIT offset count]",
        run: |call| show::show(call, Preset::named(By::Score, true)),
        ..BASE
    },
    Command {
        name: "zrangebylex",
        arity: -4,
        flags: READ,
        keys: READS,
        since: "2.8.9",
        summary: "Reads the part of a sorted set between two names, if all scores are equal.",
        complexity: "O(log(N)+M) to read M of N members",
        syntax: "key min max [LIMIT offset count]",
        run: |call| show::show(call, Preset::named(By::Name, false)),
        ..BASE
    },
    Command {
        name: "zrevrangebylex",
        arity: -4,
        flags: READ,
        keys: READS,
        since: "2.8.9",
        summary: "Reads the part of a sorted set between two names, from high to low, if all \
                  scores are equal.",
        complexity: "O(log(N)+M) to read M of N members",
        syntax: "key max min [LIMIT offset count]",
        run: |call| show::show(call, Preset::named(By::Name, true)),
        ..BASE
    },
    Command {
        name: "zrangestore",
        arity: -5,
        flags: GROW,
        keys: STORES,
        since: "6.2.0",
        summary: "Writes the result of ZRANGE to a key.",
        complexity: "O(log(N)+M) to store M of N members",
        syntax: "dst src min max [BYSCORE | BYLEX] [REV] [LIMIT offset count]",
        run: store::zrangestore,
        ..BASE
    },
    Command {
        name: "zcount",
        arity: 4,
        flags: READ_FAST,
        keys: READS,
        since: "2.0.0",
        summary: "Counts the members between two scores.",
        complexity: "O(log(N)) for N members in the sorted set",
        syntax: "key min max",
        run: |call| count::count(call, By::Score),
        ..BASE
    },
    Command {
        name: "zlexcount",
        arity: 4,
        flags: READ_FAST,
        keys: READS,
        since: "2.8.9",
        summary: "Counts the members between two names, if all scores are equal.",
        complexity: "O(log(N)) for N members in the sorted set",
        syntax: "key min max",
        run: |call| count::count(call, By::Name),
        ..BASE
    },
    Command {
        name: "zremrangebyscore",
        class: ClassRule::UPDATE,
        arity: 4,
        flags: WRITE,
        keys: REMOVES,
        since: "1.2.0",
        summary: "Removes the members between two scores. The key disappears with its last member.",
        complexity: "O(log(N)+M) to remove M of N members",
        syntax: "key min max",
        run: |call| remove::remove(call, By::Score, "zremrangebyscore"),
        ..BASE
    },
    Command {
        name: "zremrangebyrank",
        class: ClassRule::UPDATE,
        arity: 4,
        flags: WRITE,
        keys: REMOVES,
        since: "2.0.0",
        summary: "Removes the members between two ranks. The key disappears with its last member.",
        complexity: "O(log(N)+M) to remove M of N members",
        syntax: "key start stop",
        run: |call| remove::remove(call, By::Rank, "zremrangebyrank"),
        ..BASE
    },
    Command {
        name: "zremrangebylex",
        class: ClassRule::UPDATE,
        arity: 4,
        flags: WRITE,
        keys: REMOVES,
        since: "2.8.9",
        summary: "Removes the members between two names, if all scores are equal. The key \
                  disappears with its last member.",
        complexity: "O(log(N)+M) to remove M of N members",
        syntax: "key min max",
        run: |call| remove::remove(call, By::Name, "zremrangebylex"),
        ..BASE
    },
];
