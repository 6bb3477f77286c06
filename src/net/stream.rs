//! A connected socket: TCP, with TLS or without, or Unix.

use super::certificates::user_names;
use headcount_config::TlsAuthClientsUser;
use rustls::{ClientConfig, ServerConfig};
use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker, ready};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::{TcpStream, UnixStream};
use tokio_rustls::{TlsAcceptor, TlsConnector, TlsStream};

/// A connected socket outside of any tokio runtime, so that it can move from the acceptor's thread
/// to a serving thread.
pub enum Socket {
    Tcp(std::net::TcpStream),
    Unix(std::os::unix::net::UnixStream),
}

/// A connected socket that is registered with the current tokio runtime.
pub enum Stream {
    Tcp(TcpStream),
    Unix(UnixStream),
    /// Boxed, because the state of TLS is large, and most connections have none.
    Tls(Box<TlsStream<TcpStream>>),
}

impl Stream {
    /// Registers the socket with the current tokio runtime.
    pub fn adopt(socket: Socket) -> io::Result<Stream> {
        Ok(match socket {
            Socket::Tcp(socket) => Stream::Tcp(TcpStream::from_std(socket)?),
            Socket::Unix(socket) => Stream::Unix(UnixStream::from_std(socket)?),
        })
    }

    /// Removes the socket from its tokio runtime.
    ///
    /// # Errors
    /// The socket cannot be removed, or uses TLS, whose state belongs to the runtime.
    pub fn release(self) -> io::Result<Socket> {
        Ok(match self {
            Stream::Tcp(stream) => Socket::Tcp(stream.into_std()?),
            Stream::Unix(stream) => Socket::Unix(stream.into_std()?),
            Stream::Tls(_) => return Err(io::ErrorKind::Unsupported.into()),
        })
    }

    /// Runs the server's side of the TLS handshake. Only TCP connections can use TLS.
    pub async fn accept_tls(self, config: Arc<ServerConfig>) -> io::Result<Stream> {
        let Stream::Tcp(stream) = self else { return Err(io::ErrorKind::Unsupported.into()) };
        let stream = TlsAcceptor::from(config).accept(stream).await?;
        Ok(Stream::Tls(Box::new(stream.into())))
    }

    /// Runs the client's side of the TLS handshake with the server at this IP address.
    pub async fn start_tls(stream: TcpStream, config: Arc<ClientConfig>) -> io::Result<Stream> {
        let name = stream.peer_addr()?.ip().into();
        let stream = TlsConnector::from(config).connect(name, stream).await?;
        Ok(Stream::Tls(Box::new(stream.into())))
    }

    /// The TCP socket, also that beneath TLS.
    pub fn tcp(&self) -> Option<&TcpStream> {
        match self {
            Stream::Tcp(stream) => Some(stream),
            Stream::Unix(_) => None,
            Stream::Tls(stream) => Some(stream.get_ref().0),
        }
    }

    /// Returns the TCP socket, and discards the state of TLS. Both sides have to do that, at a
    /// point where neither has bytes in flight.
    ///
    /// # Errors
    /// This is a Unix socket.
    pub fn into_tcp(self) -> io::Result<TcpStream> {
        match self {
            Stream::Tcp(stream) => Ok(stream),
            Stream::Unix(_) => Err(io::ErrorKind::Unsupported.into()),
            Stream::Tls(stream) => Ok(match *stream {
                TlsStream::Client(stream) => stream.into_inner().0,
                TlsStream::Server(stream) => stream.into_inner().0,
            }),
        }
    }

    /// Whether both sides have chosen this protocol in the TLS handshake (ALPN).
    pub fn has_agreed_on(&self, protocol: &[u8]) -> bool {
        matches!(self, Stream::Tls(stream) if stream.get_ref().1.alpn_protocol() == Some(protocol))
    }

