//! The tombstones of deleted counters and strings, stored inline or as encoded bytes.

use super::form::{Form, FormContext};
use super::state::State;
use headcount_base::{Replica, ShortStamp, SlimBytes, Stamp, Tag, is_planted};
use headcount_crdt::{Counter, Kind};
use xxhash_rust::xxh3::xxh3_64;

/// The tombstone of a counter that only one replica had incremented, or of a string that was set
/// and never incremented.
#[derive(Debug)]
pub(crate) struct Deleted {
    created: ShortStamp,
    /// The sum of the increments, which is 0 for a string. As bytes it needs no alignment, which
    /// leaves room for an enum's tag.
    added: [u8; 8],
}

/// The tombstone of any other string, such as a counter of several replicas, encoded as for the
/// log.
#[derive(Debug)]
pub(crate) struct DeletedString(SlimBytes);

impl State {
    /// The tombstone that deleting this state leaves; `None` unless the state has one of the two
    /// commonest forms.
    pub(crate) fn deleted(&self) -> Option<State> {
        if is_planted!(DelWritesBase) {
            return None;
        }
        let positive = |value: i64| u64::try_from(value).ok().filter(|added| *added > 0);
        let (created, added) = match self {
            State::Rising { counter, created } => (*created, positive(counter.value())?),
            State::ExpiringRising { count, .. } => {
                (ShortStamp::new(self.created())?, positive(count.count.value())?)
            }
            State::String(string) => (ShortStamp::new(string.stamp())?, 0),
            State::Brief { created, .. } => (*created, 0),
            _ => return None,
        };
        Some(State::Deleted(Deleted { created, added: added.to_le_bytes() }))
    }
}

impl Deleted {
    pub(crate) const NOTHING: Deleted = Deleted { created: ShortStamp::NEVER, added: [0; 8] };

    /// The tombstone of a fully reset counter or string; `None` if it needs a larger form.
    pub(crate) fn of(counter: &Counter, writer: Replica) -> Option<Deleted> {
        if counter.has_value() || counter.cells().len() > 1 {
            return None;
        }
        let added =
            u64::try_from(counter.cells().next().map_or(0, |(_, cell)| cell.added())).ok()?;
        let deleted =
            Deleted { created: ShortStamp::new(counter.created())?, added: added.to_le_bytes() };
        (*counter == deleted.counter_of(writer)).then_some(deleted)
    }

    /// The stamp of the SET, if a string was deleted.
    pub(crate) fn string_stamp(&self) -> Option<Stamp> {
        (self.added == [0; 8]).then(|| self.created.stamp())
    }

    fn counter_of(&self, writer: Replica) -> Counter {
        let (mut counter, tag) = (Counter::default(), Tag::new(self.created.stamp(), writer));
        match u64::from_le_bytes(self.added) {
            0 => counter.write(tag, b""),
            added => counter.add(tag, added.into()),
        }
        counter.reset();
        counter
    }
}

impl DeletedString {
    /// Encodes a fully reset string. Returns `None` if it has a value or overlay cells, or has no
    /// tombstones.
    pub(crate) fn of(counter: &Counter) -> Option<DeletedString> {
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

    fn to_counter(&self, _context: &FormContext) -> Counter {
        Counter::from_bytes(&self.0)
            .expect("the bytes are those that `DeletedString::of` has written")
    }

    fn tombstones(&self) -> u64 {
        xxh3_64(&self.0).max(1)
    }

    fn heap_bytes(&self) -> usize {
        self.0.len()
    }
}

impl Form for Deleted {
    fn kind(&self, _now_ms: u64) -> Option<Kind> {
        None
    }

    fn to_counter(&self, context: &FormContext) -> Counter {
        self.counter_of(context.writer)
    }

    fn tombstones(&self) -> u64 {
        let created = self.created.stamp().0;
        (created.rotate_left(32) ^ u64::from_le_bytes(self.added)).max(1)
    }
}
