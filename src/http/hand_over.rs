//! Moves a connection from the listener's thread to the commands' thread.
//!
//! The connection keeps a task on the listener's thread, by which it counts among the open
//! connections. When either task ends, it closes the socket and the other one ends too. So the
//! listener can make room for a health check even while the commands' thread is blocked.

use super::listener::{log_panic, serve_http1};
use super::metrics;
use super::routes::{self, App, HEALTH_CHECKS, HttpClient};
use parking_lot::Mutex;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::runtime::Handle;
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinSet;

/// Number of bytes that hold a method and the path of a health check or a scrape.
const START_BYTES: usize = 32;

/// The commands' thread, as the listener sees it.
#[derive(Clone)]
pub(crate) struct CommandsThread {
    pub(crate) runtime: Handle,
    pub(crate) inbox: mpsc::Sender<HandedOver>,
}

/// A connection on its way to the commands' thread.
pub(crate) struct HandedOver {
    socket: SharedSocket,
    peer: Arc<HttpClient>,
    /// A channel without messages, by which each task sees that the other one has ended.
    alive: oneshot::Sender<()>,
}

impl CommandsThread {
    /// Lets the thread serve a connection, and waits until that has ended.
    pub(crate) async fn serve(&self, stream: TcpStream, peer: Arc<HttpClient>) -> io::Result<()> {
        let stream = {
            let _entered = self.runtime.enter();
            TcpStream::from_std(stream.into_std()?)?
        };
        let kept = SharedSocket(Arc::new(Mutex::new(Some(stream))));
        let (socket, (alive, ended)) = (SharedSocket(kept.0.clone()), oneshot::channel());
        if self.inbox.send(HandedOver { socket, peer, alive }).await.is_ok() {
            let _ = ended.await;
        }
        Ok(())
    }
}

/// Serves the connections that are handed over, until the listener has ended.
pub(crate) async fn serve_all(app: Arc<App>, mut inbox: mpsc::Receiver<HandedOver>) {
    let (router, mut tasks) = (routes::router(app.clone()), JoinSet::new());
    while let Some(HandedOver { socket, peer, mut alive }) = inbox.recv().await {
        while let Some(ended) = tasks.try_join_next() {
            log_panic(ended);
        }
        let (app, router) = (app.clone(), router.clone());
        tasks.spawn_local(async move {
            tokio::select! {
                biased;
                () = alive.closed() => {}
                () = serve_http1(app, router, socket, peer) => {}
            }
        });
    }
    tasks.shutdown().await;
}

/// Waits for the first bytes of a connection, and returns whether it should be handed over.
pub(crate) async fn is_ordinary(stream: &TcpStream) -> io::Result<bool> {
    let mut start = [0; START_BYTES];
    let len = stream.peek(&mut start).await?;
    Ok(begins_ordinary_request(&start[..len]))
}

/// Whether the bytes show that their request is neither a health check nor a scrape.
fn begins_ordinary_request(start: &[u8]) -> bool {
    let Some(target) = start.split(|byte| *byte == b' ').nth(1) else { return false };
    let differs = |path: &str| path.bytes().zip(target).any(|(own, given)| own != *given);
    target.starts_with(b"/") && HEALTH_CHECKS.into_iter().chain([metrics::PATH]).all(differs)
}

/// A socket that is closed as soon as one of its owners is dropped.
struct SharedSocket(Arc<Mutex<Option<TcpStream>>>);

impl SharedSocket {
    fn poll<T>(
        &self,
        operation: impl FnOnce(Pin<&mut TcpStream>) -> Poll<io::Result<T>>,
    ) -> Poll<io::Result<T>> {
        match &mut *self.0.lock() {
            Some(stream) => operation(Pin::new(stream)),
            None => Poll::Ready(Err(io::ErrorKind::ConnectionAborted.into())),
        }
    }
}

impl Drop for SharedSocket {
    fn drop(&mut self) {
        *self.0.lock() = None;
    }
}

impl AsyncRead for SharedSocket {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.poll(|stream| stream.poll_read(context, buffer))
    }
}

impl AsyncWrite for SharedSocket {
    fn poll_write(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.poll(|stream| stream.poll_write(context, bytes))
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.poll(|stream| stream.poll_flush(context))
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.poll(|stream| stream.poll_shutdown(context))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_connection_stays_if_it_may_begin_with_a_health_check_or_a_scrape() {
        for start in [
            "GET /health HTTP/1.1",
            "HEAD /ready?for=reads HTTP/1.1",
            "GET /metrics HTTP/1.0",
            "GET http://localhost/health",
            "GET /hea",
            "GET ",
            "GE",
            "",
        ] {
            assert!(!begins_ordinary_request(start.as_bytes()), "{start}");
        }
        for start in ["POST /increment HTTP/1.1", "GET /history/health HTTP/1.1", "GET /c"] {
            assert!(begins_ordinary_request(start.as_bytes()), "{start}");
        }
    }
}
