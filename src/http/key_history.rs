//! The sums or peaks of a key over time, as TS.RANGE returns them.

use super::error::Failure;
use super::inputs::Inputs;
use super::internal_connection::{InternalConnection, unexpected};
use super::json::{encoded, text};
use super::parameters::Path;
use super::routes::{App, Commands};
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::Response;
use headcount_client::Reply;
use serde_json::{Number, Value};
use std::sync::Arc;

const SUM: &str = "sum";
const MAX: &str = "max";
const MINUTE_S: u32 = 60;
/// The lengths of the stored buckets: minutes, hours and days.
const RESOLUTIONS_MS: [&str; 3] = ["60000", "3600000", "86400000"];

/// A bucket that is not empty.
struct Point {
    start_ms: i64,
    /// The value as the server has written it. It may not fit a double or 64 bits.
    digits: String,
}

impl Point {
    fn to_json(&self) -> String {
        match self.digits.parse::<Number>() {
            Ok(_) => format!("[{},{}]", self.start_ms, self.digits),
            // Parsers of JSON refuse numbers beyond the range of a double.
            Err(_) => format!("[{},{}]", self.start_ms, Value::from(self.digits.as_str())),
        }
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
    // In RESP3 the values would be rounded to doubles.
    connection.call(&[b"HELLO", b"2"]).await?;
    let aggregation = match &given {
        Some(given) => given,
        None => choose_aggregation(connection, &key).await?,
    };
    let [from, to, step] = [from_ms, to_ms, step_ms].map(|ms| ms.to_string());
    let words = ["TS.RANGE", &key, &from, &to, "AGGREGATION", aggregation, &step];
    let points: Vec<String> = points(connection, words).await?.iter().map(Point::to_json).collect();
    let (key, points) = (Value::from(key), points.join(","));
    let zone = app.node.config().recording.history_zone.clone();
    let zone =
        if zone.is_utc() { String::new() } else { format!(r#","timezone":"{}""#, zone.name()) };
    let body =
        format!(r#"{{"aggregation":"{aggregation}","key":{key},"points":[{points}]{zone}}}"#);
    Ok(encoded(StatusCode::OK, body.into_bytes()))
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
    match points(connection, ["TS.RANGE", key, "-", "+", "AGGREGATION", of, step]).await {
        Err(failure) if failure.status == StatusCode::BAD_REQUEST => Ok(None),
        points => Ok(points?.pop().map(|point| point.start_ms)),
    }
}

/// Runs TS.RANGE on a connection that speaks RESP2.
async fn points(
    connection: &mut InternalConnection,
    words: [&str; 7],
) -> Result<Vec<Point>, Failure> {
    let reply = connection.call(&words.map(str::as_bytes)).await?;
    let Reply::Array(points) = &reply else { return Err(unexpected(&reply)) };
    let parse = |point: &Reply| {
        let Reply::Array(parts) = point else { return Err(unexpected(point)) };
        let [Reply::Integer(start_ms), Reply::Simple(digits)] = &parts[..] else {
            return Err(unexpected(point));
        };
        Ok(Point { start_ms: *start_ms, digits: text(digits) })
    };
    points.iter().map(parse).collect()
}
