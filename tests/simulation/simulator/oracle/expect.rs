//! Computes the value that a key must have once all nodes have heard of everything. It uses events
//! only, no states and no merges.

use super::super::keys::KeyId;
use super::contents::KeyContents;
use super::history::{Effect, Event, EventId, History, WriteId};
use std::collections::BTreeSet;

/// The fate of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fate {
    Counts,
    /// The event has arrived after all other nodes had collected what was deleted, which therefore
    /// does not hide it.
    Late,
    /// Only nodes that have lost their data had the event.
    Missing,
}

/// Whether a value that was deleted still hides what another node has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Spent {
    Kept,
    /// It was collected on one side of a long absence, so it neither decides the key's type nor
    /// hides an earlier string.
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
    /// The events that others have removed.
    reset: BTreeSet<EventId>,
    spent: Spent,
}

/// What a key without deadlines contains, given the fate of its events.
pub fn expect(history: &History, key_id: KeyId, choice: Choice<'_>) -> KeyContents {
    let Choice { spent, fate, is_present } = choice;
    let mut events: Vec<_> = history.of(key_id).map(|(id, event)| (id, fate(id), event)).collect();
    events.retain(|(_, fate, _)| *fate != Fate::Missing);
    let reset = events.iter().flat_map(|(.., event)| &event.resets).copied().collect();
    let (events, mut contents) = (Events { events, reset, spent }, KeyContents::default());
    for (id, fate, event) in &events.events {
        let is_reset = events.reset.contains(id);
        match &event.effect {
            _ if is_reset => {}
            Effect::Add(_) => _ = contents.adds.insert(*id),
            Effect::Insert(..) => _ = contents.inserts.insert(*id),
            Effect::Base(write_id, _) if events.is_latest_base(*write_id, *fate) => {
                contents.base = Some(*id);
            }
            _ => {}
        }
        let is_collected = spent == Spent::GoneOnOneSide && is_reset;
        let births = event.birth.iter().chain(event.inherited.iter().filter(|_| is_present(*id)));
        for (kind, stamp) in births.filter(|_| !is_collected) {
            let created = contents.created.entry(*kind).or_default();
            *created = (*created).max(*stamp);
        }
    }
    contents
}

impl Events<'_> {
    /// Whether a SET decides the string. Of concurrent SETs the later one does, and none if a DEL
    /// had seen it. A later SET that was deleted and collected does not hide an earlier one that
    /// arrives afterwards.
    fn is_latest_base(&self, write_id: WriteId, fate: Fate) -> bool {
        let is_deleted = |id: &EventId| self.reset.contains(id);
        // A SET that has lost against a deleted one is collected with it.
        let has_lost = |written: WriteId| {
            self.events.iter().any(|(id, _, event)| {
                matches!(event.effect, Effect::Base(by, _) if by > written) && is_deleted(id)
            })
        };
        let hides = |(id, other, event): &(EventId, Fate, &Event)| match event.effect {
            Effect::Base(written, _) if written > write_id => {
                let is_collected = fate == Fate::Late
                    && (is_deleted(id) || *other == Fate::Counts && has_lost(written))
                    || self.spent == Spent::GoneOnOneSide && is_deleted(id);
                !is_collected
            }
            _ => false,
        };
        !self.events.iter().any(hides)
    }
}
