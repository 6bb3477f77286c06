//! The tombstones of deleted counters and strings, stored inline or as encoded bytes.

use super::entry::Entry;
use super::extras::CompactId;
use super::form::{Form, FormContext};
use super::smallest_form::Compacted;
use super::state::State;
use headcount_base::{Replica, ShortStamp, SlimBytes, Stamp, Tag, is_planted};
use headcount_crdt::{Counter, Deletion, Kind};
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

impl Entry {
    /// The state, if it is an inline tombstone.
    #[inline]
    pub(crate) fn deletion(&self, me: Replica) -> Option<Deletion> {
        self.with_tombstone(&self.state, me)
    }

    /// The state after a deletion, if that is an inline tombstone.
    pub(crate) fn after_deletion(&self, me: Replica) -> Option<Deletion> {
        self.with_tombstone(self.state.deleted().as_ref().unwrap_or(&self.state), me)
    }

    /// Whether a later SET replaces the state without a trace: it is a plain string, or the
    /// tombstone of one.
    #[inline]
    pub(crate) fn is_replaceable_string(&self) -> bool {
        self.state.only_string().is_some()
            || matches!(&*self.state, State::Deleted(it) if it.string_stamp().is_some())
    }

    #[inline]
    fn with_tombstone(&self, state: &State, me: Replica) -> Option<Deletion> {
        let State::Deleted(Deleted { created, added }) = state else { return None };
        let created = Tag::new(created.stamp(), self.writer(me));
        let (id, deadline, added) = (self.id(), self.deadline(me), u64::from_le_bytes(*added));
        (created.stamp != Stamp::NEVER).then_some(Deletion { id, deadline, created, added })
    }

    /// Replaces the state by an inline tombstone. Returns `None`, and changes nothing, if that
    /// cannot hold the deletion.
    pub(super) fn set_deletion(&mut self, deletion: &Deletion, me: Replica) -> Option<()> {
        let Deletion { id, deadline, created, added } = *deletion;
        let deleted =
            Deleted { created: ShortStamp::new(created.stamp)?, added: added.to_le_bytes() };
        let (state, id) = (State::Deleted(deleted), CompactId::of(id)?);
        self.set_compacted(Compacted::of_one(state, created.replica, id, deadline, me)?);
        Some(())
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
        Deletion::counter(Tag::new(self.created.stamp(), writer), u64::from_le_bytes(self.added))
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::forms::MergeContext;
    use headcount_crdt::wire::{Decoder, Encoder};
    use headcount_crdt::{DeadlineRegister, DecodedState, Key, Plain, PlainCell, Tombstones};

    const NOW_MS: u64 = 1_000;
    const ME: Replica = Replica { node: 1, epoch: 1 };

    /// Strings, counters and their tombstones, by two writers at two times, with several deadlines.
    fn states() -> Vec<Key> {
        let tags = [ME, Replica { node: 2, epoch: 1 }]
            .map(|replica| [500, 600].map(|ms| Tag::new(Stamp::at_ms(ms), replica)));
        let (tags, id, mut states) = (tags.as_flattened(), Tag::NEVER, Vec::new());
        let written = |tag: &Tag| {
            [None, Some(2_000 + tag.stamp.ms())].map(|at_ms| DeadlineRegister::written(*tag, at_ms))
        };
        for deadline in tags.iter().flat_map(written).chain([DeadlineRegister::default()]) {
            for (&created, added) in tags.iter().flat_map(|tag| [0, 1, 2].map(|it| (tag, it))) {
                states.push(Deletion { id, deadline, created, added }.to_key());
                let Tag { stamp: created, replica } = created;
                let base = (added == 0).then_some(&b"string"[..]);
                let counted =
                    (added > 0).then_some(PlainCell { opened: created, added, subtracted: 0 });
                states.push(Plain { id, deadline, replica, created, base, counted }.to_key());
            }
        }
        states
    }

    #[test]
    fn a_merge_in_place_has_the_result_of_a_merge_of_whole_keys() {
        let (states, tombstones, mut deletions) = (states(), Tombstones::KEEP, 0);
        let context =
            MergeContext { me: ME, now_ms: NOW_MS, tombstones, has_peers: true, is_new: false };
        for theirs in &states {
            let mut encoder = Encoder::new(Stamp::NEVER);
            encoder.key(theirs);
            let bytes = encoder.finish();
            let decoded = Decoder::new(&bytes).and_then(|mut it| it.state()).expect("a state");
            assert_eq!(*decoded.to_key(), *theirs);
            for mine in &states {
                let (mut entry, mut expected) = (Entry::empty(b"key"), mine.clone());
                entry.set_key(mine.clone(), ME, NOW_MS);
                if entry.merge_in_place(&decoded, &context).is_some() {
                    expected.merge(theirs, tombstones);
                    deletions += usize::from(matches!(decoded, DecodedState::Deletion(_)));
                }
                assert_eq!(entry.to_key(ME), expected, "{mine:?} with {theirs:?}");
            }
        }
        assert!(deletions > states.len());
    }
}
