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

pub use xread::{has_news, serve};

use super::table::{Command, Flags, Group, KeySpec, Place, Route, help};
use super::{Call, CommandError};
use crate::shared::known_types;
use headcount_store::{EventClasses, KeyRef, Kind};

const READ: Flags = Flags::READONLY;
const WRITE_FAST: Flags = Flags::WRITE.or(Flags::FAST);
const GROW: Flags = Flags::WRITE.or(Flags::DENYOOM);
const GROW_FAST: Flags = GROW.or(Flags::FAST);
const WAIT: Flags = Flags::BLOCKING.or(Flags::MOVABLEKEYS);

const SECOND: Place = Place::Range { first: 2, last: 2, step: 1 };

/// Key access of XLEN, which returns none of the content.
const LOOKS: &[KeySpec] = &[KeySpec::first(&["RO"])];
const READS: &[KeySpec] = &[KeySpec::first(&["RO", "access"])];
const UPDATES: &[KeySpec] = &[KeySpec::first(&["RW", "update"])];
const DELETES: &[KeySpec] = &[KeySpec::first(&["RW", "delete"])];
const DELETES_ACKNOWLEDGED: &[KeySpec] = &[KeySpec::first(&["RW", "update", "delete"])];
const READS_SECOND: &[KeySpec] = &[KeySpec { place: SECOND, access: &["RO", "access"] }];
const UPDATES_SECOND: &[KeySpec] = &[KeySpec { place: SECOND, access: &["RW", "update"] }];
const INSERTS_SECOND: &[KeySpec] = &[KeySpec { place: SECOND, access: &["RW", "insert"] }];
const DELETES_SECOND: &[KeySpec] = &[KeySpec { place: SECOND, access: &["RW", "delete"] }];

const BASE: Command = Command { group: Group::Stream, ..Command::routed(Route::ByKey) };
const HELP: Command = Command { since: "5.0.0", group: Group::Stream, ..help::HELP };

const RANDOM: &[&str] = &["nondeterministic_output"];

fn check_type(call: &Call<'_, '_>) -> Result<(), CommandError> {
    known_types::check_type(call.node, Kind::Stream)
}

/// Publishes an event of a stream.
fn notify(call: &mut Call<'_, '_>, event: &'static str, key: KeyRef<'_>) {
    call.keys.notify(EventClasses::STREAM, event, key);
}

