//! The nodes of the cluster, as this node sees them.

use super::error::Failure;
use super::json::ok;
use super::routes::{App, Commands};
use axum::extract::State;
use axum::response::Response;
use headcount_command::server::info::{InfoValue, group_value, peer_value};
use headcount_node::{Node, reported_primary};
use serde_json::{Value, json};
use std::sync::Arc;
use tokio::task::spawn_blocking;

/// Returns this node and its peers, with the state of each connection.
pub(crate) async fn list(
    State(app): State<Arc<App>>,
    mut commands: Commands,
) -> Result<Response, Failure> {
    commands.permit_info().await?;
    // Waking another thread costs more than the response, and pays only while the engine is busy.
    if app.node.cluster.as_ref().is_none_or(|cluster| !cluster.engine.is_locked()) {
        return Ok(ok(&describe(&app.node)));
    }
    Ok(ok(&spawn_blocking(move || describe(&app.node)).await?))
}

/// Describes the nodes by the values that INFO has for them. It may wait for the engine.
pub(crate) fn describe(node: &Node) -> Value {
    let status = node.cluster.as_ref().map(|cluster| cluster.status_without_keys());
    let id = status.as_ref().map(|status| format!("{:08x}", status.node));
    let groups = status.iter().flat_map(|status| status.groups());
    let groups: Vec<Value> = groups.map(|group| to_json(&group_value(&group))).collect();
    let view_agreed = status.as_ref().is_none_or(|status| status.view_agreed);
    let status = status.unwrap_or_default();
    let peers: Vec<Value> = status.peers.iter().map(|peer| to_json(&peer_value(peer))).collect();
    let primary = reported_primary(&status, &status.group);
    json!({
        "node": id.unwrap_or_default(),
        "address": status.address,
        "version": env!("CARGO_PKG_VERSION"),
        "view_agreed": view_agreed,
        "group": status.group,
        "region": status.place.region,
        "is_primary": node.cluster.is_none() || primary == Some(status.node),
        "primary": primary.map(|node| format!("{node:08x}")),
        "failovers": status.roster.failovers,
        "lacks_quorum": status.roster.lacks_quorum,
        "groups": groups,
        "slots_moving": status.slots_moving(),
        "moves_wait_for": status.moves_wait_for.join(", "),
        "peers": peers,
    })
}

fn to_json(value: &InfoValue) -> Value {
    match value {
        InfoValue::Integer(number) => i64::try_from(*number).ok().into(),
        InfoValue::Missing(_) => Value::Null,
        InfoValue::Parts(parts) => {
            parts.iter().map(|(name, part)| (*name, to_json(part))).collect()
        }
        other => other.to_string().into(),
    }
}
