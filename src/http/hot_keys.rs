//! The busiest keys, for the dashboard.

use super::error::Failure;
use super::json::{of_reply, ok};
use super::routes::Commands;
use axum::response::Response;
use headcount_resp::KnownError;
use serde_json::json;
use std::time::Duration;
use tokio::time::sleep;

/// Time for which commands are observed.
const DURATION: Duration = Duration::from_secs(3);

/// Runs HOTKEYS for a few seconds. If somebody else runs it, returns what that has found so far.
pub(crate) async fn find(mut commands: Commands) -> Result<Response, Failure> {
    let connection = &mut commands.connection;
    let seconds = DURATION.as_secs().to_string();
    let start: [&[u8]; 7] =
        [b"HOTKEYS", b"START", b"METRICS", b"1", b"CPU", b"DURATION", seconds.as_bytes()];
    match connection.call(&start).await {
        Ok(_) => sleep(DURATION).await,
        Err(failure) if KnownError::HotKeysRunning.matches(&failure.reason) => {}
        Err(failure) => return Err(failure),
    }
    let report = of_reply(&connection.call(&[b"HOTKEYS", b"GET"]).await?);
    let pairs = report[0]["by-cpu-time-us"].as_array().cloned().unwrap_or_default();
    let keys: Vec<_> = pairs
        .as_chunks::<2>()
        .0
        .iter()
        .map(|[key, us]| json!({ "key": key, "cpu_us": us }))
        .collect();
    let total = &report[0]["all-commands-all-slots-us"];
    Ok(ok(&json!({ "keys": keys, "total_cpu_us": total })))
}
