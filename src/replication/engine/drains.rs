//! Turns this node's writes into batches.
//!
//! Both the peer thread and the disk thread drain the store. Otherwise a client that waits for the
//! disk would also wait for the peer thread, which may be busy with a large merge. A serving thread
//! drains for its clients that wait for peers. On a node without peers, the disk thread also ticks
//! the engine.

use super::ReplicationEngine;
use crate::absence::window_bytes;
use crate::caller::Now;
use crate::merging::MergedFrame;
use crate::outbound::is_round_cheaper;
use crate::wire::{Packet, Service};
use headcount_store::{DrainExtent, Keyspace};

/// Batches for other regions are bundled only if the *window*, the memory for batches that peers
/// lack, has at least this size. A smaller window, as under a low `maxmemory`, could drop a batch
/// while it waits for its bundle.
const BUNDLING_WINDOW_BYTES: usize = 64 << 10;

impl ReplicationEngine {
    /// Drains local writes now, unless the journal is full. If `extent` says that a script is
    /// running, the drain leaves out the shards that the script has locked.
    pub fn flush(&mut self, keyspace: &Keyspace, extent: DrainExtent, now: Now) {
        self.garbage.give_up_fences_for_backup(now);
        match self.logs.can_drain(extent) {
            true => self.drain_upto(keyspace, extent, now),
            false => self.logs.close_batch(self.membership.cluster(&self.peers)),
        }
    }

    /// Drains all dirty keys into the batch log, even if the journal is full. No script may run.
    pub(super) fn drain(&mut self, keyspace: &Keyspace, now: Now) {
        self.drain_upto(keyspace, DrainExtent::Whole, now);
    }

    fn drain_upto(&mut self, keyspace: &Keyspace, extent: DrainExtent, now: Now) {
        let (cluster, settings) =
            (self.membership.cluster(&self.peers), self.membership.settings());
        if extent == DrainExtent::Whole && self.membership.has_no_peer_ever() {
            keyspace.note_unshared();
        }
        let drain = self.logs.drain(cluster, (keyspace, extent), self.moves.division(), now);

        // Batches for other regions normally wait, and are sent as one bundle. A batch that takes
        // from a limit does not wait: the limit can be exceeded by as much as peers have not seen.
        let window_bytes = window_bytes(settings, keyspace.memory.get());
        let are_urgent = self.logs.outbound.take_has_limits()
            || self.leadership.own_service() == Service::Ending
            || window_bytes < BUNDLING_WINDOW_BYTES;
        let is_in_my_group = |node| self.membership.view().is_in_my_group(node);
        let batch_log = self.logs.outbound.batch_log();
        self.ticks.wake_by(self.peers.release_bundles(batch_log, is_in_my_group, are_urgent, now));

        // A drain beside a script may leave dirty keys, so it does not count as finished. Clients
        // that wait for their writes need the next whole drain.
        if extent == DrainExtent::Whole {
            // The new batches contain the states that RESTORE has merged from backups. These states
            // include writes of other replicas, which this node's upper bound (`may`) has to cover.
            let mut merged = self.garbage.record().take_merged();
            merged.retain(|batch_log, _| *batch_log != self.membership.identity().replica());
            self.logs.versions.expect(&merged);
            self.logs.outbound.finish_drain(drain);
            // A node without peers need not keep batches for anybody.
            if !keyspace.has_peers() || self.logs.outbound.batch_log().bytes() > window_bytes {
                let cluster = self.membership.cluster(&self.peers);
                self.logs.trim(cluster, self.garbage.fenced_off(), keyspace, now);
            }
        }
    }

