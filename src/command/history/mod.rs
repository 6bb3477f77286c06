//! The commands that read the history of a key, in the syntax of Redis's time series.

mod query;

use super::table::{Command, CommandGroup, Flags, KeySpec, Route};
use crate::{Call, CommandError};
use headcount_base::derived_key::is_recordable;
use headcount_resp::Protocol;
use query::HistoryQuery;

const NO_PREFIX: CommandError =
    CommandError::fixed("ERR TSDB: the key has no history, because it is below no history-prefix");
const NEVER_RECORDED: CommandError = CommandError::fixed(
    "ERR TSDB: history-prefix covers no name that is empty, begins with hc:, or has } but no hash tag",
);

const BASE: Command = Command {
    arity: -4,
    flags: Flags::READONLY,
    keys: &[KeySpec::first(&["RO", "access"])],
    group: CommandGroup::History,
    since: "headcount 0.1",
    complexity: "O(N) for N minutes, hours and days that the key has kept",
    syntax: "key from to [COUNT count] [ALIGN time] AGGREGATION aggregator milliseconds",
    ..Command::routed(Route::ByKey)
};

pub(crate) const ROWS: &[Command] = &[
    Command {
        name: "ts.range",
        summary: "Returns what was added to a counter (sum), or the peak size of another key (max), \
                  for each period of time. The key has to be below a history-prefix.",
        run: |call| range(call, false),
        ..BASE
    },
    Command {
        name: "ts.revrange",
        summary: "Returns the same as TS.RANGE, the latest period first.",
        run: |call| range(call, true),
        ..BASE
    },
];

fn range(call: &mut Call<'_, '_>, is_reversed: bool) -> Result<(), CommandError> {
    let (key, query) = (call.key(1), HistoryQuery::parse(call.args.from(2))?);
    if !call.node.keyspace.recording.has_history(key.name) {
        return Err(if is_recordable(key.name) { NO_PREFIX } else { NEVER_RECORDED });
    }
    let stored = call.keys.history(key, query.aggregation, &[query.bucket_ms, query.align_ms])?;
    let mut buckets = query.aggregate(stored);
    if is_reversed {
        buckets.reverse();
    }
    buckets.truncate(query.count);
    call.reply.array(buckets.len());
    for (start_ms, value) in buckets {
        call.reply.array(2);
        call.reply.integer(start_ms as i64);
        match call.reply.protocol() {
            Protocol::Resp2 => call.reply.simple(&value.to_string()),
            Protocol::Resp3 => call.reply.long_double(&value.to_string()),
        }
    }
    Ok(())
}
