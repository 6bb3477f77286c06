//! The connections between this node and a peer: one that this node dialled, on which it sends, and
//! one that the peer dialled.
//!
//! A newer connection of a peer replaces the older one, from which nothing more is read. A
//! connection is closed after a silence of a third of `cluster-node-timeout`, and at least 1.5 s.
//! Any bytes count as a sign of life, because a large frame may take long.

use super::HeldFrames;
use super::backlog::Backlog;
use crate::caller::{ConnectionId, Now};
use crate::outbound::{BatchAudience, BatchLog};
use crate::wire::message::{Ack, ControlMessage, EmptyBatches};
use crate::wire::{EncodedFrame, Histories, Packet, PeerRefusal, ReportFrames, Ties};
use headcount_base::{MonoMs, NodeId, Replica, is_planted};
use std::collections::VecDeque;

/// Length of the queue at which packets of the failure detector are dropped. Later packets make up
/// for them.
const QUEUE_MAX: usize = 1_000;

/// If a connected process is still heard this long after another process of the same node first
/// tried to connect, both are running. The last frames of a process that has ended are read sooner
/// than that.
const DUPLICATE_MS: u64 = 2_000;

/// Batches of this size together gain nothing by waiting for further ones.
const BUNDLE_BYTES: u64 = 16 << 10;

/// A connection that this node dialled. The node sends on it.
#[derive(Debug)]
pub(crate) struct OutgoingConnection {
    connection: ConnectionId,
    /// The address that was dialled.
    address: String,
    /// The member through which the connection runs, if it is a tunnel.
    pub(super) relay: Option<NodeId>,
    /// Number of the next batch to send.
    next_seq: u64,
    /// The batches up to this one are sent even if they are empty for the peer or could wait for a
    /// bundle, because a heartbeat was due or a frame has to follow them.
    flushed_seq: u64,
    /// The shortest time between two bundles of batches; 0 if batches do not wait.
    pub(super) bundle_ms: u64,
    /// When the last bundle was released.
    bundled_ms: MonoMs,
    /// Whether the ties of the next batch were sent.
    is_tied: bool,
    /// Number of the last batch that was sent, 0 for none.
    sent: u64,
    queue: VecDeque<QueuedFrame>,
    /// When the next acknowledgement and the next version report are due;
    /// `u64::MAX` if they are not.
    ack_due_ms: MonoMs,
    report_due_ms: MonoMs,
    /// The last batch for which the peer was asked for an acknowledgement.
    requested: u64,
    /// The number of the last atomic write that the peer was sent on its request.
    pub(super) sent_commands: u64,
    /// Identifies the histories that the last version report had.
    sent_histories: u128,
    backlog: Backlog,
    /// When the connection was opened.
    since_ms: MonoMs,
}

/// A connection that the peer dialled. The peer sends on it.
#[derive(Clone, Debug)]
pub(crate) struct IncomingConnection {
    connection: ConnectionId,
    replica: Replica,
    pub(super) is_tunnelled: bool,
    /// When the connection was accepted.
    since_ms: MonoMs,
    /// Whether a frame has arrived. Before that, the peer may not know that it was admitted, and
    /// cannot answer.
    is_used: bool,
    /// Number of reads from the socket since the last complete frame.
    pieces: u32,
    /// When another process first tried to connect as the same node.
    duplicate_ms: Option<MonoMs>,
    /// The ties that have arrived for the next batch or answer.
    ties: Option<Ties>,
    pub(super) held: HeldFrames,
    /// Whether a version report has arrived.
    pub(super) has_reported: bool,
    pub(super) histories: Box<Histories>,
    /// When a batch or a part of a frame last arrived.
    pub(super) data_ms: Option<MonoMs>,
}

/// A queued frame, which is sent after the batches up to `after_seq`.
#[derive(Debug)]
struct QueuedFrame {
    after_seq: u64,
    frame: EncodedFrame,
    kind: QueuedKind,
}

/// The kind of a queued frame, as far as it matters to the queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum QueuedKind {
    Ack,
    VersionReport,
    View,
    SlotMap,
    Claims,
    Parcel,
    FeedPage,
    Other,
}

