//! Replies of the server as JSON.

use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use headcount_client::Reply;
use serde_json::{Map, Value};
use std::fmt::Display;

/// Creates a response of JSON. It must not be cached, because counts change all the time.
pub(crate) fn encode(status: StatusCode, value: &impl Display) -> Response {
    let mut response = (status, format!("{value}\n")).into_response();
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static("application/json"));
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
    response
}

pub(crate) fn ok(value: &impl Display) -> Response {
    encode(StatusCode::OK, value)
}

/// Converts bytes to a string, replacing those that are not UTF-8.
pub(crate) fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// Converts a whole reply. The keys of maps become strings.
pub(crate) fn of_reply(reply: &Reply) -> Value {
    match reply {
        Reply::Simple(bytes)
        | Reply::Bulk(bytes)
        | Reply::Error(bytes)
        | Reply::Verbatim(bytes)
        | Reply::BigNumber(bytes) => text(bytes).into(),
        Reply::Integer(number) => (*number).into(),
        Reply::Double(number) => (*number).into(),
        Reply::Boolean(is_true) => (*is_true).into(),
        Reply::Null | Reply::NullArray => Value::Null,
        Reply::Array(items) | Reply::Set(items) | Reply::Push(items) => {
            items.iter().map(of_reply).collect()
        }
        Reply::Map(pairs) => {
            let name = |reply: &Reply| match of_reply(reply) {
                Value::String(name) => name,
                other => other.to_string(),
            };
            Value::Object(
                pairs
                    .iter()
                    .map(|(key, value)| (name(key), of_reply(value)))
                    .collect::<Map<_, _>>(),
            )
        }
    }
}
