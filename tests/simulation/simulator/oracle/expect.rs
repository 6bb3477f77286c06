//! Computes the value that a key must have once all nodes have heard of everything. It uses events
//! only, no states and no merges.

use super::super::keys::KeyId;
use super::contents::{IncarnationContents, KeyContents};
use super::history::{DeadlineWrite, Effect, Event, EventId, History, IncarnationId, WriteId};
use std::collections::{BTreeMap, BTreeSet};

/// The fate of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fate {
    Counts,
    /// The event was written or repeated after all other nodes had collected the data that had
    /// expired or was deleted. So those deadlines and deletions do not apply to it.
    Recreated,
    /// The event was written, expired and was collected before its node had met any other node. So
    /// its deadline ends nothing else.
    Apart,
    /// Only nodes that have lost their data had the event.
    Missing,
}

/// Whether the nodes that know of it have collected what had expired or was deleted. Then it hides
/// nothing that another node still has and tells them again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Spent {
    Kept,
    Gone,
    /// The same on one side of a long absence, so a deleted value neither decides the key's type
    /// nor hides an earlier string.
    GoneOnOneSide,
}

/// One choice of what is legitimately unknown about the events of a key.
#[derive(Clone, Copy)]
pub struct Choice<'c> {
    pub spent: Spent,
    pub fate: &'c dyn Fn(EventId) -> Fate,
    /// Whether the key contains a write in the end. That decides where a limit allows both.
    pub is_present: &'c dyn Fn(EventId) -> bool,
}

impl Choice<'_> {
    /// Every event counts, and nothing was collected.
    pub const PLAIN: Choice<'static> =
        Choice { spent: Spent::Kept, fate: &|_| Fate::Counts, is_present: &|_| false };
}

struct Events<'h> {
    events: Vec<(EventId, Fate, &'h Event)>,
    /// The incarnations that have writes which did not arrive late. Only these can have expired
    /// before a late write.
    begun: BTreeSet<WriteId>,
    spent: Spent,
    now_ms: u64,
}

/// What a key contains at `now_ms` (Unix time), given the fate of its events.
pub fn expect(history: &History, key_id: KeyId, now_ms: u64, choice: Choice<'_>) -> KeyContents {
    let Choice { spent, fate, is_present } = choice;
    let mut events: Vec<_> = history.of(key_id).map(|(id, event)| (id, fate(id), event)).collect();
    let timely = events.iter().filter(|(_, fate, _)| *fate != Fate::Recreated);
    let begun = timely.flat_map(|(.., event)| &event.incarnations).map(|it| it.write_id).collect();
    events.retain(|(_, fate, _)| *fate != Fate::Missing);
    let events = Events { events, begun, spent, now_ms };
    let reset = events.reset();
    let mut incarnations = BTreeMap::<IncarnationId, IncarnationContents>::new();
    for (id, fate, event) in &events.events {
        for incarnation in &event.incarnations {
            let seen = incarnations.entry(events.incarnation(*incarnation, *fate)).or_default();
            let counts = !reset.contains(&(incarnation.write_id, *id))
                || *fate == Fate::Apart && events.is_reset_only_as_expired(*incarnation, *id);
            match &event.effect {
                Effect::Add(_) if counts => drop(seen.adds.insert(*id)),
                Effect::Insert(..) if counts => drop(seen.inserts.insert(*id)),
                Effect::Base(write_id, _)
                    if counts && events.is_latest_base(*incarnation, *write_id, *fate) =>
                {
                    seen.base = Some(*id);
                }
                _ => {}
            }
        }
        let is_collected = spent != Spent::Kept && events.has_expired_unheard(event)
            || spent == Spent::GoneOnOneSide && reset.iter().any(|(_, it)| it == id);
        let inherited = event.inherited.iter().filter(|_| is_present(*id));
        let births = event.births.iter().chain(inherited);
        for (incarnation, kind, stamp) in births.filter(|_| !is_collected) {
            let incarnation =
                incarnations.entry(events.incarnation(*incarnation, *fate)).or_default();
            let created = incarnation.created.entry(*kind).or_default();
            *created = (*created).max(*stamp);
        }
        for (incarnation, _) in &event.set_deadlines {
            incarnations.entry(events.incarnation(*incarnation, *fate)).or_default();
        }
    }
    for (id, incarnation) in &mut incarnations {
        incarnation.id = *id;
        incarnation.deadline = events.deadline(*id);
        events.drop_collected_members(history, incarnation, is_present);
    }
    KeyContents { incarnations: incarnations.into_values().collect() }
}