impl IncomingConnection {
    pub(crate) fn new(connection: ConnectionId, replica: Replica, now: Now) -> IncomingConnection {
        let since_ms = now.mono_ms;
        IncomingConnection {
            connection,
            replica,
            is_tunnelled: false,
            since_ms,
            is_used: false,
            pieces: 0,
            duplicate_ms: None,
            ties: None,
            held: HeldFrames::default(),
            has_reported: false,
            histories: Box::default(),
            data_ms: None,
        }
    }

    pub(crate) fn connection(&self) -> ConnectionId {
        self.connection
    }

    /// The replica that the peer writes as on this connection.
    pub(crate) fn replica(&self) -> Replica {
        self.replica
    }

    pub(crate) fn since_ms(&self) -> MonoMs {
        self.since_ms
    }

    /// Whether a frame has arrived, so the peer knows that it was admitted.
    pub(crate) fn is_used(&self) -> bool {
        self.is_used
    }

    /// Records that a whole frame has arrived.
    pub(crate) fn note_frame(&mut self, is_for_engine: bool) {
        // A frame that bypasses the engine may overtake the notice, and the peer must not count
        // as up before that.
        (self.is_used, self.pieces) = (self.is_used || is_for_engine, 0);
    }

    pub(crate) fn tied(&mut self, ties: Ties) {
        self.ties = Some(ties);
    }

    /// Takes the ties of batch `seq`, if there are any.
    pub(crate) fn take_ties(&mut self, seq: u64) -> Option<Ties> {
        self.ties.take_if(|ties| ties.are_of(seq))
    }

    /// Records that bytes have arrived. Returns true if they continue a frame that is still
    /// incomplete.
    pub(crate) fn note_bytes(&mut self) -> bool {
        self.pieces += 1;
        self.pieces > 1
    }

    /// Refuses another process that tries to connect as the same node. `heard_ms` is when the peer
    /// was last heard.
    pub(crate) fn refuse_duplicate(&mut self, heard_ms: Option<MonoMs>, now: Now) -> PeerRefusal {
        let since_ms = *self.duplicate_ms.get_or_insert(now.mono_ms);
        let is_alive = heard_ms.is_some_and(|heard_ms| heard_ms > since_ms + DUPLICATE_MS);
        if is_alive { PeerRefusal::SameId } else { PeerRefusal::Superseded }
    }
}

impl OutgoingConnection {
    pub(crate) fn new(
        connection: ConnectionId,
        address: &str,
        next_seq: u64,
        now: Now,
    ) -> OutgoingConnection {
        OutgoingConnection {
            connection,
            address: address.to_owned(),
            relay: None,
            next_seq,
            flushed_seq: 0,
            bundle_ms: 0,
            bundled_ms: MonoMs::ZERO,
            is_tied: false,
            sent: 0,
            queue: VecDeque::new(),
            ack_due_ms: MonoMs::ZERO,
            report_due_ms: MonoMs::ZERO,
            requested: 0,
            sent_commands: 0,
            sent_histories: 0,
            backlog: Backlog::default(),
            since_ms: now.mono_ms,
        }
    }

    pub(crate) fn connection(&self) -> ConnectionId {
        self.connection
    }

    pub(crate) fn since_ms(&self) -> MonoMs {
        self.since_ms
    }

    /// The address that was dialled.
    pub(crate) fn address(&self) -> &str {
        &self.address
    }

    /// Ends the connection, and returns the address that was dialled.
    pub(crate) fn into_address(self) -> String {
        self.address
    }

    /// Number of the last batch that was sent, 0 for none.
    pub(crate) fn sent(&self) -> u64 {
        self.sent
    }

    /// Whether no batch up to `seq` is still to be sent on this connection.
    pub(crate) fn is_past(&self, seq: u64) -> bool {
        seq < self.next_seq
    }

    pub(crate) fn push(&mut self, frame: EncodedFrame) {
        self.push_after(0, frame);
    }

    /// Queues a frame that is to be sent after the batches up to `after_seq`.
    pub(crate) fn push_after(&mut self, after_seq: u64, frame: EncodedFrame) {
        self.flush(after_seq);
        self.queue.push_back(QueuedFrame { after_seq, frame, kind: QueuedKind::Other });
    }

