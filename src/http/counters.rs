//! The routes that read and increment counters.

use super::count::Count;
use super::error::Failure;
use super::increments::{Direction, Increment};
use super::inputs::Inputs;
use super::internal_connection::{InternalConnection, unexpected};
use super::json::{of_reply, ok};
use super::parameters::Path;
use super::routes::{App, Commands};
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::Response;
use headcount_client::Reply;
use serde::Serialize;
use serde_json::{Value, json};
use std::sync::Arc;

/// The counter that is used by the routes without a key.
const DEFAULT: &str = "counter";

/// Returns the value of a counter. One that does not exist has not counted anything, so it is 0.
pub(crate) async fn get(
    key: Option<Path<String>>,
    mut commands: Commands,
) -> Result<Response, Failure> {
    let key = name(key);
    let requests: [&[&[u8]]; 2] = [&[b"GET", key.as_bytes()], &[b"PTTL", key.as_bytes()]];
    let [value, ttl] = commands.connection.call_both(requests).await?;
    let value = match value? {
        Reply::Null => return Ok(counted(&key, &0.into(), None)),
        Reply::Bulk(text) => Count::parse(&text)?,
        other => return Err(unexpected(&other)),
    };
    let ttl_ms = match ttl.and_then(time_left_ms) {
        // A user who may run only GET still gets the value.
        Err(failure) if failure.status == StatusCode::FORBIDDEN => None,
        ttl_ms => ttl_ms?,
    };
    Ok(counted(&key, &value, ttl_ms))
}

/// Reads the reply of PTTL for a counter that has just been seen; `None` if it has no expiry.
fn time_left_ms(reply: Reply) -> Result<Option<i64>, Failure> {
    let Reply::Integer(ttl_ms) = reply else { return Err(unexpected(&reply)) };
    Ok((ttl_ms != -1).then_some(ttl_ms.max(0)))
}

/// Returns how much each node has counted, and what is not confirmed yet.
pub(crate) async fn nodes(
    Path(key): Path<String>,
    mut commands: Commands,
) -> Result<Response, Failure> {
    let info = commands.connection.call(&[b"COUNTER.INFO", key.as_bytes()]).await?;
    let exact = of_reply(&info);
    let mut value = exact.clone();
    if let Some(fields) = value.as_object_mut() {
        fields.values_mut().for_each(numbers);
        fields.insert("key".to_owned(), key.into());
        fields.insert("text".to_owned(), exact["value"].clone());
        let texts = json!({
            "base": exact["base"],
            "contributions": exact["contributions"],
            "unconfirmed": exact["unconfirmed"],
        });
        fields.insert("texts".to_owned(), texts);
    }
    Ok(ok(&value))
}

/// Converts strings that contain a number to that number.
fn numbers(value: &mut Value) {
    match value {
        Value::String(text) => {
            if let Ok(number) = Count::parse(text.as_bytes()) {
                *value = number.to_json();
            }
        }
        Value::Object(fields) => fields.values_mut().for_each(numbers),
        _ => {}
    }
}

pub(crate) async fn increment(
    State(app): State<Arc<App>>,
    key: Option<Path<String>>,
    inputs: Inputs,
    mut commands: Commands,
) -> Result<Response, Failure> {
    count(&app, Direction::Up, &name(key), &inputs, &mut commands.connection).await
}

pub(crate) async fn decrement(
    State(app): State<Arc<App>>,
    key: Option<Path<String>>,
    inputs: Inputs,
    mut commands: Commands,
) -> Result<Response, Failure> {
    count(&app, Direction::Down, &name(key), &inputs, &mut commands.connection).await
}

fn name(key: Option<Path<String>>) -> String {
    key.map_or_else(|| DEFAULT.to_owned(), |Path(key)| key)
}

async fn count(
    app: &App,
    direction: Direction,
    key: &str,
    inputs: &Inputs,
    connection: &mut InternalConnection,
) -> Result<Response, Failure> {
    let consensus = app.node.consensus.as_ref();
    let is_linearizable = consensus.is_some_and(|it| it.prefix_of(key.as_bytes()).is_some());
    let ttl_s = inputs.ttl_s()?;
    let value =
        Increment { key, direction, ttl_s, is_linearizable }.run(inputs, connection).await?;
    // The counter has been incremented, so the request must not fail any more.
    let ttl_ms = match ttl_s {
        Some(_) => {
            let ttl = connection.call(&[b"PTTL", key.as_bytes()]).await;
            ttl.and_then(time_left_ms).unwrap_or_default()
        }
        None => None,
    };
    Ok(counted(key, &value, ttl_ms))
}

/// Creates the response with the value of a counter.
fn counted(key: &str, value: &Count, ttl_ms: Option<i64>) -> Response {
    #[derive(Serialize)]
    struct Counted<'a> {
        key: &'a str,
        text: &'a str,
        #[serde(skip_serializing_if = "Option::is_none")]
        ttl_ms: Option<i64>,
        value: Value,
    }
    ok(&Counted { key, text: value.text(), ttl_ms, value: value.to_json() })
}
