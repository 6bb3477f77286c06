//! Replies of the server as JSON.

use axum::body::Body;
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use headcount_client::Reply;
use serde::Serialize;
use serde_json::{Map, Value};

/// A size that most responses do not exceed.
const USUAL_BYTES: usize = 128;

/// Creates a response of JSON. Fields of a struct appear in their order, those of a map sorted.
pub(crate) fn encode(status: StatusCode, value: &impl Serialize) -> Response {
    let mut body = Vec::with_capacity(USUAL_BYTES);
    match serde_json::to_writer(&mut body, value) {
        Ok(()) => encoded(status, body),
        Err(_) => StatusCode::INTERNAL_SERVER_ERROR.into_response(),
    }
}

/// Creates a response of encoded JSON. It must not be cached, because counts change all the time.
pub(crate) fn encoded(status: StatusCode, mut body: Vec<u8>) -> Response {
    body.push(b'\n');
    let mut response = (status, Body::from(body)).into_response();
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_TYPE, const { HeaderValue::from_static("application/json") });
    headers.insert(header::CACHE_CONTROL, const { HeaderValue::from_static("no-store") });
    response
}

pub(crate) fn ok(value: &impl Serialize) -> Response {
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
