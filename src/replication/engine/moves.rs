//! Moves of key slots between groups, step by step (docs/design/groups.md).
//!
//! In each step, all members exchange what the others need of their keys, and say so in their
//! version reports. A node that hears this of all others, under its own view, begins the next step
//! by changing the slot map. So no member is more than one step behind, and every decision has the
//! consent of all.

use super::Engine;
use crate::caller::Now;
use crate::groups::{Division, HandingOver, Home, Phase, SlotMap, Stage};
use crate::journal::Journal;
use crate::wire::VersionVector;
use crate::wire::batch::Received;
use crate::wire::message::MoveProgress;
use headcount_base::key_slot;
#[cfg(debug_assertions)]
use headcount_base::planted::{self, Bug};
use headcount_store::{Keyspace, Kind, SlotSet, is_hidden};

/// How far this node has come with the present step.
#[derive(Debug, Default)]
pub struct Moves {
    /// The step that all members know of; `None` while some do not.
    step: Option<Step>,
    progress: MoveProgress,
    /// The stage of the step, as it was last published to commands.
    stage: Stage,
    /// Hash of the members with which this node was last compared. While they stay the same, their
    /// streams have all that is new.
    compared_with: Option<u64>,
    /// The slots that this node kept when it last dropped all others.
    dropped_all_but: Option<SlotSet>,
    /// The group of journal records from which on the disk lacks the keys that were dropped.
    dropped_in: u64,
}

/// A step that all members know of.
#[derive(Clone, Copy, Debug)]
struct Step {
    /// Hash of the view, of which the slot map is a part.
    view: u64,
    /// When this node learned that all know of it (monotonic ms).
    since_ms: u64,
    /// The last batch of this node's stream by then.
    last: u64,
    /// The group of journal records that has everything that this node has fetched; `None` until it
    /// has.
    fetched: Option<u64>,
}

impl Engine {
    /// Which group has which keys.
    pub fn slot_map(&self) -> &SlotMap {
        self.view.slot_map()
    }

    /// Moves key slots to a group, and returns how many were not there yet.
    ///
    /// # Errors
    /// One of the slots is being handed over.
    pub fn assign_slots(
        &mut self,
        keyspace: &Keyspace,
        slots: &SlotSet,
        to: &str,
        now: Now,
    ) -> Result<usize, HandingOver> {
        let mut slot_map = self.view.slot_map().clone();
        let requested = (keyspace.stamp(now.wall_ms), self.me());
        let count = slot_map.assign(slots, to, requested)?;
        self.learn_slot_map(keyspace, &slot_map);
        Ok(count)
    }

    /// Merges what is known of the slot map, and forwards it if it has changed. The frame goes
    /// ahead of everything that this node does by the new map.
    pub(super) fn learn_slot_map(&mut self, keyspace: &Keyspace, slot_map: &SlotMap) {
        if self.view.merge_slot_map(slot_map) {
            // A later request of this node has to be later by its stamp, too.
            keyspace.observe(self.view.slot_map().latest());
            self.begin_anew();
            self.peers.send_to_all(&self.view.slot_map().seal());
            self.peers.ack_all_soon();
        }
    }

    /// Follows a change of the slot map or of the members: what was done of the present step no
    /// longer counts.
    pub(super) fn begin_anew(&mut self) {
        (self.moves.step, self.moves.progress) = (None, MoveProgress::Begun);
        self.moves.stage = Stage::Announced;
        self.division = Division::of(self.view.slot_map(), &self.settings().group);
        self.publish_slots();
    }

    /// Tells commands for which slots this node answers.
    pub(super) fn publish_slots(&self) {
        self.slot_table.publish(self.view.slot_map(), self.moves.stage, &self.settings().group);
    }

    /// Whether a peer runs a release that executes the requests of other groups. These came with
    /// the same release as limits.
    pub fn knows_groups(&self, node: u32) -> bool {
        let types = self.peers.get(&node).and_then(|peer| peer.types);
        types.is_none_or(|types| types > Kind::Limit as u8)
    }

