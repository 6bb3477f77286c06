//! The engine's methods for commands, configuration changes and the shutdown.

use super::identity::Cause;
use super::{Departure, ReplicationEngine};
use crate::caller::Now;
use crate::outbound::AsOf;
use crate::peers::PeerState;
use crate::settings::ReplicationSettings;
use crate::status::{CounterReport, Health, PeerStatus, Status};
use crate::wire::message::ControlMessage;
use crate::wire::{
    ClientAddress, HealthReport, KnownBatchLog, MemberState, Packet, Payload, PayloadOrigin, vector,
};
use headcount_base::clock::MedianClock;
use headcount_base::decimal::Decimal;
use headcount_base::{Name, NodeId};
use headcount_crdt::Key;
use headcount_store::Keyspace;
use rand::RngExt;
use std::collections::BTreeMap;

/// Delay between CLUSTER RESET and its effect, so that the other nodes learn that this one leaves.
const FAREWELL_MS: u64 = 300;

impl ReplicationEngine {
    /// Dials an address for CLUSTER MEET. Returns false if the node at this address is connected
    /// already.
    pub fn meet(&mut self, address: String) -> bool {
        self.ticks.wake_soon();
        self.peers.meet(&address)
    }

    /// Undoes [`ReplicationEngine::meet`] for an address to which a host name no longer resolves.
    /// The address is still dialled if the configuration names it or a member announces it.
    pub fn unmeet(&mut self, address: &str) {
        if !self.settings().seeds.iter().any(|seed| seed == address) {
            self.peers.unmeet(address);
        }
    }

    /// Removes a member for CLUSTER FORGET. Returns false if there is no such member. Nothing waits
    /// for the removed node's confirmation any more, and it can rejoin only as a new incarnation.
    pub fn forget(&mut self, node: NodeId) -> bool {
        node != self.settings().node && self.remove_member(node, MemberState::Removed, "is removed")
    }

    /// Begins CLUSTER RESET on a node without keys. The node leaves the cluster and, a moment
    /// later, clears its membership view. With `hard` it also takes a new node id.
    pub fn reset(&mut self, keyspace: &Keyspace, hard: bool, now: Now) {
        // The last batch is read before `leave` drains. Undrained writes may have come after the
        // command found the node empty, and must survive the reset.
        let (due_ms, since) = (now.mono_ms + FAREWELL_MS, self.outbound.batch_log().last());
        self.departure = Some(Departure::Reset { due_ms, hard, since });
        self.leave(keyspace, now);
    }

    /// Carries out a CLUSTER RESET that is due.
    pub(super) fn reset_if_due(&mut self, keyspace: &Keyspace, now: Now) {
        let Some(Departure::Reset { due_ms, hard, since }) = self.departure else { return };
        // Each peer receives the reset only after the batches that are queued for it.
        let lags = |(node, peer): (NodeId, &PeerState)| {
            peer.is_up() && self.lacks_none_upto(node, peer) < since
        };
        let more_ms =
            if self.other_members().any(lags) { self.settings().node_timeout_ms } else { 0 };
        if now.mono_ms < due_ms + more_ms {
            return;
        }
        self.departure = None;
        let node = match hard {
            true => NodeId::new(self.rng.random_range(1..=u32::MAX)),
            false => self.settings().node,
        };
        // Treating the batches up to `since` as delivered keeps only what clients wrote after the
        // command.
        let known = [KnownBatchLog { epoch: self.me().epoch, held: since, upto: since }];
        self.start_from_scratch(keyspace, node, &known, Cause::Reset, now.wall_ms.get(), now);
        self.peers.remove_addresses();
    }

    /// Sends all local writes to the peers, and then tells them that this node leaves. The caller
    /// has to flush the connections before closing them.
    pub fn leave(&mut self, keyspace: &Keyspace, now: Now) {
        self.departure.get_or_insert(Departure::Shutdown);
        self.drain(keyspace, now);
        self.ticks.wake_soon();
        self.detector.leave(now);
        self.follow_detector(now);
        let last = self.outbound.batch_log().last();
        self.peers.send_to_all_after(last, &ControlMessage::Leaving.to_frame());
    }

