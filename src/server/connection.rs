//! A client's connection: it reads what has arrived, executes the whole pipeline, and sends all
//! replies in one write.
//!
//! A connection waits only between batches. While it waits it borrows none of the buffers that it
//! shares with the other connections of its thread.

mod blocked;
mod confirmed;
mod each;
mod exchange;
mod forwarding;
mod linearizable;
mod majority;
mod messages;
mod pops;
mod sending;
mod single_server;
mod synced;
mod users;
mod waiting;

use super::events::ConnectionEvents;
use super::io_buffers::{IoBuffers, READ_BYTES, ReplyBuffers, WRITE_BYTES, append_input, recycle};
use super::output::OutputBuffer;
use super::requests::Requests;
use super::transport::Transport;
use super::workers::WorkerState;
use exchange::Handle;
use headcount_command::{After, Batch, Counts, Session, shared_users};
use headcount_config::Config;
use headcount_node::clock::unix_ms;
use headcount_node::{ClientHandle, Receipts, yield_to_ready_tasks};
use headcount_resp::{Limits, Protocol, ReplyWriter, RequestParser};
use majority::DeferredReplies;
use messages::collect;
use std::future::poll_fn;
use std::io;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::task::{Context, Poll, ready};
use tokio::io::ReadBuf;

/// Maximum number of requests that are parsed and prefetched as one batch.
const BATCH_REQUESTS: usize = 1024;
/// Capacity that a connection's own input buffer may keep while it is empty.
const KEPT_INPUT_BYTES: usize = 16 * 1024;
/// Limit of buffered input: parsed requests refer to their bytes by 32-bit offsets.
const MAX_INPUT_BYTES: u64 = u32::MAX as u64 - READ_BYTES as u64;

/// Why a connection ends.
#[derive(Debug)]
enum End {
    /// The client closed the connection, or asked for that.
    Closed,
    /// The client was killed, or the server is shutting down.
    Ended,
    /// The client was killed or the server is shutting down, and every executed request was
    /// answered.
    Idle,
    /// An incomplete request or transaction exceeds `client-query-buffer-limit`.
    QueryBuffer,
    /// Unsent output exceeds `client-output-buffer-limit`.
    OutputBuffer,
    Io(io::Error),
}

/// Why a batch ended.
enum Stop {
    /// Every complete request was executed.
    Starved,
    /// More requests may be buffered, but the thread's other connections come first.
    Full,
    /// CLIENT PAUSE holds up the next request, which `writes` or only reads.
    Paused { writes: bool },
    /// The last command left work to the connection; see [`Session::after`].
    After,
    /// The next request violates the protocol.
    Broken,
}

struct Connection<'c> {
    shared: &'c WorkerState,
    stream: Transport,
    session: Session,
    parser: RequestParser,
    events: ConnectionEvents<'c>,
    /// Input that is not executed yet: part of a request, or requests held up by an earlier one.
    input: Vec<u8>,
    /// The complete requests within `input`.
    requests: Requests,
    /// Replies that wait for the disk. A field, because the future that waits may be dropped.
    held: Vec<u8>,
    deferred: DeferredReplies,
    output: OutputBuffer,
    /// Why replies can no longer be sent. As in Redis, the requests that have been read are still
    /// executed: a client may send a pipeline and close without reading.
    send_error: Option<io::ErrorKind>,
    /// The channels on which requests of this client have been forwarded.
    handles: Vec<Handle>,
    /// The drain with the client's last write on this node, as it was at the last WAIT.
    awaited_drain: u64,
    /// The drain with the client's last write on this node, as it was when its origin was last
    /// waited for.
    origin_drain: u64,
    /// Length of the read that has brought the present batch; 0 if its input is older.
    fresh_bytes: usize,
}

pub(crate) async fn serve(shared: Rc<WorkerState>, stream: Transport, client: Arc<ClientHandle>) {
    let mut session = Session::new(client.clone(), &shared.node.access);
    session.execution.hands_over = true;
    if stream.is_http() {
        session.set_protocol(Protocol::Resp3);
    }
    let mut connection = Connection {
        shared: &shared,
        stream,
        session,
        parser: RequestParser::default(),
        events: ConnectionEvents::new(&shared.node, &client),
        input: Vec::new(),
        requests: Requests::default(),
        held: Vec::new(),
        deferred: DeferredReplies::default(),
        output: OutputBuffer::default(),
        send_error: None,
        handles: Vec::new(),
        awaited_drain: 0,
        origin_drain: 0,
        fresh_bytes: 0,
    };
    let Err(end) = connection.run().await;
    if let Transport::Channel(channel) = &mut connection.stream {
        channel.is_clean = matches!(end, End::Idle);
    } else if matches!(end, End::Ended | End::Idle) && connection.events.is_stopping() {
        connection.send_last().await;
    }
    let is_unauthenticated = !connection.session.authenticated;
    match end {
        End::Closed | End::Ended | End::Idle => tracing::debug!("Client {} closed", client.addr),
        End::Io(error) => tracing::debug!("Client {} lost: {error}", client.addr),
        _ if is_unauthenticated && !shared.node.log_limits.clients.admits("buffer") => {}
        End::QueryBuffer => tracing::warn!(
            "Closing client {} (id {}) that reached max query buffer length",
            client.addr,
            client.id
        ),
        End::OutputBuffer => tracing::warn!(
            "Client {} (id {}) closed for overcoming of output buffer limits",
            client.addr,
            client.id
        ),
    }
}

