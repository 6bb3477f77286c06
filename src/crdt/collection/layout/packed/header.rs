//! The header of a packed collection, which holds its stamps and replicas.
//!
//! | bytes | contents |
//! |---|---|
//! | 2 | number of replicas; the index of the one whose changes go to this node's batch log; and |
//! | | the length of the other stamps: 0 if no changes have to be reported, else 1, 4, 6 or 8 |
//! | 8 | the *base*: the stamp at which the key became a collection of this type |
//! | 0 or 1 | if changes are reported, the position of the only changed member plus 1, or 0 |
//! | 0–8 | stamp up to which the changes of that replica were drained |
//! | 2–10 each | the replicas: a [`ReplicaIndex`], and the stamp up to which all dots are known |
//! | 0 or 6 | with the flag [`DEADLINES`], a time before which no member expires |
//!
//! The short stamps are offsets from the base, so each takes one byte in a collection
//! that was written once. They are widened when a later stamp does not fit.

use super::super::body::PackedHeader;
use super::{DEADLINES, FLAGS, Packed};
use crate::collection::{Structured, Value};
use headcount_base::{Replica, ReplicaIndex, SlimBytes, Stamp, Tag};
use smallvec::SmallVec;
use std::marker::PhantomData;

/// A packed collection has room for this many replicas, so that a set of them fits into a word.
pub(in crate::collection) const REPLICAS_MAX: usize = 63;

const REPLICAS: usize = FLAGS + 1;
const STAMP_BYTES: usize = REPLICAS + 1;
const CREATED: usize = STAMP_BYTES + 1;
/// The offset of the position of the changed member, or of the first replica if no changes are
/// reported.
const CHANGED: usize = CREATED + 8;

/// The index of the local replica lies between the number of replicas and the length of the stamps.
const COUNT_MASK: u8 = 0x3F;
const BY_SHIFT: u32 = 6;
const NO_REPLICA: usize = REPLICAS_MAX;
const LENGTH_SHIFT: u32 = 4;

/// Stamps of this length are absolute, not offsets from the base.
const ABSOLUTE: usize = 8;

const EXPIRY_BYTES: usize = 6;
/// The stored expiry time if no member has a deadline any more.
const NO_EXPIRY: u64 = (1 << (8 * EXPIRY_BYTES)) - 1;

/// Encodes the first two bytes of a header.
#[inline]
fn layout(replicas: usize, by: usize, stamp_bytes: usize) -> [u8; 2] {
    ((replicas | by << BY_SHIFT | stamp_bytes << (8 + LENGTH_SHIFT)) as u16).to_le_bytes()
}

impl<V: Value> Packed<V> {
    /// The offset of the first stamp of variable length. The positions in a sequence shift, so it
    /// stores none.
    const STAMPS: usize = CHANGED + !V::IS_SEQUENCE as usize;

    pub(in crate::collection) fn new(created: Stamp, is_tracked: bool) -> Packed<V> {
        let stamp_bytes = usize::from(is_tracked);
        let mut block =
            SlimBytes::new(vec![0; if is_tracked { Self::STAMPS + 1 } else { CHANGED }].into());
        block[REPLICAS..CREATED].copy_from_slice(&layout(0, NO_REPLICA, stamp_bytes));
        block[CREATED..CHANGED].copy_from_slice(&created.0.to_le_bytes());
        Packed { block, values: PhantomData }
    }

    /// The stamp to which all others are relative. It is the creation stamp, unless the collection
    /// has been deleted and created again in this block.
    #[inline(always)]
    pub(in crate::collection) fn base(&self) -> Stamp {
        let bytes = self.block.get(CREATED..).and_then(|bytes| bytes.first_chunk());
        Stamp(bytes.map_or(0, |bytes| u64::from_le_bytes(*bytes)))
    }

    /// Whether peers or the log have to receive changes.
    #[inline(always)]
    pub(in crate::collection) fn is_tracked(&self) -> bool {
        self.stamp_bytes() > 0
    }

