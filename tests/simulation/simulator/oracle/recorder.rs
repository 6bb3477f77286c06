//! Records the effects of a command in the history. They are derived from the state that the node
//! had before, and from the semantics of the command. The state that the node has afterwards must
//! agree with them.

use super::super::keys::{KeyId, Use, counter_of, show, use_of};
use super::super::profile::Profile;
use super::contents::{IncarnationContents, KeyContents, View};
use super::history::{
    DeadlineWrite, Effect, Event, EventId, History, IncarnationId, Origin, WriteId,
};
use headcount_base::{Replica, Tag};
use headcount_crdt::{Deadline, Incarnation, Key, Kind, MemberDeadline};
use std::collections::BTreeSet;

/// What a command, or a part of it, does to one key. Times are in Unix milliseconds.
#[derive(Clone, Debug)]
pub enum Intent {
    Add(i128),
    /// INCRBY 0 of a missing key, which sets it to 0.
    Zero,
    /// SET.
    Base(Vec<u8>, Deadline),
    Insert(Vec<(u8, MemberDeadline)>),
    Remove(u8),
    /// HDEL of the only field.
    Unset,
    Expire(Option<u64>),
    Delete,
}

/// The origin and the time of a write.
#[derive(Clone, Copy, Debug)]
pub struct Author {
    pub origin: Origin,
    pub replica: Replica,
    pub now_ms: u64,
    pub first: FirstIncarnation,
    /// Whether the node has not met any other node yet.
    pub is_alone: bool,
}

/// The incarnation to which a node writes if it knows no incarnation of the key.
#[derive(Clone, Copy, Debug, Default)]
pub struct FirstIncarnation {
    /// As in [`IncarnationId`].
    pub reopened: u32,
    /// Whether the write may belong to the next incarnation instead.
    pub is_loose: bool,
}

/// Records the effects of one command on one key.
pub struct Recorder<'a> {
    history: &'a mut History,
    author: Author,
    key_id: KeyId,
    /// The state after the command. Only stamps are taken from it.
    after: &'a Key,
    /// The expected contents of the key, according to the semantics of the commands.
    contents: KeyContents,
}

/// Records that a command has applied `intents` to a key and changed its state from `before` to
/// `after`. An error means that `after` does not follow from `before`.
pub fn record(
    history: &mut History,
    author: Author,
    key_id: KeyId,
    intents: &[Intent],
    before: &Key,
    after: &Key,
) -> Result<(), String> {
    let contents = KeyContents::of(history, key_id, before)?;
    let mut recorder = Recorder { history, author, key_id, after, contents };
    let first = recorder.history.len();
    for intent in intents {
        recorder.write(intent)?;
    }
    let expected = recorder.contents;
    let seen = KeyContents::of(history, key_id, after)?;
    agree(&expected, &seen).map_err(|error| {
        let written: Vec<String> = (first..history.len()).map(|id| history.show(id)).collect();
        format!("{} after {intents:?}: {error}\n{}", show(key_id), written.join("\n"))
    })
}

