//! Forwards the round of a batch to other nodes, and merges their replies into the batch's own.
//!
//! Every request of the round gets exactly one reply or error, in its own place, whatever happens
//! to the other requests.

use super::blocked::UNBLOCKED;
use super::exchange::{Exchange, ExchangeFailure, UNKNOWN};
use super::{Connection, End, WRITE_BYTES};
use crate::link::ChannelEvent;
use headcount_command::request::forwarding::{
    Forwarded, ForwardingRound, Holder, Last, Parts, is_blocking_pop, may_write,
};
use headcount_command::request::merge::{NOTHING_DONE, error_text, is_error};
use headcount_command::table::{Needs, Route};
use headcount_command::{ABORTED_BECAUSE, After, Batch};
use headcount_node::Unblock;
use headcount_node::clock::unix_ms;
use headcount_replication::Owners;
use headcount_replication::forwarding::{ChannelEnd, RetryStep, Unanswered, Waiting};
use headcount_resp::{KnownError, Protocol, ReplyWriter};
use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

/// Maximum length of a request that counts as sent alone. No library's buffer and no TCP segment is
/// this short, so the request cannot be the beginning of a pipeline whose rest is in progress.
const ALONE_MAX_BYTES: usize = 512;

/// How often FLUSHALL or FLUSHDB is executed again because slots have migrated meanwhile.
const FLUSH_REPEATS_MAX: usize = 2;

/// Errors of a target that has done nothing, and that make some libraries send a whole pipeline
/// again. Targets send them while they load their data.
const RETRIED: [KnownError; 3] =
    [KnownError::LoadingFromPeers, KnownError::LoadingFromDisk, KnownError::GroupDown];

/// A round that has been sent.
struct Flight {
    owners: Arc<Owners>,
    exchanges: Vec<Exchange>,
    last: Last,
    /// Whether the client has sent nothing but the round's only request.
    is_alone: bool,
    /// The replies in their order, as far as they have not been sent.
    out: Vec<u8>,
    /// Memory of the round's requests and of the batch's own replies.
    held_bytes: usize,
}

