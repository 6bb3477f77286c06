//! Binary encoding of keys, for peers and for the disk.
//!
//! A batch is a sequence of keys, and of whatever else its writer puts between them. A replica is
//! written in full the first time, and as a number after that. Stamps are relative to the batch's
//! own time, so that a recent one takes two or three bytes.

use super::ReplicaMap;
use headcount_base::codec::{Malformed, Reader, put_bytes, put_signed, put_varint};
use headcount_base::{Replica, ReplicaIndex, Stamp, Tag};
use smallvec::SmallVec;
use std::collections::BTreeMap;

/// The highest time of a stamp, which has 48 bits of milliseconds.
const MS_MAX: u64 = Stamp(u64::MAX).ms();

/// The number of replicas that an encoder searches linearly.
const FIRST_MAX: usize = 8;

/// Writes a batch.
#[derive(Debug)]
pub struct Encoder {
    out: Vec<u8>,
    base_ms: u64,
    /// The first replicas, in the order of their numbers. Most batches have no others.
    first: SmallVec<Replica, FIRST_MAX>,
    /// The further replicas and their numbers.
    others: BTreeMap<Replica, u64>,
    is_in_memory: bool,
}

/// A position in the output of an [`Encoder`].
#[derive(Debug)]
pub struct Checkpoint {
    bytes: usize,
    replicas: u64,
}

impl Encoder {
    /// Begins a batch. `base` should be close to the stamps of most writes in it.
    pub fn new(base: Stamp) -> Encoder {
        Encoder::reusing(base, Vec::new())
    }

    /// Begins a batch like [`Encoder::new`], but clears and reuses the buffer `out`.
    pub fn reusing(base: Stamp, mut out: Vec<u8>) -> Encoder {
        out.clear();
        put_varint(&mut out, base.ms());
        Encoder {
            out,
            base_ms: base.ms(),
            first: SmallVec::new(),
            others: BTreeMap::new(),
            is_in_memory: false,
        }
    }

    /// Begins a short record that never leaves this process. It omits `base_ms`, and names each
    /// replica by its [`ReplicaIndex`]. The record is appended to `out`.
    pub(crate) fn in_memory(base_ms: u64, out: Vec<u8>) -> Encoder {
        Encoder {
            out,
            base_ms,
            first: SmallVec::new(),
            others: BTreeMap::new(),
            is_in_memory: true,
        }
    }

    /// The number of bytes written so far.
    #[inline]
    pub fn len(&self) -> usize {
        self.out.len()
    }

    pub fn is_empty(&self) -> bool {
        self.out.is_empty()
    }

    /// The bytes written so far.
    #[inline]
    pub fn as_bytes(&self) -> &[u8] {
        &self.out
    }

    /// The memory that is allocated for the output.
    #[inline]
    pub fn capacity_bytes(&self) -> usize {
        self.out.capacity()
    }

    pub fn finish(self) -> Vec<u8> {
        self.out
    }

    /// The current position, to which [`Encoder::roll_back`] can return.
    #[inline]
    pub fn checkpoint(&self) -> Checkpoint {
        Checkpoint { bytes: self.out.len(), replicas: self.replicas() }
    }

    fn replicas(&self) -> u64 {
        (self.first.len() + self.others.len()) as u64
    }

    /// Removes what was written after `checkpoint`.
    pub fn roll_back(&mut self, checkpoint: &Checkpoint) {
        self.out.truncate(checkpoint.bytes);
        self.first.truncate(checkpoint.replicas as usize);
        self.others.retain(|_, number| *number < checkpoint.replicas);
    }

    #[inline]
    pub(crate) fn byte(&mut self, byte: u8) {
        self.out.push(byte);
    }

    #[inline]
    pub fn varint(&mut self, value: u64) {
        put_varint(&mut self.out, value);
    }

    #[inline]
    pub fn bytes(&mut self, bytes: &[u8]) {
        put_bytes(&mut self.out, bytes);
    }