    /// Applies a changed configuration. The identity of the node stays as it is.
    pub fn configure(&mut self, settings: ReplicationSettings) {
        settings.seeds.iter().for_each(|seed| self.peers.add_seed(seed));
        self.identity.configure(settings);
    }

    /// Records that clients reach this node at `address`. The next tick announces it to the peers.
    pub fn serve_clients_at(&mut self, address: ClientAddress) {
        self.notices.set_clients(address);
    }

    /// Records that this node is about to stop serving clients because it shuts down. The next tick
    /// announces it to the peers.
    pub fn end_service(&mut self) {
        self.notices.end_service();
    }

    /// Sends this node's health report to all connected peers.
    pub fn send_health_report(&mut self, health_report: &HealthReport) {
        self.peers.send_to_all(&Packet::HealthReport(Box::new(health_report.clone())).to_frame());
    }

    /// Sends the fingerprints of this node's new claims to the connected nodes of its group, and
    /// those of all its claims on each new connection.
    pub fn send_claims(&mut self, keyspace: &Keyspace) {
        let frame =
            |claims: Vec<u64>| (!claims.is_empty()).then(|| Packet::Claims(claims).to_frame());
        let unsent = frame(keyspace.claims.take_unsent());
        for entry in self.view.others().filter(|entry| self.view.is_in_my_group(entry.node)) {
            if let Some(peer) = self.peers.get_mut(&entry.node) {
                peer.send_claims(unsent.as_ref(), || frame(keyspace.claims.fingerprints()));
            }
        }
    }

    /// The peers' recent health reports, by node id.
    pub fn health_reports(&self, now: Now) -> BTreeMap<NodeId, HealthReport> {
        self.peers.health_reports(now)
    }

    /// Returns the median of the wall clocks of this node and of all peers that were heard from
    /// recently.
    pub fn median_clock(&self, now: Now) -> Option<MedianClock> {
        self.peers.median_clock(now)
    }

    /// Builds the DUMP payload of the key that `read` returns. The caller must not hold any key.
    pub fn dump(
        &mut self,
        keyspace: &Keyspace,
        now: Now,
        read: impl FnOnce() -> Option<Key>,
    ) -> Option<Payload> {
        // `holds` is taken before the state is read, so the state has all of it. `may` is taken
        // after everything in the state was drained, so the state has nothing beyond it.
        let holds = self.versions.holds().clone();
        let state = read()?;
        self.drain(keyspace, now);
        if self.journal.is_some() && !self.logs_all() {
            // If a crash loses writes that the backup has, the node must not continue in the same
            // epoch: restoring the backup would then hide its new counts.
            self.identity.set_open(true);
        }
        let met = self.view.members().map(|entry| (entry.node, entry.incarnation)).collect();
        let origin = PayloadOrigin { may: vector::beyond(self.versions.may(), &holds), holds, met };
        Some(Payload { read_ms: now.wall_ms, origin, state })
    }
}

/// Status reports.
impl ReplicationEngine {
    /// The status of replication.
    pub fn status(&self, keyspace: &Keyspace, now: Now) -> Status {
        Status {
            keys_waiting: keyspace.keys_dirty(),
            tombstones_waiting: keyspace.tombstones_waiting() as u64,
            ..self.status_without_keys(now)
        }
    }

