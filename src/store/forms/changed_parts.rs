//! The parts of a long string that have changed since the last drain. A patch has only these.

use headcount_base::Stamp;
use smallvec::SmallVec;
use std::ops::Range;

/// Ranges that are at most this far apart become one part. A patch has to save at least this much
/// for each of its parts, compared with the whole string.
const PART_BYTES: usize = 32;
/// From this number of recorded ranges on, neighbouring ones are joined before the list grows.
const JOINED_MIN: usize = 64;

#[derive(Debug)]
pub(crate) struct ChangedParts {
    /// Stamp of the string at the last drain.
    pub(crate) from: Stamp,
    /// Stamp of the key's deadline at that drain.
    pub(super) deadline_stamp: Stamp,
    /// The changed ranges, which may overlap.
    parts: SmallVec<Range<usize>, 1>,
}

impl ChangedParts {
    pub(crate) fn new(from: Stamp, deadline_stamp: Stamp) -> ChangedParts {
        ChangedParts { from, deadline_stamp, parts: SmallVec::new() }
    }

    /// Records that a write has changed a range.
    pub(crate) fn note(&mut self, part: Range<usize>) {
        if self.parts.len() >= JOINED_MIN && self.parts.len() == self.parts.capacity() {
            self.join();
            // Doubling the capacity keeps the amortised cost of joining low, however many ranges
            // remain.
            self.parts.reserve(self.parts.len());
        }
        match self.parts.last_mut() {
            Some(last) if is_near(last, &part) => *last = union(last, &part),
            _ => self.parts.push(part),
        }
    }

    /// Bytes of heap, including this struct.
    pub(crate) fn heap_bytes(&self) -> usize {
        let spilled = if self.parts.spilled() { self.parts.capacity() } else { 0 };
        size_of::<ChangedParts>() + spilled * size_of::<Range<usize>>()
    }

    /// Orders the ranges, and joins those that are close to each other.
    fn join(&mut self) {
        self.parts.sort_unstable_by_key(|part| part.start);
        self.parts.dedup_by(|part, before| {
            let is_near = is_near(before, part);
            if is_near {
                *before = union(before, part);
            }
            is_near
        });
    }

    /// The changed parts of `string` with their offsets; `None` if the whole string takes hardly
    /// more space.
    pub(crate) fn into_parts(mut self, string: &[u8]) -> Option<SmallVec<(usize, &[u8]), 1>> {
        self.join();
        let bytes: usize = self.parts.iter().map(|part| part.len() + PART_BYTES).sum();
        if bytes + PART_BYTES > string.len() {
            return None;
        }
        self.parts.into_iter().map(|part| Some((part.start, string.get(part)?))).collect()
    }
}

fn is_near(one: &Range<usize>, other: &Range<usize>) -> bool {
    one.start <= other.end + PART_BYTES && other.start <= one.end + PART_BYTES
}

fn union(one: &Range<usize>, other: &Range<usize>) -> Range<usize> {
    one.start.min(other.start)..one.end.max(other.end)
}
