//! The limits that the documentation names for groups that lose their data and for removed nodes,
//! as conditions on single events.

use super::allowances::Allowance;
use super::keys::{KeyId, Use, is_typed, use_of};
use super::oracle::{DeadlineWrite, Effect, Event, EventId, IncarnationId, KeyContents, WriteId};
use super::plan::NodeIndex;
use super::reading::state;
use super::types::witnessed;
use super::world::{Boot, World};
use headcount_base::NodeId;
use headcount_replication::{Copies, PeerRefusal, PeerStatus, Status};
use std::collections::BTreeSet;

/// The events of one key that a limit allows to be missing.
#[derive(Clone, Debug, Default)]
pub struct Excuses {
    /// The writes that the key contains in the end.
    present: BTreeSet<EventId>,
    /// The writes that may be missing, and are.
    absent: BTreeSet<EventId>,
    /// The events that may be missing and only remove something, or change the deadline.
    others: Vec<EventId>,
    /// The collections that have reset a deadline which a write of the key needs. They must not
    /// have had that effect.
    premature: BTreeSet<EventId>,
    /// The deadlines that a removed node may have brought with a write that survived a removal.
    brought: Vec<(IncarnationId, DeadlineWrite)>,
}

impl Excuses {
    /// Number of ways in which the limits may apply. In way 0 none does.
    pub fn choices(&self) -> usize {
        self.ways_to_miss() * (1 + self.brought.len())
    }

    /// What takes the place of the latest deadline of an incarnation in one of the ways.
    pub fn replaced(&self, incarnation: IncarnationId, choice: usize) -> Option<DeadlineWrite> {
        let choice = (choice % self.choices() / self.ways_to_miss()).checked_sub(1)?;
        let (of, deadline) = self.brought.get(choice)?;
        (*of == incarnation).then_some(*deadline)
    }

    pub fn is_present(&self, id: EventId) -> bool {
        self.present.contains(&id)
    }

    fn ways_to_miss(&self) -> usize {
        match self.absent.is_empty() && self.others.is_empty() {
            true => 1,
            false => 3 + self.others.len(),
        }
    }

    /// Whether an event is missing in one of the ways. The writes show that themselves. Of the
    /// other events all count, none, or one, because one deadline decides.
    pub fn is_missing(&self, id: EventId, choice: usize) -> bool {
        let choice = choice % self.ways_to_miss();
        match self.others.iter().position(|other| *other == id) {
            _ if self.premature.contains(&id) => true,
            Some(at) => choice >= 2 && choice != 3 + at,
            None => choice >= 1 && self.absent.contains(&id),
        }
    }
}

/// Whether a refusal leaves a removed node unsure which of its writes the members had received: a
/// member is absent, or they have a later batch and lack an earlier one.
pub fn says_too_little(refusal: &PeerRefusal) -> bool {
    match refusal {
        PeerRefusal::Awaiting(_) => true,
        PeerRefusal::Removed(refusal) => refusal.batch_logs.iter().any(|it| it.held < it.upto),
        _ => false,
    }
}