    /// The status of replication, without the statistics that need shard locks.
    pub fn status_without_keys(&self, now: Now) -> Status {
        let ReplicationSettings { node, epoch, incarnation, ref address, .. } = *self.settings();
        let (notice, batch_log) = (self.notices.latest(), self.outbound.batch_log());
        let counts = self.peers.counts();
        let peers = self.peers.iter().map(|(node, peer)| self.peer_status(*node, peer, now));
        Status {
            node,
            group: self.settings().group.clone(),
            slot_map: self.view.slot_map().clone(),
            moves_wait_for: self.moves.waits_for(&self.move_facts()),
            losses: self.losses(),
            epoch,
            incarnation,
            address: address.clone(),
            clients: notice.clients.clone(),
            service: notice.service,
            peers: peers.collect(),
            roster: self.roster.clone(),
            data_age_ms: self.data_age_ms(now),
            is_partial: self.is_partial(),
            is_only_source: self.is_only_source(),
            waits_for_disk: self.is_under_back_pressure(),
            awaited: self.rejoining.awaited().to_vec(),
            view_agreed: self.reports().agreed(),
            stream_batches: batch_log.last(),
            window_bytes: batch_log.bytes() as u64,
            garbage: self.garbage_status(),
            keys_in_doubt: self.rejoining.waiting() as u64,
            full_resyncs: counts.full_resyncs,
            sync_rounds: counts.rounds,
            keys_pulled: counts.keys_pulled,
            refused_stamps: counts.refused_stamps,
            type_conflicts: self.merger.type_conflicts(),
            ..Status::default()
        }
    }

    fn peer_status(&self, node: NodeId, peer: &PeerState, now: Now) -> PeerStatus {
        // A peer that is heard is alive, whatever the failure detector reports. After a partition
        // the detector may keep a suspicion that no node spreads any more, and so none refutes.
        let silence_ms = self.ticks.silence_ms(peer.away_ms(now), now);
        let health = match peer.is_up() && silence_ms < self.settings().node_timeout_ms {
            true => Health::Alive,
            false => self.detector.health(node).unwrap_or(Health::Down),
        };
        let unconfirmed = self.outbound.batch_log().unconfirmed(self.lacks_none_upto(node, peer));
        let group = self.view.slot_map().group_of(node).to_owned();
        peer.status((node, group), health, (unconfirmed, self.data_age_of(peer, now)), now)
    }

    /// Number of other members.
    pub fn peer_count(&self) -> usize {
        self.view.others().count()
    }

    /// Builds the COUNTER.INFO report for a key or a hash field; `None` if that does not exist or
    /// is not a counter.
    pub fn counter_report(
        &self,
        keyspace: &Keyspace,
        db: u16,
        name: &[u8],
        field: Option<&[u8]>,
        now: Now,
    ) -> Option<CounterReport> {
        let (me, batch_log) = (self.me(), self.outbound.batch_log());
        let state = keyspace.state(db, name)?;
        let (own, report) = match field {
            None => (state.own(me), CounterReport::of(&state, now.wall_ms)),
            Some(field) => {
                let own = state.own_of_field(me, field);
                (own, CounterReport::of_field(state, field, now.wall_ms))
            }
        };
        let as_of = |seq| match field {
            None => batch_log.as_of(db, name, &own, seq),
            Some(field) => batch_log.field_as_of(&(db, Name::from_slice(name)), field, &own, seq),
        };
        let unconfirmed = |node, peer| match as_of(self.lacks_none_upto(node, peer)) {
            AsOf::Unchanged => Some(Decimal::default()),
            AsOf::Was(before) => Some(own.since(&before)),
            AsOf::Unknown => None,
        };
        let mut report = report?;
        report.unconfirmed =
            self.other_members().map(|(node, peer)| (node, unconfirmed(node, peer))).collect();
        report.heard_ms = self.heard_ms(now);
        Some(report)
    }

    /// For each other member, the milliseconds since it was last heard.
    pub fn heard_ms(&self, now: Now) -> Vec<(NodeId, Option<u64>)> {
        self.other_members().map(|(node, peer)| (node, peer.silence_ms(now))).collect()
    }

    pub(super) fn other_members(&self) -> impl Iterator<Item = (NodeId, &PeerState)> {
        let members = self.peers.iter().filter(|(node, _)| self.view.is_member(**node));
        members.map(|(node, peer)| (*node, peer))
    }
}