    /// Stops holding back the batches up to `seq`.
    pub(super) fn flush(&mut self, seq: u64) {
        self.flushed_seq = self.flushed_seq.max(seq);
    }

    /// Releases the batches that wait for a bundle, if that is due or they `are_urgent`. Otherwise
    /// returns when it is due. The first batch after a pause does not wait.
    pub(super) fn release_bundle(
        &mut self,
        (batch_log, reader): (&BatchLog, BatchAudience),
        are_urgent: bool,
        now: Now,
    ) -> MonoMs {
        let (first, last) = (self.next_seq.max(self.flushed_seq + 1), batch_log.last_due(reader));
        if self.bundle_ms == 0 || first > last {
            return MonoMs::NEVER;
        }
        let due_ms = self.bundled_ms + self.bundle_ms;
        if !are_urgent && now.mono_ms < due_ms && batch_log.sent_bytes_from(first) < BUNDLE_BYTES {
            return due_ms;
        }
        (self.flushed_seq, self.bundled_ms) = (last, now.mono_ms);
        MonoMs::NEVER
    }

    /// Queues a frame that contains all that earlier ones of its kind do. It takes the place of one
    /// that is still queued, so it precedes every frame that had to follow that one.
    pub(crate) fn push_latest(&mut self, kind: QueuedKind, frame: EncodedFrame) {
        match self.queue.iter_mut().find(|queued| queued.kind == kind) {
            Some(queued) => queued.frame = frame,
            None => self.queue.push_back(QueuedFrame { after_seq: 0, frame, kind }),
        }
    }

    /// Queues a frame that may be lost, unless the queue is full.
    pub(crate) fn push_if_room(&mut self, frame: EncodedFrame) {
        if self.queue.len() < QUEUE_MAX {
            self.push(frame);
        }
    }

    /// Takes the next frame to send. Queued frames go before batches, except those that have to
    /// follow one. Batches after `last` are held back, and so are the frames that have to follow
    /// them. Other frames overtake them, because the peer would otherwise get no heartbeats.
    /// `epoch` is that of the batch log.
    pub(crate) fn next_frame(
        &mut self,
        (batch_log, reader): (&BatchLog, BatchAudience),
        epoch: u32,
        last: u64,
    ) -> Option<EncodedFrame> {
        // A peer that has missed a batch needs a round, which also brings the ones that are kept.
        if self.next_batch(batch_log, reader).is_none() {
            self.skip_to(batch_log.first_kept().max(last.min(batch_log.last())));
        }
        let is_due =
            |queued: &QueuedFrame| queued.after_seq < self.next_seq && queued.after_seq <= last;
        if self.queue.front().is_some_and(is_due) {
            return self.queue.pop_front().map(|first| first.frame);
        }
        if self.requests_ack(batch_log, reader) {
            self.requested = batch_log.awaited(reader);
            return Some(Packet::AckRequest(()).to_frame());
        }
        if self.next_seq > last.min(self.last_due(batch_log, reader)) {
            let due = self.queue.iter().position(is_due)?;
            return self.queue.remove(due).map(|queued| queued.frame);
        }
        let first = self.next_seq;
        let last_empty = batch_log.empty_until(first - 1, reader).min(last);
        if last_empty >= first {
            self.note_sent(last_empty);
            return Some(EmptyBatches { epoch, first, last: last_empty }.to_frame());
        }
        if !self.is_tied
            && let Some(ties) = batch_log.ties(first, reader)
        {
            self.is_tied = true;
            return Some(ties);
        }
        let frame = batch_log.frame(first, reader)?;
        self.note_sent(first);
        Some(frame)
    }

    /// The next batch with states that has to be sent; `None` if it has left the window.
    pub(crate) fn next_batch(&self, batch_log: &BatchLog, reader: BatchAudience) -> Option<u64> {
        Some(batch_log.empty_until(self.next_seq - 1, reader) + 1)
            .filter(|seq| *seq >= batch_log.first_kept())
    }

    /// Leaves out the batches before `seq`. The peer notices the gap, and closes it by a round.
    pub(crate) fn skip_to(&mut self, seq: u64) {
        if seq > self.next_seq {
            (self.next_seq, self.is_tied) = (seq, false);
        }
    }

