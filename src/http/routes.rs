//! The paths of the HTTP server.

use super::accepted::SyncedMs;
use super::access::{Credentials, Login};
use super::error::Failure;
use super::events::Watches;
use super::history::LoadHistory;
use super::internal_connection::{InternalConnection, Opening};
use super::members::MemberLists;
use super::metrics::LastScrape;
use super::monitor::Monitoring;
use super::permits::{ConnectionActivity, Permits, RequestPermit};
use super::{
    accepted, access, counters, events, health, history, hot_keys, key_history, keys, limits,
    metrics, nodes, online, overview, pages, problems, slow_log,
};
use axum::Router;
use axum::extract::{FromRequestParts, Request};
use axum::http::request::Parts;
use axum::http::{Method, StatusCode};
use axum::middleware::from_fn;
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post, put};
use headcount_node::Node;
use std::convert::Infallible;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::time::timeout;
use tower_service::Service;

/// Time in which a request has to arrive and be answered. Meanwhile it holds one of `maxclients`.
const TIME_MAX: Duration = Duration::from_secs(30);

pub(crate) const HEALTH_CHECKS: [&str; 2] = ["/health", "/ready"];

/// The state that all HTTP requests share.
pub(crate) struct App {
    pub(crate) node: Arc<Node>,
    /// Asks the commands' thread for internal connections.
    pub(crate) opener: mpsc::Sender<Opening>,
    pub(crate) watches: Watches,
    pub(crate) member_lists: MemberLists,
    pub(crate) history: LoadHistory,
    pub(crate) last_scrape: LastScrape,
    pub(crate) monitoring: Monitoring,
    pub(crate) permits: Permits,
}

impl App {
    pub(crate) fn new(node: Arc<Node>, opener: mpsc::Sender<Opening>) -> App {
        App {
            monitoring: Monitoring::new(node.clone()),
            permits: Permits::default(),
            node,
            opener,
            watches: Watches::default(),
            member_lists: MemberLists::default(),
            history: LoadHistory::default(),
            last_scrape: LastScrape::default(),
        }
    }
}

/// The client at the other end of a connection.
pub(crate) struct HttpClient {
    pub(crate) address: SocketAddr,
    /// The address as CLIENT LIST shows it.
    pub(crate) shown_address: String,
    pub(crate) uses_tls: bool,
    pub(crate) activity: Arc<ConnectionActivity>,
}

impl HttpClient {
    pub(crate) fn new(address: SocketAddr, uses_tls: bool) -> Arc<HttpClient> {
        let shown = SocketAddr::new(address.ip().to_canonical(), address.port());
        let (shown_address, activity) = (shown.to_string(), Arc::default());
        Arc::new(HttpClient { address, shown_address, uses_tls, activity })
    }
}

/// The commands of a request, which run as its user.
pub(crate) struct Commands {
    pub(crate) connection: InternalConnection,
    pub(crate) credentials: Credentials,
    pub(crate) permit: RequestPermit,
}

impl Commands {
    /// Fails unless the user may run INFO now. Routes call this before they read the node's
    /// statistics directly.
    pub(crate) async fn permit_info(&mut self) -> Result<(), Failure> {
        self.connection.call(&[b"INFO", b"server"]).await.map(drop)
    }
}

impl FromRequestParts<Arc<App>> for Commands {
    type Rejection = Failure;

    async fn from_request_parts(parts: &mut Parts, app: &Arc<App>) -> Result<Commands, Failure> {
        let Login(credentials) = Login::from_request_parts(parts, app).await?;
        let client = parts.extensions.get::<Arc<HttpClient>>();
        let permit =
            app.permits.take(client.map(|it| it.activity.clone()).unwrap_or_default()).await;
        let (addr, is_monitoring) = (client_address(parts), pages::is_polling(parts));
        let mut connection =
            InternalConnection::open(app, addr, &credentials, is_monitoring).await?;
        connection.synced_ms = parts.extensions.get().map(|SyncedMs(ms)| ms.to_string());
        Ok(Commands { connection, credentials, permit })
    }
}

/// Returns the address of a request's client, as CLIENT LIST shows it.
pub(crate) fn client_address(request: &Parts) -> String {
    let client = request.extensions.get::<Arc<HttpClient>>();
    client.map(|client| client.shown_address.clone()).unwrap_or_default()
}