impl Connection<'_> {
    /// Whether the session has a round that does not block. The reply to a blocking pop is sent at
    /// once, because the pop counts as delivered (Q7).
    #[inline]
    pub(super) fn has_short_round(&self) -> bool {
        self.session.forwarding.round.as_ref().is_some_and(|it| !matches!(it.last, Last::Blocking))
    }

    /// Sends the session's round, and leaves the last replies of the batch in the thread's buffer.
    pub(super) async fn forward_round(&mut self) -> Result<(), End> {
        let Some(round) = self.session.forwarding.round.take() else { return Ok(()) };
        let ForwardingRound { owners, requests, parts, last, awaits_move, .. } = *round;
        // Replies are sent while the round is in progress, among them the batch's own.
        self.await_disk().await?;
        let own = self.shared.io_buffers.borrow_mut().replies.bytes.split_off(0);
        let is_alone = (1..=ALONE_MAX_BYTES).contains(&self.fresh_bytes)
            && (requests.len(), own.len(), self.input.len()) == (1, 0, 0)
            && !self.session.forwarding.is_forwarded
            && requests.iter().all(|request| !request.entry.is_exec());
        let held_bytes = own.len() + parts.iter().map(|part| part.bytes.len()).sum::<usize>();
        let (exchanges, out) = (Vec::new(), self.shared.io_buffers.borrow_mut().replies.spare());
        let mut flight = Flight { owners, exchanges, last, is_alone, out, held_bytes };
        for part in parts {
            flight.exchanges.push(self.begin_exchange(&flight.owners, part).await?);
        }
        let withdrawn = self.send_round(&mut flight, &requests);
        let mut copied = 0;
        for (index, request) in requests.iter().enumerate() {
            let position = std::mem::replace(&mut copied, request.position);
            flight.out.extend_from_slice(own.get(position..copied).unwrap_or_default());
            let is_last = index + 1 == requests.len();
            let may_wait = is_last && matches!(flight.last, Last::Blocking);
            // The counts before a round do not wait for it. A transaction's QUEUED can.
            let has_counts = index == 0 && copied > 0 && !request.entry.is_exec();
            if flight.out.len() >= WRITE_BYTES || may_wait || has_counts {
                self.flush(&mut flight.out).await?;
            }
            let start = flight.out.len();
            let mut is_counted = false;
            match (withdrawn.get(index), &request.parts) {
                (Some(Some(failure)), _) => flight.fail(failure),
                (_, Parts::One(part)) => {
                    self.take_reply(&mut flight, *part, (request, may_wait)).await?
                }
                (_, Parts::Several(_)) => {
                    is_counted = Box::pin(self.merge_replies(&mut flight, request)).await?
                }
            }
            if is_error(&flight.out[start..]) {
                flight.disarm(start);
                self.count_error(request, &flight.out[start..], is_counted);
                Box::pin(self.close_if_unknown(&mut flight.out, start)).await?;
            }
            self.conclude(&mut flight, request, start, is_last);
        }
        flight.out.extend_from_slice(own.get(copied..).unwrap_or_default());
        for channel in flight.exchanges.iter().filter_map(|exchange| exchange.state.as_ref().ok()) {
            channel.end_round();
        }
        self.session.client.activity.held_bytes.store(0, Relaxed);
        if awaits_move {
            Box::pin(self.await_settled()).await?;
        }
        self.shared.io_buffers.borrow_mut().replies.put_back(flight.out);
        Ok(())
    }

    /// Sends all parts. A request that needs a group without a target is withdrawn from the others
    /// first, so that it does nothing. Returns the failure of each such request, by its index.
    fn send_round(
        &mut self,
        flight: &mut Flight,
        requests: &[Forwarded],
    ) -> Vec<Option<ExchangeFailure>> {
        let is_any_down = flight.exchanges.iter().any(|exchange| exchange.state.is_err());
        let withdrawn = if is_any_down { flight.withdraw(requests) } else { Vec::new() };
        for exchange in &mut flight.exchanges {
            if exchange.part.resumes && requests.last().is_some_and(|it| is_blocking_pop(it.entry))
            {
                self.issue_ticket(&flight.owners, exchange);
            }
            match (&flight.last, &exchange.state) {
                (Last::Transaction { watched_on: Some(id), .. }, Ok(channel)) => {
                    if channel.id == *id {
                        self.send_part(exchange, true, false);
                    }
                }
                _ => self.send_part(exchange, false, false),
            }
        }
        withdrawn
    }

    /// Sends the replies that are complete.
    async fn flush(&mut self, out: &mut Vec<u8>) -> Result<(), End> {
        self.shared.io_buffers.borrow_mut().replies.put_back(std::mem::take(out));
        self.send().await
    }

    /// Appends the reply to the next piece of a part, or an error. Appends nothing if the request
    /// has to be dispatched again.
    async fn take_reply(
        &mut self,
        flight: &mut Flight,
        part: usize,
        (request, may_wait): (&Forwarded, bool),
    ) -> Result<(), End> {
        let (start, mut progress) = (flight.out.len(), PieceReplies::default());
        let (watched_on, may_end_early) = (flight.watched_on(), flight.may_end_early());
        loop {
            let exchange = &mut flight.exchanges[part];
            let channel = match &exchange.state {
                Ok(channel) if watched_on.is_none_or(|id| id == channel.id) => channel.clone(),
                Ok(_) => break flight.lose_watch(self.session.protocol),
                Err(_) if progress.unblocked.is_some() => break,
                Err(failure) => {
                    let failure = failure.clone();
                    break flight.fail(&failure);
                }
            };
            let commands = exchange.part.pieces.get(exchange.next).map_or(1, |it| it.commands);
            match channel.receive(&mut flight.out) {
                Some(ChannelEvent::Reply)
                    if progress.is_complete(commands, &mut flight.out, start) =>
                {
                    break;
                }
                Some(ChannelEvent::Reply) => {}
                None if may_wait => self.await_blocked(&channel, &mut progress.unblocked).await?,
                None if may_end_early && self.gives_up(exchange) => channel.abandon(),
                None => self.await_more(&channel, flight.held_bytes + flight.out.len()).await?,
                Some(ChannelEvent::NeedsScripts) => {
                    self.send_part(exchange, watched_on.is_some(), true)
                }
                Some(ChannelEvent::Resume(_)) if progress.unblocked.is_some() => break,
                Some(ChannelEvent::Resume(resumed)) => break self.resume(resumed, request.silent),
                Some(ChannelEvent::Ended(end)) => {
                    progress =
                        PieceReplies { unblocked: progress.unblocked, ..PieceReplies::default() };
                    let is_cancelled = progress.unblocked.is_some();
                    let waiting =
                        may_wait.then(|| Waiting { resumes: self.resumes(exchange), is_cancelled });
                    let unanswered = waiting.map_or(flight.unanswered(part), Unanswered::Blocked);
                    let failing_over = self.fail_over(flight, part, request, end, unanswered);
                    if Box::pin(failing_over).await?.is_break() {
                        break;
                    }
                }
            }
        }
        flight.exchanges[part].next += 1;
        if let Some(ticket) = flight.exchanges[part].ticket.take_if(|_| may_wait) {
            ticket.settle(&flight.out[start..], progress.unblocked.is_some());
        }
        progress.unblocked.map_or(Ok(()), |how| self.unblock(how, &mut flight.out, start))
    }

    /// Whether this node stops waiting for its primary's replies to the rest of a part (D6). If all
    /// those requests may run twice, this node runs them itself. Otherwise their outcome is
    /// unknown, so it keeps waiting for a primary that is only busy, and for a decision.
    fn gives_up(&self, Exchange { part, next, state, .. }: &Exchange) -> bool {
        let rest = part.pieces.get(*next..).unwrap_or_default();
        let Some(cluster) = &self.shared.node.cluster else { return false };
        cluster.primary.is_unserved()
            && state.as_ref().is_ok_and(|channel| channel.link.target.is_some())
            && rest.first().is_some_and(|piece| piece.has_fallback)
            && (rest.iter().all(|piece| piece.is_repeatable)
                || cluster.primary.is_primary_silent() && rest.iter().all(|it| it.has_fallback))
    }

    /// Handles the end of a part's channel. Breaks if `request` needs no further reply.
    async fn fail_over(
        &mut self,
        flight: &mut Flight,
        part: usize,
        request: &Forwarded,
        end: ChannelEnd,
        unanswered: Unanswered,
    ) -> Result<ControlFlow<()>, End> {
        let (links, exchange) = (&self.shared.links, &mut flight.exchanges[part]);
        let step =
            exchange.retries.channel_ended(end, unanswered, links.now_ms(), links.patience_ms());
        match step {
            RetryStep::Resend { pause_ms, search } => {
                self.resend(&flight.owners, exchange, pause_ms, search).await?;
            }
            RetryStep::Refuse => {
                let group = flight.owners.name(exchange.part.group);
                let why =
                    format!("no node of group '{group}', which has the keys, accepts commands");
                exchange.state = Err(ExchangeFailure::NotExecuted(why.into()));
            }
            RetryStep::Unknown => exchange.state = Err(ExchangeFailure::Unknown),
            RetryStep::Resume => {
                self.resume(exchange.part.bytes_from(exchange.next).to_vec(), request.silent);
            }
            RetryStep::LoseWatch => flight.lose_watch(self.session.protocol),
            RetryStep::Unblock => {}
        }
        let is_over = matches!(step, RetryStep::Resume | RetryStep::LoseWatch | RetryStep::Unblock);
        Ok(if is_over { ControlFlow::Break(()) } else { ControlFlow::Continue(()) })
    }

    /// Completes the reply of a request that CLIENT UNBLOCK or a shutdown has ended, unless it was
    /// served before.
    fn unblock(&self, how: Unblock, out: &mut Vec<u8>, start: usize) -> Result<(), End> {
        if matches!(&out[start..], b"" | b"*-1\r\n" | b"_\r\n") {
            if self.events.is_stopping() {
                return Err(if self.has_unsent() { End::Ended } else { End::Idle });
            }
            out.truncate(start);
            let mut reply = ReplyWriter::new(out, self.session.protocol);
            match how {
                Unblock::TimeOut => reply.null_array(),
                Unblock::Error => reply.error(UNBLOCKED),
            }
        }
        Ok(())
    }

    /// Appends the reply to a request of which several groups have a piece. Returns whether this
    /// node's own piece has failed, so that the statistics have an error of the request already.
    async fn merge_replies(
        &mut self,
        flight: &mut Flight,
        request: &Forwarded,
    ) -> Result<bool, End> {
        let Parts::Several(several) = &request.parts else { return Ok(false) };
        let (parts, merge) = &**several;
        let mut replies = Vec::new();
        self.take_replies(flight, parts, request, &mut replies).await?;
        let is_flush = request.entry.command.route == Route::AllGroups(Needs::All);
        if let Some(cluster) = self.shared.node.cluster.as_ref().filter(|_| is_flush) {
            // A key can reach its new group after that was flushed and before the old one is.
            let mut owners = flight.owners.clone();
            for _ in 0..FLUSH_REPEATS_MAX {
                let is_same = cluster.slot_table.owners().hand_overs == owners.hand_overs;
                if is_same && !owners.is_any_settling() || replies.iter().any(|it| is_error(it)) {
                    break;
                }
                self.await_settled().await?;
                owners = cluster.slot_table.owners();
                for exchange in &mut flight.exchanges {
                    exchange.next = 0;
                    self.send_part(exchange, false, false);
                }
                self.take_replies(flight, parts, request, &mut replies).await?;
            }
        }
        merge.write(&replies, may_write(request.entry), &mut flight.out);
        let is_own = |part: &usize| flight.exchanges[*part].part.group == Owners::OWN_GROUP;
        Ok(parts.iter().zip(&replies).any(|(part, reply)| is_own(part) && is_error(reply)))
    }

    /// Adds the reply to the next piece of each of `parts` to `replies`.
    async fn take_replies(
        &mut self,
        flight: &mut Flight,
        parts: &[usize],
        request: &Forwarded,
        replies: &mut Vec<Vec<u8>>,
    ) -> Result<(), End> {
        let held_bytes = flight.held_bytes;
        for part in parts {
            let start = flight.out.len();
            self.take_reply(flight, *part, (request, false)).await?;
            flight.disarm(start);
            flight.held_bytes += flight.out.len() - start;
            replies.push(flight.out.split_off(start));
        }
        flight.held_bytes = held_bytes;
        Ok(())
    }

    /// Under `single-server-view`, closes the connection instead of replying that the outcome is
    /// unknown. That is how a single server fails, and workers of Celery and rq end on an error.
    async fn close_if_unknown(&mut self, out: &mut Vec<u8>, start: usize) -> Result<(), End> {
        // Other nodes and the HTTP thread have no local address, and handle the error.
        let is_application = !self.session.client.laddr.is_empty();
        if !(self.shared.node.single_server.is_on()
            && is_application
            && error_text(&out[start..]) == UNKNOWN)
        {
            return Ok(());
        }
        out.truncate(start);
        self.flush(out).await?;
        Err(self.close().await)
    }

    fn count_error(&self, request: &Forwarded, reply: &[u8], is_counted: bool) {
        if !is_counted {
            self.shared.node.stats.error(&error_text(reply));
            self.shared.thread_stats.failed(request.entry.index);
        }
    }

    /// Completes a request after its reply has arrived at `start`: records a WATCH, or runs the
    /// local commands of a transaction.
    #[inline]
    fn conclude(&mut self, flight: &mut Flight, request: &Forwarded, start: usize, is_last: bool) {
        let has_failed = is_error(&flight.out[start..]);
        match (&flight.last, &request.parts) {
            (Last::Watch, Parts::One(part)) if is_last => {
                let channel = flight.exchanges[*part].state.as_ref().ok().filter(|_| !has_failed);
                self.note_watch(channel.map(|channel| channel.id));
            }
            (Last::Transaction { rest: Some(queue), .. }, _)
                if is_ok_array(&flight.out[start..]) =>
            {
                let (shared, remote) = (self.shared, flight.out.split_off(start));
                let mut config = shared.config.borrow_mut();
                let mut batch =
                    Batch::new(&shared.node, &shared.thread_stats, &mut config, unix_ms());
                self.session.after = After::Nothing;
                batch.finish_transaction(queue, &remote, &mut self.session, &mut flight.out);
                batch.finish();
            }
            _ => {}
        }
        if request.silent {
            flight.out.truncate(start);
        }
    }

    /// Records on which channel WATCH has succeeded, if it has. All of a client's keys have to be
    /// watched on the channel on which its EXEC is sent.
    fn note_watch(&mut self, channel: Option<u64>) {
        let Some(watch) = &mut self.session.forwarding.watch else { return };
        watch.holder = match (watch.holder, channel) {
            (Holder::Pending, Some(id)) => Holder::Channel(id),
            (Holder::Channel(known), Some(id)) if known == id => Holder::Channel(id),
            _ => Holder::Lost,
        };
    }
}