    /// Returns the next batch to send, if it has just been found to begin a long backlog.
    pub(crate) fn long_backlog(&mut self, batch_log: &BatchLog, now: Now) -> Option<u64> {
        self.backlog.is_long(batch_log, self.next_seq, now).then_some(self.next_seq)
    }

    fn note_sent(&mut self, seq: u64) {
        (self.sent, self.next_seq, self.is_tied) = (seq, seq + 1, false);
    }

    /// The last batch that is neither held back for being empty, nor waits for a bundle.
    fn last_due(&self, batch_log: &BatchLog, reader: BatchAudience) -> u64 {
        match self.bundle_ms {
            0 => batch_log.last_due(reader).max(self.flushed_seq),
            _ => batch_log.awaited(reader).max(self.flushed_seq),
        }
    }

    /// Whether somebody waits for a batch that was sent, and the peer has not been told.
    fn requests_ack(&self, batch_log: &BatchLog, reader: BatchAudience) -> bool {
        (self.requested + 1..self.next_seq).contains(&batch_log.awaited(reader))
    }

    /// Whether nothing but batches waits, and the peer has been asked to acknowledge a later batch
    /// than `delivered`.
    pub(crate) fn only_awaits_ack(&self, delivered: u64) -> bool {
        self.queue.is_empty() && delivered < self.requested
    }

    /// Whether [`OutgoingConnection::next_frame`] may have a frame.
    pub(crate) fn has_frames(&self, batch_log: &BatchLog, reader: BatchAudience) -> bool {
        !self.queue.is_empty()
            || self.next_seq <= self.last_due(batch_log, reader)
            || self.requests_ack(batch_log, reader)
    }

    /// Makes an acknowledgement and a version report due at this time at the latest.
    pub(crate) fn report_by(&mut self, at_ms: MonoMs) {
        self.ack_due_ms = self.ack_due_ms.min(at_ms);
        self.report_due_ms = self.report_due_ms.min(at_ms);
    }

    /// Makes an acknowledgement due at this time at the latest. It also serves as a heartbeat.
    pub(crate) fn ack_by(&mut self, at_ms: MonoMs) {
        self.ack_due_ms = self.ack_due_ms.min(at_ms);
    }

    /// When an acknowledgement or a version report is due (monotonic ms).
    pub(crate) fn due_ms(&self) -> MonoMs {
        self.ack_due_ms.min(self.report_due_ms)
    }

    pub(crate) fn is_ack_due(&self, now: Now) -> bool {
        now.mono_ms >= self.ack_due_ms
    }

    /// Queues an acknowledgement if one is due, and lets the batches up to `last` go with it. It
    /// stays due while an earlier one is queued.
    pub(crate) fn push_ack(&mut self, ack: impl FnOnce() -> Ack, last: u64, now: Now) {
        if self.is_ack_due(now) && !self.has_queued(QueuedKind::Ack) {
            self.flush(last);
            (self.ack_due_ms, self.bundled_ms) = (MonoMs::NEVER, now.mono_ms);
            let frame = ControlMessage::Ack(ack()).to_frame();
            self.queue.push_back(QueuedFrame { after_seq: 0, frame, kind: QueuedKind::Ack });
        }
    }

    /// Whether a version report is due, and no earlier one is queued, perhaps behind a batch that
    /// waits for the disk.
    pub(crate) fn is_report_due(&self, now: Now) -> bool {
        now.mono_ms >= self.report_due_ms && !self.has_queued(QueuedKind::VersionReport)
    }

    /// Queues a version report after batch `after_seq` if one is due.
    pub(crate) fn push_report(&mut self, report: &mut ReportFrames, after_seq: u64, now: Now) {
        if self.is_report_due(now) {
            self.report_due_ms = MonoMs::NEVER;
            self.flush(after_seq);
            let frame = report.next_for(&mut self.sent_histories);
            let kind = QueuedKind::VersionReport;
            let after_seq = if is_planted!(ReportOvertakes) { 0 } else { after_seq };
            self.queue.push_back(QueuedFrame { after_seq, frame, kind });
        }
    }

    fn has_queued(&self, kind: QueuedKind) -> bool {
        self.queue.iter().any(|queued| queued.kind == kind)
    }
}