/// Answers a request. All paths but those of health checks are subject to [`access::check`].
///
/// These steps are no layers of the router, each of which would take about as long as a command.
pub(crate) async fn respond(
    app: &App,
    mut router: Router,
    client: Arc<HttpClient>,
    mut request: Request,
) -> Response {
    client.activity.note();
    let is_dashboard = request.headers().contains_key(&pages::REQUESTED_WITH);
    let mut origin = None;
    if !HEALTH_CHECKS.contains(&request.uri().path()) {
        match access::check(app, &client, &request) {
            Ok(allowed) => origin = allowed,
            Err(failure) => return failure.into_response(),
        }
        if request.method() == Method::OPTIONS {
            return access::permit(StatusCode::NO_CONTENT.into_response(), origin);
        }
    }
    request.extensions_mut().insert(client);
    let mut response = limit_time(TIME_MAX, router.call(request)).await;
    if is_dashboard {
        pages::avoid_dialog(&mut response);
    }
    access::permit(response, origin)
}

/// A route gets only the parameters that [`accepted`] lists for it.
pub(crate) fn router(app: Arc<App>) -> Router {
    Router::new()
        .route("/openapi.json", get(pages::openapi))
        .route("/counter", get(counters::get))
        .route("/increment", post(counters::increment))
        .route("/decrement", post(counters::decrement))
        .route("/counters/{key}", get(counters::get))
        .route("/counters/{key}/increment", post(counters::increment))
        .route("/counters/{key}/decrement", post(counters::decrement))
        .route("/counters/{key}/nodes", get(counters::nodes))
        .route("/limits/{key}", get(limits::ask).post(limits::take).delete(limits::give_back))
        .route("/online/{key}", get(online::list))
        .route("/online/{key}/{member}", get(online::status))
        .route("/online/{key}/{member}", put(online::heartbeat).delete(online::leave))
        .route("/history/{key}", get(key_history::range))
        .route("/events", get(events::counts))
        .route("/members", get(events::members))
        .route("/nodes", get(nodes::list))
        .route("/problems", get(problems::list))
        .route("/metrics", get(metrics::scrape))
        .route("/overview", get(overview::show))
        .route("/history", get(history::list))
        .route("/slowlog", get(slow_log::newest))
        .route("/keys", get(keys::largest))
        .route("/keys/{key}", get(keys::describe))
        .route("/hotkeys", post(hot_keys::find))
        .route("/health", get(health::health))
        .route("/ready", get(health::ready))
        .route_layer(from_fn(accepted::check))
        // Other sites add parameters of their own to the links that lead to a page.
        .route("/", get(pages::dashboard))
        .route("/dashboard/{file}", get(pages::dashboard_file))
        .fallback(|| async {
            Failure::new(StatusCode::NOT_FOUND, "no such path: /openapi.json lists all")
        })
        .method_not_allowed_fallback(other_method)
        .with_state(app)
}

async fn other_method() -> Failure {
    let reason = "this path does not support the method: see /openapi.json";
    Failure::new(StatusCode::METHOD_NOT_ALLOWED, reason)
}

/// Ends a request whose body does not arrive, or whose command takes too long.
async fn limit_time(
    limit: Duration,
    response: impl Future<Output = Result<Response, Infallible>>,
) -> Response {
    timeout(limit, response).await.map(|Ok(response)| response).unwrap_or_else(|_| {
        let reason = format!("the request has taken more than {} seconds", limit.as_secs());
        Failure::new(StatusCode::REQUEST_TIMEOUT, reason).into_response()
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::body::{Body, Bytes};
    use futures_util::stream::pending;

    #[test]
    fn a_body_that_never_arrives_ends_the_request() {
        let send = |limit, body| {
            let read = post(|_: Bytes| async { "complete" });
            let mut router: Router = Router::new().route("/", read);
            let request = Request::post("/").body(body).expect("a request");
            let runtime = tokio::runtime::Builder::new_current_thread()
                .enable_time()
                .build()
                .expect("a runtime");
            runtime.block_on(limit_time(limit, router.call(request))).status()
        };
        assert_eq!(send(TIME_MAX, Body::from("1")), StatusCode::OK);
        let endless = Body::from_stream(pending::<Result<Bytes, Infallible>>());
        assert_eq!(send(Duration::ZERO, endless), StatusCode::REQUEST_TIMEOUT);
    }
}
