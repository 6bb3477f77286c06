//! Stream commands.

mod add;
mod claim;
mod consume;
mod delete;
mod give_back;
mod group;
mod ids;
mod info;
mod nodes;
mod pending;
mod read;
mod reply;
mod set_id;
mod tokens;
mod trim;
mod xread;

pub(crate) use xread::has_new_entries;
pub(crate) use xread::serve;

use super::Call;
use super::table::common::{GROW, GROW_FAST, LOOKS, READS, REMOVES, SECOND, UPDATES, WRITE_FAST};
use super::table::{Command, CommandGroup, Flags, KeyPositions, KeySpec, Route, help};
use crate::table::class::ClassRule;
use headcount_store::{EventClasses, KeyRef};

const READ: Flags = Flags::READONLY;
const WAIT: Flags = Flags::BLOCKING.or(Flags::MOVABLEKEYS);

const DELETES_ACKNOWLEDGED: &[KeySpec] = &[KeySpec::first(&["RW", "update", "delete"])];
const READS_SECOND: &[KeySpec] = &[KeySpec { place: SECOND, access: &["RO", "access"] }];
const UPDATES_SECOND: &[KeySpec] = &[KeySpec { place: SECOND, access: &["RW", "update"] }];
const INSERTS_SECOND: &[KeySpec] = &[KeySpec { place: SECOND, access: &["RW", "insert"] }];
const DELETES_SECOND: &[KeySpec] = &[KeySpec { place: SECOND, access: &["RW", "delete"] }];

const BASE: Command = Command { group: CommandGroup::Stream, ..Command::routed(Route::ByKey) };
const HELP: Command = Command { since: "5.0.0", group: CommandGroup::Stream, ..help::HELP };

const RANDOM: &[&str] = &["nondeterministic_output"];

/// Publishes an event of a stream.
fn notify(call: &mut Call<'_, '_>, event: &'static str, key: KeyRef<'_>) {
    call.keys.notify(EventClasses::STREAM, event, key);
}

