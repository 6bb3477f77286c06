//! The nodes of the cluster, as this node sees them.

use super::error::Failure;
use super::json::ok;
use super::routes::Commands;
use axum::response::Response;
use headcount_resp::info_text::{field, fields, numbered};
use serde_json::{Map, Value, json};

/// Returns this node and its peers, with the state of each connection.
pub async fn list(mut commands: Commands) -> Result<Response, Failure> {
    let info = commands.link.info(&[b"server", b"replication"]).await?;
    Ok(ok(&describe(&info)))
}

/// Describes the nodes by the sections `server` and `replication` of INFO.
pub fn describe(info: &str) -> Value {
    let field = |name| field(info, name);
    let peers: Vec<Value> = numbered(info, "peer").map(parts).collect();
    let groups: Vec<Value> = numbered(info, "group").map(parts).collect();
    json!({
        "node": field("node_id"),
        "address": field("node_address"),
        "version": field("headcount_version"),
        "view_agreed": field("view_agreed") != "0",
        "group": field("group"),
        "groups": groups,
        "slots_moving": field("slots_moving").parse().unwrap_or(0u32),
        "moves_wait_for": field("moves_wait_for"),
        "peers": peers,
    })
}

/// The parts of a line `peer0:…` or `group0:…` as an object.
fn parts(line: &str) -> Value {
    let value = |text: &str| text.parse::<i64>().map_or_else(|_| Value::from(text), Value::from);
    let field = |(name, text): (&str, &str)| match (name, text) {
        // An id or the name of a group may consist of digits only.
        ("node" | "addr" | "name" | "group" | "ranges", text) => (name.to_owned(), text.into()),
        (name, "never" | "unknown") => (name.to_owned(), Value::Null),
        (name, text) => (name.to_owned(), value(text)),
    };
    Value::Object(fields(line).map(field).collect::<Map<_, _>>())
}
