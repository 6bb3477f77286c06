//! The two waits of a connection on the primary. Before an update or decision, it waits for the
//! counts of the other nodes (D1). Before its reply, it waits until a majority and all nodes in
//! step have what the reply shows (D2). One probe ends both kinds of wait.
//!
//! The barrier of SYNCED would also bring the counts of the other nodes, but it needs an answer
//! from every node of the group. A probe needs only a majority and the followers in step.

use super::{Connection, End, Stop, WRITE_BYTES};
use crate::link::ServedChannel;
use headcount_command::{After, Counts};
use headcount_node::Receipts;
use headcount_node::clients::flag;
use headcount_replication::QuorumOutcome;
use headcount_replication::forwarding::Class;
use headcount_resp::ReplyScanner;
use std::sync::atomic::Ordering::Relaxed;
use std::task::{Context, Poll, Waker};
use tokio::io::ReadBuf;

/// At this size, or after so many batches, the replies of a pipeline stop waiting for later ones.
const DEFERRED_MAX_BYTES: u64 = 4 << 20;
const DEFERRED_MAX_BATCHES: u32 = 128;

/// Replies that share a probe or a write with those of the next batch, which takes them over.
#[derive(Default)]
pub(super) struct DeferredReplies {
    pub(super) bytes: Vec<u8>,
    batches: u32,
}