pub(crate) const ROWS: &[Command] = &[
    Command {
        name: "xadd",
        arity: -5,
        flags: GROW_FAST,
        keys: UPDATES,
        since: "5.0.0",
        summary: "Adds an entry at the end of a stream, optionally trims the stream, and replies \
                  with the entry's ID.",
        complexity: "O(1), plus O(N) for N trimmed entries",
        syntax: "key [NOMKSTREAM] [KEEPREF | DELREF | ACKED] [IDMPAUTO pid | IDMP pid iid] [<MAXLEN \
            | MINID> [= | ~] threshold [LIMIT count]] <* | id> field value [field value ...]",
        tips: RANDOM,
        run: add::xadd,
        ..BASE
    },
    Command {
        name: "xlen",
        arity: 2,
        flags: READ.or(Flags::FAST),
        keys: LOOKS,
        since: "5.0.0",
        summary: "Counts the entries of a stream.",
        syntax: "key",
        run: read::xlen,
        ..BASE
    },
    Command {
        name: "xrange",
        arity: -4,
        flags: READ,
        keys: READS,
        since: "5.0.0",
        summary: "Reads the stream entries between two IDs, oldest first.",
        complexity: "O(N) for N entries in the reply",
        syntax: "key start end [COUNT count]",
        run: |call| read::range(call, false),
        ..BASE
    },
    Command {
        name: "xrevrange",
        arity: -4,
        flags: READ,
        keys: READS,
        since: "5.0.0",
        summary: "Reads the stream entries between two IDs, newest first.",
        complexity: "O(N) for N entries in the reply",
        syntax: "key end start [COUNT count]",
        run: |call| read::range(call, true),
        ..BASE
    },
    Command {
        name: "xread",
        class: ClassRule::DECISION,
        arity: -4,
        flags: READ.or(WAIT),
        keys: &[KeySpec { place: KeyPositions::Streams { first: 1 }, access: &["RO", "access"] }],
        since: "5.0.0",
        summary: "Reads the entries after an ID from each of several streams, and can wait for new \
                  ones.",
        complexity: "O(N) for N entries in the reply",
        syntax: "[COUNT count] [BLOCK milliseconds] STREAMS key [key ...] id [id ...]",
        run: |call| xread::xread(call, false),
        ..BASE
    },
    Command {
        name: "xreadgroup",
        arity: -7,
        flags: Flags::WRITE.or(WAIT),
        keys: &[KeySpec { place: KeyPositions::Streams { first: 4 }, access: &["RO", "access"] }],
        since: "5.0.0",
        summary: "Delivers a group's next entries to a consumer, or repeats its pending ones, and \
                  can wait for new ones.",
        complexity: "O(M) for M entries in the reply. Each waiting client adds O(1) to XADD",
        syntax: "GROUP group consumer [COUNT count] [BLOCK milliseconds] [CLAIM min-idle-time] \
            [NOACK] STREAMS key [key ...] id [id ...]",
        run: |call| xread::xread(call, true),
        ..BASE
    },
    Command {
        name: "xdel",
        class: ClassRule::UPDATE,
        arity: -3,
        flags: WRITE_FAST,
        keys: REMOVES,
        since: "5.0.0",
        summary: "Removes stream entries by ID, and replies with how many existed.",
        complexity: "O(1) per given ID",
        syntax: "key id [id ...]",
        run: delete::xdel,
        ..BASE
    },
    Command {
        name: "xdelex",
        arity: -5,
        flags: WRITE_FAST,
        keys: REMOVES,
        since: "8.2.0",
        summary: "Removes stream entries by ID, with a choice of what happens to those that groups \
                  still need.",
        complexity: "O(1) per given ID",
        syntax: "key [KEEPREF | DELREF | ACKED] IDS numids id [id ...]",
        run: delete::xdelex,
        ..BASE
    },
    Command {
        name: "xackdel",
        arity: -6,
        flags: WRITE_FAST,
        keys: DELETES_ACKNOWLEDGED,
        since: "8.2.0",
        summary: "Combines XACK and XDELEX in one step.",
        complexity: "O(1) per given ID",
        syntax: "key group [KEEPREF | DELREF | ACKED] IDS numids id [id ...]",
        run: delete::xackdel,
        ..BASE
    },
    Command {
        name: "xtrim",
        class: ClassRule::UPDATE,
        arity: -4,
        flags: Flags::WRITE,
        keys: REMOVES,
        since: "5.0.0",
        summary: "Drops the oldest entries of a stream, down to a length or up to an ID.",
        complexity: "O(N) for N trimmed entries",
        syntax: "key <MAXLEN | MINID> [= | ~] threshold [LIMIT count] [KEEPREF | DELREF | ACKED]",
        tips: RANDOM,
        run: trim::xtrim,
        ..BASE
    },
    Command {
        name: "xsetid",
        arity: -3,
        flags: GROW_FAST,
        keys: UPDATES,
        since: "5.0.0",
        summary: "Overwrites a stream's last ID and its counts of added and deleted entries.",
        syntax: "key last-id [ENTRIESADDED entries-added] [MAXDELETEDID max-deleted-id]",
        run: set_id::xsetid,
        ..BASE
    },
    Command {
        name: "xcfgset",
        arity: -2,
        flags: WRITE_FAST,
        keys: UPDATES,
        since: "8.6.0",
        summary: "Chooses how long a stream keeps idempotency tokens, and how many.",
        syntax: "key [IDMP-DURATION idmp-duration] [IDMP-MAXSIZE idmp-maxsize]",
        run: tokens::xcfgset,
        ..BASE
    },
    Command {
        name: "xidmprecord",
        arity: 5,
        flags: GROW_FAST,
        keys: UPDATES,
        since: "8.6.2",
        summary: "Attaches an idempotency token to a stream entry, as Redis's append-only files \
                  do.",
        syntax: "key pid iid stream-id",
        run: tokens::xidmprecord,
        ..BASE
    },
    Command {
        name: "xnack",
        arity: -7,
        flags: WRITE_FAST,
        keys: UPDATES,
        since: "8.8.0",
        summary: "Gives pending entries back to their group, so that another consumer can take \
                  them.",
        complexity: "O(1) per given ID",
        syntax: "key group <SILENT | FAIL | FATAL> IDS numids id [id ...] [RETRYCOUNT count] \
            [FORCE]",
        run: give_back::xnack,
        ..BASE
    },
    Command {
        name: "xack",
        arity: -4,
        flags: WRITE_FAST,
        keys: UPDATES,
        since: "5.0.0",
        summary: "Marks a group's pending entries as processed, and replies with how many were \
                  pending.",
        complexity: "O(1) per given ID",
        syntax: "key group id [id ...]",
        run: pending::xack,
        ..BASE
    },
    Command {
        name: "xpending",
        arity: -3,
        flags: READ,
        keys: READS,
        since: "5.0.0",
        summary: "Summarises or lists the entries that a group has delivered and that are not yet \
                  acknowledged.",
        complexity: "O(N) for N entries in the reply, or for N examined entries with IDLE; the \
                     summary takes O(N) for N consumers",
        syntax: "key group [[IDLE min-idle-time] start end count [consumer]]",
        tips: RANDOM,
        run: pending::xpending,
        ..BASE
    },
    Command {
        name: "xclaim",
        arity: -6,
        flags: WRITE_FAST,
        keys: UPDATES,
        since: "5.0.0",
        summary: "Assigns the given pending entries to a consumer, if they have been idle long \
                  enough.",
        complexity: "O(log N) for N pending entries in the group",
        syntax: "key group consumer min-idle-time id [id ...] [IDLE ms] [TIME \
            unix-time-milliseconds] [RETRYCOUNT count] [FORCE] [JUSTID] [LASTID lastid]",
        tips: RANDOM,
        run: claim::xclaim,
        ..BASE
    },
    Command {
        name: "xautoclaim",
        arity: -6,
        flags: WRITE_FAST,
        keys: REMOVES,
        since: "6.2.0",
        summary: "Searches a group's pending entries for idle ones, and assigns them to a \
                  consumer.",
        complexity: "Grows with COUNT",
        syntax: "key group consumer min-idle-time start [COUNT count] [JUSTID]",
        tips: RANDOM,
        run: claim::xautoclaim,
        ..BASE
    },
    Command {
        name: "xgroup",
        arity: -2,
        since: "5.0.0",
        summary: "Commands that manage consumer groups and their consumers.",
        complexity: "See each subcommand",
        subcommands: &[CREATE, CREATE_CONSUMER, DELETE_CONSUMER, DESTROY, HELP, SET_ID],
        ..BASE
    },
    Command {
        name: "xinfo",
        arity: -2,
        since: "5.0.0",
        summary: "Commands that report on streams, groups and consumers.",
        complexity: "See each subcommand",
        subcommands: &[CONSUMERS, GROUPS, HELP, STREAM],
        ..BASE
    },
];

