//! What this node sends to a peer, and how much of its batch log the peer has.
//!
//! A batch is acknowledged within 50 ms, or at once if its writer asks for that, as for WAIT. A
//! node with a disk waits 250 ms after a batch of up to 512 bytes without ties, or acknowledgements
//! would be a quarter of the traffic.
//!
//! An acknowledgement is also the heartbeat. It is sent ten times in `cluster-node-timeout`, but at
//! least twice and at most five times a second. A version report is sent when more is durable, and
//! when the view or the connections have changed. It is repeated once a second, unless the peer is
//! *at rest*: it has no garbage and waits for nothing.

use super::PeerState;
use crate::caller::{ConnectionId, Now};
use crate::outbound::{BatchAudience, BatchLog};
use crate::peers::connection::{OutgoingConnection, QueuedKind};
use crate::peers::regions::Distance;
use crate::wire::message::{Ack, ControlMessage, KIND_CONTROL};
use crate::wire::{EncodedFrame, ReportFrames};
use headcount_base::{MonoMs, Replica, assert_rule};

/// How long the acknowledgement of a batch waits for further batches, unless the peer requests it.
const ACK_DELAY_MS: u64 = 50;
/// The same for a *light* batch: a small one without commands on several keys. Keeping it costs
/// its sender less than an acknowledgement does.
const LIGHT_ACK_DELAY_MS: u64 = 250;

/// Batches for another region wait for half of the round trip, but no longer than this.
const BUNDLE_MS_MAX: u64 = 50;

/// Up to this round-trip time, frames may wait for the answer to an earlier request.
const DEFERRING_TRIP_MS_MAX: u64 = 2;

impl PeerState {
    pub(crate) fn set_distance(&mut self, distance: Distance) {
        self.distance = distance;
        if !self.is_far() {
            self.out.iter_mut().for_each(|out| out.bundle_ms = 0);
        }
    }

    /// Releases the batches that wait for a bundle, if that is due or they `are_urgent`. Otherwise
    /// returns when it is due.
    pub(crate) fn release_bundle(
        &mut self,
        from: (&BatchLog, BatchAudience),
        are_urgent: bool,
        now: Now,
    ) -> MonoMs {
        let bundle_ms = self.long_trip_ms().map_or(0, |trip_ms| (trip_ms / 2).min(BUNDLE_MS_MAX));
        let Some(out) = &mut self.out else { return MonoMs::NEVER };
        out.bundle_ms = bundle_ms;
        out.release_bundle(from, are_urgent, now)
    }

    /// Whether frames for the peer are written in bundles. That is not worth its CPU time for a
    /// peer so near that its batches do not wait, as in the next zone.
    pub(crate) fn takes_bundles(&self) -> bool {
        self.out.as_ref().is_some_and(|out| out.bundle_ms > 0)
    }

    /// Schedules the answer to the peer's request for an acknowledgement, and a version report if
    /// the peer `needs_report`. `delivered` returns the last batch that has arrived of a batch log.
    ///
    /// A peer of another group needs a report only during a step of a move. One in the region of a
    /// node with a disk needs none, because it gets a report as soon as more is durable.
    pub(crate) fn note_ack_request(
        &mut self,
        delivered: impl FnOnce(Replica) -> u64,
        needs_report: bool,
    ) {
        if let Some(batch_log) = self.replica {
            self.owed.note_requested(delivered(batch_log));
        }
        if needs_report { self.report_soon() } else { self.heartbeat_soon() }
    }

    /// Lets the batches up to `seq` go without waiting for their bundle.
    pub(crate) fn hurry(&mut self, seq: u64) {
        self.out.iter_mut().filter(|out| out.bundle_ms > 0).for_each(|out| out.flush(seq));
    }

    pub(crate) fn send(&mut self, frame: EncodedFrame) {
        self.send_after(0, frame);
    }

    /// Sends a frame after the batches up to `seq`.
    pub(crate) fn send_after(&mut self, seq: u64, frame: EncodedFrame) {
        if let Some(out) = &mut self.out {
            out.push_after(seq, frame);
        }
    }

    /// Sends a frame in place of an earlier one of its kind, if that is still queued.
    pub(crate) fn send_latest(&mut self, kind: QueuedKind, frame: EncodedFrame) {
        if let Some(out) = &mut self.out {
            out.push_latest(kind, frame);
        }
    }