    /// Writes a replica, with flags in the low `bits` of its number.
    #[inline]
    pub(super) fn replica_and(&mut self, replica: Replica, flags: u8, bits: u32) {
        match self.first.iter().position(|known| *known == replica) {
            Some(number) => self.varint((number as u64) << bits | u64::from(flags)),
            None if self.is_in_memory => self.indexed_replica(replica, flags, bits),
            None => self.other_replica(replica, flags, bits),
        }
    }

    /// Writes a replica that is not among the first ones, in full if it is new.
    #[inline(never)]
    fn other_replica(&mut self, replica: Replica, flags: u8, bits: u32) {
        let next = self.replicas();
        let number = if self.first.len() < FIRST_MAX {
            self.first.push(replica);
            next
        } else {
            *self.others.entry(replica).or_insert(next)
        };
        self.varint(number << bits | u64::from(flags));
        if number == next {
            self.out.extend(replica.node.to_le_bytes());
            self.out.extend(replica.epoch.to_le_bytes());
        }
    }

    /// Writes the index of a replica. One that has none follows a 0.
    #[inline(never)]
    fn indexed_replica(&mut self, replica: Replica, flags: u8, bits: u32) {
        let index = ReplicaIndex::of(replica);
        self.out.extend((bits > 0).then_some(flags));
        self.out.extend_from_slice(&index.map_or([0; 2], ReplicaIndex::to_bytes));
        if index.is_none() {
            self.varint(u64::from(replica.node) << 32 | u64::from(replica.epoch));
        }
    }

    #[inline]
    pub fn replica(&mut self, replica: Replica) {
        self.replica_and(replica, 0, 0);
    }

    /// Writes a stamp: 0 for `Stamp::NEVER`, and otherwise the signed difference in milliseconds
    /// from the batch's time, and the stamp's logical count.
    #[inline]
    pub(crate) fn stamp(&mut self, stamp: Stamp) {
        if stamp == Stamp::NEVER {
            return self.byte(0);
        }
        let from_base = stamp.ms() as i64 - self.base_ms as i64;
        self.varint(((from_base << 1) ^ (from_base >> 63)) as u64 + 1);
        self.varint(stamp.count());
    }

    pub(super) fn tag(&mut self, tag: Tag) {
        self.replica(tag.replica);
        self.stamp(tag.stamp);
    }

    /// Writes a time (Unix ms) that was set at `stamp`, relative to that stamp.
    pub(super) fn time(&mut self, at_ms: u64, stamp: Stamp) {
        put_signed(&mut self.out, at_ms.wrapping_sub(stamp.ms()) as i64);
    }

    pub(super) fn stamps(&mut self, stamps: &ReplicaMap<Stamp>) {
        self.varint(stamps.len() as u64);
        for (replica, stamp) in stamps.iter() {
            self.replica(replica);
            self.stamp(*stamp);
        }
    }

    pub(super) fn out(&mut self) -> &mut Vec<u8> {
        &mut self.out
    }
}

/// Reads a batch. Allocates at most a small multiple of the input's length, whatever lengths the
/// input claims.
#[derive(Clone, Debug)]
pub struct Decoder<'a> {
    reader: Reader<'a>,
    base_ms: u64,
    replicas: Vec<Replica>,
    is_in_memory: bool,
}

