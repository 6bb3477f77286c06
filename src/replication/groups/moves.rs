//! The protocol that moves key slots between groups, as a state machine without I/O.
//! docs/design/groups.md explains why it is safe.
//!
//! All moves advance together, one *step* for each [`SlotPhase`] of a slot. A step is identified by
//! the hash of the membership view, which includes the slot map. Once all members have agreed on
//! that view, each member
//!
//! 1. *delivers* what it had written until then,
//! 2. *exchanges*: fetches what the others have for it, and makes both durable,
//! 3. *drops* the keys that it does not keep, but only if no slot is moving any more.
//!
//! Members report their [`MoveProgress`] in version reports. A node that sees that all have
//! exchanged writes the next phase into the slot map. So no member is more than one step behind,
//! and every step has the consent of all. Any change of the view restarts the step.
//!
//! Redis and Valkey pause the writes to a slot while it changes hands. That design needs a single
//! writer for each slot, whereas here every node of a group writes.

mod waits;

use super::division::Division;
use super::move_facts::MoveFacts;
use super::one_way::{Need, OneWayHandOver, SlotCopy};
use super::slot_table::SlotTable;
use super::step::{HandOverState, MoveStep, SlotExchange};
use crate::caller::Now;
use crate::slot_map::{SlotAssignment, SlotMap, SlotPhase};
use crate::wire::batch::ReceivedState;
use crate::wire::message::MoveProgress;
use headcount_base::{MonoMs, NodeId, is_planted};
use headcount_store::{Keyspace, SlotSet};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Commands on slots that change hands wait for at most this many times `cluster-node-timeout`.
pub(super) const SETTLING_TIMEOUTS: u64 = 6;

/// What the engine has to do for the move protocol.
#[derive(Debug)]
pub(crate) enum MoveEffect {
    /// Begin an anti-entropy round with every member.
    CompareWithAll,
    /// Begin an anti-entropy round with this member, unless one is under way.
    CompareWith(NodeId),
    /// Drain the store, call [`Moves::note_drained`], and advance again.
    Drain,
    /// Send version reports, because this node's progress has changed.
    Report,
    /// Ask all members to sync their logs, which now have this node's batches.
    RequestSyncs,
    /// Sync this node's log, whatever `appendfsync` says.
    Sync,
    /// Withdraw what was announced as causally stable: the fetched keys may have expired
    /// generations that are not.
    WithdrawStable,
    /// Merge this slot map, which begins the next step.
    ChangeSlotMap(SlotMap),
    /// Drop keys in these slots, from a shard on. Call [`Moves::note_dropped`] if none is left, and
    /// otherwise [`Moves::note_dropped_some`].
    DropSlots(SlotSet, u32),
}

/// This node's side of the move protocol.
#[derive(Debug, Default)]
pub(crate) struct Moves {
    step: MoveStep,
    /// Which keys this node keeps; `None` if all nodes keep all keys.
    division: Option<Division>,
    /// Tells commands which slots this node serves, without the engine's lock.
    table: Arc<SlotTable>,
    /// The hash of the members at the last exchange. While they stay the same, their batches bring
    /// every change to the slots that this node has.
    exchanged_with: Option<u64>,
    /// Whether slots were moving at the last exchange.
    has_copied: bool,
    /// The slots that this node kept when it last dropped all others.
    dropped_all_but: Option<SlotSet>,
    /// The record group that contains the last drop of keys.
    dropped_in: u64,
    /// The shard with which a drop continues; `None` if the journal has all that was dropped.
    drop_cursor: Option<u32>,
    /// The slots that are being handed over; `None` if there are none.
    handed_over: Option<SlotSet>,
    /// The state of their hand-over.
    one_way: Option<OneWayHandOver>,
    pub(crate) copy: SlotCopy,
    /// The slots that are being handed over to this node's group.
    arriving: SlotSet,
    /// See [`Moves::undelivered_slots`].
    undelivered: Option<SlotSet>,
    /// The groups from which both kinds of slots come.
    old_groups: BTreeSet<String>,
    /// The time until which this node lets no hand-over begin.
    postponed_until_ms: MonoMs,
}

impl Moves {
    /// Which keys this node keeps; `None` if all nodes keep all keys.
    pub(crate) fn division(&self) -> Option<&Division> {
        self.division.as_ref()
    }

