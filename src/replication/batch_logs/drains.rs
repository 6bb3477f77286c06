//! Drains the store into the open batch, closes that batch, and drops batches that nobody needs.

use super::{BatchLogs, Cluster};
use crate::absence::window_bytes;
use crate::caller::Now;
use crate::groups::Division;
use crate::journal::Journal;
use crate::outbound::{BatchContext, WindowLimits};
use crate::wire::{EncodedFrame, VersionVector};
use headcount_base::{NodeId, assert_rule};
use headcount_store::{DrainExtent, Keyspace};

/// The size of the dropped batches that a node with peers keeps for COUNTER.INFO.
const DROPPED_BYTES_MAX: usize = 32 << 10;

impl BatchLogs {
    /// Whether the store may be drained to this extent now.
    pub(crate) fn can_drain(&self, extent: DrainExtent) -> bool {
        !self.is_under_back_pressure()
            && (extent == DrainExtent::Whole || !self.is_next_batch_named)
    }

    /// Drains dirty keys into the batch log. Returns the number of the drain.
    pub(crate) fn drain(
        &mut self,
        cluster: Cluster<'_>,
        (keyspace, extent): (&Keyspace, DrainExtent),
        division: Option<&Division>,
        now: Now,
    ) -> u64 {
        self.is_next_batch_named &= extent != DrainExtent::Whole;
        let drain = self.progress.begin();
        if keyspace.has_dirty() || self.outbound.open_batch().is_some() {
            let reports = cluster.reports(&self.versions);
            self.outbound.discard_confirmed(|within| reports.all_hold(within));
            self.drain_to_open_batch(cluster, (keyspace, extent), division, now);
            self.close_batch(cluster);
        } else {
            self.outbound.free_buffers();
        }
        // The journal may also have grown by batches of peers.
        self.report_buffers();
        drain
    }

    /// Adds the dirty keys to the open batch.
    pub(crate) fn drain_to_open_batch(
        &mut self,
        cluster: Cluster<'_>,
        (keyspace, extent): (&Keyspace, DrainExtent),
        division: Option<&Division>,
        now: Now,
    ) {
        if !keyspace.has_dirty() {
            return;
        }
        self.progress.copies.begin();
        let needs_states =
            keyspace.has_peers() || self.journal.as_ref().is_none_or(Journal::has_states);
        let context = BatchContext { keyspace, me: cluster.identity.replica(), division, now };
        let frames = self.outbound.drain(&context, extent, needs_states);
        self.record_batches(cluster, &frames);
        self.report_buffers();
        self.progress.copies.end();
    }

    /// Appends the open batch to the batch log and to the journal.
    pub(crate) fn close_batch(&mut self, cluster: Cluster<'_>) {
        if self.outbound.open_batch().is_some() {
            self.progress.copies.begin();
            let frame = self.outbound.close_batch();
            self.record_batches(cluster, frame.as_slice());
            self.report_buffers();
            self.progress.copies.end();
        }
    }

    /// Appends a batch without keys to the batch log. A node that reports this batch shows that its
    /// report is from after this moment.
    pub(crate) fn append_empty_batch(
        &mut self,
        cluster: Cluster<'_>,
        keyspace: &Keyspace,
        division: Option<&Division>,
        now: Now,
    ) {
        self.close_batch(cluster);
        let context = BatchContext { keyspace, me: cluster.identity.replica(), division, now };
        let frame = self.outbound.append_empty(&context);
        self.record_batches(cluster, &[frame]);
    }

    /// Publishes the memory of the buffers that wait for the disk, and of the batches that are kept
    /// for peers.
    pub(crate) fn report_buffers(&self) {
        self.progress.set_buffer_bytes(self.outbound.buffer_bytes() + self.journal_bytes());
        self.progress.set_window_bytes(self.outbound.batch_log().bytes());
    }

    /// Records new batches of this node in the journal and in its version vectors.
    fn record_batches(&mut self, cluster: Cluster<'_>, frames: &[EncodedFrame]) {
        if frames.is_empty() {
            return;
        }
        let (me, last) = (cluster.identity.replica(), self.last_batch());
        if let Some(journal) = &mut self.journal {
            frames.iter().for_each(|frame| journal.own(me.node_id(), frame));
        }
        assert_rule!(
            "R1",
            cluster.reports(&self.versions).furthest(me) + frames.len() as u64 <= last,
            "{me:?} writes {} batches up to {last}, but a member has batch {}",
            frames.len(),
            cluster.reports(&self.versions).furthest(me)
        );
        self.versions.wrote(me, last);
        let keys = self.outbound.take_atomic_keys();
        if !keys.is_empty() && !cluster.identity.settings().is_alone() {
            self.recent_merges.note(&VersionVector::from([(me, last)]), keys);
        }
    }

    /// Drops the batches that all members have. If the rest exceeds the *window*, the memory
    /// allowed for batches, this also drops the oldest ones. No batch is kept for the members that
    /// are `fenced_off`, which are the absent members of the active fence.
    pub(crate) fn trim(
        &mut self,
        cluster: Cluster<'_>,
        fenced_off: &[NodeId],
        keyspace: &Keyspace,
        now: Now,
    ) {
        let Cluster { identity, view, peers } = cluster;
        let (me, batch_log) = (identity.replica(), self.outbound.batch_log());
        let needs_after = |node| peers.get(&node).map_or(0, |peer| peer.needs_after(me));
        let all_have = view.others().map(|entry| needs_after(entry.node)).min();
        let unsent = peers
            .iter()
            .filter_map(|(node, peer)| peer.next_batch(batch_log, view.is_in_my_group(*node)));
        // A member that has to fetch states in a round anyway has no use for any batch.
        let useless_upto = |node: NodeId| {
            let Some(peer) = peers.get(&node) else { return 0 };
            let has_missed = peer.reach(me) < batch_log.last_overflowed();
            match fenced_off.contains(&node) || has_missed && !peer.is_connected() {
                true => batch_log.last(),
                false => peer.needs_after(me),
            }
        };
        let limits = WindowLimits {
            bytes: window_bytes(identity.settings(), keyspace.memory.get()),
            first_unsent: unsent.min(),
            unsent_from_ms: (now.mono_ms + 1).saturating_sub(identity.settings().unsent_kept_ms),
            useless_upto: view.others().map(|entry| useless_upto(entry.node)).min().unwrap_or(0),
            dropped_bytes: all_have.map_or(0, |_| DROPPED_BYTES_MAX),
        };
        self.outbound.trim(all_have.unwrap_or(batch_log.last()), limits);
        self.report_buffers();
    }
}
