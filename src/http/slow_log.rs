//! The slowest of the last requests, for the dashboard.

use super::error::Failure;
use super::json::{of_reply, ok};
use super::routes::Commands;
use axum::response::Response;
use serde_json::{Value, json};

/// Number of entries that are read.
const READ: &[u8] = b"50";

/// Returns the newest entries of SLOWLOG.
pub(crate) async fn newest(mut commands: Commands) -> Result<Response, Failure> {
    let entries = of_reply(&commands.connection.call(&[b"SLOWLOG", b"GET", READ]).await?);
    let shown = entries.as_array().into_iter().flatten().map(|entry| {
        json!({ "time_s": entry[1], "duration_us": entry[2], "words": entry[3], "client": entry[4], "name": entry[5] })
    });
    Ok(ok(&Value::Array(shown.collect())))
}
