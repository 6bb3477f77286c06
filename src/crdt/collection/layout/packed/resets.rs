//! What removals have left in a packed map, until garbage collection has dropped it.
//!
//! The section lies between the header and the records, and only a tracked map has it.
//!
//! | bytes | contents |
//! |---|---|
//! | 2 | length of the section |
//! | 3 | numbers of all tombstones, of the unsent ones, and of the stamps of the reset vector |
//! | 8 | stamp at which the key last became a collection of this type |
//! | 8 | sum of the digests of the dead dots and reset values within live members |
//! | 16 each | the reset vector |
//! | | the encoded tombstones, beginning with those that the next delta has to include |

use super::{Packed, RESETS};
use crate::ReplicaMap;
use crate::collection::{Structured, Value};
use headcount_base::{Replica, Scratch, Stamp, Tag};
use std::ops::Range;

/// The maximum number of tombstones, and of their bytes. Each new member is compared with all of
/// them.
pub(in crate::collection) const TOMBSTONES_MAX: usize = 128;
const TOMBSTONE_BYTES_MAX: usize = 4 << 10;

const COUNT: usize = 2;
const UNSENT: usize = COUNT + 1;
const WRITERS: usize = UNSENT + 1;
const CREATED: usize = WRITERS + 1;
const DIGEST: usize = CREATED + 8;
const VECTOR: usize = DIGEST + 8;
const TAG_BYTES: usize = 16;

/// The number of tombstones, and of those among them that the next delta has to include.
#[derive(Clone, Copy, Debug, Default)]
pub(in crate::collection) struct TombstoneCounts {
    pub(in crate::collection) all: usize,
    pub(in crate::collection) unsent: usize,
}

impl<V: Value> Packed<V> {
    /// Whether the block has this section.
    #[inline(always)]
    pub(in crate::collection) fn has_resets(&self) -> bool {
        V::IS_MAP && self.flags() & RESETS != 0
    }

    /// The length of the section, which begins at `at`.
    #[inline(always)]
    pub(super) fn resets_len(&self, at: usize) -> usize {
        if self.has_resets() { self.number_at(at, 2) as usize } else { 0 }
    }

    /// The bytes of the section.
    #[inline]
    fn resets(&self) -> &[u8] {
        if self.has_resets() { &self.block[self.resets_at()..self.records_at()] } else { &[] }
    }

    /// The length of the reset vector and the tombstones.
    pub(in crate::collection) fn reset_bytes(&self) -> usize {
        self.resets().len().saturating_sub(VECTOR)
    }

    /// Reads a number at an offset in the section, if there is one.
    #[inline(always)]
    fn reset_field(&self, at: usize, len: usize) -> Option<u64> {
        self.has_resets().then(|| self.number_at(self.resets_at() + at, len))
    }

    /// The stamp at which the key last became a collection of this type.
    #[inline(always)]
    pub(crate) fn created(&self) -> Stamp {
        self.reset_field(CREATED, 8).map_or_else(|| self.base(), Stamp)
    }

    /// Changes the creation stamp, and leaves the base of the records as it is.
    pub(in crate::collection) fn put_created(&mut self, created: Stamp) {
        self.put_reset_field(CREATED, created.0);
    }

    #[inline]
    pub(in crate::collection) fn reset_digest(&self) -> u64 {
        self.reset_field(DIGEST, 8).unwrap_or_default()
    }

    /// Adds to [`Packed::reset_digest`], modulo its range.
    #[inline]
    pub(in crate::collection) fn add_to_reset_digest(&mut self, by: u64) {
        if by != 0 {
            self.put_reset_field(DIGEST, self.reset_digest().wrapping_add(by));
        }
    }

    /// The stamps of the reset vector, in the order of their replicas.
    #[inline]
    pub(in crate::collection) fn reset_tags(&self) -> impl ExactSizeIterator<Item = Tag> {
        let vector = self.resets().get(VECTOR..self.vector_end()).unwrap_or_default();
        vector.as_chunks::<TAG_BYTES>().0.iter().map(|bytes| {
            let bits = u128::from_le_bytes(*bytes);
            let replica = Replica { node: (bits >> 96) as u32, epoch: (bits >> 64) as u32 };
            Tag::new(Stamp(bits as u64), replica)
        })
    }

    #[inline]
    pub(in crate::collection) fn reset_vector(&self) -> ReplicaMap<Stamp> {
        let (mut vector, tags) = (ReplicaMap::default(), self.reset_tags());
        vector.reserve(tags.len());
        tags.for_each(|tag| vector.raise(tag.replica, tag.stamp));
        vector
    }