impl Flight {
    /// The channel on which the keys of the round's transaction are watched, if they are.
    fn watched_on(&self) -> Option<u64> {
        match self.last {
            Last::Transaction { watched_on, .. } => watched_on,
            _ => None,
        }
    }

    /// Whether requests may be sent again although their channel is open. A blocked request or a
    /// watch cannot, because it depends on its channel.
    fn may_end_early(&self) -> bool {
        matches!(self.last, Last::Ordinary | Last::Transaction { watched_on: None, .. })
    }

    /// Describes the remaining pieces of a part, of which the first does not block.
    fn unanswered(&self, part: usize) -> Unanswered {
        let Exchange { part, next, .. } = &self.exchanges[part];
        match self.last {
            Last::Transaction { watched_on: Some(_), .. } => Unanswered::WatchedExec,
            // A blocked request is the last of its part, and may have begun to wait.
            Last::Blocking => Unanswered::Writes,
            _ if part.pieces.iter().skip(*next).all(|it| it.is_repeatable) => {
                Unanswered::Repeatable
            }
            _ => Unanswered::Writes,
        }
    }

    /// Answers EXEC as after a change of a watched key, so that the client repeats the transaction.
    fn lose_watch(&mut self, protocol: Protocol) {
        ReplyWriter::new(&mut self.out, protocol).null_array();
    }