pub const ROWS: &[Command] = &[
    Command {
        name: "xadd",
        arity: -5,
        flags: GROW_FAST,
        keys: UPDATES,
        since: "5.0.0",
        summary: "Appends a new message to a stream. Creates the key if it doesn't exist.",
        complexity: "O(1) when adding a new entry, O(N) when trimming where N being the number of \
            entries evicted.",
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
        summary: "Return the number of messages in a stream.",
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
        summary: "Returns the messages from a stream within a range of IDs.",
        complexity: "O(N) with N being the number of elements being returned. If N is constant \
            (e.g. always asking for the first 10 elements with COUNT), you can consider it O(1).",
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
        summary: "Returns the messages from a stream within a range of IDs in reverse order.",
        complexity: "O(N) with N being the number of elements returned. If N is constant (e.g. \
            always asking for the first 10 elements with COUNT), you can consider it O(1).",
        syntax: "key end start [COUNT count]",
        run: |call| read::range(call, true),
        ..BASE
    },
    Command {
        name: "xread",
        arity: -4,
        flags: READ.or(WAIT),
        keys: &[KeySpec { place: Place::Streams { first: 1 }, access: &["RO", "access"] }],
        since: "5.0.0",
        summary: "Returns messages from multiple streams with IDs greater than the ones requested. \
            Blocks until a message is available otherwise.",
        complexity: "O(N) for each stream, with N being the number of messages that are returned.",
        syntax: "[COUNT count] [BLOCK milliseconds] STREAMS key [key ...] id [id ...]",
        run: |call| xread::xread(call, false),
        ..BASE
    },
    Command {
        name: "xreadgroup",
        arity: -7,
        flags: Flags::WRITE.or(WAIT),
        keys: &[KeySpec { place: Place::Streams { first: 4 }, access: &["RO", "access"] }],
        since: "5.0.0",
        summary: "Returns new or historical messages from a stream for a consumer in a group. \
            Blocks until a message is available otherwise.",
        complexity: "For each stream mentioned: O(M) with M being the number of elements returned. \
            If M is constant (e.g. always asking for the first 10 elements with COUNT), you can \
            consider it O(1). On the other side when XREADGROUP blocks, XADD will pay the O(N) time \
            in order to serve the N clients blocked on the stream getting new data.",
        syntax: "GROUP group consumer [COUNT count] [BLOCK milliseconds] [CLAIM min-idle-time] \
            [NOACK] STREAMS key [key ...] id [id ...]",
        run: |call| xread::xread(call, true),
        ..BASE
    },
    Command {
        name: "xdel",
        arity: -3,
        flags: WRITE_FAST,
        keys: DELETES,
        since: "5.0.0",
        summary: "Returns the number of messages after removing them from a stream.",
        complexity: "O(1) for each single item to delete in the stream, regardless of the stream \
            size.",
        syntax: "key id [id ...]",
        run: delete::xdel,
        ..BASE
    },
    Command {
        name: "xdelex",
        arity: -5,
        flags: WRITE_FAST,
        keys: DELETES,
        since: "8.2.0",
        summary: "Deletes one or multiple entries from the stream.",
        complexity: "O(1) for each single item to delete in the stream, regardless of the stream \
            size.",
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
        summary: "Acknowledges and deletes one or multiple messages for a stream consumer group.",
        complexity: "O(1) for each message ID processed.",
        syntax: "key group [KEEPREF | DELREF | ACKED] IDS numids id [id ...]",
        run: delete::xackdel,
        ..BASE
    },
    Command {
        name: "xtrim",
        arity: -4,
        flags: Flags::WRITE,
        keys: DELETES,
        since: "5.0.0",
        summary: "Deletes messages from the beginning of a stream.",
        complexity: "O(N), with N being the number of evicted entries. Constant times are very \
            small however, since entries are organized in macro nodes containing multiple entries \
            that can be released with a single deallocation.",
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
        summary: "An internal command for replicating stream values.",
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
        summary: "Sets the IDMP configuration parameters for a stream.",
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
        summary: "An internal command for setting IDMP metadata on an existing stream message.",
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
        summary: "Releases claimed messages back to the group's PEL without acknowledging them, \
            making them available for re-delivery.",
        complexity: "O(1) for each message ID processed.",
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
        summary: "Returns the number of messages that were successfully acknowledged by the \
            consumer group member of a stream.",
        complexity: "O(1) for each message ID processed.",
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
        summary: "Returns the information and entries from a stream consumer group's pending \
            entries list.",
        complexity: "O(N) with N being the number of elements returned, so asking for a small fixed \
            number of entries per call is O(1). O(M), where M is the total number of entries \
            scanned when used with the IDLE filter. When the command returns just the summary and \
            the list of consumers is small, it runs in O(1) time; otherwise, an additional O(N) \
            time for iterating every consumer.",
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
        summary: "Changes, or acquires, ownership of a message in a consumer group, as if the \
            message was delivered a consumer group member.",
        complexity: "O(log N) with N being the number of messages in the PEL of the consumer group.",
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
        keys: DELETES,
        since: "6.2.0",
        summary: "Changes, or acquires, ownership of messages in a consumer group, as if the \
            messages were delivered to as consumer group member.",
        complexity: "O(1) if COUNT is small.",
        syntax: "key group consumer min-idle-time start [COUNT count] [JUSTID]",
        tips: RANDOM,
        run: claim::xautoclaim,
        ..BASE
    },
    Command {
        name: "xgroup",
        arity: -2,
        since: "5.0.0",
        summary: "A container for consumer groups commands.",
        complexity: "Depends on subcommand.",
        subcommands: &[CREATE, CREATE_CONSUMER, DELETE_CONSUMER, DESTROY, HELP, SET_ID],
        ..BASE
    },
    Command {
        name: "xinfo",
        arity: -2,
        since: "5.0.0",
        summary: "A container for stream introspection commands.",
        complexity: "Depends on subcommand.",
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
    summary: "Creates a consumer group.",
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
    summary: "Creates a consumer in a consumer group.",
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
    summary: "Deletes a consumer from a consumer group.",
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
    summary: "Destroys a consumer group.",
    complexity: "O(N) where N is the number of entries in the group's pending entries list (PEL).",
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
    summary: "Sets the last-delivered ID of a consumer group.",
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
    summary: "Returns information about a stream.",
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
    summary: "Returns a list of the consumer groups of a stream.",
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
    summary: "Returns a list of the consumers in a consumer group.",
    syntax: "key group",
    tips: RANDOM,
    run: info::consumers,
    ..BASE
};