    /// The key slots that a node keeps; `None` if all nodes keep all keys.
    pub(super) fn slots_of(&self, node: u32) -> Option<SlotSet> {
        let slot_map = self.view.slot_map();
        let group = slot_map.group_of(node);
        self.division.is_some().then(|| slot_map.slots(|home| home.is_kept_by(group)))
    }

    /// Does this node's part of the present step, and begins the next one if all members have done
    /// theirs.
    pub(super) fn advance_moves(&mut self, keyspace: &Keyspace, now: Now) {
        if self.division.is_none() {
            return;
        }
        // A node that has not met the others must not decide for them.
        let has_met = self.settings().seeds.is_empty() || self.view.count_known() > 1;
        if !has_met || !self.reports().settled() {
            if self.moves.step.is_some() {
                self.begin_anew();
            }
            return;
        }
        let view = self.view.hash();
        if self.moves.step.is_none_or(|step| step.view != view) {
            self.begin_step(keyspace, view, now);
        }
        if self.moves.progress == MoveProgress::Begun && self.has_delivered() {
            self.moves.progress = MoveProgress::Delivered;
            self.peers.ack_all_soon();
        }
        self.settle(now);
        // Other nodes must not drop keys that this node has yet to compare with its own writes.
        let has_doubts = self.rejoining.waiting() > 0;
        if self.moves.progress == MoveProgress::Delivered && !has_doubts && self.has_exchanged() {
            self.moves.progress = MoveProgress::Exchanged;
            self.moves.compared_with = Some(self.view.hash_of_members());
            self.collector.unseal();
            self.journal.iter_mut().for_each(Journal::unseal);
            self.peers.ack_all_soon();
        }
        let has_consent = self.reports().have_moved(MoveProgress::Exchanged);
        #[cfg(debug_assertions)]
        let has_consent = has_consent || planted::is(Bug::MovedWithoutConsent);
        let is_over = self.moves.progress == MoveProgress::Exchanged && has_consent;
        if is_over {
            self.view.note_exchanged();
        }
        if is_over && self.groups_without_nodes().next().is_some() {
            // Nobody would have the keys once the old group has dropped them.
        } else if is_over && self.view.slot_map().is_moving() {
            let mut next = self.view.slot_map().clone();
            next.step();
            self.learn_slot_map(keyspace, &next);
        } else if is_over && self.drop_foreign(keyspace) {
            self.moves.progress = MoveProgress::Dropped;
            self.peers.ack_all_soon();
        }
    }

    /// The groups to which slots are moving, and which have no member. All of their nodes may have
    /// been forgotten since the move was requested.
    fn groups_without_nodes(&self) -> impl Iterator<Item = &str> {
        let slot_map = self.view.slot_map();
        let has_node = |group: &str| {
            *self.settings().group == *group
                || self.view.others().any(|entry| slot_map.group_of(entry.node) == group)
        };
        let moving = slot_map.runs().filter(|run| run.home.is_moving());
        moving.map(|run| run.home.to()).filter(move |group| !has_node(group))
    }

    /// Notes that all members know of the present step. From now on none sends this node commands
    /// for slots that the node has handed over, so its stream has all that it writes to them.
    fn begin_step(&mut self, keyspace: &Keyspace, view: u64, now: Now) {
        let begun = Step { view, since_ms: now.mono_ms, last: 0, fetched: None };
        (self.moves.step, self.moves.progress) = (Some(begun), MoveProgress::Begun);
        self.moves.stage = Stage::Settling;
        self.publish_slots();
        self.drain(keyspace, now);
        let needs_comparison = self.needs_comparison();
        let fetched = (!needs_comparison).then_some(0);
        self.moves.step = Some(Step { last: self.outbound.stream().last(), fetched, ..begun });
        if needs_comparison {
            self.peers.compare_with_all();
        }
    }

