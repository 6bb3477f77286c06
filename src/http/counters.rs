//! The routes that read and increment counters.

use super::error::Failure;
use super::inputs::Inputs;
use super::json::{of_reply, ok};
use super::link::{Link, unexpected};
use super::parameters::Path;
use super::routes::Commands;
use axum::http::StatusCode;
use axum::response::Response;
use headcount_base::number::parse_i64;
use headcount_client::Reply;
use headcount_resp::KnownError;
use serde_json::{Value, json};

/// The counter that is used by the routes without a key.
const DEFAULT: &str = "counter";
const OVERFLOW: &[u8] = KnownError::Overflow.text().as_bytes();

/// Returns the value of a counter. One that does not exist has not counted anything, so it is 0.
pub(crate) async fn get(
    key: Option<Path<String>>,
    mut commands: Commands,
) -> Result<Response, Failure> {
    let key = name(key);
    let value = match commands.link.call(&[b"GET", key.as_bytes()]).await? {
        Reply::Null => return Ok(counted(&key, 0, None)),
        Reply::Bulk(text) => parse_i64(&text)
            .ok_or_else(|| Failure::of_reply(KnownError::NotInteger.text().as_bytes()))?,
        other => return Err(unexpected(&other)),
    };
    let ttl_ms = match time_left_ms(&mut commands.link, &key).await {
        // A user who may run only GET still gets the value.
        Err(failure) if failure.status == StatusCode::FORBIDDEN => None,
        ttl_ms => ttl_ms?,
    };
    Ok(counted(&key, value, ttl_ms))
}

/// Returns the milliseconds until a counter that has just been seen expires, if it has an expiry.
async fn time_left_ms(link: &mut Link, key: &str) -> Result<Option<i64>, Failure> {
    let ttl_ms = link.integer(&[b"PTTL", key.as_bytes()]).await?;
    Ok((ttl_ms != -1).then_some(ttl_ms.max(0)))
}

/// Returns how much each node has counted, and what is not confirmed yet.
pub(crate) async fn nodes(
    Path(key): Path<String>,
    mut commands: Commands,
) -> Result<Response, Failure> {
    let info = commands.link.call(&[b"COUNTER.INFO", key.as_bytes()]).await?;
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
            if let Some(number) = parse_i64(text.as_bytes()) {
                *value = number.into();
            }
        }
        Value::Object(fields) => fields.values_mut().for_each(numbers),
        _ => {}
    }
}

#[derive(Clone, Copy)]
enum Direction {
    Up,
    Down,
}

pub(crate) async fn increment(
    key: Option<Path<String>>,
    inputs: Inputs,
    mut commands: Commands,
) -> Result<Response, Failure> {
    count(Direction::Up, &name(key), &inputs, &mut commands.link).await
}

pub(crate) async fn decrement(
    key: Option<Path<String>>,
    inputs: Inputs,
    mut commands: Commands,
) -> Result<Response, Failure> {
    count(Direction::Down, &name(key), &inputs, &mut commands.link).await
}

fn name(key: Option<Path<String>>) -> String {
    key.map_or_else(|| DEFAULT.to_owned(), |Path(key)| key)
}

async fn count(
    direction: Direction,
    key: &str,
    inputs: &Inputs,
    link: &mut Link,
) -> Result<Response, Failure> {
    let by = inputs.integer("by", i64::MIN..=i64::MAX)?.unwrap_or(1);
    let (command, added) = match direction {
        Direction::Up => (b"INCRBY", Some(by)),
        Direction::Down => (b"DECRBY", by.checked_neg()),
    };
    let Some(ttl_s) = inputs.ttl_s()? else {
        let by = by.to_string();
        let value = link.integer(&inputs.once(&[command, key.as_bytes(), by.as_bytes()])).await?;
        return Ok(counted(key, value, None));
    };
    let added = added.ok_or_else(|| Failure::of_reply(OVERFLOW))?;
    let value = add_with_expiry(key, added, ttl_s, inputs, link).await?;
    // The counter has been incremented, so the request must not fail any more.
    Ok(counted(key, value, time_left_ms(link, key).await.unwrap_or_default()))
}

/// Increments the counter, and in the same command gives the counter an expiry unless it has one. A
/// quota would never begin again if each request extended it.
async fn add_with_expiry(
    key: &str,
    added: i64,
    ttl_s: u32,
    inputs: &Inputs,
    link: &mut Link,
) -> Result<i64, Failure> {
    let (by, ttl) = (added.to_string(), ttl_s.to_string());
    let words = [b"INCREX", key.as_bytes(), b"BYINT", by.as_bytes(), b"EX", ttl.as_bytes(), b"ENX"];
    let reply = link.call(&inputs.once(&words)).await?;
    let Reply::Array(parts) = &reply else { return Err(unexpected(&reply)) };
    match parts[..] {
        [Reply::Integer(value), Reply::Integer(applied)] if applied == added => Ok(value),
        // INCREX adds nothing where INCRBY returns an error.
        [Reply::Integer(_), Reply::Integer(_)] => Err(Failure::of_reply(OVERFLOW)),
        _ => Err(unexpected(&reply)),
    }
}

/// Creates the response with the value of a counter. JavaScript rounds numbers beyond 2^53, so
/// `text` has the exact digits.
fn counted(key: &str, value: i64, ttl_ms: Option<i64>) -> Response {
    let mut counter = json!({ "key": key, "value": value, "text": value.to_string() });
    if let Some(ttl_ms) = ttl_ms {
        counter["ttl_ms"] = ttl_ms.into();
    }
    ok(&counter)
}
