//! Accepts HTTP connections and serves their requests.

use super::hand_over::{self, CommandsThread};
use super::permits::OpenConnections;
use super::routes::{App, HttpClient, respond};
use super::thread::HttpListeners;
use axum::Router;
use axum::body::Body;
use axum::response::Response;
use headcount_net::{HTTP2, Stream};
use hyper::Request;
use hyper::body::Incoming;
use hyper::rt::Executor;
use hyper::server::conn::{http1, http2};
use hyper::service::{Service, service_fn};
use hyper_util::rt::{TokioIo, TokioTimer};
use std::cell::RefCell;
use std::convert::Infallible;
use std::future::poll_fn;
use std::io;
use std::rc::{Rc, Weak};
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::sync::Notify;
use tokio::task::{JoinError, JoinSet};
use tokio::time::{sleep, timeout};

/// Time that a client has for its TLS handshake or its first byte, and for the header of a request.
const PATIENCE: Duration = Duration::from_secs(10);
/// Time after which a connection is closed whose client does not take what was sent. Otherwise
/// viewers that are gone or stuck would keep their permits.
const UNREAD_MAX: Duration = Duration::from_secs(60);
/// Maximum number of requests that a connection of HTTP/2 may have at a time.
const STREAMS_MAX: u32 = 100;
/// Pause after accepting has failed because file descriptors are exhausted.
const EXHAUSTED_PAUSE: Duration = Duration::from_millis(200);

/// Serves all connections until `stop` is notified.
pub(crate) async fn run(
    app: Arc<App>,
    listeners: HttpListeners,
    commands: CommandsThread,
    stop: Arc<Notify>,
) {
    let router = super::routes::router(app.clone());
    let (mut tasks, mut connections) = (JoinSet::new(), OpenConnections::default());
    tasks.spawn_local(super::history::record(app.clone()));
    loop {
        tokio::select! {
            () = stop.notified() => break,
            accepted = poll_fn(|context| poll_accept(&listeners, context)) => match accepted {
                Ok((stream, peer)) if connections.make_room() => {
                    let activity = peer.activity.clone();
                    let work = serve(app.clone(), router.clone(), commands.clone(), stream, peer);
                    connections.add(activity, tasks.spawn_local(work));
                }
                Ok(_) => {}
                Err(error) => {
                    if app.node.log_limits.clients.admits("accept HTTP") {
                        tracing::warn!("Error accepting an HTTP connection: {error}");
                    }
                    if headcount_system::is_exhausted(&error) {
                        sleep(EXHAUSTED_PAUSE).await;
                    }
                }
            },
            Some(ended) = tasks.join_next_with_id() => {
                connections.remove(match &ended {
                    Ok((id, ())) => *id,
                    Err(error) => error.id(),
                });
                log_panic(ended);
            }
        }
    }
    tasks.shutdown().await;
}

fn poll_accept(
    listeners: &HttpListeners,
    context: &mut Context<'_>,
) -> Poll<io::Result<(TcpStream, Arc<HttpClient>)>> {
    let plain = listeners.plain.iter().map(|listener| (listener, false));
    for (listener, uses_tls) in plain.chain(listeners.tls.iter().map(|listener| (listener, true))) {
        if let Poll::Ready(accepted) = listener.poll_accept(context) {
            return Poll::Ready(
                accepted.map(|(stream, address)| (stream, HttpClient::new(address, uses_tls))),
            );
        }
    }
    Poll::Pending
}

/// Serves the requests of one connection, here or on the commands' thread.
async fn serve(
    app: Arc<App>,
    router: Router,
    commands: CommandsThread,
    stream: TcpStream,
    peer: Arc<HttpClient>,
) {
    let address = peer.address;
    headcount_net::tcp::set_options(&stream, None, Some(UNREAD_MAX));
    let served = async {
        if !peer.uses_tls && timeout(PATIENCE, hand_over::is_ordinary(&stream)).await?? {
            return commands.serve(stream, peer).await;
        }
        let stream = secure(&app, stream, &peer).await?;
        if stream.has_agreed_on(HTTP2) {
            serve_http2(app, router, stream, peer).await;
        } else {
            serve_http1(app, router, stream, peer).await;
        }
        Ok(())
    };
    if let Err(error) = served.await {
        tracing::debug!("No HTTP connection with {address}: {error}");
    }
}

pub(crate) async fn serve_http1(
    app: Arc<App>,
    router: Router,
    stream: impl AsyncRead + AsyncWrite + Unpin,
    peer: Arc<HttpClient>,
) {
    let mut server = http1::Builder::new();
    // Responses are short, so one copy and a plain write cost less than a vectored write.
    server.timer(TokioTimer::new()).header_read_timeout(PATIENCE).writev(false);
    let service = service(app, router, peer.clone());
    log_end(&peer, server.serve_connection(TokioIo::new(stream), service).await);
}

async fn serve_http2(app: Arc<App>, router: Router, stream: Stream, peer: Arc<HttpClient>) {
    let requests = Rc::default();
    let mut server = http2::Builder::new(Streams(Rc::downgrade(&requests)));
    server
        .timer(TokioTimer::new())
        .max_concurrent_streams(STREAMS_MAX)
        .keep_alive_interval(PATIENCE)
        .keep_alive_timeout(PATIENCE);
    let service = service(app, router, peer.clone());
    log_end(&peer, server.serve_connection(TokioIo::new(stream), service).await);
}

/// Returns the service that answers the requests of one client.
fn service(
    app: Arc<App>,
    router: Router,
    peer: Arc<HttpClient>,
) -> impl Service<Request<Incoming>, Response = Response, Error = Infallible, Future: 'static> {
    service_fn(move |request: Request<Incoming>| {
        let (app, router, peer) = (app.clone(), router.clone(), peer.clone());
        async move { Ok(respond(&app, router, peer, request.map(Body::new)).await) }
    })
}

fn log_end(peer: &HttpClient, ended: hyper::Result<()>) {
    if let Err(error) = ended {
        tracing::debug!("The HTTP connection with {} ended: {error}", peer.address);
    }
}

/// Runs the requests of a connection of HTTP/2. They end with the connection, which owns them.
#[derive(Clone)]
struct Streams(Weak<RefCell<JoinSet<()>>>);

impl<F: Future<Output = ()> + 'static> Executor<F> for Streams {
    fn execute(&self, request: F) {
        let Some(requests) = self.0.upgrade() else { return };
        let mut requests = requests.borrow_mut();
        while let Some(ended) = requests.try_join_next() {
            log_panic(ended);
        }
        requests.spawn_local(request);
    }
}

pub(crate) fn log_panic<T>(ended: Result<T, JoinError>) {
    if let Err(error) = ended
        && error.is_panic()
    {
        tracing::error!("An HTTP connection ended by a panic: {error}");
    }
}

async fn secure(app: &App, stream: TcpStream, peer: &HttpClient) -> io::Result<Stream> {
    let stream = Stream::Tcp(stream);
    match app.node.tls.contexts().filter(|_| peer.uses_tls) {
        Some(contexts) => timeout(PATIENCE, stream.accept_tls(contexts.http.clone())).await?,
        None => Ok(stream),
    }
}
