//! Output that a client has not received yet, and its limits.

use headcount_config::BufferLimit;
use std::future::Future;
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::io::AsyncWrite;
use tokio::time::{Sleep, sleep};

/// Unsent output of a client.
#[derive(Default)]
pub(crate) struct OutputBuffer {
    bytes: Vec<u8>,
    sent: usize,
    /// Timer of the soft limit; it runs while the unsent output exceeds that limit.
    over_soft_limit: Option<Pin<Box<Sleep>>>,
}

/// Why a client has to be closed.
#[derive(Debug)]
pub(crate) enum Stuck {
    /// The unsent output exceeds `client-output-buffer-limit`.
    OverLimit,
    Io(io::Error),
}

impl OutputBuffer {
    /// Stores `bytes`, of which the first `sent` were sent already. The buffer must be empty.
    pub(crate) fn begin(&mut self, bytes: Vec<u8>, sent: usize) {
        (self.bytes, self.sent) = (bytes, sent);
    }

    /// Appends `bytes` to the unsent output, and leaves `bytes` empty.
    pub(crate) fn append(&mut self, bytes: &mut Vec<u8>) {
        // The unsent part is moved only when it is smaller than the sent part. So each byte is
        // moved once on average.
        if self.sent > self.len() {
            self.bytes.drain(..self.sent);
            self.sent = 0;
        }
        self.bytes.append(bytes);
    }

    /// Number of unsent bytes.
    pub(crate) fn len(&self) -> usize {
        self.bytes.len() - self.sent
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Memory that the buffer takes, in bytes.
    pub(crate) fn capacity(&self) -> usize {
        self.bytes.capacity()
    }

    /// Sends as much as the socket accepts; ready when everything is sent. `later_bytes` is output
    /// that will be appended later, such as the client's inbox, and counts for the limit too.
    pub(crate) fn poll_send(
        &mut self,
        context: &mut Context<'_>,
        stream: &mut (dyn AsyncWrite + Unpin),
        limit: BufferLimit,
        later_bytes: usize,
    ) -> Poll<Result<(), Stuck>> {
        while !self.is_empty() {
            self.check(context, limit, later_bytes)?;
            let rest = self.bytes.get(self.sent..).unwrap_or_default();
            match ready!(Pin::new(&mut *stream).poll_write(context, rest)) {
                Ok(0) => return Poll::Ready(Err(Stuck::Io(io::ErrorKind::WriteZero.into()))),
                Ok(count) => self.sent += count,
                Err(error) => return Poll::Ready(Err(Stuck::Io(error))),
            }
        }
        *self = OutputBuffer::default();
        Pin::new(stream).poll_flush(context).map_err(Stuck::Io)
    }

    fn check(
        &mut self,
        context: &mut Context<'_>,
        limit: BufferLimit,
        later_bytes: usize,
    ) -> Result<(), Stuck> {
        let waiting = (self.len() + later_bytes) as u64;
        if limit.hard_bytes != 0 && waiting > limit.hard_bytes {
            return Err(Stuck::OverLimit);
        }
        if limit.soft_bytes == 0 || waiting <= limit.soft_bytes {
            self.over_soft_limit = None;
            return Ok(());
        }
        let patience = || Box::pin(sleep(Duration::from_secs(limit.soft_s.into())));
        let over = self.over_soft_limit.get_or_insert_with(patience);
        if over.as_mut().poll(context).is_ready() { Err(Stuck::OverLimit) } else { Ok(()) }
    }
}