    /// The local replica, whose changes go to this node's batch log, and the stamp up to which they
    /// were drained.
    #[inline]
    pub(in crate::collection) fn drained(&self) -> Tag {
        match self.drained_by() < self.replica_count() {
            true => Tag::new(self.stamp_at(Self::STAMPS), self.replica(self.drained_by())),
            false => Tag::default(),
        }
    }

    /// The index of the replica that [`Packed::drained`] returns.
    #[inline(always)]
    pub(in crate::collection) fn drained_by(&self) -> usize {
        let layout = u16::from_le_bytes([self.byte_at(REPLICAS), self.byte_at(STAMP_BYTES)]);
        usize::from(layout >> BY_SHIFT) & usize::from(COUNT_MASK)
    }

    /// Records up to which stamp the changes of a replica were drained. The collection must be
    /// tracked.
    pub(in crate::collection) fn put_drained(&mut self, by: usize, upto: Stamp) {
        [self.block[REPLICAS], self.block[STAMP_BYTES]] =
            layout(self.replica_count(), by, self.stamp_bytes());
        self.put_stamp(|_| Self::STAMPS, upto);
    }

    /// The position of the only member that has changed since the last delta, if that is known. It
    /// spares a drain the search.
    #[inline(always)]
    pub(in crate::collection) fn only_changed(&self) -> Option<usize> {
        usize::from(self.byte_at(CHANGED))
            .checked_sub(1)
            .filter(|_| self.is_tracked() && !V::IS_SEQUENCE)
    }

    /// Sets what [`Packed::only_changed`] returns.
    #[inline(always)]
    pub(in crate::collection) fn put_only_changed(&mut self, position: Option<usize>) {
        if self.is_tracked() && !V::IS_SEQUENCE {
            self.block[CHANGED] = position.map_or(0, |position| position as u8 + 1);
        }
    }

    /// The replicas, each with the stamp up to which all its dots are known.
    pub(in crate::collection) fn replicas(&self) -> impl Iterator<Item = (Replica, Stamp)> + Clone {
        (0..self.replica_count()).map(|index| (self.replica(index), self.seen(index)))
    }

    #[inline(always)]
    pub(in crate::collection) fn replica(&self, index: usize) -> Replica {
        let known = self.block.get(self.replica_at(index)..).and_then(|bytes| bytes.first_chunk());
        let replica = known.and_then(|bytes| ReplicaIndex::from_bytes(*bytes));
        replica.map(ReplicaIndex::replica).unwrap_or_default()
    }

    #[inline(always)]
    pub(in crate::collection) fn seen(&self, index: usize) -> Stamp {
        match index < self.replica_count() {
            true => self.stamp_at(self.replica_at(index) + 2),
            false => Stamp::NEVER,
        }
    }

    /// Records up to which stamp all dots of a replica are known. The collection must be tracked.
    #[inline]
    pub(in crate::collection) fn put_seen(&mut self, index: usize, seen: Stamp) {
        self.put_stamp(|packed| packed.replica_at(index) + 2, seen);
    }

    /// Returns the index of a replica in the header, and adds the replica if it is new. Returns
    /// `None` if the header is full.
    pub(in crate::collection) fn index_of(&mut self, replica: Replica) -> Option<usize> {
        let known = self.known_index_of(replica);
        if known.is_some() {
            return known;
        }
        let (index, at, stamp_bytes) = (self.replica_count(), self.expiry_at(), self.stamp_bytes());
        let replica = ReplicaIndex::of(replica).filter(|_| index < REPLICAS_MAX)?;
        self.block.splice(at..at, &[0; 2 + ABSOLUTE][..2 + stamp_bytes]);
        self.block[at..at + 2].copy_from_slice(&replica.to_bytes());
        self.block[REPLICAS] += 1;
        Some(index)
    }

