//! Canonical byte encoding of the live part of a state. Equal live states give equal bytes, so
//! digests and fingerprints are hashes of these bytes.
//!
//! The earlier heartbeats of a set's member count as live. A node that lacks one shows the same
//! member, but its SREM would not remove the member on other nodes. Only the heartbeats that had
//! expired by the latest one are left out, because some nodes may have collected them.

use super::{Counter, CounterCell, DeadlineRegister, FloatCell, Kind};
use headcount_base::codec::{put_varint, put_varint_128};
use headcount_base::{Replica, Scratch, Stamp, Tag};
use xxhash_rust::xxh3::{Xxh3Default, xxh3_64, xxh3_64_with_seed};

/// The canonical bytes of a state's live part. Everything that is reset or removed is left out.
pub(super) struct CanonicalForm {
    bytes: Scratch,
}

/// The byte that says which kind of data follows. [`CanonicalForm::collection`] computes the
/// markers of collections.
#[derive(Clone, Copy)]
pub(super) enum Marker {
    Generation = 0,
    Deadline = 1,
    Counter = 2,
    Base = 3,
    Cell = 4,
    Float = 5,
    Bits = 9,
    Registers = 10,
    NoDeadline = 255,
}

impl CanonicalForm {
    pub(crate) fn new() -> CanonicalForm {
        CanonicalForm { bytes: Scratch::new() }
    }

    pub(crate) fn hash(&self, seed: u64) -> u64 {
        xxh3_64_with_seed(&self.bytes, seed)
    }

    /// The fingerprint of a key with this live state; 0 if nothing is live, and never 0 otherwise.
    pub(crate) fn fingerprint(&self, name: &[u8]) -> u64 {
        match self.bytes.is_empty() {
            true => 0,
            false => self.hash(xxh3_64(name)).max(1),
        }
    }

    /// Begins a generation. `created` is the stamp at which its value was created or last set.
    ///
    /// A PERSIST after that stamp is included, because it has to win over deadlines that are still
    /// in flight. An earlier removal of the deadline was replicated together with the value, so it
    /// is left out. Limits have no such stamp and accept no PERSIST: a removed deadline there is
    /// the remnant of a deleted key, which other nodes may have collected.
    pub(crate) fn generation(
        &mut self,
        id: Tag,
        deadline: &DeadlineRegister,
        created: Option<Stamp>,
    ) {
        self.mark(Marker::Generation);
        self.tag(id);
        if let Some(at_ms) = deadline.at_ms() {
            self.mark(Marker::Deadline);
            self.tag(deadline.tag());
            put_varint(&mut self.bytes, at_ms);
        } else if created.is_some_and(|created| deadline.tag().stamp > created) {
            self.mark(Marker::NoDeadline);
            self.tag(deadline.tag());
        }
    }

    pub(crate) fn counter(&mut self, counter: &Counter) {
        self.counter_created(counter.created());
        if let Some((tag, value)) = counter.base().get() {
            self.base(tag, value);
        }
        for (replica, cell) in counter.cells().filter(|(_, cell)| !cell.is_reset()) {
            self.cell(replica, cell);
        }
        for (replica, cell) in counter.floats().filter(|(_, cell)| !cell.is_reset()) {
            self.float(replica, cell);
        }
        let bits = counter.bits().map(|bits| (Marker::Bits, bits.digest()));
        let registers = counter.registers().map(|all| (Marker::Registers, all.digest()));
        for (mark, digest) in bits.into_iter().chain(registers) {
            self.mark(mark);
            self.bytes.extend_from_slice(&digest.to_le_bytes());
        }
    }

    /// Writes the header with which [`CanonicalForm::counter`] begins.
    pub(crate) fn counter_created(&mut self, created: Stamp) {
        self.mark(Marker::Counter);
        self.stamp(created);
    }

    pub(crate) fn base(&mut self, tag: Tag, value: &[u8]) {
        self.mark(Marker::Base);
        self.tag(tag);
        put_varint(&mut self.bytes, value.len() as u64);
        self.bytes.extend_from_slice(&xxh3_64(value).to_le_bytes());
    }

    pub(crate) fn cell(&mut self, replica: Replica, cell: &CounterCell) {
        self.mark(Marker::Cell);
        self.tag(Tag::new(cell.opened(), replica));
        cell.sums().into_iter().for_each(|sum| put_varint_128(&mut self.bytes, sum));
    }

    fn float(&mut self, replica: Replica, cell: &FloatCell) {
        self.mark(Marker::Float);
        self.tag(Tag::new(cell.opened(), replica));
        for (seq, sum) in cell.sums() {
            put_varint(&mut self.bytes, seq);
            self.bytes.extend_from_slice(&xxh3_64(&sum.to_bytes()).to_le_bytes());
        }
    }

    /// Writes a collection: the stamp at which the key became this type, and the sum of its
    /// members' digests.
    pub(crate) fn collection(&mut self, kind: Kind, created: Stamp, digest: u64) {
        // Sets, hashes and sorted sets have the markers 6 to 8, and later types those from 11 on.
        let first = if kind <= Kind::SortedSet { 5 } else { 7 };
        self.bytes.push(first + kind as u8);
        self.stamp(created);
        self.bytes.extend_from_slice(&digest.to_le_bytes());
    }

    fn mark(&mut self, mark: Marker) {
        self.bytes.push(mark as u8);
    }

    fn stamp(&mut self, stamp: Stamp) {
        self.bytes.extend_from_slice(&stamp.0.to_le_bytes());
    }

    fn tag(&mut self, tag: Tag) {
        let Tag { stamp, replica } = tag;
        let replica = u64::from(replica.epoch) << 32 | u64::from(replica.node);
        self.bytes.extend_from_slice([stamp.0, replica].map(u64::to_le_bytes).as_flattened());
    }
}

/// Continues a hash with a tag. The result is not 0.
#[inline]
pub(crate) fn hash_with_tag(hash: u64, Tag { stamp, replica }: Tag) -> u64 {
    let words = [stamp.0, u64::from(replica.node) << 32 | u64::from(replica.epoch)];
    xxh3_64_with_seed(words.map(u64::to_le_bytes).as_flattened(), hash).max(1)
}

/// Adds a tag to a hash, in the same way in every process.
pub(super) fn hash_tag(hasher: &mut Xxh3Default, tag: Tag) {
    hasher.update(&tag.stamp.0.to_le_bytes());
    hasher.update(&tag.replica.node.to_le_bytes());
    hasher.update(&tag.replica.epoch.to_le_bytes());
}