    fn fail(&mut self, failure: &ExchangeFailure) {
        ReplyWriter::new(&mut self.out, Protocol::Resp2).error(&failure.text(self.is_alone));
    }

    /// Changes the code of the reply that begins at `start` if it is one of [`RETRIED`].
    fn disarm(&mut self, start: usize) {
        let reply = &self.out[start..];
        let is_retried = reply.starts_with(b"-")
            && KnownError::of(reply).is_some_and(|it| RETRIED.contains(&it));
        if is_retried && !self.is_alone {
            let text = error_text(&self.out.split_off(start));
            let why = text.split_once(' ').map_or("", |(_, why)| why);
            self.fail(&ExchangeFailure::NotExecuted(why.trim_end_matches(NOTHING_DONE).into()));
        }
    }

    /// Removes the pieces of those requests that need a group without a target, and returns the
    /// failure of each request.
    fn withdraw(&mut self, requests: &[Forwarded]) -> Vec<Option<ExchangeFailure>> {
        let mut is_removed = vec![Vec::new(); self.exchanges.len()];
        let withdraw = |request: &Forwarded| {
            let (parts, needs_all) = match &request.parts {
                Parts::One(part) => (std::slice::from_ref(part), false),
                Parts::Several(several) => (&several.0[..], several.1.needs_all()),
            };
            let mut failures = parts.iter().map(|part| self.exchanges[*part].state.as_ref().err());
            let failure = failures.find_map(|failure| failure.filter(|_| needs_all).cloned());
            parts.iter().for_each(|part| is_removed[*part].push(failure.is_some()));
            failure
        };
        let failures = requests.iter().map(withdraw).collect();
        for (exchange, is_removed) in self.exchanges.iter_mut().zip(is_removed) {
            exchange.part.remove(|piece| is_removed.get(piece) == Some(&true));
        }
        failures
    }
}

/// The replies to one piece that have arrived so far.
#[derive(Default)]
struct PieceReplies {
    replies: usize,
    /// The first error with which the target has refused to queue a command of a transaction.
    refusal: Option<String>,
    unblocked: Option<Unblock>,
}

impl PieceReplies {
    /// Counts the reply that begins at `start`, and returns whether it is the last of `commands`.
    /// The earlier ones, which a transaction has, are removed: the client has had them already.
    #[inline]
    fn is_complete(&mut self, commands: usize, out: &mut Vec<u8>, start: usize) -> bool {
        self.replies += 1;
        if self.replies < commands {
            if is_error(&out[start..]) && self.refusal.is_none() {
                self.refusal = Some(error_text(&out[start..]));
            }
            out.truncate(start);
        } else if let Some(refusal) = self.refusal.take().filter(|_| is_error(&out[start..])) {
            out.truncate(start);
            ReplyWriter::new(out, Protocol::Resp2).error(&format!("{ABORTED_BECAUSE}{refusal}"));
        }
        self.replies >= commands
    }
}

/// Whether EXEC has run its commands.
fn is_ok_array(reply: &[u8]) -> bool {
    reply.starts_with(b"*") && !reply.starts_with(b"*-")
}