const CREATE: Command = Command {
    name: "create",
    arity: -5,
    flags: GROW,
    keys: INSERTS_SECOND,
    since: "5.0.0",
    summary: "Adds a group to a stream, which delivers the entries after an ID.",
    syntax: "key group <id | $> [MKSTREAM] [ENTRIESREAD entries-read]",
    run: group::create,
    ..BASE
};

const CREATE_CONSUMER: Command = Command {
    name: "createconsumer",
    arity: 5,
    flags: GROW,
    keys: INSERTS_SECOND,
    since: "6.2.0",
    summary: "Adds a consumer to a group.",
    syntax: "key group consumer",
    run: group::create_consumer,
    ..BASE
};

const DELETE_CONSUMER: Command = Command {
    name: "delconsumer",
    arity: 5,
    flags: Flags::WRITE,
    keys: DELETES_SECOND,
    since: "5.0.0",
    summary: "Removes a consumer with its pending entries.",
    syntax: "key group consumer",
    run: group::delete_consumer,
    ..BASE
};

const DESTROY: Command = Command {
    name: "destroy",
    arity: 4,
    flags: Flags::WRITE,
    keys: DELETES_SECOND,
    since: "5.0.0",
    summary: "Removes a group with its consumers and pending entries.",
    complexity: "O(N) for N pending entries in the group",
    syntax: "key group",
    run: group::destroy,
    ..BASE
};

const SET_ID: Command = Command {
    name: "setid",
    arity: -5,
    flags: Flags::WRITE,
    keys: UPDATES_SECOND,
    since: "5.0.0",
    summary: "Chooses the ID after which a group continues to deliver.",
    syntax: "key group <id | $> [ENTRIESREAD entries-read]",
    run: group::set_id,
    ..BASE
};

const STREAM: Command = Command {
    name: "stream",
    arity: -3,
    flags: READ,
    keys: READS_SECOND,
    since: "5.0.0",
    summary: "Shows a stream's length, IDs and ends, or with FULL its entries and groups.",
    syntax: "key [FULL [COUNT count]]",
    run: info::stream,
    ..BASE
};

const GROUPS: Command = Command {
    name: "groups",
    arity: 3,
    flags: READ,
    keys: READS_SECOND,
    since: "5.0.0",
    summary: "Shows each group of a stream with its position and lag.",
    syntax: "key",
    run: info::groups,
    ..BASE
};

const CONSUMERS: Command = Command {
    name: "consumers",
    arity: 4,
    flags: READ,
    keys: READS_SECOND,
    since: "5.0.0",
    summary: "Shows each consumer of a group with its pending count and idle time.",
    syntax: "key group",
    tips: RANDOM,
    run: info::consumers,
    ..BASE
};