    /// Sends a frame that may be lost, unless too many frames are waiting.
    pub(crate) fn send_if_room(&mut self, frame: EncodedFrame) {
        if let Some(out) = &mut self.out {
            out.push_if_room(frame);
        }
    }

    /// Sends the `unsent` claims, or `all` if the connection is new. They replace claims that are
    /// still queued.
    pub(crate) fn send_claims(
        &mut self,
        unsent: Option<&EncodedFrame>,
        all: impl FnOnce() -> Option<EncodedFrame>,
    ) {
        let Some(connection) = self.outgoing_id() else { return };
        let is_new = self.claims_connection.replace(connection) != Some(connection);
        let frame = if is_new { all() } else { unsent.cloned() };
        if let Some(frame) = frame {
            self.send_latest(QueuedKind::Claims, frame);
        }
    }

    /// Sends digests. If they equal the peer's own, the peer holds this node's batch log up to
    /// batch `seq`.
    pub(crate) fn send_digests(&mut self, seq: u64, frame: EncodedFrame) {
        self.position.note_sent(seq);
        self.send(frame);
    }

    /// Sends states that contain writes up to batch `seq`, after that batch.
    pub(crate) fn send_states(&mut self, seq: u64, frames: impl Iterator<Item = EncodedFrame>) {
        self.position.note_sent_states(seq);
        frames.for_each(|frame| self.send_after(seq, frame));
    }

    /// Takes the next frame to write to the connection that this node has dialled. No batch after
    /// `last` is sent.
    pub(crate) fn next_frame(
        &mut self,
        from: (&BatchLog, BatchAudience),
        me: Replica,
        last: u64,
    ) -> Option<EncodedFrame> {
        let out = self.out.as_mut()?;
        let frame = out.next_frame(from, me.epoch, last);
        assert_rule!(
            "R2",
            frame
                .as_ref()
                .and_then(|it| reported_in(it, me))
                .is_none_or(|seq| out.is_past(seq.min(from.0.last()))),
            "a version report overtakes a batch that it covers"
        );
        self.position.assert_joined_before(out.sent());
        self.position.note_sent(out.sent());
        frame
    }

    /// Skips a long backlog up to batch `last`, if a round `is_cheaper` than the batches from some
    /// number on. Returns whether it has. Multi-key commands are never skipped, because a round
    /// would bring them key by key.
    pub(crate) fn skip_backlog(
        &mut self,
        (batch_log, last): (&BatchLog, u64),
        is_cheaper: impl FnOnce(u64) -> bool,
        now: Now,
    ) -> bool {
        let Some(out) = self.out.as_mut() else { return false };
        let first = out.long_backlog(batch_log, now);
        let skips =
            first.filter(|it| *it < last && !batch_log.has_ties_from(*it)).is_some_and(is_cheaper);
        if skips {
            out.skip_to(last);
        }
        skips
    }

    /// The next batch to send on the current connection, unless the peer has missed one.
    pub(crate) fn next_batch(&self, batch_log: &BatchLog, is_in_my_group: bool) -> Option<u64> {
        self.out.as_ref()?.next_batch(batch_log, BatchAudience::of(is_in_my_group))
    }

    /// The number of the last atomic write that the peer was sent on the current connection.
    pub(crate) fn sent_commands(&mut self) -> Option<&mut u64> {
        self.out.as_mut().map(|out| &mut out.sent_commands)
    }

    /// Number of the last batch that was sent on the current connection, 0 for none.
    pub(crate) fn last_sent(&self) -> u64 {
        self.out.as_ref().map_or(0, OutgoingConnection::sent)
    }

    /// The connection on which frames may wait to be sent, if there is one.
    pub(crate) fn connection_with_frames(
        &self,
        batch_log: &BatchLog,
        reader: BatchAudience,
    ) -> Option<ConnectionId> {
        self.out
            .as_ref()
            .filter(|out| out.has_frames(batch_log, reader))
            .map(OutgoingConnection::connection)
    }

    /// Whether frames for the peer can wait for its next acknowledgement (see `group_commit`).
    pub(crate) fn can_defer(&self) -> bool {
        self.out.as_ref().is_some_and(|out| out.only_awaits_ack(self.position.delivered()))
            && self.clock.offset.round_trip_ms().is_some_and(|ms| ms <= DEFERRING_TRIP_MS_MAX)
    }

