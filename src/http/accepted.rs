//! What each route accepts besides its path. All else is refused by name, because a request would
//! otherwise succeed without doing what its author meant.

use super::error::Failure;
use super::inputs::{Given, Inputs};
use super::parameters::Query;
use axum::body::{Body, Bytes, HttpBody};
use axum::extract::{DefaultBodyLimit, FromRequest, FromRequestParts, Request};
use axum::http::{HeaderMap, HeaderName, Method, StatusCode, header};
use axum::middleware::Next;
use axum::response::Response;
use serde::de::{Deserialize, Deserializer, MapAccess, Visitor};
use serde_json::Value;
use smallvec::SmallVec;
use std::fmt;

/// Maximum size of a request's body. The longest valid body has only a few numbers.
const BODY_BYTES_MAX: usize = 4 << 10;
static TOKEN: HeaderName = HeaderName::from_static("idempotency-key");
const NO_TOKEN: &str = "this request takes no `Idempotency-Key`";
/// Proxies forward the headers of the clients that they limit.
const NO_TOKEN_FOR_LIMITS: &str = "this request takes no `Idempotency-Key`, because a client that \
    repeats one would never be limited. To retry safely, give the request an `id`";
const SYNCED: &str = "synced";
/// The longest timeout of `synced`. The error has to come before the request's own time is over.
const SYNCED_MAX_MS: u32 = 20_000;

/// The timeout with which the commands of a request run within SYNCED.
#[derive(Clone, Copy)]
pub(crate) struct SyncedMs(pub(crate) u32);

/// The inputs of a route.
#[derive(Clone, Copy)]
struct Accepted {
    /// Names of the parameters.
    names: &'static [&'static str],
    /// Whether a parameter may be repeated.
    is_list: bool,
    /// Whether the route writes. Then its parameters may also be the fields of a JSON body.
    writes: bool,
    /// Why the route takes no `Idempotency-Key`; `None` if it takes one.
    token_refusal: Option<&'static str>,
}

const fn reads(names: &'static [&'static str]) -> Accepted {
    Accepted { names, is_list: false, writes: false, token_refusal: Some(NO_TOKEN) }
}

const fn writes(names: &'static [&'static str]) -> Accepted {
    Accepted { writes: true, token_refusal: None, ..reads(names) }
}

/// Returns the inputs of a route. One that is not listed here has none.
fn accepted(method: &str, path: &str) -> Accepted {
    let segments: SmallVec<&str, 4> = path.split('/').skip(1).collect();
    match (method, &segments[..]) {
        ("POST", ["increment" | "decrement"] | ["counters", _, "increment" | "decrement"]) => {
            writes(&["by", "ttl"])
        }
        ("GET", ["counter"] | ["counters", _] | ["counters", _, "nodes"] | ["online", _, _]) => {
            reads(&[SYNCED])
        }
        ("GET", ["limits", _]) => reads(&["max", "seconds", SYNCED]),
        ("POST", ["limits", _]) => Accepted {
            token_refusal: Some(NO_TOKEN_FOR_LIMITS),
            ..writes(&["max", "seconds", "by", "id", "force"])
        },
        ("DELETE", ["limits", _]) => writes(&["max", "seconds", "id"]),
        ("GET", ["online", _]) => reads(&["cursor", "limit", SYNCED]),
        ("PUT", ["online", _, _]) => writes(&["ttl"]),
        ("DELETE", ["online", _, _]) => writes(&["after"]),
        ("GET", ["history", _]) => reads(&["from", "to", "step", "aggregation", SYNCED]),
        ("GET", ["events"]) => Accepted { is_list: true, ..reads(&["key", "members"]) },
        ("GET", ["members"]) => reads(&["key"]),
        ("GET", ["ready"]) => reads(&["for", "max-lag"]),
        ("GET", ["overview"]) => reads(&["after_ms"]),
        _ => reads(&[]),
    }
}

/// Middleware that refuses what the route does not accept, and leaves the rest as [`Inputs`].
pub(crate) async fn check(request: Request, next: Next) -> Result<Response, Failure> {
    let (mut parts, body) = request.into_parts();
    let method = if parts.method == Method::HEAD { "GET" } else { parts.method.as_str() };
    let accepted = accepted(method, parts.uri.path());
    let token = accepted.token(&parts.headers)?;
    let query: Vec<(String, String)> = match parts.uri.query() {
        Some(_) => Query::from_request_parts(&mut parts, &()).await?.0,
        None => Vec::new(),
    };
    let body = if body.is_end_stream() { Bytes::new() } else { Box::pin(read(body)).await? };
    let in_query = query.into_iter().map(|(name, text)| (name, Given::Query(text)));
    let in_body = fields(&parts.headers, &body)?.into_iter();
    let in_body = in_body.map(|(name, value)| (name, Given::Body(value)));
    let mut parameters = Vec::new();
    for (name, given) in in_query.chain(in_body) {
        accepted.admit(&name, &given, &parameters)?;
        parameters.push((name, given));
    }
    let inputs = Inputs { parameters, token };
    if let Some(timeout_ms) = inputs.integer(SYNCED, 1..=SYNCED_MAX_MS)? {
        parts.extensions.insert(SyncedMs(timeout_ms));
    }
    if !inputs.parameters.is_empty() || inputs.token.is_some() {
        parts.extensions.insert(inputs);
    }
    Ok(next.run(Request::from_parts(parts, Body::empty())).await)
}