    /// Has the new groups answer once they have all that the old ones had answered with. If that
    /// takes so long that a member has probably failed, clients wait no longer.
    fn settle(&mut self, now: Now) {
        let patience_ms = self.settings().node_timeout_ms / 3;
        let is_late =
            self.moves.step.is_some_and(|step| now.mono_ms >= step.since_ms + patience_ms);
        let have_all = self.moves.progress >= MoveProgress::Delivered
            && self.reports().have_moved(MoveProgress::Delivered);
        if self.moves.stage == Stage::Settling && (have_all || is_late) {
            self.moves.stage = Stage::Settled;
            self.publish_slots();
        }
    }

    /// Whether the others have what this node had written when the step began, at least in memory.
    fn has_delivered(&self) -> bool {
        let has = |step: Step| self.view.others().all(|it| self.has_batch(it.node, step.last));
        self.moves.step.is_some_and(has)
    }

    /// Whether a member has this batch of this node's stream, at least in memory.
    fn has_batch(&self, node: u32, batch: u64) -> bool {
        self.peers.get(&node).is_some_and(|peer| peer.has(self.me()) >= batch)
    }

    /// Whether the others may have something for this node that their streams do not bring: keys
    /// that it has not kept before, or what members had before they met. A member that has tried to
    /// cancel a move too late has left its keys out of some batches.
    fn needs_comparison(&self) -> bool {
        let group = &self.settings().group;
        let is_mine = |home: &Home| home.is_moving() && home.to() == group;
        let is_known = self.moves.compared_with == Some(self.view.hash_of_members());
        !is_known || self.view.slot_map().runs().any(|run| is_mine(run.home))
    }

    /// Whether this node has all that the others had for it when the step began. If it keeps a log,
    /// that has to survive a crash, and so does what it had delivered.
    fn has_exchanged(&mut self) -> bool {
        let Some(mut step) = self.moves.step else { return false };
        if step.fetched.is_none() && self.reports().has_compared_since(step.since_ms) {
            step.fetched = Some(self.journal.as_ref().map_or(0, Journal::next_group));
            self.moves.step = Some(step);
        }
        let Some(fetched) = step.fetched else { return false };
        let journal = self.journal.as_ref().filter(|journal| journal.is_whole());
        journal.is_none_or(|journal| {
            journal.total_kept() >= fetched
                && self.reports().all_hold(&VersionVector::from([(self.me(), step.last)]))
        })
    }

    /// Notices keys that this node does not keep and that were written here since it dropped all
    /// others, so that it drops them, too.
    pub(super) fn look_for_foreign(&mut self, keyspace: &Keyspace) {
        let has_foreign = |division: &Division| keyspace.has_keys_in(&division.kept().others());
        if self.moves.progress == MoveProgress::Dropped
            && self.division.as_ref().is_some_and(has_foreign)
        {
            self.moves.progress = MoveProgress::Exchanged;
        }
    }

    /// Notices states that have arrived for keys that this node does not keep. It has to drop them
    /// before their group collects tombstones. Of a bare deadline it would find that its key is
    /// empty, and have all nodes forget it.
    pub(super) fn look_for_foreign_states(&mut self, states: &[Received]) {
        let Some(division) = &self.division else { return };
        let is_foreign =
            |it: &Received| !is_hidden(it.db) && !division.kept().contains(key_slot(&it.name));
        if states.iter().any(is_foreign) {
            self.moves.dropped_all_but = None;
            self.moves.progress = self.moves.progress.min(MoveProgress::Exchanged);
        }
    }