    /// Schedules an acknowledgement and a version report for the next tick.
    pub(crate) fn report_soon(&mut self) {
        self.out.iter_mut().for_each(|out| out.report_by(MonoMs::ZERO));
    }

    /// Schedules the acknowledgement of a batch that has just arrived, and returns when it is due.
    /// A version report goes with it, if the peer `needs_report`.
    pub(crate) fn ack_batch(&mut self, is_light: bool, needs_report: bool, now: Now) -> MonoMs {
        let delay_ms = if is_light { LIGHT_ACK_DELAY_MS } else { ACK_DELAY_MS };
        let due_ms = now.mono_ms + delay_ms;
        match &mut self.out {
            Some(out) if !needs_report => out.ack_by(due_ms),
            Some(out) => out.report_by(due_ms),
            None => {}
        }
        due_ms
    }

    /// Schedules a heartbeat for the next tick.
    pub(crate) fn heartbeat_soon(&mut self) {
        self.out.iter_mut().for_each(|out| out.ack_by(MonoMs::ZERO));
    }

    /// When an acknowledgement or a version report is due (monotonic ms).
    pub(crate) fn ack_due_ms(&self) -> MonoMs {
        self.out.as_ref().map_or(MonoMs::NEVER, OutgoingConnection::due_ms)
    }

    /// Whether an acknowledgement is due.
    pub(crate) fn is_ack_due(&self, now: Now) -> bool {
        self.out.as_ref().is_some_and(|out| out.is_ack_due(now))
    }

    /// Whether a version report is due.
    pub(crate) fn is_report_due(&self, now: Now) -> bool {
        self.out.as_ref().is_some_and(|out| out.is_report_due(now))
    }

    /// Sends an acknowledgement of the peer's batch log, and queues a version report after this
    /// node's batch `last`, as far as they are due. For a replica, `arrived` returns the values of
    /// [`Ack::delivered`], [`Ack::held`] and [`Ack::durable`].
    pub(crate) fn acknowledge(
        &mut self,
        arrived: impl Fn(Replica) -> [u64; 3],
        report: Option<&mut ReportFrames>,
        last: u64,
        now: Now,
    ) {
        let (Some(out), Some(replica)) = (&mut self.out, self.replica) else { return };
        let ack = || {
            let (echo_wall_ms, echo_age_ms) = self.clock.offset.echo(now);
            let ([delivered, held, durable], wall_ms) = (arrived(replica), now.system_ms);
            let epoch = replica.epoch;
            Ack {
                epoch,
                delivered,
                held,
                wall_ms,
                echo_wall_ms,
                echo_age_ms,
                durable,
                written: last,
            }
        };
        out.push_ack(ack, last, now);
        report.into_iter().for_each(|report| out.push_report(report, last, now));
    }

    /// The last batch of this node's batch log `me` that the peer is known to hold durably.
    pub(crate) fn holds(&self, me: Replica) -> u64 {
        let Some(arrived) = &self.version_report else { return 0 };
        self.position.keeps(match arrived.held {
            (batch_log, seq) if batch_log == me => seq,
            _ => arrived.report.holds.get(&me).copied().unwrap_or(0),
        })
    }

    /// The batch up to which the peer has all of this node's batch log `me`, at least in memory.
    pub(crate) fn has(&self, me: Replica) -> u64 {
        self.position.has(self.holds(me))
    }

    /// The batch of this node's batch log `me` after which the peer may have to be sent batches.
    pub(crate) fn needs_after(&self, me: Replica) -> u64 {
        self.position.needs_after(self.holds(me))
    }

    /// The last batch of this node's batch log `me` of which the peer may have a part.
    pub(crate) fn reach(&self, me: Replica) -> u64 {
        self.position.reach(self.holds(me))
    }
}

/// The last batch of `writer` that a frame reports, if it is an uncompressed version report.
fn reported_in(frame: &EncodedFrame, writer: Replica) -> Option<u64> {
    let is_readable = frame.kind() == KIND_CONTROL && !frame.is_compressed();
    match ControlMessage::read(is_readable.then(|| frame.payload())?)? {
        ControlMessage::VersionReport(it) => {
            it.may.get(&writer).max(it.holds.get(&writer)).copied()
        }
        _ => None,
    }
}
