//! Reports on replication, for INFO, CLUSTER, COUNTER.INFO and the health checks.

use super::ReplicationEngine;
use crate::caller::Now;
use crate::catching_up::is_only_source;
use crate::outbound::OwnCounts;
use crate::peers::PeerState;
use crate::settings::ReplicationSettings;
use crate::status::{CounterReport, Health, Status};
use crate::wire::{VersionVector, vector};
use headcount_base::{NodeId, Replica};
use headcount_crdt::{Key, LocalContribution};
use headcount_store::KeyRef;

impl ReplicationEngine {
    /// The status of replication. [`Status::with_keys`] adds the statistics that need shard locks.
    pub fn status(&self, now: Now) -> Status {
        let (facts, counts) = (facts!(self), self.peers.counts());
        let ReplicationSettings { node, epoch, incarnation, ref address, .. } = *facts.settings();
        let (notice, batch_log) =
            (self.leadership.notices.latest(), self.logs.outbound.batch_log());
        let of_peer = |(&node, peer): (&NodeId, &PeerState)| {
            // A peer that is heard is alive, whatever the failure detector reports. After a
            // partition the detector may keep a suspicion that no node spreads or refutes any more.
            let is_heard = facts.silence_ms(peer, now) < facts.settings().node_timeout_ms;
            let health = if peer.is_up() && is_heard {
                Health::Alive
            } else {
                self.membership.health_of(node)
            };
            let unconfirmed = batch_log.unconfirmed(facts.lacks_none_upto(node, peer));
            let lag = (unconfirmed, self.catching_up.data_age_of(facts, peer, now));
            peer.status((node, facts.view.slot_map().group_of(node).to_owned()), health, lag, now)
        };
        let is_unfetched = |it: &PeerState| it.is_up() && it.is_loaded() && !facts.has_data_of(it);
        let has_gap = |it: Replica| facts.versions().last_of(it) > facts.versions().held(it);
        let mut writers =
            facts.group_peers().filter(|it| it.is_up()).filter_map(PeerState::replica);
        Status {
            node,
            group: facts.settings().group.clone(),
            place: notice.place.clone(),
            slot_map: facts.view.slot_map().clone(),
            moves_wait_for: self.moves.waits_for(&facts.for_moves()),
            losses: self.catching_up.losses(facts),
            epoch,
            incarnation,
            address: address.clone(),
            clients: notice.clients.clone(),
            service: notice.service,
            peers: self.peers.iter().map(of_peer).collect(),
            roster: self.leadership.roster().clone(),
            is_leaving: self.leadership.is_leaving(),
            data_age_ms: self.catching_up.data_age_ms(facts, now),
            is_partial: self.catching_up.is_partial(facts),
            awaits_comparison: facts.group_peers().any(is_unfetched),
            has_gap: writers.any(has_gap),
            is_only_source: is_only_source(facts),
            waits_for_disk: self.logs.is_under_back_pressure(),
            standoff: self.membership.standoff(now).cloned(),
            gave_up_ms: self.membership.gave_up_ms(),
            view_agreed: facts.reports().agreed(),
            stream_batches: batch_log.last(),
            window_bytes: batch_log.bytes() as u64,
            keys_waiting: self.logs.outbound.open_batch().map_or(0, |(head, _)| head.deltas.into()),
            garbage: self.garbage.status(facts),
            full_resyncs: counts.full_resyncs,
            sync_rounds: counts.rounds,
            keys_pulled: counts.keys_pulled,
            refused_stamps: counts.refused_stamps,
            type_conflicts: self.merger.type_conflicts(),
            ..Status::default()
        }
    }

    /// Builds the COUNTER.INFO report for a key with this state, or for a field of it; `None` if
    /// that is not a counter. A key that `is_dirty` has changes that are in no batch yet.
    pub fn counter_report(
        &self,
        state: Key,
        is_dirty: bool,
        key: KeyRef<'_>,
        field: Option<&[u8]>,
        now: Now,
    ) -> Option<CounterReport> {
        let (facts, me) = (facts!(self), facts!(self).me());
        let counts_of = |state: &Key, writer: Replica| match field {
            None => state.own(writer),
            Some(field) => state.own_of_field(writer, field),
        };
        let of_delta = &|delta: &Key| counts_of(delta, me);
        let own = OwnCounts { key, now: of_delta(&state), is_dirty, of_delta };
        // The batches in which this node has counted before a restart are gone.
        let earlier = facts.versions().holds().iter().filter(|(writer, _)| {
            writer.node == me.node
                && **writer != me
                && counts_of(&state, **writer) != LocalContribution::default()
        });
        let earlier: VersionVector = earlier.map(|(writer, seq)| (*writer, *seq)).collect();
        let unconfirmed = |(&node, peer): (&NodeId, &PeerState)| {
            let has_earlier = earlier.is_empty()
                || peer
                    .version_report()
                    .is_some_and(|it| vector::covers(&it.report.holds, &earlier));
            let seq = facts.lacks_none_upto(node, peer);
            (node, has_earlier.then(|| own.after(&self.logs.outbound, seq)).flatten())
        };
        let mut report = match field {
            None => CounterReport::of(&state, now.wall_ms),
            Some(field) => CounterReport::of_field(state, field, now.wall_ms),
        }?;
        report.unconfirmed = self.peers.iter().map(unconfirmed).collect();
        report.heard_ms = self.peers.heard_ms(now);
        Some(report)
    }
}
