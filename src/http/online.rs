//! Online users: members of a set that expire unless heartbeats renew them.

use super::error::Failure;
use super::inputs::Inputs;
use super::json::{ok, text};
use super::parameters::Path;
use super::recorded::last_event;
use super::routes::{App, Commands};
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::Response;
use headcount_client::Reply;
use serde::Serialize;
use serde_json::json;
use std::sync::Arc;

/// Seconds after which a member expires unless the request has a `ttl`.
const DEFAULT_TTL_S: u32 = 60;
const DEFAULT_PAGE: u32 = 100;
const LARGEST_PAGE: u32 = 1_000;
/// The reply of SEXPIRE for a member that is not in the set.
const NO_SUCH_MEMBER: i64 = -2;

/// The response with a page of members.
#[derive(Serialize)]
struct Page {
    count: i64,
    key: String,
    members: Vec<String>,
    next: Option<String>,
}

/// Returns the number of members, and a page of them in no particular order.
pub(crate) async fn list(
    Path(key): Path<String>,
    inputs: Inputs,
    mut commands: Commands,
) -> Result<Response, Failure> {
    let limit = inputs.integer("limit", 1..=LARGEST_PAGE)?.unwrap_or(DEFAULT_PAGE);
    let cursor = inputs.integer("cursor", 0..=u64::MAX)?.unwrap_or(0);
    let (cursor, limit) = (cursor.to_string(), limit.to_string());
    let count = commands.connection.integer(&[b"SCARD", key.as_bytes()]).await?;
    let scan = [b"SSCAN", key.as_bytes(), cursor.as_bytes(), b"COUNT", limit.as_bytes()];
    let mut members = Vec::new();
    let next = commands.connection.scan(&scan, |member| members.push(text(member))).await?;
    Ok(ok(&Page { count, key, members, next }))
}

/// Returns whether a member is online, and since when it is or is not.
pub(crate) async fn status(
    State(app): State<Arc<App>>,
    Path((key, member)): Path<(String, String)>,
    mut commands: Commands,
) -> Result<Response, Failure> {
    let connection = &mut commands.connection;
    let is_online =
        connection.integer(&[b"SISMEMBER", key.as_bytes(), member.as_bytes()]).await? == 1;
    let mut event = None;
    if app.node.config().recording.has_events(key.as_bytes()) {
        event = match last_event(connection, &key, member.as_bytes()).await {
            // A user who may read only the set still learns who is online.
            Err(failure) if failure.status == StatusCode::FORBIDDEN => None,
            event => event?,
        };
    }
    // The last event disagrees with the set until the next one is recorded.
    let since_ms = event.filter(|event| event.is_join == is_online).map(|event| event.at_ms);
    Ok(ok(&json!({ "key": key, "member": member, "online": is_online, "since": since_ms })))
}

/// The response to a heartbeat.
#[derive(Serialize)]
struct Renewed {
    key: String,
    member: String,
    new: bool,
    ttl: u32,
}

/// Adds a member for `ttl` seconds, or renews it.
pub(crate) async fn heartbeat(
    Path((key, member)): Path<(String, String)>,
    inputs: Inputs,
    mut commands: Commands,
) -> Result<Response, Failure> {
    let ttl = inputs.ttl_s()?.unwrap_or(DEFAULT_TTL_S);
    let seconds = ttl.to_string();
    let words = [b"SADDEX", key.as_bytes(), seconds.as_bytes(), member.as_bytes()];
    let is_new = commands.connection.integer(&inputs.once(&words)).await? == 1;
    Ok(ok(&Renewed { key, member, new: is_new, ttl }))
}

/// Removes a member, at once or unless a heartbeat renews it within `after` seconds.
pub(crate) async fn leave(
    Path((key, member)): Path<(String, String)>,
    inputs: Inputs,
    mut commands: Commands,
) -> Result<Response, Failure> {
    if let Some(after_s) = inputs.integer("after", 1..=u32::MAX)? {
        let words = ["SEXPIRE", &key, &after_s.to_string(), "LT", "MEMBERS", "1", &member];
        let reply = commands.connection.call(&inputs.once(&words.map(str::as_bytes))).await?;
        let is_online = reply != Reply::Array(vec![Reply::Integer(NO_SUCH_MEMBER)]);
        return Ok(ok(&json!({
            "key": key, "member": member, "left": false, "online": is_online, "after": after_s,
        })));
    }
    let words = inputs.once(&[b"SREM", key.as_bytes(), member.as_bytes()]);
    let was_there = commands.connection.integer(&words).await? == 1;
    Ok(ok(&json!({ "key": key, "member": member, "left": was_there })))
}