    /// The slots that were handed over to this node's group, until all members have delivered in a
    /// later step. A node that has not heard of the end of the hand-over may still write to them.
    pub(crate) fn undelivered_slots(&self) -> Option<&SlotSet> {
        self.undelivered.as_ref()
    }

    /// The other groups whose nodes may still write to slots that this node's group gets or has
    /// got.
    pub(crate) fn old_groups(&self) -> &BTreeSet<String> {
        &self.old_groups
    }

    /// The table from which commands learn which slots this node serves.
    pub(crate) fn table(&self) -> &Arc<SlotTable> {
        &self.table
    }

    /// Publishes to the table of `before` from now on, because commands hold that one already.
    pub(crate) fn take_table_of(&mut self, before: Moves, slot_map: &SlotMap, group: &str) {
        self.table = before.table;
        self.publish(slot_map, group);
    }

    /// Restarts the current step on a node of `group`, because the slot map or the members have
    /// changed.
    pub(crate) fn restart_step(&mut self, slot_map: &SlotMap, group: &str) {
        let slots = slot_map.slots(|it| it.phase() == SlotPhase::HandingOver);
        let handed_over = Some(slots).filter(|it| !it.is_empty());
        if handed_over != self.handed_over {
            self.one_way = handed_over.as_ref().map(|_| OneWayHandOver::default());
            self.handed_over = handed_over;
        }
        self.step = MoveStep::Announced;
        self.drop_cursor = self.drop_cursor.and(Some(0));
        if std::mem::replace(&mut self.division, Division::of(slot_map, group)) != self.division {
            self.copy.note_new_division();
        }
        self.publish(slot_map, group);
        let arrives =
            |it: &SlotAssignment| it.phase() == SlotPhase::HandingOver && it.to() == group;
        let arriving = slot_map.slots(arrives);
        let assignments = slot_map.ranges().map(|range| range.assignment);
        self.old_groups.extend(assignments.filter(|it| arrives(it)).map(|it| it.from().to_owned()));
        if arriving != self.arriving {
            let arrived = self.arriving.iter().filter(|slot| !arriving.contains(*slot));
            let all: SlotSet =
                self.undelivered.iter().flat_map(SlotSet::iter).chain(arrived).collect();
            (self.arriving, self.undelivered) = (arriving, Some(all).filter(|it| !it.is_empty()));
        }
    }

    /// Does as much of this node's part of the step as the facts allow, and begins the next step if
    /// all members have done theirs.
    pub(crate) fn advance(
        &mut self,
        facts: &impl MoveFacts,
        keyspace: &Keyspace,
        now: Now,
    ) -> Vec<MoveEffect> {
        let mut effects = Vec::new();
        self.undelivered.take_if(|_| facts.have_reached(MoveProgress::Delivered));
        if !self.old_groups.is_empty() && self.undelivered.is_none() && self.arriving.is_empty() {
            self.old_groups.clear();
        }
        if self.division.is_none() {
            return effects;
        }
        if keyspace.is_flushing() {
            // The reply of the flush has to reach the client's node, too.
            self.postponed_until_ms = now.mono_ms + facts.settings().node_timeout_ms;
        }
        let is_copying = |node| self.handed_over.is_some() && facts.is_copying(node);
        if !facts.is_view_agreed() || self.is_copying(facts) || facts.others().any(is_copying) {
            return self.await_members(facts);
        }
        if self.step.exchange().is_none_or(|exchange| exchange.view != facts.view_hash()) {
            return self.begin_exchange(facts, now);
        }
        self.deliver(facts, &mut effects);
        self.settle(facts, now);
        if self.postpones_hand_over(facts, now, &mut effects) {
            return effects;
        }
        self.exchange(facts, &mut effects);
        self.finish_step(facts, keyspace, &mut effects);
        effects
    }

