//! Limits: LIMIT, with the header fields of draft-ietf-httpapi-ratelimit-headers.

use super::error::Failure;
use super::inputs::Inputs;
use super::internal_connection::{InternalConnection, unexpected};
use super::json::encode;
use super::parameters::Path;
use super::routes::Commands;
use axum::http::{HeaderName, HeaderValue, StatusCode, header};
use axum::response::Response;
use headcount_client::Reply;
use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};
use serde::Serialize;

/// What a quoted string in a header field cannot contain.
const UNQUOTED: &AsciiSet = &CONTROLS.add(b'"').add(b'\\').add(b'%');
static POLICY: HeaderName = HeaderName::from_static("ratelimit-policy");
static REMAINING: HeaderName = HeaderName::from_static("ratelimit");

/// The arguments of LIMIT.
struct LimitRequest<'a> {
    key: &'a str,
    max: i64,
    seconds: f64,
    by: i64,
    id: Option<Vec<u8>>,
    is_forced: bool,
}

/// The reply of LIMIT.
struct Answer {
    taken: i64,
    left: i64,
    /// Milliseconds until the request can pass, or `None` if it never will.
    retry_ms: Option<i64>,
    free_ms: i64,
}

/// The body of a response.
#[derive(Serialize)]
struct Outcome<'a> {
    free_ms: i64,
    key: &'a str,
    left: i64,
    retry_ms: Option<i64>,
    taken: i64,
}

/// Returns what is left, and takes nothing.
pub(crate) async fn ask(
    Path(key): Path<String>,
    inputs: Inputs,
    mut commands: Commands,
) -> Result<Response, Failure> {
    let request = LimitRequest { by: 0, ..LimitRequest::of(&key, &inputs)? };
    let answer = request.send(&mut commands.connection, &inputs).await?;
    Ok(request.respond(&mut commands.connection, &answer).await)
}

/// Takes an amount. The status is 429 if the limit does not allow it.
pub(crate) async fn take(
    Path(key): Path<String>,
    inputs: Inputs,
    mut commands: Commands,
) -> Result<Response, Failure> {
    let request = LimitRequest::of(&key, &inputs)?;
    let answer = request.send(&mut commands.connection, &inputs).await?;
    Ok(request.respond(&mut commands.connection, &answer).await)
}

/// Releases the reservation of an id.
pub(crate) async fn give_back(
    Path(key): Path<String>,
    inputs: Inputs,
    mut commands: Commands,
) -> Result<Response, Failure> {
    let request = LimitRequest { by: 0, ..LimitRequest::of(&key, &inputs)? };
    if request.id.is_none() {
        return Err(Failure::bad_request("`id` is missing: only what an id holds can be returned"));
    }
    let answer = request.send(&mut commands.connection, &inputs).await?;
    Ok(request.respond(&mut commands.connection, &answer).await)
}

impl<'a> LimitRequest<'a> {
    fn of(key: &'a str, inputs: &Inputs) -> Result<LimitRequest<'a>, Failure> {
        let missing = |name| Failure::bad_request(format!("`{name}` is missing"));
        let is_period = |seconds: &f64| seconds.is_finite() && *seconds > 0.0;
        let seconds = inputs.get("seconds", "a number above 0", is_period)?;
        let id = inputs.get("id", "a string that is not empty", |id: &String| !id.is_empty())?;
        Ok(LimitRequest {
            key,
            max: inputs.integer("max", 0..=i64::MAX)?.ok_or_else(|| missing("max"))?,
            seconds: seconds.ok_or_else(|| missing("seconds"))?,
            by: inputs.integer("by", 0..=i64::MAX)?.unwrap_or(1),
            id: id.map(String::into_bytes),
            is_forced: inputs.get("force", "true or false", |_| true)?.unwrap_or(false),
        })
    }

    /// Runs LIMIT, once for the token that `inputs` may have.
    async fn send(
        &self,
        connection: &mut InternalConnection,
        inputs: &Inputs,
    ) -> Result<Answer, Failure> {
        let (max, seconds, by) =
            (self.max.to_string(), self.seconds.to_string(), self.by.to_string());
        let key = self.key.as_bytes();
        let mut words =
            vec![b"LIMIT", key, max.as_bytes(), seconds.as_bytes(), b"BY", by.as_bytes()];
        if let Some(id) = &self.id {
            words.extend([b"ID", id.as_slice()]);
        }
        if self.is_forced {
            words.push(b"FORCE");
        }
        let reply = connection.call(&inputs.once(&words)).await?;
        let Reply::Array(parts) = &reply else { return Err(unexpected(&reply)) };
        let [
            Reply::Integer(taken),
            Reply::Integer(left),
            Reply::Integer(retry_ms),
            Reply::Integer(free_ms),
        ] = parts[..]
        else {
            return Err(unexpected(&reply));
        };
        Ok(Answer { taken, left, retry_ms: Some(retry_ms).filter(|ms| *ms >= 0), free_ms })
    }

    fn is_refused(&self, answer: &Answer) -> bool {
        self.by > 0 && answer.taken == 0
    }

    /// Returns the milliseconds until the remaining quota grows. This is at most the time until a
    /// refused request can pass.
    async fn more_left_ms(&self, connection: &mut InternalConnection, answer: &Answer) -> i64 {
        let retry_ms = answer.retry_ms.filter(|_| self.is_refused(answer));
        let latest_ms = retry_ms.unwrap_or(answer.free_ms);
        let in_use = self.max.saturating_sub(answer.left);
        let has_one_holder = answer.left > 0 && in_use == answer.taken;
        let lacks_one = retry_ms.is_some() && self.by - 1 == answer.left;
        if has_one_holder || lacks_one {
            return latest_ms;
        }
        // A limit whose maximum is what is in use has room as soon as any reservation expires.
        let question = LimitRequest { max: in_use, by: 0, id: None, is_forced: false, ..*self };
        // The request may have taken its amount, so it must not fail any more.
        let wait_ms =
            question.send(connection, &Inputs::default()).await.ok().and_then(|it| it.retry_ms);
        wait_ms.map_or(latest_ms, |wait_ms| wait_ms.min(latest_ms))
    }

    async fn respond(&self, connection: &mut InternalConnection, answer: &Answer) -> Response {
        let more_left_s = whole_seconds(self.more_left_ms(connection, answer).await);
        let Answer { taken, left, retry_ms, free_ms } = *answer;
        let is_refused = self.is_refused(answer);
        let status = if is_refused { StatusCode::TOO_MANY_REQUESTS } else { StatusCode::OK };
        let mut response =
            encode(status, &Outcome { free_ms, key: self.key, left, retry_ms, taken });
        let mut put = |field: &HeaderName, value: String| {
            let value = HeaderValue::try_from(value);
            value.ok().and_then(|value| response.headers_mut().insert(field, value))
        };
        let name = utf8_percent_encode(self.key, UNQUOTED);
        put(&POLICY, format!("\"{name}\";q={};w={}", self.max, self.seconds.ceil()));
        put(&REMAINING, format!("\"{name}\";r={left};t={more_left_s}"));
        if let Some(retry_ms) = retry_ms.filter(|_| is_refused) {
            put(&header::RETRY_AFTER, whole_seconds(retry_ms).to_string());
        }
        response
    }
}

/// Rounds up, so that a client that waits for so long is not too early.
fn whole_seconds(ms: i64) -> i64 {
    ms / 1_000 + i64::from(ms % 1_000 > 0)
}
