//! Drains the store into the open batch, and closes that batch.
//!
//! Drained writes are in no version vector until their batch is closed, just like undrained ones.
//! But they no longer follow the store: they lack what is merged or dropped later. So the open
//! batch is closed before a version report (R2), before a record group, before another batch, and
//! before the keys that other groups get are chosen again.

use super::ReplicationEngine;
use crate::absence::window_bytes;
use crate::caller::Now;
use crate::journal::Journal;
use crate::outbound::BatchContext;
use crate::versions::VersionReports;
use crate::wire::{EncodedFrame, Packet, Service, VersionVector};
use headcount_store::{DrainExtent, Keyspace};

impl ReplicationEngine {
    /// Drains local writes immediately, unless the journal is full.
    pub fn flush(&mut self, keyspace: &Keyspace, now: Now) {
        match self.durability().is_under_back_pressure() {
            true => self.close_batch(),
            false => self.drain(keyspace, now),
        }
    }

    /// Drains local writes, and asks the peers for the confirmations that clients wait for.
    pub(super) fn flush_and_request_acks(&mut self, keyspace: &Keyspace, now: Now) {
        // A client that begins to wait later may have written after the drain.
        let can_drain = !self.durability().is_under_back_pressure();
        let are_disks_awaited = can_drain && self.progress.take_disks_awaited();
        let is_awaited = can_drain && self.progress.take_awaited();
        self.flush(keyspace, now);
        if is_awaited && self.notices.latest().service == Service::Ending {
            // Other groups would otherwise find a gap at the end of this node's batch log.
            self.outbound.request_all_acks();
        } else if is_awaited {
            self.outbound.request_acks();
        }
        if are_disks_awaited {
            let (last, frame) =
                (self.outbound.batch_log().last(), Packet::DiskRequest(()).to_frame());
            let group = self.peers.iter_mut().filter(|(node, _)| self.view.is_in_my_group(**node));
            group.for_each(|(_, peer)| peer.send_after(last, frame.clone()));
        }
    }

    /// Replaces [`ReplicationEngine::flush`] while a script runs, and drains the shards that the
    /// script does not hold.
    pub fn flush_beside_script(&mut self, keyspace: &Keyspace, now: Now) {
        if self.durability().is_under_back_pressure() || self.is_next_batch_named {
            return self.close_batch();
        }
        // This drain is never marked as finished, as dirty keys may be left. Clients wait for the
        // next one.
        self.progress.begin();
        self.drain_to_batch_log(keyspace, DrainExtent::BesideScript, now);
    }

    /// Tells the store that it needs no tombstones, if no other node can have its data.
    pub(super) fn note_unshared(&self, keyspace: &Keyspace) {
        if self.settings().is_alone() && self.view.others().next().is_none() {
            keyspace.note_unshared();
        }
    }

    /// Drains all dirty keys into the batch log.
    pub(super) fn drain(&mut self, keyspace: &Keyspace, now: Now) {
        self.note_unshared(keyspace);
        self.is_next_batch_named = false;
        let drain = self.progress.begin();
        self.drain_to_batch_log(keyspace, DrainExtent::Whole, now);
        // The new batches contain the backup payloads that RESTORE has merged, so the upper bound
        // has to cover these.
        let mut merged = self.collector.record().take_merged();
        merged.retain(|batch_log, _| *batch_log != self.me());
        self.versions.expect(&merged);
        self.outbound.finish_drain(drain);
        // A node without peers need not keep batches for anybody.
        let window_bytes = window_bytes(self.settings(), keyspace.memory.get());
        if !keyspace.has_peers() || self.outbound.batch_log().bytes() > window_bytes {
            self.trim_batch_log(keyspace, now);
        }
    }

    fn drain_to_batch_log(&mut self, keyspace: &Keyspace, extent: DrainExtent, now: Now) {
        if keyspace.has_dirty() || self.outbound.open_batch().is_some() {
            let ReplicationEngine { identity, versions, view, peers, .. } = self;
            let reports = VersionReports { identity, versions, view, peers };
            self.outbound.discard_confirmed(|within| reports.all_hold(within));
            self.drain_to_open_batch(keyspace, extent, now);
            self.close_batch();
        } else {
            self.outbound.free_buffers();
        }
        self.release_bundles(keyspace, now);
        // The journal may also have grown by batches of peers.
        self.report_buffers();
    }

    /// Adds the dirty keys to the open batch.
    pub(super) fn drain_to_open_batch(
        &mut self,
        keyspace: &Keyspace,
        extent: DrainExtent,
        now: Now,
    ) {
        if !keyspace.has_dirty() {
            return;
        }
        self.progress.copies.begin();
        let context =
            BatchContext { keyspace, me: self.me(), division: self.moves.division(), now };
        let needs_states =
            keyspace.has_peers() || self.journal.as_ref().is_none_or(Journal::has_states);
        let frames = self.outbound.drain(&context, extent, needs_states);
        self.record_batches(&frames);
        self.report_buffers();
        self.progress.copies.end();
    }

    /// Appends the open batch to the batch log and to the journal.
    pub(super) fn close_batch(&mut self) {
        if self.outbound.open_batch().is_some() {
            self.progress.copies.begin();
            let frame = self.outbound.close_batch();
            self.record_batches(frame.as_slice());
            self.report_buffers();
            self.progress.copies.end();
        }
    }

    /// Publishes how much memory only waits for the disk or for peers.
    pub(super) fn report_buffers(&self) {
        let buffer_bytes = self.outbound.buffer_bytes() + self.durability().journal_bytes();
        let window_bytes = self.outbound.batch_log().bytes();
        self.progress.set_buffer_bytes(buffer_bytes);
        self.progress.set_window_bytes(window_bytes);
    }

    /// Records new batches of this node in the journal and in its version vectors.
    pub(super) fn record_batches(&mut self, frames: &[EncodedFrame]) {
        if frames.is_empty() {
            return;
        }
        if let Some(journal) = &mut self.journal {
            let node = self.identity.settings().node;
            frames.iter().for_each(|frame| journal.own(node, frame));
        }
        self.assert_only_writer(frames.len() as u64);
        self.versions.wrote(self.identity.replica(), self.outbound.batch_log().last());
        let keys = self.outbound.take_atomic_keys();
        if !keys.is_empty() && !self.settings().is_alone() {
            let within = VersionVector::from([(self.me(), self.outbound.batch_log().last())]);
            self.recent_merges.note(&within, keys);
        }
    }
}
