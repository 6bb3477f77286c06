//! Transfers the frames of a link in both directions.
//!
//! Tasks only append their frames to a buffer. The link's own task sends them after all tasks that
//! were ready have had their turn, so the frames of many clients share one system call.

use super::frame::{self, LinkFrame};
use serde::Serialize;
use std::cell::{Cell, RefCell};
use std::future::poll_fn;
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, Waker, ready};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// Maximum number of bytes in one read.
const READ_BYTES: usize = 64 << 10;
/// Capacity that the buffers keep while they are empty.
const KEPT_BYTES: usize = 256 << 10;

/// A socket, or a connection within this thread.
pub(crate) trait Duplex: AsyncRead + AsyncWrite {}

impl<T: AsyncRead + AsyncWrite> Duplex for T {}

/// One end of a link, as a sequence of frames.
#[derive(Default)]
pub(crate) struct Pipe {
    /// The connection, while [`Pipe::run`] runs.
    stream: RefCell<Option<Pin<Box<dyn Duplex>>>>,
    /// Frames to send. Each client has at most one round or one window of replies here.
    outbox: RefCell<Vec<u8>>,
    /// How many bytes of the outbox have been sent.
    sent: Cell<usize>,
    /// Wakes the link's task; `None` if it has been woken already.
    waker: Cell<Option<Waker>>,
    is_closed: Cell<bool>,
}

impl Pipe {
    /// Queues a frame; see [`frame::append`].
    pub(crate) fn send(&self, kind: u8, channel: u64, head: &impl Serialize, tail: &[u8]) {
        if !self.is_closed.get() {
            frame::append(&mut self.outbox.borrow_mut(), kind, channel, head, tail);
            self.waker.take().into_iter().for_each(Waker::wake);
        }
    }

    /// Sends the queued frames now, as far as the socket accepts them.
    pub(crate) fn flush(&self) {
        // The link's task has been woken. It sends the rest, and meets any error again.
        let _ = self.poll_send(&mut Context::from_waker(Waker::noop()));
    }

    /// Closes the connection, and drops all frames from now on.
    pub(crate) fn close(&self) {
        self.is_closed.set(true);
        self.stream.take();
        self.outbox.take();
    }

    pub(crate) fn is_closed(&self) -> bool {
        self.is_closed.get()
    }

    /// Sends frames, and calls `receive` with those that arrive. Returns why the link has ended.
    pub(crate) async fn run(
        &self,
        stream: impl Duplex + 'static,
        mut receive: impl FnMut(LinkFrame<'_>) -> io::Result<()>,
    ) -> io::Error {
        self.stream.replace(Some(Box::pin(stream)));
        let (mut buffer, mut incomplete) = (vec![0; READ_BYTES], Vec::new());
        let transfer = poll_fn(|context| {
            while let Poll::Ready(count) = self.poll_read(context, &mut buffer)? {
                split(buffer.get(..count).unwrap_or_default(), &mut incomplete, &mut receive)?;
            }
            let _ = self.poll_send(context)?;
            self.waker.set(Some(context.waker().clone()));
            Poll::<io::Result<std::convert::Infallible>>::Pending
        });
        let Err(error) = transfer.await;
        error
    }

    fn poll_read(&self, context: &mut Context<'_>, buffer: &mut [u8]) -> Poll<io::Result<usize>> {
        let mut buffer = ReadBuf::new(buffer);
        if let Some(stream) = &mut *self.stream.borrow_mut() {
            ready!(stream.as_mut().poll_read(context, &mut buffer))?;
        }
        Poll::Ready(match buffer.filled().len() {
            0 => Err(io::Error::new(io::ErrorKind::UnexpectedEof, "the other node has closed it")),
            count => Ok(count),
        })
    }

    fn poll_send(&self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let (mut stream, mut outbox) = (self.stream.borrow_mut(), self.outbox.borrow_mut());
        let Some(stream) = &mut *stream else { return Poll::Pending };
        while let Some(rest @ [_, ..]) = outbox.get(self.sent.get()..) {
            match stream.as_mut().poll_write(context, rest)? {
                Poll::Ready(0) => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                Poll::Ready(count) => self.sent.set(self.sent.get() + count),
                Poll::Pending => {
                    // The rest is moved only if it is the smaller part, so each byte once on
                    // average.
                    if self.sent.get() > rest.len() {
                        outbox.drain(..self.sent.take());
                    }
                    return Poll::Pending;
                }
            }
        }
        self.sent.set(0);
        outbox.clear();
        outbox.shrink_to(KEPT_BYTES);
        stream.as_mut().poll_flush(context)
    }
}

/// Calls `receive` with each frame that `fresh` completes. `incomplete` keeps the rest.
fn split(
    fresh: &[u8],
    incomplete: &mut Vec<u8>,
    receive: &mut impl FnMut(LinkFrame<'_>) -> io::Result<()>,
) -> io::Result<()> {
    let is_continued = !incomplete.is_empty();
    if is_continued {
        incomplete.extend_from_slice(fresh);
    }
    let mut rest = if is_continued { &incomplete[..] } else { fresh };
    while let Some(frame) = LinkFrame::take(&mut rest) {
        receive(frame)?;
    }
    let left = rest.len();
    if !is_continued {
        incomplete.extend_from_slice(&fresh[fresh.len() - left..]);
    } else if left < incomplete.len() {
        incomplete.drain(..incomplete.len() - left);
        incomplete.shrink_to(KEPT_BYTES);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frames_arrive_whole_however_their_bytes_are_divided() {
        let payloads: [&[u8]; 3] = [b"first", b"", b"the third one"];
        let mut bytes = Vec::new();
        payloads.iter().for_each(|payload| frame::append(&mut bytes, 1, 2, &(), payload));
        for size in 1..=bytes.len() {
            let (mut incomplete, mut received) = (Vec::new(), Vec::new());
            let mut receive = |frame: LinkFrame<'_>| {
                received.push(frame.payload.to_vec());
                Ok(())
            };
            for fresh in bytes.chunks(size) {
                split(fresh, &mut incomplete, &mut receive).expect("no error");
            }
            assert_eq!(received, payloads, "reads of {size} bytes");
            assert!(incomplete.is_empty());
        }
    }
}
