//! Connects the move protocol (`groups::Moves`) with the other parts of the engine.

use super::ReplicationEngine;
use crate::caller::Now;
use crate::groups::{MoveEffect, MoveFacts, SlotMap};
use crate::journal::Journal;
use crate::peers::{PeerState, QueuedKind};
use crate::settings::ReplicationSettings;
use crate::versions::VersionReports;
use crate::wire::message::MoveProgress;
use crate::wire::{Packet, VersionVector};
use headcount_base::{MonoMs, NodeId};
use headcount_store::{Keyspace, SlotSet};

impl ReplicationEngine {
    /// Merges a slot map. If this node's map changes, it is sent to all peers, ahead of any frame
    /// that depends on it.
    pub(super) fn learn_slot_map(&mut self, keyspace: &Keyspace, slot_map: &SlotMap) {
        if self.view.merge_slot_map(slot_map) {
            // This node's next request to move a slot must get a later stamp.
            keyspace.observe(self.view.slot_map().latest());
            self.restart_move_step();
            let frame = Packet::SlotMap(self.view.slot_map().clone()).to_frame();
            self.peers.send_latest_to_all(QueuedKind::SlotMap, &frame);
            self.peers.report_to_all();
        }
    }

    pub(super) fn restart_move_step(&mut self) {
        self.close_batch();
        self.moves.restart_step(self.view.slot_map(), &self.identity.settings().group);
    }

    pub(super) fn move_facts(&self) -> impl MoveFacts {
        EngineFacts {
            reports: self.reports(),
            journal: self.journal.as_ref(),
            is_hand_over_stored: self.is_hand_over_stored(),
        }
    }

    fn is_hand_over_stored(&self) -> bool {
        self.stored_drain() >= self.roles.quorum.hand_over_drain
    }

    /// Advances the move protocol, and carries out its effects.
    pub(super) fn advance_moves(&mut self, keyspace: &Keyspace, now: Now) {
        let (needs_quorum, is_hand_over_stored) = (self.needs_quorum(), self.is_hand_over_stored());
        let ReplicationEngine { identity, versions, view, peers, journal, moves, .. } = self;
        let reports = VersionReports { identity, versions, view, peers };
        let facts = EngineFacts { reports, journal: journal.as_ref(), is_hand_over_stored };
        let mut effects = moves.advance(&facts, keyspace, now);
        effects.extend(moves.advance_one_way(needs_quorum, &facts, now));
        for effect in effects {
            match effect {
                MoveEffect::CompareWithAll => self.peers.compare_with_all_after(now),
                MoveEffect::CompareWith(node) => {
                    let is_idle = |it: &PeerState| !it.sync.is_pulling() && !it.sync.is_urgent();
                    if self.peers.get(&node).is_some_and(is_idle) {
                        self.peers.compare_after(node, now);
                    }
                }
                MoveEffect::Drain => {
                    keyspace.await_commands();
                    self.drain(keyspace, now);
                    if self.moves.one_way().is_some() {
                        self.roles.quorum.hand_over_drain = self.progress.begun();
                    }
                    self.outbound.request_all_acks();
                    self.moves.note_drained(self.outbound.batch_log().last());
                    self.advance_moves(keyspace, now);
                }
                MoveEffect::Report => self.peers.report_to_all(),
                MoveEffect::RequestSyncs if self.durability().logs_all() => self.request_syncs(),
                MoveEffect::RequestSyncs => {}
                MoveEffect::Sync => self.sync_log(),
                MoveEffect::WithdrawStable => {
                    self.collector.withdraw_stable();
                    self.journal.iter_mut().for_each(Journal::withdraw_stable);
                }
                MoveEffect::ChangeSlotMap(next) => self.learn_slot_map(keyspace, &next),
                MoveEffect::DropSlots(slots, cursor) => self.drop_some(keyspace, &slots, cursor),
            }
        }
    }

