//! Commands on ranges of sorted sets: by rank, by score or by name.

mod bounds;
mod count;
mod options;
mod remove;
mod show;
mod store;

use super::{BASE, GROW, READ, READ_FAST, READS, REMOVES, STORES};
use crate::table::{Command, Flags};
use bounds::By;
use options::Preset;

const WRITE: Flags = Flags::WRITE;

pub const ROWS: &[Command] = &[
    Command {
        name: "zrange",
        arity: -4,
        flags: READ,
        keys: READS,
        since: "1.2.0",
        summary: "Returns members in a sorted set within a range of indexes.",
        complexity: "O(log(N)+M) with N being the number of elements in the sorted set and M the \
            number of elements returned.",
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
        summary: "Returns members in a sorted set within a range of indexes in reverse order.",
        complexity: "O(log(N)+M) with N being the number of elements in the sorted set and M the \
            number of elements returned.",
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
        summary: "Returns members in a sorted set within a range of scores.",
        complexity: "O(log(N)+M) with N being the number of elements in the sorted set and M the \
            number of elements being returned. If M is constant (e.g. always asking for the \
            first 10 elements with LIMIT), you can consider it O(log(N)).",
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
        summary: "Returns members in a sorted set within a range of scores in reverse order.",
        complexity: "O(log(N)+M) with N being the number of elements in the sorted set and M the \
            number of elements being returned. If M is constant (e.g. always asking for the \
            first 10 elements with LIMIT), you can consider it O(log(N)).",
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
        summary: "Returns members in a sorted set within a lexicographical range.",
        complexity: "O(log(N)+M) with N being the number of elements in the sorted set and M the \
            number of elements being returned. If M is constant (e.g. always asking for the \
            first 10 elements with LIMIT), you can consider it O(log(N)).",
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
        summary: "Returns members in a sorted set within a lexicographical range in reverse order.",
        complexity: "O(log(N)+M) with N being the number of elements in the sorted set and M the \
            number of elements being returned. If M is constant (e.g. always asking for the \
            first 10 elements with LIMIT), you can consider it O(log(N)).",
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
        summary: "Stores a range of members from sorted set in a key.",
        complexity: "O(log(N)+M) with N being the number of elements in the sorted set and M the \
            number of elements stored into the destination key.",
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
        summary: "Returns the count of members in a sorted set that have scores within a range.",
        complexity: "O(log(N)) with N being the number of elements in the sorted set.",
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
        summary: "Returns the number of members in a sorted set within a lexicographical range.",
        complexity: "O(log(N)) with N being the number of elements in the sorted set.",
        syntax: "key min max",
        run: |call| count::count(call, By::Name),
        ..BASE
    },
    Command {
        name: "zremrangebyscore",
        arity: 4,
        flags: WRITE,
        keys: REMOVES,
        since: "1.2.0",
        summary: "Removes members in a sorted set within a range of scores. Deletes the sorted \
            set if all members were removed.",
        complexity: "O(log(N)+M) with N being the number of elements in the sorted set and M the \
            number of elements removed by the operation.",
        syntax: "key min max",
        run: |call| remove::remove(call, By::Score, "zremrangebyscore"),
        ..BASE
    },
    Command {
        name: "zremrangebyrank",
        arity: 4,
        flags: WRITE,
        keys: REMOVES,
        since: "2.0.0",
        summary: "Removes members in a sorted set within a range of indexes. Deletes the sorted \
            set if all members were removed.",
        complexity: "O(log(N)+M) with N being the number of elements in the sorted set and M the \
            number of elements removed by the operation.",
        syntax: "key start stop",
        run: |call| remove::remove(call, By::Rank, "zremrangebyrank"),
        ..BASE
    },
    Command {
        name: "zremrangebylex",
        arity: 4,
        flags: WRITE,
        keys: REMOVES,
        since: "2.8.9",
        summary: "Removes members in a sorted set within a lexicographical range. Deletes the \
            sorted set if all members were removed.",
        complexity: "O(log(N)+M) with N being the number of elements in the sorted set and M the \
            number of elements removed by the operation.",
        syntax: "key min max",
        run: |call| remove::remove(call, By::Name, "zremrangebylex"),
        ..BASE
    },
];