impl<'a> Decoder<'a> {
    /// Begins to read a batch.
    pub fn new(batch: &'a [u8]) -> Result<Decoder<'a>, Malformed> {
        let mut reader = Reader::new(batch);
        let base_ms = reader.varint()?;
        if base_ms > MS_MAX {
            return Err(Malformed("a stamp out of range"));
        }
        Ok(Decoder { reader, base_ms, replicas: Vec::new(), is_in_memory: false })
    }

    /// Begins to read what [`Encoder::in_memory`] has written.
    pub(crate) fn in_memory(base_ms: u64, record: &'a [u8]) -> Decoder<'a> {
        Decoder { reader: Reader::new(record), base_ms, replicas: Vec::new(), is_in_memory: true }
    }

    /// The batch's time (Unix ms), close to when most of it was written.
    pub fn base_ms(&self) -> u64 {
        self.base_ms
    }

    /// Whether everything was read.
    pub fn is_empty(&self) -> bool {
        self.reader.is_empty()
    }

    /// The length of what has not been read yet.
    pub fn bytes_left(&self) -> usize {
        self.reader.rest().len()
    }

    /// The current position, to which `roll_back` can return: the remaining input, and the number
    /// of replicas so far.
    pub(super) fn checkpoint(&self) -> (Reader<'a>, usize) {
        (self.reader.clone(), self.replicas.len())
    }

    pub(super) fn roll_back(&mut self, (reader, replicas): (Reader<'a>, usize)) {
        self.reader = reader;
        self.replicas.truncate(replicas);
    }

    #[inline]
    pub(crate) fn byte(&mut self) -> Result<u8, Malformed> {
        self.reader.byte()
    }

    /// Reads a varint.
    #[inline]
    pub fn varint(&mut self) -> Result<u64, Malformed> {
        self.reader.varint()
    }

    /// Reads bytes that follow their length.
    #[inline]
    pub fn bytes(&mut self) -> Result<&'a [u8], Malformed> {
        self.reader.bytes()
    }

    /// Reads a replica, and the flags in the low `bits` of its number, at most 8.
    #[inline]
    pub(super) fn replica_and(&mut self, bits: u32) -> Result<(Replica, u8), Malformed> {
        if self.is_in_memory {
            return self.indexed_replica(bits);
        }
        let word = self.varint()?;
        let flags = (word & ((1 << bits) - 1)) as u8;
        let number = usize::try_from(word >> bits).unwrap_or(usize::MAX);
        if number == self.replicas.len() {
            let node = u32::from_le_bytes(self.reader.array()?);
            let epoch = u32::from_le_bytes(self.reader.array()?);
            self.replicas.push(Replica { node, epoch });
        }
        let replica = self.replicas.get(number).ok_or(Malformed("an unknown replica"))?;
        Ok((*replica, flags))
    }

    #[inline(never)]
    fn indexed_replica(&mut self, bits: u32) -> Result<(Replica, u8), Malformed> {
        let flags = if bits > 0 { self.byte()? } else { 0 };
        if let Some(index) = ReplicaIndex::from_bytes(self.reader.array()?) {
            return Ok((index.replica(), flags));
        }
        let whole = self.varint()?;
        Ok((Replica { node: (whole >> 32) as u32, epoch: whole as u32 }, flags))
    }

    /// Reads a replica.
    ///
    /// # Errors
    /// The input is cut short, or refers to a replica that it has not written out.
    pub fn replica(&mut self) -> Result<Replica, Malformed> {
        Ok(self.replica_and(0)?.0)
    }

    /// Reads a stamp. Fails if the input is cut short or the stamp is out of range.
    #[inline(always)]
    pub(crate) fn stamp(&mut self) -> Result<Stamp, Malformed> {
        let Some(zigzag) = self.varint()?.checked_sub(1) else { return Ok(Stamp::NEVER) };
        let from_base = (zigzag >> 1) as i64 ^ -((zigzag & 1) as i64);
        let count = self.varint()?;
        let ms = self.base_ms.checked_add_signed(from_base);
        ms.and_then(|ms| Stamp::new(ms, count)).ok_or(Malformed("a stamp out of range"))
    }

    pub(super) fn tag(&mut self) -> Result<Tag, Malformed> {
        let replica = self.replica()?;
        Ok(Tag::new(self.stamp()?, replica))
    }

    pub(super) fn time(&mut self, stamp: Stamp) -> Result<u64, Malformed> {
        Ok(stamp.ms().wrapping_add(self.reader.signed()? as u64))
    }

    pub(super) fn stamps(&mut self) -> Result<ReplicaMap<Stamp>, Malformed> {
        let mut stamps = ReplicaMap::default();
        for _ in 0..self.reader.count(2)? {
            let replica = self.replica()?;
            stamps.push(replica, self.stamp()?)?;
        }
        Ok(stamps)
    }

    pub(super) fn reader(&mut self) -> &mut Reader<'a> {
        &mut self.reader
    }
}

/// Returns `flag` if `there` is true, and otherwise 0.
pub(super) fn flag_if(there: bool, flag: u8) -> u8 {
    if there { flag } else { 0 }
}