    /// Drops the keys that only other groups keep, which have all of them now. Returns false if
    /// some are left.
    fn drop_foreign(&mut self, keyspace: &Keyspace) -> bool {
        let Some(division) = &self.division else { return true };
        let (kept, foreign) = (division.kept(), division.kept().others());
        let is_unchanged = self.moves.dropped_all_but.as_ref() == Some(kept);
        if is_unchanged && !keyspace.has_keys_in(&foreign) {
            return true;
        }
        if let Some(journal) = &mut self.journal {
            journal.dropped_slots(&foreign);
            if keyspace.has_keys_in(&foreign) {
                self.moves.dropped_in = journal.total_taken() + 1;
            }
        }
        let has_dropped_all = keyspace.drop_slots(&foreign);
        self.moves.dropped_all_but = has_dropped_all.then(|| kept.clone());
        has_dropped_all
    }

    /// Drops the keys for which this node's group has not begun to answer, or no longer does. The
    /// group that has them may have deleted some while this node was forgotten.
    pub(super) fn drop_copies(&mut self, keyspace: &Keyspace, now: Now) {
        let group = &*self.settings().group;
        let is_copy = |home: &Home| match home.phase() {
            Phase::HandingOver => !home.is_kept_by(group),
            Phase::Copying | Phase::Done => home.owner() != group,
        };
        let copies = self.view.slot_map().slots(is_copy);
        self.drain(keyspace, now);
        self.journal.iter_mut().for_each(|journal| journal.dropped_slots(&copies));
        keyspace.drop_slots(&copies);
    }

    /// How far this node has come with the step that the present view stands for.
    pub(super) fn move_progress(&self) -> MoveProgress {
        // Keys that a crash would bring back still need the tombstones of their group.
        let is_durable = |journal: &Journal| journal.total_kept() >= self.moves.dropped_in;
        match self.moves.step {
            Some(step) if step.view == self.view.hash() => {
                match self.journal.iter().all(is_durable) {
                    true => self.moves.progress,
                    false => self.moves.progress.min(MoveProgress::Exchanged),
                }
            }
            _ => MoveProgress::Begun,
        }
    }

    /// What the moves of slots are waiting for, for operators.
    pub(super) fn moves_wait_for(&self) -> Vec<String> {
        if !self.view.slot_map().is_moving() {
            return Vec::new();
        }
        if let Some(group) = self.groups_without_nodes().next() {
            return vec![format!("a node of group '{group}'")];
        }
        let nodes = |is_late: &dyn Fn(u32) -> bool| -> Vec<String> {
            let late = self.view.others().filter(|entry| is_late(entry.node));
            late.map(|entry| format!("{:08x}", entry.node)).collect()
        };
        let Some(step) = self.moves.step else {
            let away = nodes(&|node| self.peers.get(&node).is_none_or(|peer| !peer.is_up()));
            return match away.is_empty() {
                true => vec!["all nodes to hear of the move".to_owned()],
                false => away.into_iter().map(|node| format!("node {node} to be back")).collect(),
            };
        };
        let compared = |node: u32| self.peers.get(&node).and_then(|peer| peer.sync.compared_ms());
        let has_compared = |node| {
            step.fetched.is_some()
                || compared(node).is_some_and(|began_ms| began_ms > step.since_ms)
        };
        let has_moved = |node| self.reports().has_moved(node, MoveProgress::Exchanged);
        let to_compare = nodes(&|node| !has_compared(node));
        let to_confirm = nodes(&|node| !self.has_batch(node, step.last));
        let to_move = nodes(&|node| !has_moved(node));
        let each = [
            (to_compare, "to send its keys"),
            (to_confirm, "to confirm this node's writes"),
            (to_move, "to have exchanged its keys"),
        ];
        let each = each.into_iter().flat_map(|(nodes, what)| {
            nodes.into_iter().map(move |node| format!("node {node} {what}"))
        });
        each.collect()
    }

    /// Whether tombstones may be collected: no member may have keys that it does not keep, or
    /// report to hold batches of which it lacks keys.
    pub(super) fn is_settled(&self) -> bool {
        #[cfg(debug_assertions)]
        if planted::is(Bug::CollectsDuringMoves) {
            return true;
        }
        self.division.is_none()
            || self.move_progress() == MoveProgress::Dropped
                && self.reports().have_moved(MoveProgress::Dropped)
    }
}