    #[inline]
    pub(in crate::collection) fn known_index_of(&self, replica: Replica) -> Option<usize> {
        self.each_replica().position(|known| known == replica)
    }

    #[inline(always)]
    fn each_replica(&self) -> impl Iterator<Item = Replica> {
        let all = self.block.get(self.replica_at(0)..self.expiry_at()).unwrap_or_default();
        all.chunks(2 + self.stamp_bytes()).map(|known| {
            let index = known.first_chunk().and_then(|bytes| ReplicaIndex::from_bytes(*bytes));
            index.map(ReplicaIndex::replica).unwrap_or_default()
        })
    }

    /// Whether the header has the replica or has room for it.
    pub(in crate::collection) fn has_room_for(&self, replica: Replica) -> bool {
        self.replica_count() < REPLICAS_MAX || self.known_index_of(replica).is_some()
    }

    /// A mask with a bit for the index of each replica as which `me` has written.
    pub(in crate::collection) fn indexes_of(&self, me: Replica) -> u64 {
        let written = (0..self.replica_count()).filter(|at| me.has_written_as(self.replica(*at)));
        written.fold(0, |bits, index| bits | 1 << index)
    }

    pub(in crate::collection) fn header(&self) -> PackedHeader {
        let mut replicas = SmallVec::new();
        self.each_replica().for_each(|replica| replicas.push(replica));
        PackedHeader { base: self.base(), replicas, order: None }
    }

    /// The earliest time at which a member may expire. It is too early after a deadline was
    /// extended, until [`Packed::renew_expiry`] is called.
    #[inline(always)]
    pub fn next_expiry_ms(&self) -> Option<u64> {
        let at_ms = self.has_deadlines().then(|| self.number_at(self.expiry_at(), EXPIRY_BYTES));
        at_ms.filter(|at_ms| *at_ms != NO_EXPIRY)
    }

    /// Records the deadline of a member that was written.
    pub(in crate::collection) fn note_deadline(&mut self, deadline_ms: Option<u64>) {
        if deadline_ms.is_some_and(|at_ms| self.next_expiry_ms().is_none_or(|next| at_ms < next)) {
            self.put_expiry(deadline_ms);
        }
    }

    /// Makes [`Packed::next_expiry_ms`] exact, by reading all members.
    pub(in crate::collection) fn renew_expiry(&mut self) {
        let header = self.header();
        let deadlines = self.records().filter_map(|it| it.body().deadline_ms::<V>(&header));
        let first_ms = deadlines.min();
        if first_ms.is_some() || self.has_deadlines() {
            self.put_expiry(first_ms);
        }
    }

    fn put_expiry(&mut self, at_ms: Option<u64>) {
        let at = self.expiry_at();
        if !self.has_deadlines() {
            self.block[FLAGS] |= DEADLINES;
            self.block.splice(at..at, &[0; EXPIRY_BYTES]);
        }
        let bytes = at_ms.map_or(NO_EXPIRY, |at_ms| at_ms.min(NO_EXPIRY - 1)).to_le_bytes();
        self.block[at..at + EXPIRY_BYTES].copy_from_slice(&bytes[..EXPIRY_BYTES]);
    }

    #[inline(always)]
    pub(in crate::collection) fn has_deadlines(&self) -> bool {
        self.byte_at(FLAGS) & DEADLINES != 0
    }

    /// The offset of the first record in the block.
    #[inline(always)]
    pub(in crate::collection) fn records_at(&self) -> usize {
        let at = self.resets_at();
        at + self.resets_len(at)
    }

    /// The offset after the header.
    #[inline(always)]
    pub(super) fn resets_at(&self) -> usize {
        self.expiry_at() + if self.has_deadlines() { EXPIRY_BYTES } else { 0 }
    }

    /// The offset after the last replica.
    #[inline(always)]
    fn expiry_at(&self) -> usize {
        self.replica_at(self.replica_count())
    }