    /// The names that this field has in the other side's verified certificate, if there is one.
    pub fn certified_names(&self, field: TlsAuthClientsUser) -> Vec<Vec<u8>> {
        let Stream::Tls(stream) = self else { return Vec::new() };
        let certificate = stream.get_ref().1.peer_certificates().and_then(<[_]>::first);
        certificate.and_then(|certificate| user_names(certificate, field)).unwrap_or_default()
    }

    /// Writes as much as the socket accepts without waiting.
    ///
    /// # Errors
    /// [`io::ErrorKind::WouldBlock`] if it accepts nothing, or the connection has failed.
    pub fn try_write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match self {
            Stream::Tcp(stream) => stream.try_write(bytes),
            Stream::Unix(stream) => stream.try_write(bytes),
            Stream::Tls(stream) => {
                // Nobody is woken. A caller that has bytes left polls the stream for them.
                let mut context = Context::from_waker(Waker::noop());
                match Pin::new(stream).poll_write(&mut context, bytes) {
                    Poll::Ready(written) => written,
                    Poll::Pending => Err(io::ErrorKind::WouldBlock.into()),
                }
            }
        }
    }

    /// Sends TLS's `close_notify` alert if the socket accepts it at once. Without it, clients
    /// report a truncated connection.
    pub fn send_close_notify(&mut self) {
        if let Stream::Tls(stream) = self {
            // The connection ends whether this succeeds or not.
            let _ = Pin::new(stream).poll_shutdown(&mut Context::from_waker(Waker::noop()));
        }
    }

    /// Whether TLS holds encrypted bytes that the socket has not accepted yet. They are sent by
    /// [`AsyncWrite::poll_flush`].
    pub fn is_unflushed(&self) -> bool {
        matches!(self, Stream::Tls(stream) if stream.get_ref().1.wants_write())
    }

    /// Ready when the socket accepts more, and has accepted everything that was written before.
    pub fn poll_writable(&mut self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self {
            Stream::Tcp(stream) => stream.poll_write_ready(context),
            Stream::Unix(stream) => stream.poll_write_ready(context),
            Stream::Tls(stream) => {
                ready!(Pin::new(&mut **stream).poll_flush(context))?;
                stream.get_ref().0.poll_write_ready(context)
            }
        }
    }
}

impl AsyncRead for Stream {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Stream::Tcp(stream) => Pin::new(stream).poll_read(context, buffer),
            Stream::Unix(stream) => Pin::new(stream).poll_read(context, buffer),
            // A process that was killed sends no `close_notify`. That is an end like that of TCP:
            // requests and frames say themselves whether they are whole.
            Stream::Tls(stream) => match ready!(Pin::new(stream).poll_read(context, buffer)) {
                Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => Poll::Ready(Ok(())),
                read => Poll::Ready(read),
            },
        }
    }
}

impl AsyncWrite for Stream {
    fn poll_write(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        match self.get_mut() {
            Stream::Tcp(stream) => Pin::new(stream).poll_write(context, bytes),
            Stream::Unix(stream) => Pin::new(stream).poll_write(context, bytes),
            Stream::Tls(stream) => Pin::new(stream).poll_write(context, bytes),
        }
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        match self.get_mut() {
            Stream::Tcp(stream) => Pin::new(stream).poll_write_vectored(context, slices),
            Stream::Unix(stream) => Pin::new(stream).poll_write_vectored(context, slices),
            Stream::Tls(stream) => Pin::new(stream).poll_write_vectored(context, slices),
        }
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Stream::Tcp(_) | Stream::Unix(_) => Poll::Ready(Ok(())),
            Stream::Tls(stream) => Pin::new(stream).poll_flush(context),
        }
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Stream::Tcp(stream) => Pin::new(stream).poll_shutdown(context),
            Stream::Unix(stream) => Pin::new(stream).poll_shutdown(context),
            Stream::Tls(stream) => Pin::new(stream).poll_shutdown(context),
        }
    }
}
