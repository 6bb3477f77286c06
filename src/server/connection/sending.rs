//! Sends replies, and keeps what the client does not take, within its limits.

use super::{Connection, End, add};
use crate::io_buffers::READ_BYTES;
use crate::output::{OutputBuffer, Stuck};
use headcount_config::BufferLimit;
use headcount_node::clients::flag;
use headcount_node::yield_to_ready_tasks;
use std::future::poll_fn;
use std::io;
use std::sync::atomic::Ordering::Relaxed;
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::io::ReadBuf;
use tokio::time::timeout;

/// Unread output above which a client must read before the server reads on. Below it the server
/// keeps reading, or a client that writes its whole pipeline before it reads would deadlock.
const UNREAD_MAX_BYTES: usize = 256 << 20;
/// How long the rest of a pipeline waits for the client to read the replies to a batch.
const READER_PATIENCE: Duration = Duration::from_millis(100);

impl Connection<'_> {
    /// Holds the replies of the last batch back until the thread's other connections have executed
    /// their input. So a burst of writes follows a burst of reads, a client with many connections
    /// is woken once, and all share one copy to the redo file.
    pub(super) async fn let_others_execute(&mut self) {
        let held = self.shared.io_buffers.borrow_mut().replies.hold_back();
        if let Some(held) = held {
            yield_to_ready_tasks().await;
            self.shared.io_buffers.borrow_mut().replies.put_back(held);
        }
    }

    /// Sends the replies of the last batch, or appends them to the unsent output.
    pub(super) async fn send(&mut self) -> Result<(), End> {
        let shared = self.shared;
        {
            let replies = &mut shared.io_buffers.borrow_mut().replies;
            let count = replies.bytes.len();
            if count == 0 {
                return Ok(());
            }
            if self.send_error.is_some() {
                replies.clear();
                return Ok(());
            }
            // As in Redis, the limit also applies to a reply that the client could read at once.
            let limit = self.output_limit().hard_bytes;
            if limit != 0 && (self.output.len() + count) as u64 > limit {
                replies.bytes = Vec::new();
                return Err(End::OutputBuffer);
            }
            shared.thread_stats.wrote(count);
            add(&self.session.client.activity.written_bytes, count);
            if !self.has_unsent() {
                let sent = match self.stream.try_write(&replies.bytes) {
                    Ok(sent) => sent,
                    Err(error) if error.kind() == io::ErrorKind::WouldBlock => 0,
                    Err(error) => {
                        replies.clear();
                        self.send_error = Some(error.kind());
                        return Ok(());
                    }
                };
                if sent == count && !self.stream.is_unflushed() {
                    replies.clear();
                    return Ok(());
                }
                self.output.begin(std::mem::take(&mut replies.bytes), sent);
            } else {
                self.output.append(&mut replies.bytes);
                replies.clear();
            }
        }
        self.send_some().await
    }

    /// Sends as much as the socket accepts, and waits for the client above `UNREAD_MAX_BYTES`.
    async fn send_some(&mut self) -> Result<(), End> {
        // Another node has sent all requests of its forwarding round, and takes replies when it has
        // room.
        let unread_max_bytes = if self.stream.channel().is_some() { 0 } else { UNREAD_MAX_BYTES };
        poll_fn(|context| match self.poll_send(context) {
            Poll::Pending if self.output.len() < unread_max_bytes => Poll::Ready(Ok(())),
            Poll::Pending => self.events.poll_end(context).map(|()| Err(End::Ended)),
            sent => sent,
        })
        .await
    }

    /// Lets a client that has kept up so far read its replies before its pipeline goes on.
    /// Otherwise large replies would pile up in fresh memory, whose page faults cost several times
    /// as much as sending them. A client that is still writing may not read before it has finished,
    /// so its input ends the wait. The pipeline then goes on without waiting again.
    pub(super) async fn await_reader(&mut self) -> Result<(), End> {
        if self.input.len() < READ_BYTES && !self.events.must_end() {
            let progress = poll_fn(|context| self.poll_read(context));
            let outcome = Box::pin(timeout(READER_PATIENCE, progress)).await;
            match outcome {
                Ok(Ok(Some(count @ 1..))) => self.keep(count),
                // The requests that have been read are executed even if the client has gone.
                Ok(Ok(_) | Err(End::Io(_))) | Err(_) => {}
                Ok(Err(end)) => return Err(end),
            }
        }
        tokio::task::yield_now().await;
        Ok(())
    }

    pub(super) fn has_unsent(&self) -> bool {
        (!self.output.is_empty() || self.stream.is_unflushed()) && self.send_error.is_none()
    }

    /// Sends unsent output; ready when none is left.
    pub(super) fn poll_send(&mut self, context: &mut Context<'_>) -> Poll<Result<(), End>> {
        if self.send_error.is_some() {
            return Poll::Ready(Ok(()));
        }
        let (client, limit) = (&self.session.client, self.output_limit());
        let sent =
            self.output.poll_send(context, self.stream.writer(), limit, client.inbox_bytes());
        let activity = &client.activity;
        activity.output_bytes.store(self.output.len(), Relaxed);
        activity.output_capacity_bytes.store(self.output.capacity(), Relaxed);
        self.measure_memory();
        match ready!(sent) {
            Ok(()) => {}
            Err(Stuck::OverLimit) => return Poll::Ready(Err(End::OutputBuffer)),
            Err(Stuck::Io(error)) => {
                (self.send_error, self.output) = (Some(error.kind()), OutputBuffer::default());
            }
        }
        Poll::Ready(Ok(()))
    }

    /// Updates the memory of this client, which `maxmemory-clients` limits.
    pub(super) fn measure_memory(&self) {
        let limit_bytes =
            self.shared.with_config(|config| config.maxmemory_clients.of(config.maxmemory_bytes));
        self.shared.node.clients.measure(&self.session.client, limit_bytes);
    }

    pub(super) fn output_limit(&self) -> BufferLimit {
        if self.stream.channel().is_some() {
            // The client's own node applies its limit.
            return BufferLimit { hard_bytes: 0, soft_bytes: 0, soft_s: 0 };
        }
        let is_subscriber = self.session.client.has(flag::PUBSUB);
        self.shared.with_config(|config| {
            let limits = &config.client_output_buffer_limit;
            if is_subscriber { limits.pubsub } else { limits.normal }
        })
    }

    /// Sends unsent output, then waits until the client is killed or the server stops.
    pub(super) async fn stay(&mut self) -> End {
        poll_fn(|context| match self.poll_send(context) {
            Poll::Ready(Err(end)) => Poll::Ready(end),
            _ => self.events.poll_end(context).map(|()| End::Ended),
        })
        .await
    }

    /// Sends all unsent output while the server stops, which limits the time for that.
    pub(super) async fn send_last(&mut self) {
        // The connection ends in any case.
        let _ = poll_fn(|context| {
            let sent = self.poll_send(context);
            self.discard_input(context);
            sent
        })
        .await;
    }

    /// Empties the socket. Closing it with unread input would reset the connection, and drop the
    /// replies that the system has yet to send.
    fn discard_input(&mut self, context: &mut Context<'_>) {
        let input = &mut self.shared.io_buffers.borrow_mut().input;
        let mut buffer = ReadBuf::new(input);
        while let Poll::Ready(Ok(())) = self.stream.poll_read(context, &mut buffer)
            && !buffer.filled().is_empty()
        {
            buffer.clear();
        }
    }

    /// Sends all unsent output, then ends the connection.
    pub(super) async fn close(&mut self) -> End {
        let sent = poll_fn(|context| match self.poll_send(context) {
            Poll::Pending => self.events.poll_end(context).map(|()| Err(End::Ended)),
            sent => sent,
        });
        let end = sent.await.err().unwrap_or(End::Closed);
        self.stream.send_close_notify();
        end
    }
}
