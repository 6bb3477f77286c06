//! Access control of the HTTP server: protected mode, logins, and the origins of web pages.
//!
//! A browser sends the requests of any web page that its user visits, and may reach servers that
//! the page's author cannot. So requests of pages whose origin is not allowed are refused. A page
//! can also make the name of its own host point to this machine (DNS rebinding); then the browser
//! sees one origin, but the request's `Host` is a name that this server does not have. Such a page
//! knows no password, and its browser adds only those that were typed for the page's own origin. So
//! requests that need a password may use any name.
//!
//! HTTPS clients log in by password only. `tls-auth-clients-user` does not apply to them.

use super::error::Failure;
use super::metrics;
use super::routes::{App, HttpClient};
use axum::extract::{FromRequestParts, Request};
use axum::http::request::Parts;
use axum::http::uri::Authority;
use axum::http::{HeaderMap, HeaderName, HeaderValue, StatusCode, header};
use axum::response::Response;
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use headcount_config::Config;
use headcount_node::Account;
use headcount_system as system;
use std::net::{IpAddr, Ipv6Addr};
use std::sync::Arc;

const FOREIGN_ORIGIN: &str =
    "this web page may not use the server: http-allow-origin does not contain its origin";
const FOREIGN_HOST: &str = "without a password, the server has to be called by a name that it knows. Use its IP address, log in, or add \
     this to http-allow-origin: http://";
const PROTECTED: &str =
    "protected mode: only clients on this machine are served, because no password is set";
const ALLOWED_HEADERS: HeaderValue =
    HeaderValue::from_static("authorization, content-type, idempotency-key");
const EXPOSED_HEADERS: HeaderValue =
    HeaderValue::from_static("ratelimit, ratelimit-policy, retry-after");
const ALLOWED_METHODS: HeaderValue = HeaderValue::from_static("GET, POST, PUT, DELETE");
static FETCH_SITE: HeaderName = HeaderName::from_static("sec-fetch-site");
static FETCH_MODE: HeaderName = HeaderName::from_static("sec-fetch-mode");

/// A user's name and password; `None` for the default user without a password.
pub(crate) type Credentials = Option<(Vec<u8>, Vec<u8>)>;

/// The credentials of a request, by `Basic` or `Bearer`. A token is `user:password`, or the
/// password of the default user.
pub(crate) struct Login(pub Credentials);

impl FromRequestParts<Arc<App>> for Login {
    type Rejection = Failure;

    async fn from_request_parts(parts: &mut Parts, _: &Arc<App>) -> Result<Login, Failure> {
        Login::of(&parts.headers)
    }
}

impl Login {
    fn of(headers: &HeaderMap) -> Result<Login, Failure> {
        let Some(value) = headers.get(header::AUTHORIZATION) else { return Ok(Login(None)) };
        let unknown =
            || Failure::new(StatusCode::UNAUTHORIZED, "Authorization must be Basic or Bearer");
        let (scheme, secret) =
            value.to_str().ok().and_then(|text| text.split_once(' ')).ok_or_else(unknown)?;
        let pair = match scheme.to_ascii_lowercase().as_str() {
            "basic" => BASE64_STANDARD.decode(secret.trim()).map_err(|_| unknown())?,
            "bearer" => secret.trim().into(),
            _ => return Err(unknown()),
        };
        Ok(Login(Some(match pair.iter().position(|byte| *byte == b':') {
            // A browser sends an empty name if its user enters only a password.
            Some(0) => (b"default".to_vec(), pair[1..].to_vec()),
            Some(colon) => (pair[..colon].to_vec(), pair[colon + 1..].to_vec()),
            None => (b"default".to_vec(), pair),
        })))
    }
}

/// Rejects disallowed clients, hosts and origins. Returns the request's origin, for [`permit`].
pub(crate) fn check(
    app: &App,
    client: &HttpClient,
    request: &Request,
) -> Result<Option<HeaderValue>, Failure> {
    let config = app.node.config();
    let (origin, host) = (request.headers().get(header::ORIGIN), host(request));
    let is_allowed = |origin: &HeaderValue| {
        let origin = origin.to_str().unwrap_or_default().to_ascii_lowercase();
        let scheme = if client.uses_tls { "https" } else { "http" };
        config.http.allow_origin.iter().any(|allowed| allowed == "*" || *allowed == origin)
            // The dashboard, also behind a proxy that adds TLS.
            || host.as_ref().is_some_and(|host| {
                origin == format!("{scheme}://{host}") || origin == format!("https://{host}")
            })
    };
    if app.node.is_protected_from(client.address) {
        return Err(Failure::new(StatusCode::FORBIDDEN, PROTECTED));
    }
    let is_foreign =
        |host: &&String| needs_no_password(app, request) && !is_own_name(host, &config);
    if let Some(foreign) = host.as_ref().filter(is_foreign) {
        return Err(Failure::new(StatusCode::FORBIDDEN, format!("{FOREIGN_HOST}{foreign}")));
    }
    if origin.map_or_else(|| is_embedded(request.headers()), |origin| !is_allowed(origin)) {
        return Err(Failure::new(StatusCode::FORBIDDEN, FOREIGN_ORIGIN));
    }
    Ok(origin.cloned())
}

/// Whether a page of another site embeds the response, as an image or a script. Such requests have
/// no `Origin`.
fn is_embedded(headers: &HeaderMap) -> bool {
    let is = |name, value: &str| headers.get(name).is_some_and(|found| found == value);
    is(&FETCH_SITE, "cross-site") && !is(&FETCH_MODE, "navigate")
}