    /// Whether this node has started or joined in a hand-over, and has yet to compare itself with
    /// every member. That may take as long as the first copy.
    ///
    /// A node of an old group needs only its own group. If that has lost the keys, it must not
    /// serve while it copies them back.
    pub(crate) fn is_copying(&self, facts: &impl MoveFacts) -> bool {
        if self.handed_over.is_none() || self.has_copied {
            return false;
        }
        let (slot_map, group) = (facts.slot_map(), &facts.settings().group);
        let mut assignments = slot_map.ranges().map(|range| range.assignment);
        let is_old =
            assignments.any(|it| it.phase() == SlotPhase::HandingOver && it.from() == group);
        let mut sources = facts.others().filter(|it| !is_old || slot_map.group_of(*it) == group);
        sources.any(|node| !facts.has_compared(node, MonoMs::ZERO))
    }

    /// Waits until all members are ready for the step.
    fn await_members(&mut self, facts: &impl MoveFacts) -> Vec<MoveEffect> {
        let mut effects = Vec::new();
        if self.step.exchange().is_some() {
            self.restart_step(facts.slot_map(), &facts.settings().group);
        }
        if self.is_copying(facts) && facts.is_view_agreed() {
            let lacked = facts.others().filter(|node| !facts.has_compared(*node, MonoMs::ZERO));
            effects.extend(lacked.map(MoveEffect::CompareWith));
        }
        effects
    }

    /// Begins this node's part of a step that all members know of. The node stops serving the slots
    /// that it hands over, so the next drain has all that it writes to them.
    fn begin_exchange(&mut self, facts: &impl MoveFacts, now: Now) -> Vec<MoveEffect> {
        let needs_comparison = self.needs_comparison(facts);
        let exchange = SlotExchange {
            view: facts.view_hash(),
            since_ms: now.mono_ms,
            last_batch: 0,
            fetched_in: (!needs_comparison).then_some(0),
            progress: MoveProgress::Begun,
        };
        self.drop_cursor = self.drop_cursor.and(Some(0));
        self.set_step(MoveStep::Settling(exchange), facts);
        let compare = needs_comparison.then_some(MoveEffect::CompareWithAll);
        compare.into_iter().chain([MoveEffect::Drain]).collect()
    }

    /// Records the last batch after [`MoveEffect::Drain`].
    pub(crate) fn note_drained(&mut self, last_batch: u64) {
        if let Some(exchange) = self.step.exchange_mut() {
            exchange.last_batch = last_batch;
        }
    }

    /// Whether other members may have data for this node that their batches do not bring: keys of
    /// slots that it gets, or what they had before they met. This applies to the hand-over too,
    /// because a member that tried to cancel the move too late has left keys out of its batches.
    fn needs_comparison(&self, facts: &impl MoveFacts) -> bool {
        self.exchanged_with != Some(facts.members_hash())
            || facts.slot_map().is_moving_to(&facts.settings().group)
    }

    /// Until when other groups may have left keys of this node out of their batches; `None` if it
    /// has fetched all of those.
    pub(crate) fn left_out_until_ms(&self, facts: &impl MoveFacts, now: Now) -> Option<MonoMs> {
        let exchange = self.step.exchange().filter(|it| it.view == facts.view_hash());
        self.needs_comparison(facts).then(|| exchange.map_or(now.mono_ms, |it| it.since_ms))
    }

    fn deliver(&mut self, facts: &impl MoveFacts, effects: &mut Vec<MoveEffect>) {
        if let Some(exchange) = self.step.exchange_at(MoveProgress::Begun)
            && facts.others().all(|node| facts.has_batch(node, exchange.last_batch))
        {
            exchange.progress = MoveProgress::Delivered;
            effects.extend([MoveEffect::Report, MoveEffect::RequestSyncs]);
        }
    }

    /// Lets the new groups serve clients once they have every write that the old groups had
    /// acknowledged, or a member has failed. A member that is connected but slow is waited for.
    fn settle(&mut self, facts: &impl MoveFacts, now: Now) {
        let MoveStep::Settling(exchange) = self.step else { return };
        let wait_ms = match facts.others().all(|node| facts.is_up(node)) {
            true => facts.settings().node_timeout_ms * SETTLING_TIMEOUTS,
            false => facts.settings().node_timeout_ms / 3,
        };
        let is_late = now.mono_ms >= exchange.since_ms + wait_ms;
        let have_delivered = exchange.progress >= MoveProgress::Delivered
            && facts.have_reached(MoveProgress::Delivered);
        if have_delivered || is_late {
            self.set_step(MoveStep::Settled(exchange), facts);
        }
    }

