//! The parts of a long string that have changed since the last drain: a log records only these.

use headcount_base::{Replica, Stamp};
use headcount_crdt::StringPatch;
use smallvec::SmallVec;
use std::ops::Range;

/// Approximate overhead of a patch in the log. Ranges that are at most this far apart become one
/// patch, and patches are logged only if they save at least this much over the whole string.
const PATCH_BYTES: usize = 32;
/// From this number of recorded ranges on, neighbouring ones are joined before the list grows.
const JOINED_MIN: usize = 64;

#[derive(Debug)]
pub(crate) struct ChangedParts {
    /// Stamp of the string at the last drain.
    from: Stamp,
    /// Stamp of the key's deadline at that drain.
    deadline_stamp: Stamp,
    /// The changed ranges, each with the stamp of its last change, ordered by stamp. They may
    /// overlap.
    ///
    /// The log gets a patch for each range, in this order. A snapshot that has some of these
    /// changes lacks exactly the ranges with later stamps. So no two ranges may have the same
    /// stamp.
    parts: SmallVec<(Range<usize>, Stamp), 1>,
}

impl ChangedParts {
    pub(crate) fn new(from: Stamp, deadline_stamp: Stamp) -> ChangedParts {
        ChangedParts { from, deadline_stamp, parts: SmallVec::new() }
    }

    /// Records that the write with this stamp has changed a range. Each write changes only one.
    pub(crate) fn note(&mut self, part: Range<usize>, stamp: Stamp) {
        if self.parts.len() >= JOINED_MIN && self.parts.len() == self.parts.capacity() {
            self.join();
            // Doubling the capacity keeps the amortised cost of joining low, however many ranges
            // remain.
            self.parts.reserve(self.parts.len());
        }
        match self.parts.last_mut() {
            Some((last, changed)) if is_near(last, &part) => {
                (*last, *changed) = (union(last, &part), stamp);
            }
            _ => self.parts.push((part, stamp)),
        }
    }

    /// Bytes of heap, including this struct.
    pub(crate) fn heap_bytes(&self) -> usize {
        let spilled = if self.parts.spilled() { self.parts.capacity() } else { 0 };
        size_of::<ChangedParts>() + spilled * size_of::<(Range<usize>, Stamp)>()
    }

    /// Joins ranges that are close to each other.
    fn join(&mut self) {
        self.parts.sort_unstable_by_key(|(part, _)| part.start);
        self.parts.dedup_by(|(part, stamp), (before, changed)| {
            let is_near = is_near(before, part);
            if is_near {
                (*before, *changed) = (union(before, part), *changed.max(stamp));
            }
            is_near
        });
        self.parts.sort_unstable_by_key(|(_, stamp)| *stamp);
    }

    /// The patches for the log; `None` if the deadline has changed, too, or if logging the whole
    /// `string` takes hardly more space. `deadline_stamp` is the stamp of the key's deadline.
    pub(crate) fn into_patches(
        mut self,
        string: &[u8],
        me: Replica,
        deadline_stamp: Stamp,
    ) -> Option<Vec<StringPatch<'_>>> {
        self.join();
        let bytes: usize = self.parts.iter().map(|(part, _)| part.len() + PATCH_BYTES).sum();
        if self.deadline_stamp != deadline_stamp || bytes + PATCH_BYTES > string.len() {
            return None;
        }
        let patch_of = |(part, stamp): (Range<usize>, Stamp)| {
            let (offset, bytes) = (part.start, string.get(part)?);
            Some(StringPatch { replica: me, from: self.from, stamp, offset, bytes })
        };
        self.parts.into_iter().map(patch_of).collect()
    }
}

fn is_near(one: &Range<usize>, other: &Range<usize>) -> bool {
    one.start <= other.end + PATCH_BYTES && other.start <= one.end + PATCH_BYTES
}

fn union(one: &Range<usize>, other: &Range<usize>) -> Range<usize> {
    one.start.min(other.start)..one.end.max(other.end)
}
