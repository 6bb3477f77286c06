//! What is wrong with the cluster, since when, and what to do about it.

use super::error::Failure;
use super::json::ok;
use super::routes::{App, Commands};
use axum::extract::State;
use axum::response::Response;
use serde_json::json;
use std::sync::Arc;

/// Returns the problems, the worst first. The user needs the permission to run INFO.
pub(crate) async fn list(
    State(app): State<Arc<App>>,
    mut commands: Commands,
) -> Result<Response, Failure> {
    match commands.permit_info().await {
        // A script that blocks the server is one of the problems.
        Err(failure) if !failure.is_busy() => Err(failure),
        _ => Ok(ok(&json!(app.node.health.problems()))),
    }
}