impl World<'_> {
    pub fn excuses(&self, key_id: KeyId) -> Excuses {
        let present = self.holders().next().map(|node| self.events_at(node.index, key_id));
        let (present, mut excuses) = (present.unwrap_or_default(), Excuses::default());
        for (id, event) in self.history.of(key_id) {
            if !self.may_be_missing(id) && !self.is_fetched_in_part(id, &present) {
                continue;
            }
            if event.effect == Effect::Other {
                excuses.others.push(id);
            } else if !present.contains(&id) {
                // The write may have been dropped after it had replaced earlier ones.
                excuses.absent.extend(self.with_replaced(id, &present));
            }
        }
        let may_empty = |(_, event): (EventId, &Event)| {
            !event.resets.is_empty() || matches!(event.effect, Effect::Insert(.., Some(_)))
        };
        let may_empty = self.history.of(key_id).any(may_empty);
        for (id, event) in self.history.of(key_id) {
            let needed =
                event.set_deadlines.iter().filter(|(_, it)| self.needs_deadline(&present, id, *it));
            for cleared in needed.map(|(of, it)| (*of, it.write_id)) {
                let clears = |(_, it): &(_, &Event)| {
                    it.is_collection && it.cleared_deadlines.contains(&cleared)
                };
                excuses.premature.extend(self.history.of(key_id).filter(clears).map(|(id, _)| id));
            }
            let brought = event.incarnations.last().copied().zip(event.under);
            let set = event.set_deadlines.last().copied().filter(|(_, it)| it.at_ms.is_some());
            let brought = brought.or(set);
            let may_lack = |id| may_empty || self.had_expired(id) || self.is_key_unheard(id);
            let may_bring = |id| self.history.has_returned(id) && may_lack(id);
            // A removed node also brings a deadline that it has received after its write.
            let is_to_come = brought.is_some_and(|(_, it)| it.at_ms > Some(self.wall_ms()));
            let has_missed = |write: &Event| {
                let set = write.set_deadlines.last().map(|(_, it)| *it);
                set.or(write.under).map(|it| it.write_id) < brought.map(|(_, it)| it.write_id)
            };
            let mut earlier = self.history.of(key_id).filter(|it| it.0 < id || has_missed(it.1));
            let may_bring = may_bring(id) || is_to_come && earlier.any(|(it, _)| may_bring(it));
            let is_new = |it: &_| may_bring && !excuses.brought.contains(it);
            let brought = brought.filter(is_new);
            let reopened = |(of, it): (IncarnationId, DeadlineWrite)| {
                (IncarnationId { reopened: of.reopened + 1, ..of }, it)
            };
            // If the members lack the key, the deadline counts as set at the rejoin.
            let at_rejoin = |(of, it): (IncarnationId, DeadlineWrite)| {
                (of, DeadlineWrite { write_id: WriteId { stamp: u64::MAX, ..it.write_id }, ..it })
            };
            let variants = [brought, brought.map(reopened), brought.map(at_rejoin)];
            excuses.brought.extend(variants.into_iter().flatten());
        }
        excuses.brought.retain(|_| self.tolerance.allows(Allowance::BroughtDeadline));
        excuses.brought.extend(self.lasting_deadlines(key_id));
        for (of, deadline) in self.kept_deadlines(key_id, &present) {
            excuses.brought.push((of, deadline));
            excuses.absent.extend(self.missed_writes(key_id, of).difference(&present));
        }
        Excuses { present, ..excuses }
    }

    /// A write, those that it has replaced, and so on, except for the `present` ones.
    fn with_replaced(&self, id: EventId, present: &BTreeSet<EventId>) -> BTreeSet<EventId> {
        let (mut all, mut open) = (BTreeSet::from([id]), vec![id]);
        while let Some(id) = open.pop() {
            let replaced = self.history.event(id).resets.iter().map(|(_, replaced)| *replaced);
            open.extend(replaced.filter(|it| !present.contains(it) && all.insert(*it)));
        }
        all
    }

    /// The deadlines of the `present` writes with which a node has rejoined because no member was
    /// known to have its keys. They take the place of one that it had missed, and that has passed.
    fn kept_deadlines(
        &self,
        key_id: KeyId,
        present: &BTreeSet<EventId>,
    ) -> Vec<(IncarnationId, DeadlineWrite)> {
        let latest = |of: IncarnationId, was_kept: bool| {
            let events =
                self.history.of(key_id).filter(|(id, _)| self.history.was_kept(*id) == was_kept);
            let set = events.flat_map(|(_, it)| &it.set_deadlines).filter(|it| it.0 == of);
            set.map(|it| it.1).max_by_key(|it| it.write_id).unwrap_or_default()
        };
        let has_expired = |of: &IncarnationId| {
            latest(*of, false).at_ms.is_some_and(|at_ms| at_ms <= self.wall_ms())
                && self.tolerance.allows(Allowance::DeletedComesBack)
        };
        let kept = present.iter().filter(|id| self.history.was_kept(**id));
        let kept: BTreeSet<_> =
            kept.flat_map(|id| self.history.event(*id).incarnations.clone()).collect();
        kept.into_iter().filter(has_expired).map(|of| (of, latest(of, true))).collect()
    }

    /// The writes to an incarnation that no node had which has rejoined with its data.
    fn missed_writes(&self, key_id: KeyId, of: IncarnationId) -> BTreeSet<EventId> {
        let writes = self.history.of(key_id).filter(|(_, it)| it.incarnations.contains(&of));
        writes.map(|(id, _)| id).filter(|id| !self.history.was_kept(*id)).collect()
    }

    /// Whether a limit allows the event to be missing.
    fn may_be_missing(&self, id: EventId) -> bool {
        // Every limit is asked, so that the one that explains most can be counted.
        let limits = [
            self.is_exposed(id),
            self.had_expired(id) && self.tolerance.allows(Allowance::ExpiredWhileAway),
            self.may_be_revived(id),
            self.was_deleted(id) && self.tolerance.allows(Allowance::LostWithCounter),
            self.was_replaced(id) && self.tolerance.allows(Allowance::LostWithReplacement),
        ];
        limits.contains(&true)
    }

    /// Whether the event has added a member that its node has lost, after another node had fetched
    /// a page with one of the `present` members of the same drain.
    fn is_fetched_in_part(&self, id: EventId, present: &BTreeSet<EventId>) -> bool {
        let event = self.history.event(id);
        matches!(event.effect, Effect::Insert(..))
            && self.plan.setting.has_tiny_pages
            && !self.delivers_in_order()
            && !present.contains(&id)
            && present.iter().any(|other| self.history.event(*other).origin == event.origin)
            && !self.is_certain(id)
            && self.tolerance.allows(Allowance::PartialBatch)
    }

    /// Whether no node has received the event, or an earlier one on its key.
    fn is_key_unheard(&self, id: EventId) -> bool {
        let events = self.history.of(self.history.event(id).key_id);
        events.take_while(|(it, _)| *it <= id).all(|(it, _)| self.receivers(it).next().is_none())
    }

    /// The deadlines that have ended an incarnation although a command has set another one later.
    /// Its node had the next incarnation too, and a removed node had begun the old id again.
    fn lasting_deadlines(&self, key_id: KeyId) -> Vec<(IncarnationId, DeadlineWrite)> {
        let events = || self.history.of(key_id);
        let is_lasting = |(of, deadline): &(IncarnationId, DeadlineWrite)| {
            let sets_both = |(_, event): (EventId, &Event)| {
                let written = || event.set_deadlines.iter().map(|(it, _)| it);
                written().any(|it| it == of) && written().any(|it| it.write_id == deadline.write_id)
            };
            let has_begun = |(id, event): (EventId, &Event)| {
                self.history.has_returned(id) && event.incarnations.contains(of)
            };
            events().any(sets_both)
                && events().any(has_begun)
                && self.tolerance.allows(Allowance::LastingDeadline)
        };
        let deadlines = events().flat_map(|(_, event)| event.set_deadlines.iter().copied());
        deadlines.filter(is_lasting).collect()
    }

    /// Whether one of the `present` writes keeps the deadline that the event `set` has set. A
    /// removed node brings no delivered deadline to a key that the members have created again.
    fn needs_deadline(
        &self,
        present: &BTreeSet<EventId>,
        set: EventId,
        deadline: DeadlineWrite,
    ) -> bool {
        let (under, others): (Vec<EventId>, Vec<EventId>) =
            present.iter().partition(|id| self.history.event(**id).under == Some(deadline));
        let is_delivered = !self.history.has_returned(set) || self.receivers(set).next().is_some();
        let may_leave = !others.is_empty() && is_delivered;
        under.iter().any(|id| !(may_leave && self.history.has_returned(*id)))
    }

    /// The writes that a running node has of a key.
    pub fn events_at(&self, node: NodeIndex, key_id: KeyId) -> BTreeSet<EventId> {
        let Some(process) = &self.nodes[node].process else { return BTreeSet::new() };
        let wall_ms = self.now(node).wall_ms;
        if is_typed(key_id) {
            let seen = witnessed(&self.history, &process.keyspace, key_id, wall_ms.get());
            return seen.into_iter().flatten().collect();
        }
        let key = state(&process.keyspace, key_id, wall_ms.get());
        let contents = KeyContents::of(&self.history, key_id, &key).unwrap_or_default();
        contents.events().into_iter().map(|(_, id)| id).collect()
    }

    /// Whether a removed node may drop the event because its key incarnation had expired there.
    fn had_expired(&self, id: EventId) -> bool {
        let event = self.history.event(id);
        let deadlines = event.set_deadlines.iter().map(|(incarnation, _)| incarnation);
        let resets = event.resets.iter().map(|(incarnation, _)| incarnation);
        let written: Vec<_> = event.incarnations.iter().chain(deadlines).chain(resets).collect();
        let ends = |(_, other): (EventId, &Event)| {
            other.set_deadlines.iter().any(|(incarnation, deadline)| {
                written.contains(&incarnation)
                    && deadline.at_ms.is_some_and(|at_ms| at_ms <= self.wall_ms())
            })
        };
        self.history.has_returned(id) && self.history.of(event.key_id).any(ends)
    }

    /// Whether a removed node may have had another node's string or deadline in place of the event,
    /// and that node has lost it. A removed node brings only its own writes, but all tombstones of
    /// the keys that it has written to.
    fn was_replaced(&self, id: EventId) -> bool {
        let event = self.history.event(id);
        let replaces = |(other, by): (EventId, &Event)| {
            let is_same_kind =
                matches!((&event.effect, &by.effect), (Effect::Base(..), Effect::Base(..)))
                    || !event.set_deadlines.is_empty() && !by.set_deadlines.is_empty();
            by.origin.process != event.origin.process && is_same_kind && !self.is_certain(other)
        };
        let removes = |(other, by): (EventId, &Event)| {
            by.resets.iter().any(|(_, reset)| *reset == id) && !self.is_certain(other)
        };
        let events = || self.history.of(event.key_id);
        self.history.has_returned(id) && events().any(replaces)
            || events().any(removes) && events().any(|(it, _)| self.history.has_returned(it))
    }

    /// Whether the event is an increment that a removed node drops with its counter: another node
    /// has deleted an earlier increment of the same replica, and the node has no baselines.
    fn was_deleted(&self, id: EventId) -> bool {
        let event = self.history.event(id);
        let is_earlier = |other: EventId| {
            let earlier = self.history.event(other);
            other < id
                && matches!(earlier.effect, Effect::Add(_))
                && earlier.origin.epoch == event.origin.epoch
        };
        let deletes = |(_, other): (EventId, &Event)| {
            other.resets.iter().any(|(_, reset)| is_earlier(*reset))
        };
        matches!(event.effect, Effect::Add(_))
            && self.has_no_baselines(id)
            && self.history.of(event.key_id).any(deletes)
    }

    /// Whether the event's node has rejoined without knowing which of its counts had arrived.
    pub fn has_no_baselines(&self, id: EventId) -> bool {
        let is_divided = self.plan.setting.groups.iter().any(|group| *group != 0);
        let boot = &self.boots[self.history.event(id).origin.process];
        let is_confirmed_remotely = || is_divided && self.knows_too_little(boot);
        self.history.has_returned(id)
            && (boot.was_restarted || self.may_overflow(id) || is_confirmed_remotely())
    }

    /// Whether the event's node has written too many keys to keep baselines.
    fn may_overflow(&self, id: EventId) -> bool {
        let (setting, process) = (&self.plan.setting, self.history.event(id).origin.process);
        let all = (0..self.history.len()).map(|id| self.history.event(id));
        let written = all.filter(|event| event.origin.process == process).count();
        setting.notes_max < written && !self.delivers_in_order()
    }

    /// Whether a refusal has left the node unsure. The oracle takes the engine's word for that.
    fn knows_too_little(&self, boot: &Boot) -> bool {
        boot.knows_too_little && self.tolerance.allows(Allowance::VagueRefusal)
    }

    /// Whether the event may come back with its removed node, although the members had received and
    /// deleted it: the node cannot tell that they had.
    pub fn may_come_back(&self, id: EventId) -> bool {
        let origin = self.history.event(id).origin;
        let boot = &self.boots[origin.process];
        let is_shared = origin.drain <= boot.shared_drains[1] && !boot.was_restarted;
        if is_shared && !self.history.was_kept(id) && !self.may_lack_shared(id) {
            return false;
        }
        let is_unsure = self.history.was_kept(id)
            || self.history.has_returned(id)
                && (self.may_overflow(id) || boot.was_restarted && boot.was_saved)
            || self.history.has_returned(id)
                && (self.have_receivers_lost(id)
                    || (boot.missed_members || self.is_overwritten(id))
                        && self.knows_too_little(boot));
        is_unsure && self.tolerance.allows(Allowance::DeletedComesBack)
    }

    /// Whether the event has written a string or bit, and another node has written one to the same
    /// key later. What that replaces leaves no tombstone.
    fn is_overwritten(&self, id: EventId) -> bool {
        let key_id = self.history.event(id).key_id;
        let written = |event: &Event| match &event.effect {
            Effect::Base(write_id, _) => Some(*write_id),
            Effect::Typed(done) if use_of(key_id) == Use::Bits && !done.change.deletes => {
                Some(done.write_id)
            }
            _ => None,
        };
        let Some(own) = written(self.history.event(id)) else { return false };
        let mut all = self.history.of(key_id).filter_map(|(_, other)| written(other));
        all.any(|other| other > own && other.node != own.node)
    }

    /// Whether the members may lack an event although all had confirmed it: they have lost data
    /// since, or only other groups had it.
    fn may_lack_shared(&self, id: EventId) -> bool {
        let is_divided = self.plan.setting.groups.iter().any(|group| *group != 0);
        is_divided || self.survival.has_lost_data() || self.history.event(id).is_alone
    }

    /// Whether the event had expired on the members, and a removed node has extended its key. It
    /// is gone if all members have dropped it, and those that have cannot remove it.
    pub fn may_be_revived(&self, id: EventId) -> bool {
        let event = self.history.event(id);
        let deadlines = |is_returned: bool| {
            let events = self.history.of(event.key_id);
            let events =
                events.filter(move |(it, _)| !is_returned || self.history.has_returned(*it));
            let deadlines = events.flat_map(|(_, other)| &other.set_deadlines);
            deadlines.filter(|(of, _)| event.incarnations.contains(of)).map(|(_, it)| *it)
        };
        let has_passed = |it: &DeadlineWrite| it.at_ms.is_some_and(|at_ms| at_ms <= self.wall_ms());
        let Some(passed) = deadlines(false).filter(has_passed).map(|it| it.write_id).min() else {
            return false;
        };
        deadlines(true).any(|later| later.write_id > passed && !has_passed(&later))
            && self.tolerance.allows(Allowance::Revived)
    }

    /// Records the keys of which a group may lose its last copy, because this node loses its data
    /// after the others did. To be called before it does, if its process is running.
    pub fn note_emptied(&mut self, node: NodeIndex) {
        let is_divided = self.plan.setting.groups.iter().any(|group| *group != 0);
        let group = self.group_of(node);
        let others = (0..self.nodes.len()).filter(|at| *at != node && self.group_of(*at) == group);
        let others: Vec<NodeIndex> = others.collect();
        let is_whole = |other: &NodeIndex| {
            self.survival.has_fetched(*other) && !self.survival.was_emptied(*other)
        };
        let state_at = |node: NodeIndex, key_id: KeyId| {
            let process = self.nodes[node].process.as_ref()?;
            let key = state(&process.keyspace, key_id, self.now(node).wall_ms.get());
            Some((self.events_at(node, key_id), key.max_stamp()))
        };
        let is_exposed = |key_id: &KeyId| {
            let own = state_at(node, *key_id);
            own.is_none() || others.iter().all(|other| state_at(*other, *key_id) != own)
        };
        let mut exposed = Vec::new();
        let is_last = is_divided && !others.iter().any(is_whole);
        if is_last {
            let key_ids = self.history.key_ids().filter(is_exposed);
            exposed.extend(key_ids.flat_map(|key_id| self.history.of(key_id).map(|(id, _)| id)));
        }
        self.survival.note_emptied(node, is_last.then_some(exposed));
    }

    /// Records the running nodes that this one has not known for two looks in a row. It may collect
    /// garbage without them.
    pub fn look_for_unmet_nodes(&mut self, node: NodeIndex) {
        let Some(process) = &self.nodes[node].process else { return };
        let Status { peers, view_agreed, sync_rounds, .. } =
            process.engine.inspection().status_without_keys(self.now(node));
        if view_agreed && sync_rounds > 0 && peers.len() + 1 >= self.plan.setting.nodes {
            self.survival.note_met_all(node);
            let boot = &mut self.boots[process.number];
            let is_shared =
                |drain: &u64| boot.progress.kept_by(*drain, Copies::Nodes) == peers.len();
            let shared = (boot.shared_drains[0]..=boot.progress.begun()).rfind(is_shared);
            if !self.history.is_returned(process.number) {
                boot.shared_drains =
                    [shared.unwrap_or(boot.shared_drains[0]), boot.shared_drains[0]];
            }
            let has_fetched = |peer: &PeerStatus| peer.is_reached() && !peer.syncing;
            if process.engine.handles().readiness.is_ready() && peers.iter().all(has_fetched) {
                let boots = self.boots.iter_mut().filter(|boot| boot.node == node);
                boots.for_each(|boot| boot.fetched_ms = boot.fetched_ms.min(self.now_ms));
            }
        }
        for other in self.nodes.iter().filter(|other| other.index != node) {
            let Some(theirs) = &other.process else { continue };
            let is_known = peers.iter().any(|peer| peer.node == NodeId::new(other.id()));
            if self.survival.note_look(process.number, theirs.number, is_known) {
                self.history.note_apart(theirs.number);
            }
        }
    }

    /// Records that a removed node has rejoined with its data, because no member had that.
    pub fn come_back_with_data(&mut self, node: NodeIndex) {
        let key_ids: Vec<KeyId> = self.history.key_ids().collect();
        let of = |key_id| {
            self.events_at(node, key_id).into_iter().chain(self.deadlines_at(node, key_id))
        };
        let kept: Vec<EventId> = key_ids.into_iter().flat_map(of).collect();
        self.history.note_kept(kept);
    }

    /// The events that have set the deadlines which a running node has of a key.
    fn deadlines_at(&self, node: NodeIndex, key_id: KeyId) -> Vec<EventId> {
        let Some(process) = &self.nodes[node].process else { return Vec::new() };
        let key = state(&process.keyspace, key_id, self.now(node).wall_ms.get());
        let is_there = |(_, deadline): &(IncarnationId, DeadlineWrite)| {
            key.incarnations().iter().any(|it| deadline.write_id == it.deadline().tag().into())
        };
        let events = self.history.of(key_id);
        events.filter(|(_, it)| it.set_deadlines.iter().any(is_there)).map(|(id, _)| id).collect()
    }
}