    /// Asks for the confirmations that clients wait for, and sends the acknowledgements that peers
    /// have asked for. That costs less than the tick which either makes due. No script may run.
    ///
    /// Returns whether the store has been drained for anybody who waits. The caller then has to
    /// send the frames for all peers.
    pub fn exchange_acks(&mut self, keyspace: &Keyspace, now: Now) -> bool {
        let is_due = self.ticks.has_ack_request
            || self.logs.progress.is_awaited() && !self.peers.defer_drain();
        if !is_due {
            return false;
        }
        // The flags are taken before the drain. A client that sets one later may have written after
        // the drain, so its flag has to stay for the next call.
        let can_drain = !self.logs.is_under_back_pressure();
        let are_disks_awaited = can_drain && self.logs.progress.take_disks_awaited();
        let is_awaited = can_drain && self.logs.progress.take_awaited();
        self.flush(keyspace, DrainExtent::Whole, now);
        if is_awaited && self.leadership.own_service() == Service::Ending {
            // Other groups would otherwise find a gap at the end of this node's batch log.
            self.logs.outbound.request_all_acks();
        } else if is_awaited {
            self.logs.outbound.request_acks();
        }
        for (node, peer) in self.peers.iter_mut().filter(|_| are_disks_awaited) {
            if self.membership.view().is_in_my_group(*node) {
                peer.send_after(self.logs.last_batch(), Packet::DiskRequest(()).to_frame());
            }
        }
        if is_awaited {
            // A drain that has found nothing is confirmed with the last batch.
            self.logs.publish_confirmed(self.membership.cluster(&self.peers));
        }
        if self.ticks.has_ack_request {
            // An acknowledgement names its sender's last batch, and so follows the drain.
            let (identity, view) = (self.membership.identity(), self.membership.view());
            for (node, peer) in self.peers.iter_mut().filter(|(_, it)| it.is_ack_due(now)) {
                self.logs.send_ack((*node, peer), (identity, view), None, now);
            }
            // An acknowledgement stays due while an earlier one is queued.
            self.ticks.has_ack_request = self.peers.values().any(|peer| peer.is_ack_due(now));
        }
        if !can_drain || self.peers.values().any(|peer| peer.is_report_due(now)) {
            self.ticks.wake_soon();
        }
        true
    }

    /// Drains this tick's writes, and asks the peers for the confirmations that clients wait for.
    /// Then continues with the received frames and anti-entropy rounds that were put off.
    pub(super) fn exchange_batches(&mut self, keyspace: &Keyspace, now: Now) {
        let facts = facts!(self);
        let data_age_ms = || self.catching_up.data_age_ms(facts, now);
        self.garbage.review_repeats(keyspace, data_age_ms, facts, now);
        let mut merged = MergedFrame::default();
        let delayed = self.merger.take_delayed();
        if !delayed.is_empty() {
            self.merger.merge(&mut target!(self, keyspace, now), &delayed, &mut merged);
        }
        self.note_merged(keyspace, &merged, Default::default, now);
        self.garbage.continue_flush(keyspace, facts!(self), now);

        if !self.exchange_acks(keyspace, now) {
            self.flush(keyspace, DrainExtent::Whole, now);
        }
        if self.logs.outbound.batch_log().is_freeing() {
            let cluster = self.membership.cluster(&self.peers);
            self.logs.trim(cluster, self.garbage.fenced_off(), keyspace, now);
        }

        let (batch_log, page) = (self.logs.outbound.batch_log(), self.membership.settings().page);
        let last = self.logs.last_sendable(self.membership.identity()).min(batch_log.last());
        for (node, peer) in self.peers.iter_mut() {
            let is_in_my_group = self.membership.view().is_in_my_group(*node);
            // If a peer's backlog would take long to send and an anti-entropy round costs much
            // less, the backlog is skipped. The peer then notices the gap, and runs a round.
            let is_cheaper = |first| {
                is_in_my_group
                    && is_round_cheaper((batch_log, first), keyspace, page, &mut self.rng)
            };
            if peer.skip_backlog((batch_log, last), is_cheaper, now) {
                tracing::debug!("Node {node:08x} lags, and fetches the present states of its keys");
            }
        }
        self.release_frames(keyspace, now);
        self.receive_deferred_roots(keyspace, now);
        self.peers.advance_rounds(keyspace, now);
    }

    /// Lists up to `budget` tombstones of the GC cycle that is being closed. Once all are listed,
    /// this drains the store, so that every listed deletion is in a batch, and closes the GC cycle.
    pub(super) fn close_gc_cycle(&mut self, keyspace: &Keyspace, budget: usize, now: Now) {
        let Some(listed) = self.garbage.list_some(keyspace, budget, facts!(self), now) else {
            return;
        };
        let before = self.logs.last_batch();
        self.drain(keyspace, now);
        if self.garbage.needs_batch_for(&listed) && self.logs.last_batch() == before {
            let cluster = self.membership.cluster(&self.peers);
            self.logs.append_empty_batch(cluster, keyspace, self.moves.division(), now);
        }
        self.garbage.close(keyspace, listed, facts!(self));
    }
}
