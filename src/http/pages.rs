//! The static files that are compiled into the program.

use super::error::Failure;
use axum::extract::Path;
use axum::http::request::Parts;
use axum::http::{HeaderName, HeaderValue, Method, StatusCode, header};
use axum::response::{Html, IntoResponse, Response};

/// The header by which the dashboard marks its requests.
pub(crate) static REQUESTED_WITH: HeaderName = HeaderName::from_static("x-requested-with");
const DASHBOARD: &str = include_str!("dashboard/index.html");
const STYLE: &str = "text/css; charset=utf-8";
const SCRIPT: &str = "text/javascript; charset=utf-8";
/// The files that the dashboard consists of, and their types.
const DASHBOARD_FILES: &[(&str, &str, &str)] = &[
    ("style.css", STYLE, include_str!("dashboard/style.css")),
    ("main.js", SCRIPT, include_str!("dashboard/main.js")),
    ("server.js", SCRIPT, include_str!("dashboard/server.js")),
    ("format.js", SCRIPT, include_str!("dashboard/format.js")),
    ("elements.js", SCRIPT, include_str!("dashboard/elements.js")),
    ("verdict.js", SCRIPT, include_str!("dashboard/verdict.js")),
    ("figures.js", SCRIPT, include_str!("dashboard/figures.js")),
    ("chart.js", SCRIPT, include_str!("dashboard/chart.js")),
    ("nodes.js", SCRIPT, include_str!("dashboard/nodes.js")),
    ("regions.js", SCRIPT, include_str!("dashboard/regions.js")),
    ("tables.js", SCRIPT, include_str!("dashboard/tables.js")),
    ("live.js", SCRIPT, include_str!("dashboard/live.js")),
    ("recorded.js", SCRIPT, include_str!("dashboard/recorded.js")),
];
const OPENAPI: &str = include_str!("openapi.json");
/// The page loads nothing from elsewhere, and no other page may contain it.
const POLICY: HeaderValue = HeaderValue::from_static(
    "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; \
     img-src data:; frame-ancestors 'none'; base-uri 'none'; form-action 'none'",
);

pub(crate) async fn dashboard() -> Response {
    let mut response = Html(DASHBOARD).into_response();
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_SECURITY_POLICY, POLICY);
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-cache"));
    response
}

pub(crate) async fn dashboard_file(Path(name): Path<String>) -> Result<Response, Failure> {
    let found = DASHBOARD_FILES.iter().find(|(known, ..)| *known == name);
    let (_, kind, text) = found
        .ok_or_else(|| Failure::new(StatusCode::NOT_FOUND, "the dashboard has no such file"))?;
    let headers = [(header::CONTENT_TYPE, *kind), (header::CACHE_CONTROL, "no-cache")];
    Ok((headers, *text).into_response())
}

/// Adapts a response to the dashboard, which asks for passwords itself. If the server asked for
/// `Basic`, the browser would open a dialog of its own.
pub(crate) fn avoid_dialog(response: &mut Response) {
    if response.headers().contains_key(header::WWW_AUTHENTICATE) {
        let scheme = HeaderValue::from_static("Bearer realm=\"headcount\"");
        response.headers_mut().insert(header::WWW_AUTHENTICATE, scheme);
    }
}

/// Whether a request only watches the server: it is for a path that exists for this, or the
/// dashboard reads a key by it.
pub(crate) fn is_polling(request: &Parts) -> bool {
    if request.method != Method::GET {
        return false;
    }
    let first = request.uri.path().split('/').nth(1).unwrap_or_default();
    let is_dashboard = request.headers.get(&REQUESTED_WITH).is_some_and(|it| it == "dashboard");
    let paths = ["overview", "problems", "nodes", "slowlog", "keys"];
    let is_load = request.uri.path() == "/history";
    is_dashboard || is_load || paths.contains(&first)
}

pub(crate) async fn openapi() -> Response {
    ([(header::CONTENT_TYPE, "application/json")], OPENAPI).into_response()
}