/// Removes the client's waiter and watched keys however the connection ends, also by a panic.
impl Drop for Connection<'_> {
    fn drop(&mut self) {
        self.stop_waiting();
        self.give_verdicts(true);
        self.session.release(&self.shared.node.keyspace);
    }
}

impl Connection<'_> {
    async fn run(&mut self) -> Result<std::convert::Infallible, End> {
        loop {
            let fresh = self.read().await?;
            let mut overrun = self.shared.node.keyspace.locks.held_up_by();
            let (mut stop, mut has_shared) = (self.execute_fresh(fresh), false);
            loop {
                let may_share = !has_shared && self.has_short_round();
                if self.shared.node.single_server.expects_receipts() {
                    Box::pin(self.await_receipts(Receipts::take())).await;
                }
                if self.session.forwarding.round.is_some() {
                    // Boxed, because most connections forward nothing and need no room for this.
                    Box::pin(self.forward_round()).await?;
                    self.session.forwarding.is_round_caching = false;
                    if self.shared.node.single_server.expects_receipts() {
                        Box::pin(self.await_receipts(Receipts::take())).await;
                    }
                }
                if self.session.forwarding.has_changed_libraries {
                    Box::pin(self.spread_libraries()).await?;
                }
                if self.session.forwarding.user_edits.is_some() {
                    Box::pin(self.share_users()).await?;
                }
                if matches!(self.session.after, After::SleepMs(_)) {
                    self.sleep().await?;
                }
                let needs_disk = (self.shared.node.disk().is_some()
                    || self.session.forwarding.is_mixed)
                    && !self.was_busy(overrun.take());
                let is_primary = self.session.drains.as_primary.get().is_some();
                if is_primary {
                    Box::pin(self.defer_or_confirm(&mut stop)).await?;
                }
                if matches!(stop, Stop::Starved) {
                    self.let_others_execute().await;
                }
                if needs_disk && !is_primary {
                    self.await_disk().await?;
                }
                if matches!(stop, Stop::Starved) {
                    break self.send().await?;
                }
                has_shared = may_share && !is_primary && self.share_write();
                if !has_shared {
                    self.await_next_batch(stop).await?;
                }
                if self.session.client.killed() {
                    return Err(End::Ended);
                }
                if self.shared.is_too_late() && self.stream.channel().is_none() {
                    return Box::pin(self.end_pipeline()).await;
                }
                stop = self.execute_kept();
            }
            self.check_input()?;
        }
    }

    /// Sends the replies of a batch, and waits for whatever has stopped it.
    async fn await_next_batch(&mut self, stop: Stop) -> Result<(), End> {
        let has_kept_up = !self.has_unsent();
        // WAIT decides itself when to send the replies that precede its own.
        if !matches!((&stop, &self.session.after), (Stop::After, After::AwaitConfirmed(_))) {
            self.send().await?;
        }
        match stop {
            Stop::Starved => {}
            Stop::Full if self.wants_counts() => Box::pin(self.await_counts()).await?,
            Stop::Full if has_kept_up && self.has_unsent() => self.await_reader().await?,
            Stop::Full if self.stream.is_http() => self.shared.yield_in_turn().await,
            Stop::Full => tokio::task::yield_now().await,
            Stop::Paused { writes } => self.await_unpause(writes).await?,
            Stop::After => self.finish_command().await?,
            Stop::Broken => return Err(self.close().await),
        }
        Ok(())
    }

    /// Answers the requests that have been executed, and leaves the others undone.
    async fn end_pipeline(&mut self) -> Result<std::convert::Infallible, End> {
        self.put_back_deferred();
        self.await_disk().await?;
        self.send().await?;
        Err(End::Ended)
    }

    /// Waits for input in the thread's input buffer, and returns its length. Meanwhile sends unsent
    /// output and messages from other clients.
    async fn read(&mut self) -> Result<usize, End> {
        loop {
            if self.events.must_end() {
                return Err(if self.has_unsent() { End::Ended } else { End::Idle });
            }
            // Messages stay in the inbox, which has its own limit, until the output is sent.
            if self.session.client.has_inbox() {
                self.send_messages().await?;
            }
            match poll_fn(|context| self.poll_read(context)).await? {
                // Publishers get their replies first. Their next messages then arrive during the
                // delivery of these, and share one write to each subscriber.
                None if self.session.client.inbox_bytes() != 0 => yield_to_ready_tasks().await,
                None => {}
                Some(0) => return Err(self.close().await),
                Some(count) => return Ok(count),
            }
        }
    }

    /// Returns `None` when the connection was woken, or has sent all unsent output.
    fn poll_read(&mut self, context: &mut Context<'_>) -> Poll<Result<Option<usize>, End>> {
        if let Some(kind) = self.send_error {
            return Poll::Ready(Err(End::Io(kind.into())));
        }
        if self.events.poll(context).is_ready() {
            return Poll::Ready(Ok(None));
        }
        if self.has_unsent()
            && let Poll::Ready(sent) = self.poll_send(context)
        {
            return Poll::Ready(sent.map(|()| None));
        }
        // Tokio's `poll_read` knows that a read which did not fill the buffer has emptied the
        // socket. That saves a second system call, which would find nothing.
        let input = &mut self.shared.io_buffers.borrow_mut().input;
        let mut buffer = ReadBuf::new(input);
        let read = ready!(self.stream.poll_read(context, &mut buffer));
        Poll::Ready(read.map(|()| Some(buffer.filled().len())).map_err(End::Io))
    }

    /// Executes the requests that the first `count` bytes of the thread's input buffer complete.
    #[inline(never)] // benches/instructions counts the calls of this function.
    fn execute_fresh(&mut self, count: usize) -> Stop {
        add(&self.session.client.activity.read_bytes, count);
        self.shared.thread_stats.read(count);
        self.take_context();
        self.session.drains.counts.set(Counts::Missing);
        self.fresh_bytes = if self.input.is_empty() { count } else { 0 };
        let shared = self.shared;
        let IoBuffers { input, requests, replies } = &mut *shared.io_buffers.borrow_mut();
        let input = input.get_mut(..count).unwrap_or_default();
        if !self.input.is_empty() {
            let missing_bytes = self.parser.bytes_wanted().saturating_sub(count);
            append_input(&mut self.input, input, missing_bytes);
            return self.execute_own(replies);
        }
        // Usually there are only complete requests, which are executed in place.
        let stop = self.execute(input, requests, replies);
        let rest = input.get(requests.done_bytes()..).unwrap_or_default();
        append_input(&mut self.input, rest, self.parser.bytes_wanted());
        requests.remove_done();
        if !requests.is_empty() || requests.error().is_some() {
            self.requests = std::mem::take(requests);
        }
        stop
    }

    /// Executes requests that an earlier batch has left.
    fn execute_kept(&mut self) -> Stop {
        self.fresh_bytes = 0;
        self.put_back_deferred();
        let shared = self.shared;
        self.execute_own(&mut shared.io_buffers.borrow_mut().replies)
    }

    fn execute_own(&mut self, replies: &mut ReplyBuffers) -> Stop {
        let mut input = std::mem::take(&mut self.input);
        let mut requests = std::mem::take(&mut self.requests);
        let stop = self.execute(&mut input, &mut requests, replies);
        input.drain(..requests.done_bytes());
        requests.remove_done();
        if input.is_empty() {
            recycle(&mut input, KEPT_INPUT_BYTES);
        }
        (self.input, self.requests) = (input, requests);
        stop
    }

    /// Executes at most one batch of the requests in `input`, and appends the replies to `replies`.
    fn execute(
        &mut self,
        input: &mut [u8],
        requests: &mut Requests,
        replies: &mut ReplyBuffers,
    ) -> Stop {
        let shared = self.shared;
        shared_users::follow(&shared.node);
        let mut config = shared.config.borrow_mut();
        let may_be_more = self.parse(input, requests, config.get(&shared.node.config));
        let input = &*input;
        let now_ms = unix_ms();
        let activity = &self.session.client.activity;
        activity.last_interaction_ms.store(now_ms, Relaxed);
        let mut batch = Batch::new(&shared.node, &shared.thread_stats, &mut config, now_ms);
        let before = requests.len();
        let mut stop = self.execute_batch(&mut batch, input, requests, replies);
        if matches!(self.session.after, After::AwaitLinearizable(_)) {
            stop = Some(Stop::After);
        }
        batch.finish();
        shared.node.tracking.broadcast();
        if !self.session.drains.has_used_role.take()
            && shared.node.single_server.expects_receipts()
            && replies.plan.has_only_counts()
        {
            // A count waits for no other node, not even for the subscribers of its events.
            Receipts::take();
        }
        if self.session.client.inbox_bytes() != 0 {
            collect(&self.session.client, &mut replies.bytes);
        }
        add(&self.session.client.activity.commands, before - requests.len());
        self.session.forwarding.is_resumed &= before == requests.len();
        if requests.is_empty()
            && let Some(error) = requests.error()
            && !matches!(stop, Some(Stop::After))
        {
            error.write(&mut ReplyWriter::new(&mut replies.bytes, self.session.protocol));
            return Stop::Broken;
        }
        stop.unwrap_or(if may_be_more { Stop::Full } else { Stop::Starved })
    }

    /// Executes `requests` in turn. Returns why it had to stop before the last one, if it had to.
    fn execute_batch(
        &mut self,
        batch: &mut Batch<'_, '_>,
        input: &[u8],
        requests: &mut Requests,
        replies: &mut ReplyBuffers,
    ) -> Option<Stop> {
        let (ReplyBuffers { bytes, plan, .. }, session) = (replies, &mut self.session);
        batch.plan(session, requests.iter(input), plan);
        let full_bytes = bytes.len() + WRITE_BYTES;
        while let Some(args) = requests.peek(input) {
            let ahead = requests.iter(input);
            let done = batch.execute_directly(plan, ahead, session, bytes, full_bytes);
            if done > 0 {
                requests.take(done);
            } else {
                let planned = plan.take();
                if let Some(writes) = batch.is_paused(planned, session, args) {
                    return Some(Stop::Paused { writes });
                }
                if batch.must_wait(planned, session, args) {
                    return None;
                }
                batch.execute(planned, session, args, bytes);
                if matches!(session.after, After::Repeat) {
                    session.after = After::Nothing;
                    return Some(Stop::Full);
                }
                requests.take(1);
                // Messages that were sent during the command, perhaps by itself, follow its reply.
                if session.client.inbox_bytes() != 0 {
                    collect(&session.client, bytes);
                }
                match session.after {
                    After::Nothing | After::AwaitLinearizable(_) => {}
                    _ => return Some(Stop::After),
                }
            }
            if bytes.len() >= full_bytes {
                return Some(Stop::Full);
            }
        }
        None
    }

    /// Parses a batch unless requests are left of the last; returns whether more may follow.
    fn parse(&mut self, input: &mut [u8], requests: &mut Requests, config: &Config) -> bool {
        if requests.error().is_some() {
            return false;
        }
        if !requests.is_empty() {
            return true;
        }
        let authenticated = self.session.authenticated || self.shared.node.access.is_open();
        // Before AUTH, requests are parsed one by one: AUTH raises the limits of later ones.
        let max = if authenticated { BATCH_REQUESTS } else { 1 };
        let limits = Limits {
            max_bulk_len: usize::try_from(config.proto_max.bulk_len_bytes).unwrap_or(usize::MAX),
            max_args: config.proto_max.multibulk_len as usize,
            authenticated,
            ..Limits::default()
        };
        requests.parse(&mut self.parser, input, &limits, max);
        requests.len() == max
    }

    /// Checks buffered input and queued commands against `client-query-buffer-limit`.
    fn check_input(&self) -> Result<(), End> {
        let activity = &self.session.client.activity;
        let argument_bytes = self.parser.parsed_bytes();
        activity.argument_bytes.store(argument_bytes, Relaxed);
        activity.query_bytes.store(self.input.len().saturating_sub(argument_bytes), Relaxed);
        activity.query_free_bytes.store(self.input.capacity() - self.input.len(), Relaxed);
        activity.queued_bytes.store(self.session.queued_bytes(), Relaxed);
        self.measure_memory();
        let limit = self.shared.with_config(|config| config.client_query_buffer_limit_bytes);
        let limit = limit.min(MAX_INPUT_BYTES);
        // Commands queued for EXEC count as input that is not executed yet.
        let waiting_bytes = self.input.len() as u64 + self.session.queued_bytes() as u64;
        if waiting_bytes > limit { Err(End::QueryBuffer) } else { Ok(()) }
    }
}

/// Adds to a counter that only this thread changes, so a load and a store suffice.
fn add(counter: &AtomicU64, by: usize) {
    counter.store(counter.load(Relaxed).wrapping_add(by as u64), Relaxed);
}
