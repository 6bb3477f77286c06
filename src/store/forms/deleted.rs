//! The tombstones of deleted counters and strings, stored inline or as encoded bytes.

use super::form::{Form, FormContext, own_of};
use super::state::State;
use headcount_base::{Replica, ShortStamp, SlimBytes, Stamp, Tag, is_planted};
use headcount_crdt::{Counter, Kind, LocalContribution, PlainCell};
use xxhash_rust::xxh3::xxh3_64;

/// The tombstone of a counter that only one replica had incremented.
#[derive(Debug)]
pub(crate) struct DeletedCount {
    created: ShortStamp,
    /// The sum of the increments. As bytes it needs no alignment, which leaves room for an enum's
    /// tag.
    added: [u8; 8],
}

/// The tombstone of a string that was set and never incremented.
#[derive(Debug)]
pub(crate) struct DeletedWrite {
    pub(crate) stamp: Stamp,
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
        match self {
            State::Rising { counter, created } => {
                let added = u64::try_from(counter.value()).ok()?.to_le_bytes();
                Some(State::DeletedCount(DeletedCount { created: *created, added }))
            }
            State::String(string) => {
                Some(State::DeletedWrite(DeletedWrite { stamp: string.stamp() }))
            }
            _ => None,
        }
    }
}

/// The inline tombstone of a fully reset counter or string; `None` if it needs a larger form.
pub(crate) fn compact_deleted(counter: &Counter, writer: Replica) -> Option<State> {
    if counter.has_value() {
        return None;
    }
    let mut cells = counter.cells();
    let (state, is_all) = match (cells.next(), cells.next()) {
        (None, _) => {
            let deleted = DeletedWrite { stamp: counter.created() };
            let is_all = *counter == deleted.counter_of(writer);
            (State::DeletedWrite(deleted), is_all)
        }
        (Some((_, cell)), None) => {
            let created = ShortStamp::new(cell.opened())?;
            let added = u64::try_from(cell.added()).ok()?.to_le_bytes();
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
        let cell = PlainCell { opened: self.created.stamp(), added, subtracted: 0 };
        let mut counter = Counter::counted(writer, cell.to_cell());
        counter.reset();
        counter
    }
}

impl DeletedWrite {
    fn counter_of(&self, writer: Replica) -> Counter {
        let mut counter = Counter::default();
        counter.write(Tag::new(self.stamp, writer), b"");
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

    fn own(&self, context: &FormContext) -> LocalContribution {
        self.to_counter(context).own(context.me)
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

    fn to_counter(&self, context: &FormContext) -> Counter {
        self.counter_of(context.writer)
    }

    fn own(&self, context: &FormContext) -> LocalContribution {
        self.counter_of(context.me).cell(context.me).map(own_of).unwrap_or_default()
    }

    fn tombstones(&self) -> u64 {
        let created = self.created.stamp().0;
        (created.rotate_left(32) ^ u64::from_le_bytes(self.added)).max(1)
    }
}

impl Form for DeletedWrite {
    fn kind(&self, _now_ms: u64) -> Option<Kind> {
        None
    }

    fn to_counter(&self, context: &FormContext) -> Counter {
        self.counter_of(context.writer)
    }

    fn tombstones(&self) -> u64 {
        self.stamp.0.max(1)
    }
}