    /// Keeps slots in the phase of copying during a large flush. After a hand-over the flush would
    /// run again, and delete what clients have written meanwhile.
    fn postpones_hand_over(
        &mut self,
        facts: &impl MoveFacts,
        now: Now,
        effects: &mut Vec<MoveEffect>,
    ) -> bool {
        let postpones = now.mono_ms < self.postponed_until_ms
            && self.handed_over.is_none()
            && facts.slot_map().is_moving();
        if postpones && let Some(exchange) = self.step.exchange_at(MoveProgress::Exchanged) {
            exchange.progress = MoveProgress::Delivered;
            effects.push(MoveEffect::Report);
        }
        postpones
    }

    fn exchange(&mut self, facts: &impl MoveFacts, effects: &mut Vec<MoveEffect>) {
        let Some(exchange) = self.step.exchange_at(MoveProgress::Delivered) else { return };
        if exchange.fetched_in.is_none()
            && facts.others().all(|node| facts.has_compared(node, exchange.since_ms))
        {
            exchange.fetched_in = Some(facts.next_record_group());
            effects.push(MoveEffect::Sync);
        }
        if exchange.fetched_in.is_some_and(|it| facts.is_exchange_durable(it, exchange.last_batch))
        {
            exchange.progress = MoveProgress::Exchanged;
            self.exchanged_with = Some(facts.members_hash());
            self.has_copied = facts.slot_map().is_moving();
            if self.handed_over.is_none() {
                self.copy.note_exchanged(facts.view_hash());
            }
            effects.extend([MoveEffect::WithdrawStable, MoveEffect::Report]);
        }
    }

    /// Once all members have exchanged, begins the next step or, after the last one, drops the keys
    /// that only other groups keep.
    fn finish_step(
        &mut self,
        facts: &impl MoveFacts,
        keyspace: &Keyspace,
        effects: &mut Vec<MoveEffect>,
    ) {
        let Some(exchange) = self.step.exchange_at(MoveProgress::Exchanged) else { return };
        let has_consent = facts.have_reached(MoveProgress::Exchanged);
        let has_consent = has_consent || is_planted!(MovedWithoutConsent);
        if !has_consent {
            return;
        }
        if facts.slot_map().is_moving() {
            let mut next = facts.slot_map().clone();
            next.step_where(|group| {
                facts.settings().group == group
                    || facts.others().any(|node| facts.slot_map().group_of(node) == group)
            });
            effects.push(MoveEffect::ChangeSlotMap(next));
        } else if let Some(kept) = self.division.as_ref().map(Division::kept) {
            let foreign = kept.others();
            if self.dropped_all_but.as_ref() == Some(kept)
                && !keyspace.digests().has_keys_in(&foreign)
            {
                exchange.progress = MoveProgress::Dropped;
                effects.push(MoveEffect::Report);
            } else {
                effects.push(MoveEffect::DropSlots(foreign, self.drop_cursor.unwrap_or(0)));
            }
        }
    }

    /// Records that [`MoveEffect::DropSlots`] has to continue with a shard. A drop that never ends
    /// does no harm: nothing is collected meanwhile, so a restart may bring the keys back.
    pub(crate) fn note_dropped_some(&mut self, cursor: u32) {
        (self.drop_cursor, self.dropped_all_but) = (Some(cursor), None);
    }

    /// Records the end of [`MoveEffect::DropSlots`], whose last step `had_keys` or not.
    /// `record_group` contains the drop; it is `None` if there is no journal.
    pub(crate) fn note_dropped(&mut self, had_keys: bool, record_group: Option<u64>) {
        let had_keys = self.drop_cursor.take().is_some() || had_keys;
        self.dropped_in = record_group.filter(|_| had_keys).unwrap_or(self.dropped_in);
        self.dropped_all_but = self.division().map(Division::kept).cloned();
        if let Some(exchange) = self.step.exchange_mut() {
            exchange.progress = MoveProgress::Dropped;
        }
    }

