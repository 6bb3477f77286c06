//! The commands that read the history of a key, in the syntax of Redis's time series.
//!
//! The rest of `TS.*` is left out on purpose: its labels, rules and duplicate policies would make a
//! second product.

mod grid;
mod points;
mod query;
mod selection;
mod series;

use super::table::{Command, CommandGroup, Flags, KeySpec, Route};
use crate::{Call, CommandError};
use headcount_base::derived_key::is_recordable;
use headcount_resp::Protocol;
use headcount_store::HistoryExtent;
use points::{Point, Reading};
use query::{HistoryQuery, unsupported};
use std::fmt::Write;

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
    syntax: "key from to [LATEST] [COUNT count] [[ALIGN time] AGGREGATION aggregator milliseconds [EMPTY]]",
    ..Command::routed(Route::ByKey)
};

pub(crate) const ROWS: &[Command] = &[
    Command {
        name: "ts.get",
        arity: -2,
        since: "headcount 0.5",
        summary: "Returns the latest minute in the history of a key.",
        syntax: "key [LATEST]",
        run: get,
        ..BASE
    },
    Command {
        name: "ts.range",
        summary: "Returns what was added to a key (sum), or the peak of its value or size (max), \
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

fn get(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    if let Some(option) = call.args.from(2).iter().find(|it| !it.eq_ignore_ascii_case(b"latest")) {
        return Err(unsupported("option", option, ""));
    }
    let latest = HistoryQuery { count: 1, is_reversed: true, ..HistoryQuery::MINUTES };
    let mut points = read(call, &latest, HistoryExtent::LatestMinute).unwrap_or_default();
    // Only the whole history has the minutes before an empty one, and the reason for an error.
    if points.is_empty() {
        points = read(call, &latest, HistoryExtent::Whole)?;
    }
    match points.first() {
        Some(point) => reply_point(call, point, &mut String::new()),
        None => call.reply.array(0),
    }
    Ok(())
}

fn range(call: &mut Call<'_, '_>, is_reversed: bool) -> Result<(), CommandError> {
    let query = HistoryQuery::parse(call.args.from(2), is_reversed)?;
    let points = read(call, &query, HistoryExtent::Whole)?;
    call.reply.array(points.len());
    let mut digits = String::new();
    points.iter().for_each(|point| reply_point(call, point, &mut digits));
    Ok(())
}

fn read(
    call: &mut Call<'_, '_>,
    query: &HistoryQuery,
    extent: HistoryExtent,
) -> Result<Vec<Point>, CommandError> {
    let key = call.key(1);
    let rules = call.node.keyspace.recording.rules().filter(|it| it.has_history(key.name));
    let rules = rules.ok_or(if is_recordable(key.name) { NO_PREFIX } else { NEVER_RECORDED })?;
    let history = call.keys.history().read_part(key, rules, extent)?;
    let aggregation = series::choose(call, key, &history, query.aggregation)?;
    Reading::new(&history, query, aggregation, &rules.history_zone).points(call.keys.now_ms())
}

/// Writes a point. `digits` is a buffer that all points of a reply share.
fn reply_point(call: &mut Call<'_, '_>, (start_ms, value): &Point, digits: &mut String) {
    call.reply.array(2);
    call.reply.integer(*start_ms as i64);
    digits.clear();
    let value = value.as_ref().and_then(|value| write!(digits, "{value}").ok());
    match call.reply.protocol() {
        Protocol::Resp2 => call.reply.simple(value.map_or("NaN", |()| digits)),
        Protocol::Resp3 => call.reply.long_double(value.map_or("nan", |()| digits)),
    }
}
