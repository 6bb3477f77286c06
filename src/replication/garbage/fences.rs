//! Builds, stores and ends fences, which let garbage be collected without absent members (R9).
//!
//! A *side* is a set of members that have all stopped exchanging data with the other, *absent*
//! members. A *fence* is the moment at which a node of the side notes the names of all keys and
//! members that it has. These are the *old names*, which an absent member may know. Garbage with
//! any other name is collected without the absent members.
//!
//! A fence is *active* until its side ends. The old names are stored, so that a later fence with
//! the same absent members can use them again.

use super::Garbage;
use crate::absence::{FenceChange, FenceFacts, Side, page_of};
use crate::batch_logs::LogEffect;
use crate::caller::Now;
use crate::effects::{Effect, Effects};
use crate::facts::Facts;
use crate::journal::Journal;
use crate::members::MembershipView;
use crate::peers::PeerEffect;
use crate::wire::{FenceReport, MemberState, NamesMessage, NamesPage, Packet};
use headcount_base::{NodeId, is_planted};
use headcount_store::Keyspace;

/// A record group gets no further page of old names once it has this size.
const LOGGED_BYTES_MAX: usize = 16 << 20;

impl Garbage {
    /// The absent members of the active fence, without which garbage is being collected. The list
    /// is empty if no fence is active.
    pub(crate) fn fenced_off(&self) -> &[NodeId] {
        let side = self.absence.side.as_ref().filter(|side| side.fence().is_some());
        side.map_or(&[], |side| &side.absent)
    }

    /// The number of fences that have ended in this boot, and what the peers have to know of the
    /// stored ones.
    pub(crate) fn fence_report(&self, view: &MembershipView) -> (u64, Option<Box<FenceReport>>) {
        (self.absence.ended_fences, self.absence.fence_report(view))
    }

    /// Ends this node's side if the membership view has changed, or if the node may no longer be on
    /// a side. Ends only the fence if a peer has stopped announcing the same side. Call this before
    /// relying on either.
    pub(crate) fn check_side(&mut self, facts: Facts, now: Now) -> Effects {
        let Some(side) = &self.absence.side else { return Effects::default() };
        if side.view != facts.view.hash() || !self.may_have_side(facts, now) {
            return self.end_side();
        }
        let fence = side.fence();
        self.absence.side.iter_mut().for_each(|side| side.check_fence(facts.reports()));
        match self.absence.side.as_ref().and_then(Side::fence) == fence {
            true => Effects::default(),
            false => self.end_fence(),
        }
    }

    /// Takes the next step in building the fence of this node's side.
    ///
    /// Returns true when this node has just fetched all data of its side. The caller then has to
    /// append an empty batch before it carries out the effects. Once that batch is durable, so is
    /// all that was fetched.
    pub(crate) fn build_fence(
        &mut self,
        keyspace: &Keyspace,
        facts: Facts,
        now: Now,
    ) -> (bool, Effects) {
        let (mut effects, reports) = (Effects::default(), facts.reports());
        let Some(side) = &mut self.absence.side else { return (false, effects) };
        let known = FenceFacts { reports, stored: &self.absence.stored };
        match side.build_fence(keyspace, known, 8 * facts.settings().page.budget().members, now) {
            Some(FenceChange::Begun) => {
                side.others(reports).for_each(|node| effects.push(PeerEffect::Compare(node, now)));
            }
            Some(FenceChange::Fetched) => {
                effects.push(LogEffect::PersistAll);
                effects.push(Effect::WakeSoon);
                return (true, effects);
            }
            Some(FenceChange::Asking(node, question)) => {
                effects.push(PeerEffect::SendIfRoom(node, Packet::OldNames(question).to_frame()));
            }
            Some(FenceChange::Built(record, names)) => {
                let absent: Vec<_> = side.absent.iter().map(|node| format!("{node:08x}")).collect();
                tracing::info!(
                    "Too much deleted and expired data waits for {} (cluster-garbage-budget). \
                     Keys and members that are created from now on are freed without waiting",
                    absent.join(", ")
                );
                self.absence.stored.store(record, names.clone());
                self.collector.begin_fence(names, facts.versions().may(), now);
                effects.push(LogEffect::WithdrawStable);
            }
            None => {}
        }
        (false, effects)
    }

