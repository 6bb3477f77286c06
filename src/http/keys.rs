//! The largest keys of a random sample, and what is in a single key, for the dashboard.

use super::error::Failure;
use super::internal_connection::InternalConnection;
use super::json::{of_reply, ok, text};
use super::parameters::Path;
use super::recorded::{self, MemberEvent};
use super::routes::{App, Commands};
use axum::extract::State;
use axum::response::Response;
use headcount_client::Reply;
use serde_json::{Value, json};
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Number of keys that are drawn. One key may be drawn several times.
const DRAWN: usize = 200;
/// Maximum number of SCAN calls for a small database.
const PAGES_MAX: usize = 16;
const SHOWN: usize = 10;
/// About how many members of a set are returned.
const MEMBERS: &[u8] = b"20";
/// Number of joins and leaves that are returned.
const EVENTS: usize = 7;

pub(crate) async fn largest(mut commands: Commands) -> Result<Response, Failure> {
    let connection = &mut commands.connection;
    let total = connection.integer(&[b"DBSIZE"]).await?;
    let draws = if total > 0 { DRAWN } else { 0 };
    let mut drawn = connection.call_all(&vec![vec![&b"RANDOMKEY"[..]]; draws]).await?;
    if (1..=DRAWN as i64).contains(&total) {
        drawn.extend(scan(connection).await);
    }
    let name = |reply| if let Reply::Bulk(name) = reply { Some(name) } else { None };
    let names: BTreeSet<Vec<u8>> = drawn.into_iter().filter_map(name).collect();
    let requests: Vec<_> = names.iter().map(|name| vec![&b"MEMORY"[..], b"USAGE", name]).collect();
    let sizes = connection.call_all(&requests).await?;
    let size = |(name, reply)| match reply {
        Reply::Integer(bytes) => Some((name, bytes)),
        // The key was deleted after it had been drawn.
        _ => None,
    };
    let mut largest: Vec<(&Vec<u8>, i64)> = names.iter().zip(sizes).filter_map(size).collect();
    largest.sort_by_key(|(_, bytes)| Reverse(*bytes));
    let mut keys: Vec<Value> = Vec::new();
    for (key, bytes) in largest.into_iter().take(SHOWN) {
        if let Reply::Simple(kind) = connection.call(&[b"TYPE", key]).await? {
            keys.push(json!({ "key": text(key), "type": text(&kind), "bytes": bytes }));
        }
    }
    Ok(ok(&json!({ "keys": keys, "total": total })))
}

/// Lists the keys of a small database, of which random draws would miss some. The list is empty for
/// a user who may not run SCAN.
async fn scan(connection: &mut InternalConnection) -> Vec<Reply> {
    let (mut cursor, mut names) = (b"0".to_vec(), Vec::new());
    for _ in 0..PAGES_MAX {
        let reply = connection.call(&[b"SCAN", &cursor, b"COUNT", b"1000"]).await;
        let Ok(Reply::Array(page)) = reply else { break };
        let Ok([Reply::Bulk(next), Reply::Array(keys)]) = <[Reply; 2]>::try_from(page) else {
            break;
        };
        names.extend(keys);
        cursor = next;
        if cursor == b"0" {
            break;
        }
    }
    names
}

/// Returns the type of a key, its size and deadline, and what is in it: how much each node has
/// counted or taken, or some members and the latest joins and leaves.
pub(crate) async fn describe(
    State(app): State<Arc<App>>,
    Path(key): Path<String>,
    mut commands: Commands,
) -> Result<Response, Failure> {
    let (connection, name) = (&mut commands.connection, key.as_bytes());
    let kind = of_reply(&connection.call(&[b"TYPE", name]).await?);
    let ttl_ms = Some(connection.integer(&[b"PTTL", name]).await?).filter(|ttl_ms| *ttl_ms >= 0);
    // A user who may not run these commands still sees the other fields.
    let optional = |reply: Result<Reply, Failure>| reply.map_or(Value::Null, |it| of_reply(&it));
    let bytes = optional(connection.call(&[b"MEMORY", b"USAGE", name]).await);
    let (mut counter, mut members) = (Value::Null, Value::Null);
    match kind.as_str() {
        Some("string" | "limit") => {
            counter = optional(connection.call(&[b"COUNTER.INFO", name]).await)
        }
        Some("set") => {
            let page = optional(connection.call(&[b"SSCAN", name, b"0", b"COUNT", MEMBERS]).await);
            members = page[1].clone();
        }
        Some("zset") => {
            members = optional(connection.call(&[b"ZRANGE", name, b"0", MEMBERS, b"REV"]).await);
        }
        _ => {}
    }
    let has_events = app.node.config().recording.has_events(name);
    let events = if has_events { latest_events(connection, &key).await } else { Value::Null };
    Ok(ok(&json!({
        "key": key, "type": kind, "bytes": bytes, "ttl_ms": ttl_ms,
        "counter": counter, "members": members, "events": events,
        "has_history": app.node.config().recording.has_history(name),
    })))
}

/// Returns the latest joins and leaves of a key, or why they cannot be read.
async fn latest_events(connection: &mut InternalConnection, key: &str) -> Value {
    let to_json =
        |it: MemberEvent| json!({ "member": text(&it.member), "event": it.name(), "at": it.at_ms });
    match recorded::latest(connection, key, EVENTS).await {
        Ok(entries) => entries.into_iter().filter_map(|entry| entry.event).map(to_json).collect(),
        Err(failure) => json!({ "error": failure.reason }),
    }
}
