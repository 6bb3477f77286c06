//! What a connection reads requests from and writes replies to.

use super::link::ServedChannel;
use headcount_net::Stream;
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, Waker};
use tokio::io::{AsyncRead, AsyncWrite, DuplexStream, ReadBuf};

/// A client's socket, or the channel on which another node forwards a client's requests.
pub(crate) enum Transport {
    Socket(Stream),
    Channel(ServedChannel),
    /// The commands of an HTTP request that this thread serves. They begin in RESP3.
    Http(DuplexStream),
}

impl Transport {
    #[inline]
    pub(crate) fn channel(&self) -> Option<&ServedChannel> {
        match self {
            Transport::Socket(_) | Transport::Http(_) => None,
            Transport::Channel(channel) => Some(channel),
        }
    }

    pub(crate) fn is_http(&self) -> bool {
        matches!(self, Transport::Http(_))
    }

    /// See [`Stream::try_write`].
    #[inline]
    pub(crate) fn try_write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match self {
            Transport::Socket(stream) => stream.try_write(bytes),
            Transport::Channel(channel) => channel.try_write(bytes),
            Transport::Http(stream) => {
                // Nobody is woken. A caller that has bytes left polls the stream for them.
                match Pin::new(stream).poll_write(&mut Context::from_waker(Waker::noop()), bytes) {
                    Poll::Ready(written) => written,
                    Poll::Pending => Err(io::ErrorKind::WouldBlock.into()),
                }
            }
        }
    }

    /// See [`Stream::is_unflushed`].
    #[inline]
    pub(crate) fn is_unflushed(&self) -> bool {
        matches!(self, Transport::Socket(stream) if stream.is_unflushed())
    }

    /// See [`Stream::send_close_notify`].
    pub(crate) fn send_close_notify(&mut self) {
        if let Transport::Socket(stream) = self {
            stream.send_close_notify();
        }
    }

    #[inline]
    pub(crate) fn poll_read(
        &mut self,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        match self {
            Transport::Socket(stream) => Pin::new(stream).poll_read(context, buffer),
            Transport::Channel(channel) => Pin::new(channel).poll_read(context, buffer),
            Transport::Http(stream) => Pin::new(stream).poll_read(context, buffer),
        }
    }

    pub(crate) fn writer(&mut self) -> &mut (dyn AsyncWrite + Unpin) {
        match self {
            Transport::Socket(stream) => stream,
            Transport::Channel(channel) => channel,
            Transport::Http(stream) => stream,
        }
    }
}
