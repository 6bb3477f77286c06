//! The sums or peaks of a key over time, as TS.RANGE returns them.

use super::error::Failure;
use super::inputs::Inputs;
use super::internal_connection::{InternalConnection, ReplyTokens};
use super::json::encoded;
use super::parameters::Path;
use super::routes::{App, Commands};
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::Response;
use headcount_client::Reply;
use headcount_resp::ReplyToken;
use serde_json::{Number, Value};
use std::sync::Arc;

const SUM: &str = "sum";
const MAX: &str = "max";
const MINUTE_S: u32 = 60;
/// The lengths of the stored buckets: minutes, hours and days.
const RESOLUTIONS_MS: [&str; 3] = ["60000", "3600000", "86400000"];
/// A double can hold every number that has at most this many digits before its point.
const DOUBLE_DIGITS: usize = f64::MAX_10_EXP as usize;

/// A bucket that is not empty.
struct Point<'a> {
    start_ms: i64,
    /// The value as the server has written it. It may not fit a double or 64 bits.
    digits: &'a [u8],
}

impl Point<'_> {
    /// Appends the point as JSON.
    fn write(&self, out: &mut Vec<u8>) {
        out.push(b'[');
        // Writing a number to memory cannot fail.
        let _ = serde_json::to_writer(&mut *out, &self.start_ms);
        // Parsers of JSON refuse numbers beyond the range of a double.
        let is_number = self.digits.len() <= DOUBLE_DIGITS
            || serde_json::from_slice::<Number>(self.digits).is_ok();
        let quotes = (!is_number).then_some(b'"');
        out.push(b',');
        out.extend(quotes);
        out.extend_from_slice(self.digits);
        out.extend(quotes);
        out.push(b']');
    }
}

/// Returns the buckets of `step` seconds between `from` and `to`.
pub(crate) async fn range(
    State(app): State<Arc<App>>,
    Path(key): Path<String>,
    inputs: Inputs,
    mut commands: Commands,
) -> Result<Response, Failure> {
    let from_ms = inputs.integer("from", 0..=i64::MAX)?.unwrap_or(0);
    let to_ms = inputs.integer("to", from_ms..=i64::MAX)?.unwrap_or(i64::MAX);
    let is_minutes = |step_s: &u32| *step_s > 0 && step_s.is_multiple_of(MINUTE_S);
    let step_s = inputs.get("step", "whole minutes in seconds, such as 60 or 3600", is_minutes)?;
    let step_ms = i64::from(step_s.unwrap_or(MINUTE_S)) * 1000;
    let given = inputs.get("aggregation", "sum or max", |it: &String| it == SUM || it == MAX)?;
    let connection = &mut commands.connection;
    let aggregation = match &given {
        Some(given) => given,
        None => choose_aggregation(connection, &key).await?,
    };
    let [from, to, step] = [from_ms, to_ms, step_ms].map(|ms| ms.to_string());
    let words = ["TS.RANGE", &key, &from, &to, "AGGREGATION", aggregation, &step];
    let start =
        format!(r#"{{"aggregation":"{aggregation}","key":{},"points":["#, Value::from(&*key));
    let mut body = start.into_bytes();
    let write = |point: Point<'_>| {
        if body.ends_with(b"]") {
            body.push(b',');
        }
        point.write(&mut body);
    };
    for_each_point(connection, words, write).await?;
    body.push(b']');
    let zone = &app.node.config().recording.history_zone;
    if !zone.is_utc() {
        body.extend(format!(r#","timezone":"{}""#, zone.name()).bytes());
    }
    body.push(b'}');
    Ok(encoded(StatusCode::OK, body))
}

/// Chooses sums for a counter, and peaks for other types. If the key does not exist, or the user
/// may not run TYPE, it chooses what was recorded last.
async fn choose_aggregation(
    connection: &mut InternalConnection,
    key: &str,
) -> Result<&'static str, Failure> {
    match connection.call(&[b"TYPE", key.as_bytes()]).await {
        Ok(Reply::Simple(kind)) if kind == b"string" => return Ok(SUM),
        Ok(Reply::Simple(kind)) if kind != b"none" => return Ok(MAX),
        Err(failure) if failure.status != StatusCode::FORBIDDEN => return Err(failure),
        _ => {}
    }
    for step in RESOLUTIONS_MS {
        let sum_ms = latest_ms(connection, key, SUM, step).await?;
        let peak_ms = latest_ms(connection, key, MAX, step).await?;
        if sum_ms != peak_ms {
            return Ok(if peak_ms > sum_ms { MAX } else { SUM });
        }
    }
    Ok(SUM)
}

/// The start of the latest bucket; `None` if the key has none, or has no such series.
async fn latest_ms(
    connection: &mut InternalConnection,
    key: &str,
    of: &str,
    step: &str,
) -> Result<Option<i64>, Failure> {
    let (words, mut last_ms) = (["TS.RANGE", key, "-", "+", "AGGREGATION", of, step], None);
    match for_each_point(connection, words, |point| last_ms = Some(point.start_ms)).await {
        Err(failure) if failure.status == StatusCode::BAD_REQUEST => Ok(None),
        visited => visited.map(|()| last_ms),
    }
}

/// Runs TS.RANGE, and passes each point of its reply to `visit`.
async fn for_each_point(
    connection: &mut InternalConnection,
    words: [&str; 7],
    mut visit: impl FnMut(Point<'_>),
) -> Result<(), Failure> {
    use ReplyToken::{Array, Double, Integer};
    let read = |mut tokens: ReplyTokens<'_>| {
        let Array(len) = tokens.next()? else { return None };
        for _ in 0..len {
            let point = [tokens.next()?, tokens.next()?, tokens.next()?];
            let [Array(2), Integer(start_ms), Double(digits)] = point else { return None };
            visit(Point { start_ms, digits });
        }
        Some(())
    };
    connection.call_with(&words.map(str::as_bytes), read).await
}
