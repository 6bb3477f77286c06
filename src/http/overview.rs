//! Everything that the dashboard polls, in one response.

use super::error::Failure;
use super::json::ok;
use super::load::Load;
use super::nodes::describe;
use super::routes::{App, Commands};
use axum::extract::rejection::QueryRejection;
use axum::extract::{Query, State};
use axum::response::Response;
use headcount_command::server::info::durability;
use headcount_node::clock::unix_ms;
use headcount_system::free_disk_bytes;
use serde::Deserialize;
use serde_json::{Value, json};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use tokio::task::spawn_blocking;

#[derive(Deserialize)]
pub(crate) struct SamplesAfter {
    /// The time of the last sample that the page has.
    #[serde(default)]
    after_ms: u64,
}

/// Returns the problems, the nodes, and the load. The user needs the permission to run INFO.
pub(crate) async fn show(
    State(app): State<Arc<App>>,
    query: Result<Query<SamplesAfter>, QueryRejection>,
    mut commands: Commands,
) -> Result<Response, Failure> {
    let Query(SamplesAfter { after_ms }) =
        query.map_err(|error| Failure::bad_request(error.body_text()))?;
    commands.permit_info().await?;
    let node = app.node.clone();
    // Both may wait for the replication engine or for a script, which the HTTP thread must not.
    let read = move || (json!(node.health.overview(&node)), describe(&node));
    let (mut cluster, nodes) = spawn_blocking(read).await?;
    let (now, samples) = app.history.since(&app, after_ms);
    let mut overview = json!({});
    for name in ["status", "since_ms", "problems"] {
        overview[name] = cluster.as_object_mut().and_then(|it| it.remove(name)).into();
    }
    if let (Some(overview), Value::Object(more)) = (overview.as_object_mut(), nodes) {
        overview.extend(more);
        let peers = overview.get_mut("peers").and_then(Value::as_array_mut);
        add_loads(&cluster, peers.into_iter().flatten());
        overview.insert("time_ms".to_owned(), unix_ms().into());
        overview.insert("started_ms".to_owned(), app.node.started_ms.get().into());
        overview.insert("keys".to_owned(), own_keys(&cluster));
        overview.insert("cluster".to_owned(), cluster);
        overview.insert("limits".to_owned(), limits(&app));
        overview.insert("disk".to_owned(), disk(&app));
        overview.insert("errors".to_owned(), app.node.health.errors().into());
        overview.insert("load".to_owned(), now.to_json());
        overview.insert("history".to_owned(), samples.iter().map(Load::to_json).collect());
    }
    Ok(ok(&overview))
}

/// Adds to each peer the load that it has reported.
fn add_loads<'v>(cluster: &Value, peers: impl Iterator<Item = &'v mut Value>) {
    for peer in peers {
        let mut nodes = cluster["nodes"].as_array().into_iter().flatten();
        let node = nodes.find(|node| node["id"] == peer["node"] && !node["clients"].is_null());
        peer["load"] = node.map_or(Value::Null, |node| {
            json!({
                "commands": node["commands_per_second"],
                "memory": node["memory_bytes"],
                "memory_max": node["memory_max_bytes"],
                "clients": node["clients"],
            })
        });
    }
}

/// Returns the number of keys that this node holds.
fn own_keys(cluster: &Value) -> Value {
    let mut nodes = cluster["nodes"].as_array().into_iter().flatten();
    nodes.find(|node| node["is_self"] == true).map_or(Value::Null, |node| node["keys"].clone())
}

fn limits(app: &App) -> Value {
    let config = app.node.config();
    json!({
        "memory": config.maxmemory_bytes,
        "clients": config.maxclients,
        "slower_than_us": config.slowlog.slower_than_us,
    })
}

fn disk(app: &App) -> Value {
    let config = app.node.config();
    let disk = app.node.disk();
    let snapshot = disk.map(|disk| disk.snapshots.get());
    json!({
        "durability": durability(&app.node),
        "log_bytes": disk.map(|disk| disk.stats.log_bytes.load(Relaxed)),
        "snapshot_bytes": snapshot.map(|last| last.bytes),
        "snapshot_ms": snapshot.filter(|last| last.saved > 0).map(|last| last.saved_s * 1000),
        "free_bytes": disk.and_then(|_| free_disk_bytes(&config.dir)),
        "backup_ms": app.node.last_backup_s.load(Relaxed) * 1000,
        "backup_interval_s": config.backups.interval_s,
    })
}