/// Adds the CORS headers that let a page of this origin read the response.
pub(crate) fn permit(mut response: Response, origin: Option<HeaderValue>) -> Response {
    let Some(origin) = origin else { return response };
    let headers = response.headers_mut();
    headers.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, origin);
    headers.insert(header::ACCESS_CONTROL_ALLOW_CREDENTIALS, HeaderValue::from_static("true"));
    headers.insert(header::ACCESS_CONTROL_ALLOW_HEADERS, ALLOWED_HEADERS);
    headers.insert(header::ACCESS_CONTROL_ALLOW_METHODS, ALLOWED_METHODS);
    headers.insert(header::ACCESS_CONTROL_EXPOSE_HEADERS, EXPOSED_HEADERS);
    headers.insert(header::ACCESS_CONTROL_MAX_AGE, HeaderValue::from_static("600"));
    headers.insert(header::VARY, HeaderValue::from_static("Origin"));
    response
}

/// Whether the request is served whatever password it has, or without any.
fn needs_no_password(app: &App, request: &Request) -> bool {
    let is_open = |account: Arc<Account>| account.user().needs_no_password();
    match Login::of(request.headers()) {
        Ok(Login(Some((user, _)))) => app.node.access.get(&user).is_some_and(is_open),
        Ok(Login(None)) => {
            let is_public = request.uri().path() == metrics::PATH
                && app.node.config().http.metrics_without_login;
            is_public || is_open(app.node.access.default_account().clone())
        }
        Err(_) => false,
    }
}

/// The host and port that the request names. Requests of HTTP/1.0 may name none, and those of
/// HTTP/2 do so in the URI.
fn host(request: &Request) -> Option<String> {
    let named = request.headers().get(header::HOST).map(|host| host.to_str().unwrap_or("?"));
    let authority = || request.uri().authority().map(Authority::as_str);
    named.or_else(authority).map(str::to_ascii_lowercase)
}

/// Endings of names that nobody can register, so that no foreign web page has them. Kubernetes and
/// Docker use them.
const PRIVATE_ENDINGS: [&str; 5] = [".svc", ".local", ".internal", ".localhost", ".home.arpa"];

/// Whether a name is valid only in a private network. Services of Kubernetes and compose have names
/// without a dot.
fn is_private(name: &str) -> bool {
    let is_label = |label: &str| {
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte);
        !label.is_empty() && label.bytes().all(is_allowed)
    };
    name.split('.').all(is_label)
        && (!name.contains('.') || PRIVATE_ENDINGS.iter().any(|ending| name.ends_with(ending)))
}

/// Whether this server can be known by a name: an address, a private name, the machine's name, or
/// one that the configuration has.
fn is_own_name(host: &str, config: &Config) -> bool {
    let http = &config.http;
    let name = match host.rsplit_once(':') {
        Some((name, port)) if port.bytes().all(|byte| byte.is_ascii_digit()) => name,
        _ => host,
    };
    // A name may end with the dot of the root.
    let name = name.strip_suffix('.').unwrap_or(name);
    let is_ipv6 = || name.trim_matches(['[', ']']).parse::<Ipv6Addr>().is_ok();
    let is_configured = |allowed: &String| {
        allowed == "*" || allowed.split_once("://").is_some_and(|(_, of)| of == host || of == name)
    };
    let announced = &config.cluster_announce;
    let announced_host = announced
        .address
        .as_ref()
        .and_then(|address| address.rsplit_once(':'))
        .map(|(host, _)| host);
    is_private(name)
        || name.parse::<IpAddr>().is_ok()
        || is_ipv6()
        || system::host_name().is_some_and(|own| own.eq_ignore_ascii_case(name))
        || http.bind.iter().any(|bind| bind.address.eq_ignore_ascii_case(name))
        || [announced_host, announced.host.as_deref()]
            .into_iter()
            .flatten()
            .any(|own| own.eq_ignore_ascii_case(name))
        || http.allow_origin.iter().any(is_configured)
}

#[cfg(test)]
mod tests {
    use super::*;
    use headcount_config::{Announce, Http};

    #[test]
    fn the_server_knows_its_names() {
        let allow_origin = vec!["https://counts.example.org".to_owned()];
        let http = Http { allow_origin, ..Http::default() };
        let address = Some("node-0.nodes:7379".to_owned());
        let cluster_announce = Announce { address, ..Announce::default() };
        let config = Config { http, cluster_announce, ..Config::default() };
        for host in [
            "localhost",
            "localhost:8080",
            "127.0.0.1:80",
            "[::1]:8080",
            "[::1]",
            "10.1.2.3",
            "counts.example.org",
            "counts.example.org:8443",
            "headcount:6380",
            "my_compose_1",
            "headcount.default.svc:6380",
            "headcount.default.svc.cluster.local.:6380",
            "host.docker.internal",
            "node-0.nodes:6380",
        ] {
            assert!(is_own_name(host, &config), "{host}");
        }
        for host in [
            "",
            ".",
            "?",
            ":8080",
            "evil.example.org",
            "evil.example.org.",
            "localhost.evil.org:8080",
            "127.0.0.1.evil.org",
            "svc.evil.org",
            ".svc",
            "a..svc",
            "user@evil.org",
        ] {
            assert!(!is_own_name(host, &config), "{host}");
        }
    }
}