impl Events<'_> {
    fn reset(&self) -> BTreeSet<(WriteId, EventId)> {
        let resets = self.events.iter().flat_map(|(_, _, event)| &event.resets);
        resets.map(|(incarnation, id)| (incarnation.write_id, *id)).collect()
    }

    /// Whether all that removed an event had found its incarnation expired, and begun the next one.
    /// Their nodes never showed the event, and do not send the tombstones of a causally stable
    /// incarnation.
    fn is_reset_only_as_expired(&self, incarnation: IncarnationId, id: EventId) -> bool {
        let next = self.deadline_of(incarnation, |fate| fate == Fate::Counts).write_id;
        let events = self.events.iter().map(|(_, _, event)| event);
        let mut removals = events.filter(|it| it.resets.iter().any(|(_, other)| *other == id));
        next != incarnation.write_id
            && removals.all(|it| it.incarnations.iter().any(|begun| begun.write_id == next))
    }

    /// The incarnation that an event about `incarnation` belongs to: the next one if `incarnation`
    /// was collected before the event arrived.
    fn incarnation(&self, incarnation: IncarnationId, fate: Fate) -> IncarnationId {
        if fate == Fate::Apart {
            return IncarnationId { reopened: u32::MAX, ..incarnation };
        }
        let has_ended = || {
            let deadline = self.deadline_of(incarnation, |fate| fate == Fate::Counts);
            deadline.at_ms.is_some_and(|at_ms| at_ms <= self.now_ms)
        };
        match fate == Fate::Recreated && self.begun.contains(&incarnation.write_id) && has_ended() {
            true => IncarnationId { reopened: incarnation.reopened + 1, ..incarnation },
            false => incarnation,
        }
    }

    /// Whether a SET decides the string. Of concurrent SETs the later one does, and none if a DEL
    /// had seen it. A later SET that was deleted and collected does not hide an earlier one that
    /// arrives afterwards.
    fn is_latest_base(&self, incarnation: IncarnationId, write_id: WriteId, fate: Fate) -> bool {
        let about = self.incarnation(incarnation, fate);
        let reset = self.reset();
        let is_deleted = |id: &EventId| reset.contains(&(incarnation.write_id, *id));
        // A SET that has lost against a deleted one is collected with it.
        let has_lost = |written: WriteId| {
            self.events.iter().any(|(id, _, event)| {
                matches!(event.effect, Effect::Base(by, _) if by > written) && is_deleted(id)
            })
        };
        let later = |(id, other, event): &(EventId, Fate, &Event)| match event.effect {
            Effect::Base(written, _) if written > write_id => {
                let mut incarnations = event
                    .incarnations
                    .iter()
                    .map(|incarnation| self.incarnation(*incarnation, *other));
                let is_collected = fate == Fate::Recreated
                    && (is_deleted(id) || *other == Fate::Counts && has_lost(written))
                    || self.spent == Spent::GoneOnOneSide && is_deleted(id);
                incarnations.any(|incarnation| incarnation == about) && !is_collected
            }
            _ => false,
        };
        !self.events.iter().any(later)
    }

    /// Removes expired members that were collected: they do not hide an addition that arrives
    /// later.
    fn drop_collected_members(
        &self,
        history: &History,
        incarnation: &mut IncarnationContents,
        is_present: &dyn Fn(EventId) -> bool,
    ) {
        let is_recreated = |id: &EventId| {
            self.events.iter().any(|(other, fate, _)| other == id && *fate == Fate::Recreated)
        };
        let member_of = |id: &EventId| match history.event(*id).effect {
            Effect::Insert(_, member, _) => Some(member),
            _ => None,
        };
        let (late, mut known) =
            { &incarnation.inserts }.iter().copied().partition::<BTreeSet<_>, _>(is_recreated);
        let told: BTreeSet<_> =
            late.iter().filter(|id| is_present(**id)).filter_map(member_of).collect();
        let living = IncarnationContents {
            id: incarnation.id,
            inserts: known.clone(),
            ..IncarnationContents::default()
        };
        let living = living.members(history, self.now_ms);
        known.retain(|id| {
            let member = member_of(id);
            !member.is_some_and(|member| told.contains(&member) && !living.contains_key(&member))
        });
        incarnation.inserts = late.into_iter().chain(known).collect();
    }

    /// Whether the event added a member that has expired, and a node brings back what it had
    /// without having heard of it. The other nodes may have collected that member, and with it the
    /// set's creation stamp, by which the set hides a value of another type.
    fn has_expired_unheard(&self, event: &Event) -> bool {
        let has_expired = match event.effect {
            Effect::Insert(_, _, expires_at_ms) => {
                expires_at_ms.is_some_and(|at_ms| at_ms <= self.now_ms)
            }
            _ => false,
        };
        has_expired && self.events.iter().any(|(_, fate, _)| *fate == Fate::Recreated)
    }

    fn deadline(&self, incarnation: IncarnationId) -> DeadlineWrite {
        self.deadline_of(incarnation, |_| true)
    }

    /// The deadline of an incarnation, from the events with a matching fate. Of concurrent EXPIRE
    /// and PERSIST the later one decides, and there is no deadline if a write that created the key
    /// again had seen it.
    fn deadline_of(&self, incarnation: IncarnationId, of: impl Fn(Fate) -> bool) -> DeadlineWrite {
        let takes_recreated = of(Fate::Recreated);
        let of = |fate: Fate, id: IncarnationId| {
            let is_it = fate == Fate::Counts && id == incarnation;
            of(fate) && (is_it || fate != Fate::Counts && self.incarnation(id, fate) == incarnation)
        };
        let mut latest = DeadlineWrite::default();
        for (_, fate, event) in &self.events {
            let deadlines = event
                .set_deadlines
                .iter()
                .filter(|(id, _)| of(*fate, *id))
                .map(|(_, deadline)| *deadline);
            latest = deadlines
                .chain([latest])
                .max_by_key(|deadline| deadline.write_id)
                .unwrap_or_default();
        }
        let is_cleared = |(_, fate, event): &(EventId, Fate, &Event)| {
            event
                .cleared_deadlines
                .iter()
                .any(|(id, write_id)| *write_id == latest.write_id && of(*fate, *id))
        };
        if self.events.iter().any(is_cleared) {
            latest.at_ms = None;
            // A deadline that was deleted and collected does not count against one that arrives
            // later.
            let recreated = takes_recreated.then(|| self.recreated_deadline(incarnation)).flatten();
            return recreated.unwrap_or(latest);
        }
        latest
    }

    /// The latest deadline of an incarnation that arrived after deleted ones had been collected.
    fn recreated_deadline(&self, incarnation: IncarnationId) -> Option<DeadlineWrite> {
        let recreated = self.events.iter().filter(|(_, fate, _)| *fate == Fate::Recreated);
        let deadlines = recreated.flat_map(|(_, fate, event)| {
            let about = event
                .set_deadlines
                .iter()
                .filter(|(id, _)| self.incarnation(*id, *fate) == incarnation);
            about.map(|(_, deadline)| *deadline)
        });
        deadlines.max_by_key(|deadline| deadline.write_id)
    }
}