async fn read(body: Body) -> Result<Bytes, Failure> {
    let mut request = Request::new(body);
    DefaultBodyLimit::max(BODY_BYTES_MAX).apply(&mut request);
    let body = Bytes::from_request(request, &()).await;
    body.map_err(|error| Failure::new(error.status(), error.body_text()))
}

impl Accepted {
    /// Checks the name of a parameter that follows the `earlier` ones.
    fn admit(self, name: &str, given: &Given, earlier: &[(String, Given)]) -> Result<(), Failure> {
        let place = given.place();
        if matches!(given, Given::Body(_)) && !self.writes {
            let reason = format!("`{name}` is in the body, but this request takes no body");
            return Err(Failure::bad_request(reason));
        }
        if !self.names.contains(&name) {
            let known = match self.names {
                [] => "none".to_owned(),
                names => names.join(", "),
            };
            let reason = format!("unknown parameter `{name}` in the {place}: this request takes");
            return Err(given.refuse(format!("{reason} {known}")));
        }
        let reason = match earlier.iter().find(|(other, _)| other == name && !self.is_list) {
            None => return Ok(()),
            Some((_, first)) if first.place() == place => format!("is repeated in the {place}"),
            Some(_) => "is in the query and in the body".to_owned(),
        };
        Err(Failure::bad_request(format!("`{name}` {reason}")))
    }

    /// Returns the request's `Idempotency-Key`.
    fn token(self, headers: &HeaderMap) -> Result<Option<Vec<u8>>, Failure> {
        let tokens: Vec<_> = headers.get_all(&TOKEN).iter().collect();
        let similar = || headers.keys().find(|name| name.as_str().contains("idempoten"));
        let reason = match (&tokens[..], self.token_refusal) {
            ([], _) => match similar() {
                None => return Ok(None),
                Some(name) => format!("unknown header `{name}`: did you mean `Idempotency-Key`?"),
            },
            (_, Some(refusal)) => refusal.to_owned(),
            // All requests of a client that has failed to create its tokens would count as one.
            ([token], _) if token.is_empty() => "`Idempotency-Key` is empty".to_owned(),
            ([token], _) => return Ok(Some(token.as_bytes().to_vec())),
            _ => "`Idempotency-Key` is repeated".to_owned(),
        };
        Err(Failure::bad_request(reason))
    }
}

/// Returns the fields of a body. Clients send a body without fields as nothing, `{}` or `null`.
fn fields(headers: &HeaderMap, body: &[u8]) -> Result<Vec<(String, Value)>, Failure> {
    if matches!(body.trim_ascii(), b"" | b"{}" | b"null") {
        return Ok(Vec::new());
    }
    let content_type = headers.get(header::CONTENT_TYPE).and_then(|value| value.to_str().ok());
    let media_type = content_type.and_then(|text| text.split(';').next()).unwrap_or_default();
    let media_type = media_type.trim().to_ascii_lowercase();
    if media_type != "application/json" && !media_type.ends_with("+json") {
        let reason = "a body has to be JSON, with `Content-Type: application/json`";
        return Err(Failure::new(StatusCode::UNSUPPORTED_MEDIA_TYPE, reason));
    }
    serde_json::from_slice(body).map(|Fields(fields)| fields).map_err(|error| {
        let status = if error.is_data() {
            StatusCode::UNPROCESSABLE_ENTITY
        } else {
            StatusCode::BAD_REQUEST
        };
        Failure::new(status, format!("the body is not a JSON object: {error}"))
    })
}

/// The fields of a JSON object. A map would keep only the last of two fields with one name.
struct Fields(Vec<(String, Value)>);

impl<'de> Deserialize<'de> for Fields {
    fn deserialize<D: Deserializer<'de>>(input: D) -> Result<Fields, D::Error> {
        input.deserialize_map(Fields(Vec::new()))
    }
}

impl<'de> Visitor<'de> for Fields {
    type Value = Fields;

    fn expecting(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("an object")
    }

    fn visit_map<M: MapAccess<'de>>(mut self, mut object: M) -> Result<Fields, M::Error> {
        while let Some(field) = object.next_entry()? {
            self.0.push(field);
        }
        Ok(self)
    }
}