impl Connection<'_> {
    /// Ends a batch that has run as the primary. If its pipeline goes on, the replies are deferred.
    /// Otherwise this returns when they may be sent.
    pub(super) async fn defer_or_confirm(&mut self, stop: &mut Stop) -> Result<(), End> {
        let goes_on = self.may_defer()
            && match stop {
                Stop::Full => !self.wants_counts(),
                Stop::After => matches!(self.session.after, After::AwaitScript { .. }),
                Stop::Starved => self.read_ahead()?.is_some_and(|count| count > 0),
                Stop::Paused { .. } | Stop::Broken => false,
            };
        if !goes_on {
            return self.await_disk().await;
        }
        if matches!(stop, Stop::Starved) {
            *stop = Stop::Full;
        }
        self.deferred.batches += 1;
        self.defer_replies();
        Ok(())
    }

    /// Defers the replies after a wait for other nodes, if the next request can run at once.
    /// Returns false if they have to be sent now.
    pub(super) fn share_write(&mut self) -> bool {
        let shares = !self.requests.is_empty()
            && matches!(self.session.after, After::Nothing | After::AwaitForwarding)
            && self.shared.io_buffers.borrow().replies.bytes.len() < WRITE_BYTES
            && !self.wants_counts()
            && self.may_defer();
        if shares {
            self.session.after = After::Nothing;
            self.defer_replies();
        }
        shares
    }

    pub(super) fn may_defer(&self) -> bool {
        let bytes = self.shared.io_buffers.borrow().replies.bytes.len() as u64;
        let limit_bytes = self.output_limit().hard_bytes;
        self.session.forwarding.unanswered_pops.is_empty()
            && bytes < DEFERRED_MAX_BYTES
            && (limit_bytes == 0 || bytes < limit_bytes / 2)
            && self.deferred.batches < DEFERRED_MAX_BATCHES
    }

    pub(super) fn defer_replies(&mut self) {
        let replies = &mut self.shared.io_buffers.borrow_mut().replies;
        if !replies.bytes.is_empty() {
            let spare = replies.spare();
            self.deferred.bytes = std::mem::replace(&mut replies.bytes, spare);
            self.note_held(self.deferred.bytes.len());
        }
    }

    pub(super) fn put_back_deferred(&mut self) {
        if !self.deferred.bytes.is_empty() {
            let bytes = std::mem::take(&mut self.deferred.bytes);
            self.note_held(0);
            self.shared.io_buffers.borrow_mut().replies.put_back(bytes);
        }
    }

    /// Counts the replies that wait for a majority towards `maxmemory-clients`.
    fn note_held(&self, bytes: usize) {
        self.session.client.activity.held_bytes.store(bytes, Relaxed);
    }

    /// Buffers the input that has arrived, if any has. A length of 0 means that the client is gone.
    fn read_ahead(&mut self) -> Result<Option<usize>, End> {
        let count = {
            let input = &mut self.shared.io_buffers.borrow_mut().input;
            let mut buffer = ReadBuf::new(input);
            match self.stream.poll_read(&mut Context::from_waker(Waker::noop()), &mut buffer) {
                Poll::Pending => return Ok(None),
                Poll::Ready(_) => buffer.filled().len(),
            }
        };
        self.keep(count);
        // The thread's buffer must be empty for its other connections.
        self.check_input().inspect_err(|_| self.shared.io_buffers.borrow_mut().replies.clear())?;
        Ok(Some(count))
    }

    /// Whether the next request cannot run until a probe has fetched the counts of the other nodes.
    pub(super) fn wants_counts(&self) -> bool {
        self.session.drains.counts.get() == Counts::Wanted
    }

    /// Waits for a probe, before which the other nodes send all that they have counted. If none is
    /// confirmed, the next request is routed again, because nothing of it was executed.
    pub(super) async fn await_counts(&mut self) -> Result<(), End> {
        let shared = self.shared;
        let Some(cluster) = &shared.node.cluster else { return Ok(()) };
        let outcome = shared.outcomes.since(cluster, cluster.progress.ticket(), Class::Update);
        let outcome = self.finish(flag::AWAITS_REPLY, outcome).await?;
        self.note_probe(outcome);
        if outcome == QuorumOutcome::Unknown {
            self.await_settled().await?;
        }
        // The probe may have outlasted a cut, in which the client's node has given up (D6).
        match self.stream.channel().map(ServedChannel::heard_from_origin) {
            Some(heard) => self.finish(flag::AWAITS_REPLY, heard).await,
            None => Ok(()),
        }
    }

    /// Records the outcome of a probe from after the arrival of all buffered requests.
    fn note_probe(&self, outcome: QuorumOutcome) {
        let is_confirmed = outcome == QuorumOutcome::Confirmed;
        self.session.drains.counts.set(if is_confirmed {
            Counts::Fetched
        } else {
            Counts::Missing
        });
    }

    /// Waits for the outcome of the commands that the session has executed as the primary. If that
    /// of a decision is unknown, the connection ends without replies, as if the node had failed.
    /// Updates are answered in any case, because they need no primary (D6).
    pub(super) async fn await_majority(&mut self) -> Result<(), End> {
        let (shared, first) = (self.shared, self.session.drains.as_primary.take());
        let Some((cluster, first)) = shared.node.cluster.as_ref().zip(first) else { return Ok(()) };
        let has_replies = !shared.io_buffers.borrow().replies.bytes.is_empty();
        self.deferred.batches = 0;
        if matches!(self.session.after, After::AwaitScript { .. } | After::AwaitFlush { .. }) {
            // The last command has yet to end.
            self.session.drains.as_primary.set(Some(first));
            if !has_replies {
                return Ok(());
            }
        }
        let spare = shared.io_buffers.borrow_mut().replies.spare();
        let replies = std::mem::replace(&mut shared.io_buffers.borrow_mut().replies.bytes, spare);
        let class = self.session.drains.class.get();
        let outcome = shared.outcomes.since(cluster, first, class);
        self.note_held(replies.len());
        let outcome = self.finish(flag::AWAITS_REPLY, outcome).await?;
        self.note_held(0);
        self.note_probe(outcome);
        shared.node.release_messages();
        let receipts = Receipts::take();
        if outcome == QuorumOutcome::Unknown && class == Class::Decision
            || self.has_given_up_pops(&replies)?
        {
            return Err(self.close().await);
        }
        self.give_verdicts(false);
        shared.io_buffers.borrow_mut().replies.put_back(replies);
        self.await_receipts(receipts).await;
        Ok(())
    }

    /// Whether the client has closed its connection while it waited for nothing but blocking pops.
    /// One that has sent other commands may have closed only its direction, and gets its replies.
    fn has_given_up_pops(&mut self, mut replies: &[u8]) -> Result<bool, End> {
        let pops = self.session.forwarding.unanswered_pops.len();
        if pops == 0 || self.read_ahead()? != Some(0) {
            return Ok(false);
        }
        for _ in 0..pops {
            let end = ReplyScanner::default().find_end(replies);
            replies = end.and_then(|end| replies.get(end..)).unwrap_or_default();
        }
        Ok(replies.is_empty())
    }
}