impl Recorder<'_> {
    fn write(&mut self, intent: &Intent) -> Result<(), String> {
        match intent {
            Intent::Add(by) => self.add(Effect::Add(*by)),
            Intent::Zero => {
                let write_id = self.base_write_id()?;
                self.add(Effect::Base(write_id, b"0".to_vec()));
            }
            Intent::Base(text, ends) => self.base(text, *ends)?,
            Intent::Insert(members) => {
                for (member, ends) in members {
                    self.insert(*member, *ends)?;
                }
            }
            Intent::Remove(member) => self.remove(*member),
            Intent::Unset => self.unset(),
            Intent::Expire(at_ms) => self.expire(*at_ms),
            Intent::Delete => self.delete(),
        }
        Ok(())
    }

    /// Records a write that removes nothing.
    fn add(&mut self, effect: Effect) {
        let mut event = self.event(effect);
        let incarnation = self.writable(&mut event);
        let birth = (incarnation, Kind::String, self.created(incarnation, Kind::String));
        match self.incarnation(incarnation).is_string() {
            true => event.inherited = Some(birth),
            false => event.births.push(birth),
        }
        event.incarnations.push(incarnation);
        self.apply(event);
    }

    fn base(&mut self, text: &[u8], ends: Deadline) -> Result<(), String> {
        let mut event = self.event(Effect::Base(self.base_write_id()?, text.to_vec()));
        event.resets = match use_of(self.key_id) {
            Use::Hash => self.present_events(),
            _ => self.contents.events(),
        };
        let incarnation = self.writable(&mut event);
        event.births.push((incarnation, Kind::String, self.created(incarnation, Kind::String)));
        event.incarnations.push(incarnation);
        let at_ms = match ends {
            Deadline::Keep => {
                self.apply(event);
                return Ok(());
            }
            Deadline::Clear => None,
            Deadline::At(at_ms) => Some(at_ms),
        };
        event.set_deadlines.clear();
        self.set_all_deadlines(&mut event, at_ms);
        self.apply(event);
        Ok(())
    }

    fn insert(&mut self, member: u8, ends: MemberDeadline) -> Result<(), String> {
        let now_ms = self.author.now_ms;
        let present = self.contents.members(self.history, now_ms).get(&member).copied();
        let at_ms = match (ends, present) {
            (MemberDeadline::Keep | MemberDeadline::Repeat(_), present) => present.flatten(),
            (MemberDeadline::Set(at_ms) | MemberDeadline::Change(at_ms), _) => at_ms,
            (MemberDeadline::IfNew(_), Some(present)) => present,
            (MemberDeadline::IfNew(at_ms), None) => Some(at_ms),
        };
        let mut event = self.event(Effect::Other);
        let incarnation = self.writable(&mut event);
        let (write_id, _) = self.own_addition(incarnation, member)?;
        event.effect = Effect::Insert(write_id, member, at_ms);
        let birth = (incarnation, Kind::Set, self.created(incarnation, Kind::Set));
        match self.incarnation(incarnation).members(self.history, now_ms).is_empty() {
            true => event.births.push(birth),
            false => event.inherited = Some(birth),
        }
        // The latest write of a member decides its deadline in every incarnation that shows it.
        event.incarnations = self.incarnations_with(member);
        if !event.incarnations.contains(&incarnation) {
            event.incarnations.push(incarnation);
        }
        for incarnation in &event.incarnations {
            let (_, set_at) = self.own_addition(*incarnation, member)?;
            let had = self.incarnation(*incarnation).members(self.history, now_ms).remove(&member);
            let keeps = had == Some(at_ms) && !matches!(ends, MemberDeadline::Set(_));
            let changes = had.flatten() != at_ms && set_at != 0;
            if keeps && set_at == write_id.stamp || changes && set_at != write_id.stamp {
                return Err(format!("{ends:?} at {write_id:?} has the deadline set at {set_at}"));
            }
            event.member_deadlines.insert(incarnation.write_id, set_at);
        }
        event.resets = self.own_inserts(&event.incarnations, member);
        self.apply(event);
        Ok(())
    }

    fn remove(&mut self, member: u8) {
        let mut event = self.event(Effect::Other);
        for incarnation in self.incarnations_with(member) {
            event.resets.extend(self.inserts_of(incarnation, member).map(|id| (incarnation, id)));
        }
        self.apply(event);
    }

    fn unset(&mut self) {
        let mut event = self.event(Effect::Other);
        event.resets = self.present_events();
        self.apply(event);
    }

    /// The events that count in the incarnations that have not expired.
    fn present_events(&self) -> BTreeSet<(IncarnationId, EventId)> {
        let present = self.contents.present(self.author.now_ms);
        present
            .flat_map(|incarnation| incarnation.events().map(|id| (incarnation.id, id)))
            .collect()
    }

    fn expire(&mut self, at_ms: Option<u64>) {
        let mut event = self.event(Effect::Other);
        self.set_all_deadlines(&mut event, at_ms);
        self.apply(event);
    }

    fn delete(&mut self) {
        let mut event = self.event(Effect::Other);
        event.resets = self.contents.events();
        self.apply(event);
    }

    /// The deadlines of the incarnations that have not expired.
    fn present_deadlines(&self) -> Vec<(IncarnationId, WriteId)> {
        let present = self.contents.present(self.author.now_ms);
        present.map(|incarnation| (incarnation.id, incarnation.deadline.write_id)).collect()
    }

    fn event(&self, effect: Effect) -> Event {
        let event = Event::new(self.author.origin, self.key_id, effect);
        let mut deadlines = self.history.of(self.key_id).flat_map(|(_, it)| &it.set_deadlines);
        let latest_ms = self.author.now_ms + 2 * Profile::ALL.skew_max_ms;
        let may_have_expired = deadlines.any(|(_, it)| it.at_ms.is_some_and(|at| at <= latest_ms));
        // An incarnation that only such events have reached may be the next one, too.
        let is_loose = may_have_expired
            && self.contents.newest().is_some_and(|newest| {
                let mut events = newest.events().peekable();
                match events.peek() {
                    Some(_) => events.all(|id| self.history.is_loose(id)),
                    None => self.history.of(self.key_id).any(|(_, earlier)| earlier.is_loose),
                }
            });
        Event { is_alone: self.author.is_alone, is_loose, ..event }
    }

    /// Finds the incarnation that a write goes to: the newest one or, if that has expired, the next
    /// one, which begins at its deadline. A new incarnation takes over the deadline of an older one
    /// that is still present. If clients see nothing of the key, the write also removes the
    /// deadlines that are left.
    fn writable(&self, event: &mut Event) -> IncarnationId {
        if self.contents.view(self.history, self.author.now_ms) == View::Nothing {
            event.cleared_deadlines = self.present_deadlines();
        }
        let Some(newest) = self.contents.newest() else {
            event.is_loose = self.author.first.is_loose;
            return IncarnationId {
                write_id: WriteId::NEVER,
                reopened: self.author.first.reopened,
            };
        };
        if !newest.is_past(self.author.now_ms) {
            return newest.id;
        }
        let opened = IncarnationId { write_id: newest.deadline.write_id, reopened: 0 };
        let beside =
            self.contents.present(self.author.now_ms).map(|incarnation| incarnation.deadline);
        let deadline = beside.max_by_key(|deadline| deadline.write_id).unwrap_or_default();
        if deadline.at_ms.is_some() && event.cleared_deadlines.is_empty() {
            event.set_deadlines.push((
                opened,
                DeadlineWrite { at_ms: deadline.at_ms, ..self.deadline_after(opened) },
            ));
        }
        opened
    }

    /// Sets the deadline of all incarnations that have not expired and of those that the event
    /// writes to.
    fn set_all_deadlines(&self, event: &mut Event, at_ms: Option<u64>) {
        let present = self.contents.present(self.author.now_ms).map(|incarnation| incarnation.id);
        let ended: BTreeSet<IncarnationId> =
            present.chain(event.incarnations.iter().copied()).collect();
        for incarnation in ended {
            event
                .set_deadlines
                .push((incarnation, DeadlineWrite { at_ms, ..self.deadline_after(incarnation) }));
        }
    }

    fn incarnations_with(&self, member: u8) -> Vec<IncarnationId> {
        let now_ms = self.author.now_ms;
        let present = self.contents.present(now_ms);
        present
            .filter(|incarnation| incarnation.members(self.history, now_ms).contains_key(&member))
            .map(|incarnation| incarnation.id)
            .collect()
    }

    fn inserts_of(&self, incarnation: IncarnationId, member: u8) -> impl Iterator<Item = EventId> {
        let is_it = move |id: &EventId| matches!(self.history.event(*id).effect, Effect::Insert(_, other, _) if other == member);
        self.incarnation(incarnation).inserts.into_iter().filter(is_it)
    }

    /// Finds this node's earlier additions of the member. Its latest addition replaces all of them,
    /// including those that have expired and that the node no longer stores.
    fn own_inserts(
        &self,
        incarnations: &[IncarnationId],
        member: u8,
    ) -> BTreeSet<(IncarnationId, EventId)> {
        let of = |incarnation: IncarnationId| {
            self.inserts_of(incarnation, member).map(move |id| (incarnation, id))
        };
        let seen = incarnations.iter().flat_map(|incarnation| of(*incarnation));
        let seen = seen.filter(|(incarnation, id)| self.is_own(*incarnation, *id));
        let Replica { node, epoch } = self.author.replica;
        let recorded = self.history.of(self.key_id).filter(|(_, event)| match event.effect {
            Effect::Insert(write_id, of, _) => {
                of == member && write_id.node == node && event.origin.epoch == epoch
            }
            _ => false,
        });
        let recorded = recorded.flat_map(|(id, event)| {
            let to =
                event.incarnations.iter().filter(|incarnation| incarnations.contains(incarnation));
            to.map(move |incarnation| (*incarnation, id))
        });
        seen.chain(recorded).collect()
    }

    /// Whether this node made an addition: in this epoch, or in an earlier one, and then repeated
    /// it after it had rejoined.
    fn is_own(&self, incarnation: IncarnationId, id: EventId) -> bool {
        let event = self.history.event(id);
        let Effect::Insert(write_id, member, _) = event.effect else { return false };
        if write_id.node != self.author.replica.node {
            return false;
        }
        let is_gone = || {
            let after =
                self.incarnation_after(incarnation).and_then(|incarnation| incarnation.set());
            let is_it = |(name, tag, _): (&[u8], Tag, _)| {
                name.first() == Some(&member) && WriteId::from(tag) == write_id
            };
            !after.is_some_and(|set| set.additions().any(is_it))
        };
        event.origin.epoch == self.author.replica.epoch || is_gone()
    }

    fn incarnation(&self, id: IncarnationId) -> IncarnationContents {
        self.contents
            .incarnations
            .iter()
            .find(|incarnation| incarnation.id == id)
            .cloned()
            .unwrap_or_default()
    }

    fn incarnation_after(&self, id: IncarnationId) -> Option<&Incarnation> {
        self.after
            .incarnations()
            .iter()
            .find(|incarnation| WriteId::from(incarnation.id()) == id.write_id)
    }

    fn base_write_id(&self) -> Result<WriteId, String> {
        let newest = self.after.newest().map(|incarnation| counter_of(self.key_id, incarnation));
        let base = newest.as_ref().and_then(|counter| counter.base().get());
        let (tag, _) = base.ok_or("the text that was set is missing")?;
        Ok(tag.into())
    }

    /// This node's addition of a member, and the stamp at which its deadline was set.
    fn own_addition(
        &self,
        incarnation: IncarnationId,
        member: u8,
    ) -> Result<(WriteId, u64), String> {
        let mut added = self
            .incarnation_after(incarnation)
            .and_then(|incarnation| incarnation.set())
            .into_iter()
            .flat_map(|set| set.additions());
        let own = added.find(|(name, tag, _)| {
            tag.replica == self.author.replica && name.first() == Some(&member)
        });
        let (_, tag, expiry) =
            own.ok_or_else(|| format!("member {member} was added and is missing"))?;
        Ok((tag.into(), expiry.set_at.0))
    }

    fn deadline_after(&self, incarnation: IncarnationId) -> DeadlineWrite {
        DeadlineWrite {
            write_id: self
                .incarnation_after(incarnation)
                .map(|incarnation| incarnation.deadline().tag().into())
                .unwrap_or_default(),
            at_ms: None,
        }
    }

    fn created(&self, incarnation: IncarnationId, kind: Kind) -> u64 {
        let created = self.incarnation_after(incarnation).map(|incarnation| match kind {
            Kind::String => counter_of(self.key_id, incarnation).created(),
            kind => {
                let members = incarnation.collections().each().find(|(of, _)| *of == kind);
                members.map(|(_, members)| members.created()).unwrap_or_default()
            }
        });
        created.unwrap_or_default().0
    }

    /// Adds the event to the history and applies it to the expected contents.
    fn apply(&mut self, mut event: Event) {
        let before = event.incarnations.last().map(|id| self.incarnation(*id).deadline);
        let before = before.filter(|_| event.cleared_deadlines.is_empty());
        let set = event.set_deadlines.last().map(|(_, deadline)| *deadline);
        event.under = set.or(before).filter(|deadline| deadline.at_ms.is_some());
        let id = self.history.record(event);
        let event = self.history.event(id).clone();
        for incarnation in &mut self.contents.incarnations {
            let counts = |other: &EventId| !event.resets.contains(&(incarnation.id, *other));
            incarnation.adds.retain(counts);
            incarnation.inserts.retain(counts);
            incarnation.base = incarnation.base.filter(counts);
            if event.cleared_deadlines.iter().any(|(cleared, _)| *cleared == incarnation.id) {
                incarnation.deadline.at_ms = None;
            }
        }
        for incarnation in event
            .incarnations
            .iter()
            .chain(event.set_deadlines.iter().map(|(incarnation, _)| incarnation))
        {
            if !self.contents.incarnations.iter().any(|seen| seen.id == *incarnation) {
                self.contents.incarnations.push(IncarnationContents {
                    id: *incarnation,
                    ..IncarnationContents::default()
                });
                self.contents.incarnations.sort_by_key(|incarnation| incarnation.id);
            }
        }
        for incarnation in &mut self.contents.incarnations {
            if let Some((_, deadline)) =
                event.set_deadlines.iter().find(|(ended, _)| *ended == incarnation.id)
            {
                incarnation.deadline = *deadline;
            }
            if !event.incarnations.contains(&incarnation.id) {
                continue;
            }
            match event.effect {
                Effect::Add(_) => drop(incarnation.adds.insert(id)),
                Effect::Base(..) => incarnation.base = Some(id),
                Effect::Insert(..) => drop(incarnation.inserts.insert(id)),
                Effect::Other | Effect::Typed(_) => {}
            }
        }
    }
}

/// Checks that both states of a key contain the same events. An incarnation without content may be
/// missing in either.
fn agree(expected: &KeyContents, seen: &KeyContents) -> Result<(), String> {
    let ids: BTreeSet<IncarnationId> = expected
        .incarnations
        .iter()
        .chain(&seen.incarnations)
        .map(|incarnation| incarnation.id)
        .collect();
    for id in ids {
        let of = |contents: &KeyContents| {
            let incarnation = contents
                .incarnations
                .iter()
                .find(|incarnation| incarnation.id == id)
                .cloned()
                .unwrap_or_default();
            (incarnation.base, incarnation.adds, incarnation.inserts, incarnation.deadline.at_ms)
        };
        if of(expected) != of(seen) {
            return Err(format!(
                "in incarnation {id:?} {:?} should be {:?}",
                of(seen),
                of(expected)
            ));
        }
    }
    Ok(())
}
