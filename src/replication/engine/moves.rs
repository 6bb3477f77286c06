//! Carries out the effects of the move protocol (`groups::Moves`).

use super::ReplicationEngine;
use crate::batch_logs::BatchLogs;
use crate::caller::Now;
use crate::facts::MoveView;
use crate::groups::{MoveEffect, Moves, SlotMap};
use crate::peers::{PeerState, QueuedKind};
use crate::wire::Packet;
use headcount_store::{Keyspace, SlotSet};

impl ReplicationEngine {
    /// Merges a slot map. If this node's map changes, it is sent to all peers, ahead of any frame
    /// that depends on it.
    pub(super) fn learn_slot_map(&mut self, keyspace: &Keyspace, slot_map: &SlotMap) {
        self.ticks.wake_soon();
        if !self.membership.merge_slot_map(slot_map) {
            return;
        }
        let slot_map = self.membership.slot_map();
        // This node's next request to move a slot must get a later stamp.
        keyspace.observe(slot_map.latest());
        self.logs.close_batch(self.membership.cluster(&self.peers));
        self.moves.restart_step(slot_map, &self.membership.settings().group);
        let frame = Packet::SlotMap(slot_map.clone()).to_frame();
        self.peers.send_latest_to_all(QueuedKind::SlotMap, &frame);
        self.peers.report_to_all();
    }

    pub(super) fn advance_moves(&mut self, keyspace: &Keyspace, now: Now) {
        let facts = MoveView::new(self.membership.cluster(&self.peers), &self.logs);
        let mut effects = self.moves.advance(&facts, keyspace, now);
        effects.extend(self.moves.advance_one_way(self.leadership.needs_quorum(), &facts, now));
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
                    if self.moves.one_way().is_some() && self.leadership.needs_quorum() {
                        self.logs.hand_over_drain = self.logs.progress.begun();
                    }
                    self.logs.outbound.request_all_acks();
                    self.moves.note_drained(self.logs.last_batch());
                    self.advance_moves(keyspace, now);
                }
                MoveEffect::Report => self.peers.report_to_all(),
                MoveEffect::RequestSyncs if self.logs.logs_all() => {
                    self.peers.request_syncs(self.logs.last_batch());
                }
                MoveEffect::RequestSyncs => {}
                MoveEffect::Sync => self.logs.sync(),
                MoveEffect::WithdrawStable => {
                    let effects = self.garbage.withdraw_stable();
                    self.carry_out(effects);
                }
                MoveEffect::ChangeSlotMap(next) => self.learn_slot_map(keyspace, &next),
                MoveEffect::DropSlots(slots, cursor) => {
                    let step = (cursor, self.settings().page.budget().members);
                    if drop_some(keyspace, &slots, step, &mut self.moves, &mut self.logs) {
                        self.peers.report_to_all();
                    }
                }
            }
        }
    }
}

/// Drops up to `limit` keys of slots that have moved away, from `cursor` on. Once no key is left,
/// this records the drop in the journal and returns true.
fn drop_some(
    keyspace: &Keyspace,
    slots: &SlotSet,
    (cursor, limit): (u32, usize),
    moves: &mut Moves,
    logs: &mut BatchLogs,
) -> bool {
    let had_keys = keyspace.digests().has_keys_in(slots);
    let next = keyspace.slot_dropper().drop_some_slots(slots, cursor, limit);
    // A key may have been written to a shard that the scan had passed. The scan then begins again.
    if let Some(next) = next.or_else(|| keyspace.digests().has_keys_in(slots).then_some(0)) {
        moves.note_dropped_some(next);
        return false;
    }
    logs.journal.iter_mut().for_each(|journal| journal.dropped_slots(slots));
    moves.note_dropped(had_keys, logs.journal.as_ref().map(|it| it.total_taken() + 1));
    logs.sync();
    true
}
