//! Reports on replication, for INFO, CLUSTER, COUNTER.INFO and the health checks.

use crate::caller::Now;
use crate::engine::ReplicationEngine;
use crate::engine::catching_up::has_data;
use crate::groups::SlotTable;
use crate::outbound::OwnCounts;
use crate::peers::PeerState;
use crate::settings::ReplicationSettings;
use crate::slot_map::SlotMap;
use crate::status::{CounterReport, Health, PeerStatus, Status};
use crate::wire::HealthReport;
use headcount_base::NodeId;
use headcount_base::clock::MedianClock;
use headcount_crdt::Key;
use headcount_store::Keyspace;
use std::collections::BTreeMap;

/// Reads the state of this node and its peers, and changes nothing.
pub struct Inspection<'e> {
    engine: &'e ReplicationEngine,
}

impl ReplicationEngine {
    /// Borrows the engine to report on it.
    #[inline]
    pub fn inspection(&self) -> Inspection<'_> {
        Inspection { engine: self }
    }
}

impl<'e> Inspection<'e> {
    /// The status of replication.
    pub fn status(&self, keyspace: &Keyspace, now: Now) -> Status {
        let drained = self.engine.outbound.open_batch().map_or(0, |(head, _)| head.deltas);
        Status {
            keys_waiting: keyspace.keys_dirty() + u64::from(drained),
            tombstones_waiting: keyspace.collector().tombstones_waiting() as u64,
            ..self.status_without_keys(now)
        }
    }

    /// The status of replication, without the statistics that need shard locks.
    pub fn status_without_keys(&self, now: Now) -> Status {
        let ReplicationSettings { node, epoch, incarnation, ref address, .. } =
            *self.engine.settings();
        let (notice, batch_log) = (self.engine.notices.latest(), self.engine.outbound.batch_log());
        let counts = self.engine.peers.counts();
        let peers = self.engine.peers.iter().map(|(node, peer)| self.peer_status(*node, peer, now));
        Status {
            node,
            group: self.engine.settings().group.clone(),
            place: notice.place.clone(),
            slot_map: self.engine.view.slot_map().clone(),
            moves_wait_for: self.engine.moves.waits_for(&self.engine.move_facts()),
            losses: self.engine.losses(),
            epoch,
            incarnation,
            address: address.clone(),
            clients: notice.clients.clone(),
            service: notice.service,
            peers: peers.collect(),
            roster: self.engine.roles.roster.clone(),
            data_age_ms: self.engine.data_age_ms(now),
            is_partial: self.engine.is_partial(),
            is_only_source: self.engine.is_only_source(),
            waits_for_disk: self.engine.durability().is_under_back_pressure(),
            standoff: self.engine.admission.standoff(now).cloned(),
            gave_up_ms: self.engine.admission.gave_up_ms,
            view_agreed: self.engine.reports().agreed(),
            stream_batches: batch_log.last(),
            window_bytes: batch_log.bytes() as u64,
            garbage: self.engine.garbage_status(),
            full_resyncs: counts.full_resyncs,
            sync_rounds: counts.rounds,
            keys_pulled: counts.keys_pulled,
            refused_stamps: counts.refused_stamps,
            type_conflicts: self.engine.merger.type_conflicts(),
            ..Status::default()
        }
    }

    /// Builds the COUNTER.INFO report for a key with this state, or for a field of it; `None` if
    /// that is not a counter.
    pub fn counter_report(
        &self,
        state: Key,
        db: u16,
        name: &[u8],
        field: Option<&[u8]>,
        now: Now,
    ) -> Option<CounterReport> {
        let (me, batch_log) = (self.engine.me(), self.engine.outbound.batch_log());
        let of_delta =
            &|key: &Key| field.map_or_else(|| key.own(me), |it| key.own_of_field(me, it));
        let own = OwnCounts { db, name, now: of_delta(&state), of_delta };
        let unconfirmed =
            |node, peer| own.after(batch_log, self.engine.lacks_none_upto(node, peer));
        let mut report = match field {
            None => CounterReport::of(&state, now.wall_ms),
            Some(field) => CounterReport::of_field(state, field, now.wall_ms),
        }?;
        report.unconfirmed = self
            .engine
            .other_members()
            .map(|(node, peer)| (node, unconfirmed(node, peer)))
            .collect();
        report.heard_ms = self.heard_ms(now);
        Some(report)
    }

    /// Number of other members.
    pub fn peer_count(&self) -> usize {
        self.engine.view.others().count()
    }

    /// For each other member, the milliseconds since it was last heard.
    pub fn heard_ms(&self, now: Now) -> Vec<(NodeId, Option<u64>)> {
        self.engine.other_members().map(|(node, peer)| (node, peer.silence_ms(now))).collect()
    }

    /// The peers' recent health reports, by node id.
    pub fn health_reports(&self, now: Now) -> BTreeMap<NodeId, HealthReport> {
        self.engine.peers.health_reports(now)
    }

    /// Returns the median of the wall clocks of this node and of all peers that were heard from
    /// recently.
    pub fn median_clock(&self, now: Now) -> Option<MedianClock> {
        self.engine.peers.median_clock(now)
    }

    /// Which slots this node serves.
    pub fn slot_table(&self) -> &'e SlotTable {
        self.engine.moves.table()
    }

    /// The slot map, which assigns key slots to groups.
    pub fn slot_map(&self) -> &'e SlotMap {
        self.engine.view.slot_map()
    }

    /// Whether this node serves clients, as it tells its peers.
    pub fn own_service(&self) -> crate::wire::Service {
        self.engine.notices.latest().service
    }

    /// Whether this node may still lack data of a connected node of its group that serves clients,
    /// which that node had when they met.
    pub fn awaits_comparison(&self) -> bool {
        let mut serving = self.engine.group_peers().filter(|it| it.is_up() && has_data(it));
        serving.any(|peer| !self.engine.has_data_of(peer))
    }

    fn peer_status(&self, node: NodeId, peer: &PeerState, now: Now) -> PeerStatus {
        let engine = self.engine;
        // A peer that is heard is alive, whatever the failure detector reports. After a partition
        // the detector may keep a suspicion that no node spreads any more, and so none refutes.
        let silence_ms = engine.ticks.silence_ms(peer.away_ms(now), now);
        let health = match peer.is_up() && silence_ms < engine.settings().node_timeout_ms {
            true => Health::Alive,
            false => engine.detector.health(node).unwrap_or(Health::Down),
        };
        let unconfirmed =
            engine.outbound.batch_log().unconfirmed(engine.lacks_none_upto(node, peer));
        let group = engine.view.slot_map().group_of(node).to_owned();
        peer.status((node, group), health, (unconfirmed, engine.data_age_of(peer, now)), now)
    }
}