    /// Drops some keys of slots that have moved away, and records the drop once none is left.
    fn drop_some(&mut self, keyspace: &Keyspace, slots: &SlotSet, cursor: u32) {
        let (had_keys, limit) =
            (keyspace.digests().has_keys_in(slots), self.settings().page.budget().members);
        let next = keyspace.slot_dropper().drop_some_slots(slots, cursor, limit);
        // A key may have been written in an earlier shard meanwhile.
        if let Some(next) = next.or_else(|| keyspace.digests().has_keys_in(slots).then_some(0)) {
            return self.moves.note_dropped_some(next);
        }
        self.journal.iter_mut().for_each(|journal| journal.dropped_slots(slots));
        self.moves.note_dropped(had_keys, self.journal.as_ref().map(|it| it.total_taken() + 1));
        self.sync_log();
        self.peers.report_to_all();
    }
}

/// The parts of the engine that the move protocol reads.
struct EngineFacts<'a> {
    reports: VersionReports<'a>,
    journal: Option<&'a Journal>,
    is_hand_over_stored: bool,
}

impl MoveFacts for EngineFacts<'_> {
    fn settings(&self) -> &ReplicationSettings {
        self.reports.identity.settings()
    }

    fn slot_map(&self) -> &SlotMap {
        self.reports.view.slot_map()
    }

    fn others(&self) -> impl Iterator<Item = NodeId> {
        self.reports.view.others().map(|entry| entry.node)
    }

    fn view_hash(&self) -> u64 {
        self.reports.view.hash()
    }

    fn members_hash(&self) -> u64 {
        self.reports.view.hash_of_members()
    }

    fn is_view_agreed(&self) -> bool {
        // A node that has not reached its seeds must not decide for them.
        let has_met = self.settings().seeds.is_empty() || self.reports.view.count_known() > 1;
        has_met && self.reports.settled()
    }

    fn is_up(&self, node: NodeId) -> bool {
        self.reports.peers.get(&node).is_some_and(PeerState::is_up)
    }

    fn has_batch(&self, node: NodeId, seq: u64) -> bool {
        let me = self.reports.identity.replica();
        self.reports.peers.get(&node).is_some_and(|peer| peer.has(me) >= seq)
    }

    fn has_received(&self, node: NodeId, seq: u64) -> bool {
        let VersionReports { peers, versions, .. } = self.reports;
        let writer = peers.get(&node).and_then(PeerState::replica);
        writer.is_some_and(|it| versions.held(it).min(versions.delivered(it)) >= seq)
    }

    fn has_writes_of(&self, node: NodeId, until_ms: MonoMs) -> bool {
        let complete_ms = |peer: &PeerState| {
            peer.freshness.complete_ms(self.reports.versions.held(peer.replica()?))
        };
        self.reports.peers.get(&node).and_then(complete_ms) > Some(until_ms)
    }

    fn is_copying(&self, node: NodeId) -> bool {
        let arrived = self.reports.peers.get(&node).and_then(PeerState::version_report);
        arrived.is_some_and(|it| it.report.is_copying)
    }

    fn has_compared(&self, node: NodeId, since_ms: MonoMs) -> bool {
        self.reports.has_compared_with(node, since_ms)
    }

    fn has_reached(&self, node: NodeId, progress: MoveProgress) -> bool {
        self.reports.has_moved(node, progress)
    }

    fn have_reached(&self, progress: MoveProgress) -> bool {
        self.reports.have_moved(progress)
    }

    fn next_record_group(&self) -> u64 {
        self.journal.map_or(0, Journal::next_record_group)
    }

    fn is_durable(&self, record_group: u64) -> bool {
        self.journal.is_none_or(|journal| journal.total_durable() >= record_group)
    }

    fn is_exchange_durable(&self, record_group: u64, seq: u64) -> bool {
        let batches = VersionVector::from([(self.reports.identity.replica(), seq)]);
        self.is_hand_over_stored
            && (!self.journal.is_some_and(Journal::is_whole)
                || self.is_durable(record_group) && self.reports.all_hold(&batches))
    }
}