    /// Ends the side and all stored fences in which `node` is an absent member. Call this before
    /// any data goes to or comes from that node.
    #[inline]
    pub(crate) fn end_fences_without(&mut self, node: NodeId) -> Effects {
        if is_planted!(FenceOutlivesContact) {
            return Effects::default();
        }
        if self.absence.stored.lacks(node) {
            self.absence.stored.note_contact(node);
        }
        match self.absence.side.as_ref().is_some_and(|side| side.absent.contains(&node)) {
            true => self.end_side(),
            false => Effects::default(),
        }
    }

    /// Records that a peer has connected in a boot that this node has not met before.
    pub(crate) fn note_new_boot(&mut self, node: NodeId) -> Effects {
        self.plan_second_round();
        // If the peer was on this node's side, the side begins again. Its rounds then spread what
        // the peer's previous boot had sent to only some of the nodes.
        match self.absence.side.as_ref().is_some_and(|side| !side.absent.contains(&node)) {
            true => self.end_side(),
            false => Effects::default(),
        }
    }

    pub(super) fn end_side(&mut self) -> Effects {
        let effects = if self.absence.has_fence() { self.end_fence() } else { Effects::default() };
        self.absence.side = None;
        effects
    }

    fn end_fence(&mut self) -> Effects {
        self.collector.end_fence();
        self.absence.ended_fences += 1;
        self.plan_second_round();
        let mut effects = Effects::default();
        effects.push(LogEffect::WithdrawStable);
        effects.push(Effect::WakeSoon);
        // By R4, the absent members must not get batches with data that was collected without them.
        effects.push(LogEffect::WithholdBatches);
        let absent = self.absence.side.iter().flat_map(|side| &side.absent);
        absent.for_each(|node| effects.push(PeerEffect::WithholdBatches(*node)));
        effects
    }

    /// Ends the side and all stored fences, because this node's data is about to be replaced.
    pub(crate) fn give_up_fences(&mut self) -> Effects {
        self.absence.stored.clear();
        self.end_side()
    }

    /// Gives up the stored fences while a backup is being merged. Absent members may know the keys
    /// in the backup, and the stored old names do not include these keys.
    pub(crate) fn give_up_fences_for_backup(&mut self, now: Now) {
        if self.record().is_merging(now) {
            self.absence.stored.clear();
        }
    }

    /// Updates the stored fences and the record of visits after a member's entry in the view has
    /// changed. `incarnation` is the one that the member had before the change. Nothing happens if
    /// that incarnation is still a member. Call this while the member's last report is still known.
    pub(crate) fn note_changed_member(&mut self, node: NodeId, incarnation: u64, facts: Facts) {
        let same = facts.view.get(node).filter(|entry| entry.incarnation == incarnation);
        let last = match same.map(|entry| entry.state) {
            Some(MemberState::Member) => return,
            Some(MemberState::Left) => {
                self.absence.visits.note_left(node);
                facts.reports().of(node).and_then(|it| it.fences.0.clone())
            }
            _ => None,
        };
        self.absence.stored.note_removed(node, &last.unwrap_or_default());
    }

    /// Adds to the journal some of the stored fences' old names that are not in the log yet. They
    /// become part of the next record group.
    pub(crate) fn log_old_names(&mut self, journal: &mut Journal) {
        // A snapshot is about to replace the log, including this record group. So all old names
        // have to be logged again after it has begun.
        if std::mem::take(&mut journal.is_snapshot_next) {
            return self.absence.stored.log_again();
        }
        while journal.bytes() < LOGGED_BYTES_MAX
            && let Some(page) = self.absence.stored.take_unlogged()
        {
            journal.old_names(&page);
        }
    }

    /// Answers a peer's question for the old names of a fence, or takes its answer.
    pub(crate) fn receive_old_names(&mut self, node: NodeId, message: NamesMessage) -> Effects {
        let mut effects = Effects(vec![Effect::WakeSoon]);
        match message {
            NamesMessage::Question(id, first) => {
                let page = match self.absence.stored.names(id) {
                    Some(names) => page_of(names, id, first),
                    None => NamesPage { id, first, lists: Vec::new() },
                };
                let frame = Packet::OldNames(NamesMessage::Answer(page)).to_frame();
                effects.push(PeerEffect::SendIfRoom(node, frame));
            }
            NamesMessage::Answer(page) => {
                if let Some(noting) = self.absence.side.as_mut().and_then(Side::noting) {
                    noting.receive(page);
                }
            }
        }
        effects
    }
}