    #[inline(always)]
    fn replica_count(&self) -> usize {
        usize::from(self.byte_at(REPLICAS) & COUNT_MASK)
    }

    #[inline(always)]
    fn stamp_bytes(&self) -> usize {
        (self.byte_at(STAMP_BYTES) >> LENGTH_SHIFT).into()
    }

    /// The offset in the block of the replica with this index.
    #[inline(always)]
    fn replica_at(&self, index: usize) -> usize {
        let stamp_bytes = self.stamp_bytes();
        let first = if stamp_bytes > 0 { Self::STAMPS + stamp_bytes } else { CHANGED };
        first + index * (2 + stamp_bytes)
    }

    /// Reads a number of `len` bytes, at most 8.
    #[inline(always)]
    pub(super) fn number_at(&self, at: usize, len: usize) -> u64 {
        let rest = self.block.get(at..).unwrap_or_default();
        match rest.first_chunk() {
            Some(word) if len > 0 => u64::from_le_bytes(*word) & u64::MAX >> (64 - 8 * len),
            _ => rest.iter().take(len).rfold(0, |number, byte| number << 8 | u64::from(*byte)),
        }
    }

    #[inline(always)]
    fn stamp_at(&self, at: usize) -> Stamp {
        let len = self.stamp_bytes();
        match self.number_at(at, len) {
            0 => Stamp::NEVER,
            absolute if len == ABSOLUTE => Stamp(absolute),
            later => Stamp(self.base().0 + later - 1),
        }
    }

    /// Writes a stamp at the offset that `at` returns. All stamps are widened first if this one
    /// does not fit.
    #[inline(always)]
    fn put_stamp(&mut self, at: impl Fn(&Packed<V>) -> usize, stamp: Stamp) {
        let base = self.base();
        let later = match stamp {
            Stamp::NEVER => Some(0),
            stamp => stamp.0.checked_sub(base.0).and_then(|later| later.checked_add(1)),
        };
        let needed = match later {
            Some(0..0x100) => 1,
            Some(0..0x1_0000_0000) => 4,
            Some(0..0x1_0000_0000_0000) => 6,
            _ => ABSOLUTE,
        };
        if needed > self.stamp_bytes() {
            self.resize_stamps(needed);
        }
        let (at, len) = (at(self), self.stamp_bytes());
        let bytes = match len {
            ABSOLUTE => stamp.0.to_le_bytes(),
            _ => later.unwrap_or_default().to_le_bytes(),
        };
        // A copy of a fixed length needs no call.
        match len {
            4 => self.block[at..at + 4].copy_from_slice(&bytes[..4]),
            6 => self.block[at..at + 6].copy_from_slice(&bytes[..6]),
            _ => self.block[at..at + len].copy_from_slice(&bytes[..len]),
        }
    }

    /// Gives the stamps this length, or the next one that holds them all.
    pub(in crate::collection) fn resize_stamps(&mut self, stamp_bytes: usize) {
        let (drained, end) = (self.stamp_at(Self::STAMPS), self.expiry_at());
        let replicas: SmallVec<([u8; 2], Stamp), 2> = (0..self.replica_count())
            .map(|index| {
                let at = self.replica_at(index);
                ([self.byte_at(at), self.byte_at(at + 1)], self.stamp_at(at + 2))
            })
            .collect();
        let len = stamp_bytes + replicas.len() * (2 + stamp_bytes);
        self.block.splice(Self::STAMPS..end, &[0; (1 + REPLICAS_MAX) * (2 + ABSOLUTE)][..len]);
        [_, self.block[STAMP_BYTES]] = layout(replicas.len(), self.drained_by(), stamp_bytes);
        self.put_stamp(|_| Self::STAMPS, drained);
        for (index, (replica, seen)) in replicas.into_iter().enumerate() {
            let at = self.replica_at(index);
            self.block[at..at + 2].copy_from_slice(&replica);
            self.put_seen(index, seen);
        }
    }
}
