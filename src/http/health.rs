//! Health checks, for which no login is needed.

use super::error::Failure;
use super::json::{encode, ok};
use super::parameters::Query;
use super::routes::App;
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::Response;
use headcount_command::write_refusal;
use serde::Deserialize;
use serde_json::json;
use std::sync::Arc;

/// What a client needs the server for.
#[derive(Default, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Purpose {
    Reads,
    #[default]
    Writes,
    /// Writes, and the commands that need a majority.
    Decisions,
}

#[derive(Deserialize)]
pub(crate) struct Need {
    #[serde(default, rename = "for")]
    purpose: Purpose,
    /// How many seconds old the data may be.
    #[serde(rename = "max-lag")]
    max_lag: Option<String>,
}

/// Parses `max-lag`. Less than a second cannot be told from the time between two heartbeats.
fn parse_lag_ms(text: &str) -> Result<u64, Failure> {
    let seconds = text.parse().ok().filter(|it: &f64| it.is_finite() && *it >= 1.0);
    let invalid = || Failure::bad_request("max-lag must be a number of seconds, at least 1");
    seconds.map(|seconds| (seconds * 1e3) as u64).ok_or_else(invalid)
}

/// Replies 200 as long as the process runs.
pub(crate) async fn health() -> Response {
    ok(&json!({ "status": "ok" }))
}

/// Replies 200 if the server has loaded its data and accepts the requests that `need` names.
pub(crate) async fn ready(
    State(app): State<Arc<App>>,
    Query(need): Query<Need>,
) -> Result<Response, Failure> {
    let unready = |state| Ok(encode(StatusCode::SERVICE_UNAVAILABLE, &state));
    let (node, max_lag_ms) = (&app.node, need.max_lag.as_deref().map(parse_lag_ms).transpose()?);
    if node.shutdown.requested().is_some() {
        return unready(json!({ "status": "stopping" }));
    }
    if node.is_loading() {
        return unready(match node.catch_up() {
            Some(it) => {
                json!({ "status": "loading", "percent": it.percent, "seconds_left": it.left_s })
            }
            // The addresses of the peers are not for clients without a login.
            None if node.join_refusal().is_some() => {
                json!({ "status": "loading", "reason": "a peer refuses this new node: see its log" })
            }
            None => json!({ "status": "loading" }),
        });
    }
    if node.is_isolated() {
        let reason = "this new node has not reached its cluster yet";
        return unready(json!({ "status": "isolated", "reason": reason }));
    }
    if let Some((cluster, max_lag_ms)) = node.cluster.as_ref().zip(max_lag_ms)
        && let data_age_ms = cluster.status_without_keys().data_age_ms
        && data_age_ms > max_lag_ms
    {
        return unready(json!({ "status": "lagging", "data_age_ms": data_age_ms }));
    }
    let is_cut_off = node.cluster.as_ref().is_some_and(|cluster| cluster.primary.is_cut_off());
    if node.refuses_all_keys() || is_cut_off && matches!(need.purpose, Purpose::Decisions) {
        return unready(json!({ "status": "no majority" }));
    }
    match (need.purpose, write_refusal(node)) {
        (Purpose::Writes | Purpose::Decisions, Some(reason)) => {
            unready(json!({ "status": "refusing writes", "reason": reason }))
        }
        _ => Ok(ok(&json!({ "status": "ready" }))),
    }
}
