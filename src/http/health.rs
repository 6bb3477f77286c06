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
}

#[derive(Deserialize)]
pub(crate) struct Need {
    #[serde(default, rename = "for")]
    purpose: Purpose,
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
    let node = &app.node;
    if node.shutdown.requested().is_some() {
        return unready(json!({ "status": "stopping" }));
    }
    if node.is_loading() {
        return unready(json!({ "status": "loading" }));
    }
    match (need.purpose, write_refusal(node)) {
        (Purpose::Writes, Some(reason)) => {
            unready(json!({ "status": "refusing writes", "reason": reason }))
        }
        _ => Ok(ok(&json!({ "status": "ready" }))),
    }
}