    /// Replaces the reset vector. Returns `None`, and changes nothing, if it is too long.
    pub(in crate::collection) fn put_reset_vector(
        &mut self,
        vector: &ReplicaMap<Stamp>,
    ) -> Option<()> {
        let (writers, mut bytes) = (u8::try_from(vector.len()).ok()?, Scratch::new());
        for Tag { stamp, replica: Replica { node, epoch } } in vector.tags() {
            let bits = u128::from(node) << 96 | u128::from(epoch) << 64 | u128::from(stamp.0);
            bytes.extend_from_slice(&bits.to_le_bytes());
        }
        let at = self.splice_resets(VECTOR..self.vector_end(), &bytes);
        self.block[at + WRITERS] = writers;
        Some(())
    }

    #[inline]
    pub(in crate::collection) fn tombstone_counts(&self) -> TombstoneCounts {
        let [all, unsent, ..] = self.reset_field(COUNT, 2).unwrap_or_default().to_le_bytes();
        TombstoneCounts { all: all.into(), unsent: unsent.into() }
    }

    /// The encoded tombstones.
    #[inline]
    pub(in crate::collection) fn tombstone_bytes(&self) -> &[u8] {
        self.resets().get(self.vector_end()..).unwrap_or_default()
    }

    /// Whether the block can hold this many further tombstones, which take so many bytes.
    pub(in crate::collection) fn has_room_for_tombstones(
        &self,
        count: usize,
        bytes: usize,
    ) -> bool {
        V::IS_MAP
            && self.is_tracked()
            && self.tombstone_counts().all + count <= TOMBSTONES_MAX
            && self.tombstone_bytes().len() + bytes <= TOMBSTONE_BYTES_MAX
    }

    /// Replaces a range of [`Packed::tombstone_bytes`], after which there are `counts` tombstones.
    pub(in crate::collection) fn splice_tombstones(
        &mut self,
        span: Range<usize>,
        bytes: &[u8],
        counts: TombstoneCounts,
    ) {
        let first = self.vector_end();
        let at = self.splice_resets(first + span.start..first + span.end, bytes);
        [self.block[at + COUNT], self.block[at + UNSENT]] = [counts.all as u8, counts.unsent as u8];
    }

    /// Records that a delta has included all tombstones.
    #[inline]
    pub(in crate::collection) fn mark_tombstones_sent(&mut self) {
        if self.has_resets() {
            let at = self.resets_at();
            self.block[at + UNSENT] = 0;
        }
    }

    /// Removes a section that holds nothing, not even a creation stamp other than the base.
    pub(in crate::collection) fn end_resets(&mut self) {
        debug_assert!(self.resets().len() == VECTOR && self.reset_digest() == 0);
        // The range is longer than the spare bytes of a block, so these are freed, too.
        self.splice(self.resets_at()..self.records_at(), &[]);
        self.lower_flags(RESETS);
    }

    /// The offset of the first tombstone in the section.
    #[inline]
    fn vector_end(&self) -> usize {
        VECTOR + TAG_BYTES * self.reset_field(WRITERS, 1).unwrap_or_default() as usize
    }

    fn put_reset_field(&mut self, field: usize, value: u64) {
        let at = self.begin_resets() + field;
        self.block[at..at + 8].copy_from_slice(&value.to_le_bytes());
    }

    /// Replaces a range of the section, and returns the offset of the section in the block.
    fn splice_resets(&mut self, span: Range<usize>, bytes: &[u8]) -> usize {
        let at = self.begin_resets();
        let len = (self.resets_len(at) + bytes.len() - span.len()) as u16;
        self.splice(at + span.start..at + span.end, bytes);
        self.block[at..at + 2].copy_from_slice(&len.to_le_bytes());
        at
    }

    /// Adds the section unless the block has it, and returns its offset.
    #[inline]
    fn begin_resets(&mut self) -> usize {
        debug_assert!(V::IS_MAP && self.is_tracked());
        let at = self.resets_at();
        if !self.has_resets() {
            let mut blank = [0; VECTOR];
            blank[0] = VECTOR as u8;
            blank[CREATED..DIGEST].copy_from_slice(&self.base().0.to_le_bytes());
            self.splice(at..at, &blank);
            self.raise_flags(RESETS);
        }
        at
    }
}