    /// Schedules another drop if keys of other groups were written here since the last one.
    pub(crate) fn check_for_foreign_keys(&mut self, keyspace: &Keyspace) {
        if let Some(exchange) = self.step.exchange_at(MoveProgress::Dropped)
            && self
                .division
                .as_ref()
                .is_some_and(|it| keyspace.digests().has_keys_in(&it.kept().others()))
        {
            exchange.progress = MoveProgress::Exchanged;
        }
    }

    /// Schedules another drop if any of these merged states belongs to another group. The drop must
    /// come before tombstones are collected: otherwise this node could take a bare deadline for
    /// that of a deleted key, and reset it on all nodes.
    pub(crate) fn check_for_foreign_states(&mut self, states: &[ReceivedState<'_>]) {
        let Some(division) = &self.division else { return };
        if states.iter().any(|state| !division.keeps(state.db, &state.name)) {
            (self.dropped_all_but, self.drop_cursor) = (None, self.drop_cursor.and(Some(0)));
            if let Some(exchange) = self.step.exchange_at(MoveProgress::Dropped) {
                exchange.progress = MoveProgress::Exchanged;
            }
        }
    }

    /// The progress that this node reports under its current view.
    pub(crate) fn progress(&self, facts: &impl MoveFacts) -> MoveProgress {
        match self.step.exchange().filter(|exchange| exchange.view == facts.view_hash()) {
            None => MoveProgress::Begun,
            Some(exchange) if facts.is_durable(self.dropped_in) => exchange.progress,
            // Keys that a crash would bring back still need the tombstones of their group.
            Some(exchange) => exchange.progress.min(MoveProgress::Exchanged),
        }
    }

    /// Whether all members know of the current step, and this node has not finished it.
    pub(crate) fn is_in_step(&self) -> bool {
        self.step.exchange().is_some_and(|exchange| exchange.progress < MoveProgress::Dropped)
    }

    /// Whether this node has something to do in the current step that no message announces. A node
    /// that has exchanged only waits for version reports, for as long as others copy their keys.
    pub(crate) fn is_busy(&self, slot_map: &SlotMap) -> bool {
        let has_exchanged =
            matches!(self.step, MoveStep::Settled(it) if it.progress == MoveProgress::Exchanged);
        self.is_in_step() && !(has_exchanged && slot_map.is_moving())
            || self.one_way.as_ref().is_some_and(OneWayHandOver::is_busy)
    }

    /// Whether tombstones may be collected. Until all members have dropped, one of them may have
    /// keys that it does not keep, or confirm batches without having their keys.
    pub(crate) fn allows_collection(&self, facts: &impl MoveFacts) -> bool {
        if is_planted!(CollectsDuringMoves) {
            return true;
        }
        self.division.is_none()
            || self.progress(facts) == MoveProgress::Dropped
                && facts.have_reached(MoveProgress::Dropped)
    }

    fn set_step(&mut self, step: MoveStep, facts: &impl MoveFacts) {
        self.step = step;
        self.publish(facts.slot_map(), &facts.settings().group);
    }

    fn publish(&mut self, slot_map: &SlotMap, group: &str) {
        let stage = self.one_way.as_ref().map(|it| it.stage).unwrap_or_default();
        self.table.publish(slot_map, &HandOverState { step: self.step, stage }, group);
    }

    pub(crate) fn one_way(&self) -> Option<&OneWayHandOver> {
        self.one_way.as_ref()
    }

    pub(crate) fn one_way_mut(&mut self) -> Option<&mut OneWayHandOver> {
        self.one_way.as_mut()
    }

    /// Advances a hand-over. Has to follow [`Moves::advance`].
    pub(crate) fn advance_one_way(
        &mut self,
        needs_quorum: bool,
        facts: &impl MoveFacts,
        now: Now,
    ) -> Option<MoveEffect> {
        let is_source = |node| facts.is_up(node) && !facts.has_compared(node, MonoMs::ZERO);
        let need = match (self.is_copying(facts) && facts.others().any(is_source), needs_quorum) {
            (true, _) => Need::Copy,
            (false, true) => Need::Release,
            (false, false) => Need::Nothing,
        };
        let one_way = self.one_way.as_mut()?;
        let (before, effect) =
            (one_way.stage, one_way.advance((&self.step, need), &self.copy, facts, now));
        if one_way.stage != before {
            self.publish(facts.slot_map(), &facts.settings().group);
        }
        effect
    }
}
