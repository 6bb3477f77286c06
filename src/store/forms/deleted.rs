//! Deleted counters and texts, whose tombstones stay in the entry itself or are encoded.

use super::form::{Form, Origin, own_of};
use super::state::State;
#[cfg(debug_assertions)]
use headcount_base::planted::{self, Bug};
use headcount_base::{Replica, ShortStamp, SlimBytes, Stamp, Tag};
use headcount_crdt::{Counter, Kind, LocalContribution, PlainSlot};
use xxhash_rust::xxh3::xxh3_64;

/// A counter that one replica had incremented, and that was deleted.
#[derive(Debug)]
pub struct DeletedCount {
    created: ShortStamp,
    /// The sum, as bytes: so the struct needs no alignment, and leaves room for an enum's tag.
    added: [u8; 8],
}

/// A text that was set, never counted on, and deleted.
#[derive(Debug)]
pub struct DeletedText {
    pub stamp: Stamp,
}

/// Any other deleted string, such as a counter of several replicas, encoded as for the log.
#[derive(Debug)]
pub struct DeletedString(SlimBytes);

impl State {
    /// What a deletion turns the commonest forms into.
    pub fn deleted(&self) -> Option<State> {
        #[cfg(debug_assertions)]
        if planted::is(Bug::DelWritesBase) {
            return None;
        }
        match self {
            State::Rising { counter, created } => {
                let added = u64::try_from(counter.value()).ok()?.to_le_bytes();
                Some(State::DeletedCount(DeletedCount { created: *created, added }))
            }
            State::Text(text) => Some(State::DeletedText(DeletedText { stamp: text.stamp() })),
            _ => None,
        }
    }
}

/// The form of a counter or text of which everything is forgotten, if it has one.
pub fn compact_deleted(counter: &Counter, writer: Replica) -> Option<State> {
    if counter.has_value() {
        return None;
    }
    let mut slots = counter.cells();
    let (state, is_all) = match (slots.next(), slots.next()) {
        (None, _) => {
            let deleted = DeletedText { stamp: counter.created() };
            let is_all = *counter == deleted.counter_of(writer);
            (State::DeletedText(deleted), is_all)
        }
        (Some((_, slot)), None) => {
            let created = ShortStamp::new(slot.opened())?;
            let added = u64::try_from(slot.added()).ok()?.to_le_bytes();
            let deleted = DeletedCount { created, added };
            let is_all = *counter == deleted.counter_of(writer);
            (State::DeletedCount(deleted), is_all)
        }
        _ => return None,
    };
    is_all.then_some(state)
}

impl DeletedCount {
    fn counter_of(&self, writer: Replica) -> Counter {
        let added = u64::from_le_bytes(self.added);
        let slot = PlainSlot { opened: self.created.stamp(), added, subtracted: 0 };
        let mut counter = Counter::counted(writer, slot.to_slot());
        counter.reset();
        counter
    }
}

impl DeletedText {
    fn counter_of(&self, writer: Replica) -> Counter {
        let mut counter = Counter::default();
        counter.write(Tag::new(self.stamp, writer), b"");
        counter.reset();
        counter
    }
}

impl DeletedString {
    /// Returns `None` unless everything is forgotten, or if the string has bits or registers.
    pub fn of(counter: &Counter) -> Option<DeletedString> {
        if counter.has_value() || counter.has_overlays() || !counter.has_tombstones() {
            return None;
        }
        let bytes = counter.to_bytes();
        debug_assert_eq!(Counter::from_bytes(&bytes).as_ref(), Ok(counter));
        let fits = bytes.len() <= SlimBytes::MAX_LEN;
        fits.then(|| DeletedString(SlimBytes::new(bytes.as_slice().into())))
    }
}

impl Form for DeletedString {
    fn kind(&self, _now_ms: u64) -> Option<Kind> {
        None
    }

    fn to_counter(&self, _origin: &Origin) -> Counter {
        Counter::from_bytes(&self.0)
            .expect("the bytes are those that `DeletedString::of` has written")
    }

    fn own(&self, origin: &Origin) -> LocalContribution {
        self.to_counter(origin).own(origin.me)
    }

    fn tombstones(&self) -> u64 {
        xxh3_64(&self.0).max(1)
    }

    fn heap_bytes(&self) -> usize {
        self.0.len()
    }
}

impl Form for DeletedCount {
    fn kind(&self, _now_ms: u64) -> Option<Kind> {
        None
    }

    fn to_counter(&self, origin: &Origin) -> Counter {
        self.counter_of(origin.writer)
    }

    fn own(&self, origin: &Origin) -> LocalContribution {
        self.counter_of(origin.me).cell(origin.me).map(own_of).unwrap_or_default()
    }

    fn tombstones(&self) -> u64 {
        let created = self.created.stamp().0;
        (created.rotate_left(32) ^ u64::from_le_bytes(self.added)).max(1)
    }
}

impl Form for DeletedText {
    fn kind(&self, _now_ms: u64) -> Option<Kind> {
        None
    }

    fn to_counter(&self, origin: &Origin) -> Counter {
        self.counter_of(origin.writer)
    }

    fn tombstones(&self) -> u64 {
        self.stamp.0.max(1)
    }
}
