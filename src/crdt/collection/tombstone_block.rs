//! A block of encoded tombstones, in the scan order of their members.
//!
//! A record has the member's position in scan order and the length of the rest, which is the GC
//! cycle, the name and the member. The bytes exist only in memory, so their format may change.

use super::layout::table::scan_position;
use super::member::Member;
use super::wire::{decode_member, encode_member};
use super::{Tombstone, Value};
use crate::GcCycle;
use crate::wire::{Decoder, Encoder};
use headcount_base::codec::{Malformed, Reader, put_bytes, varint_len, write_varint};
use headcount_base::{Scratch, prefetch};
use std::ops::Range;

/// A longer block is split.
const BYTES_MAX: usize = 512;

const WRITTEN_HERE: &str = "the bytes are those that `TombstoneRecord::append` has written";

#[derive(Clone, Debug, Default)]
pub(super) struct TombstoneBlock {
    bytes: Vec<u8>,
    /// No tombstone has an earlier GC cycle, unless it is [held](GcCycle::HELD).
    pub(super) earliest: Option<GcCycle>,
    pub(super) may_have_held: bool,
    /// Whether it is known that no tombstone has a live write.
    pub(super) has_no_writes: bool,
}

/// An encoded tombstone.
#[derive(Clone, Copy)]
pub(super) struct TombstoneRecord<'a> {
    pub(super) position: u32,
    pub(super) body: &'a [u8],
}

impl<'a> TombstoneRecord<'a> {
    /// The record with this body.
    pub(super) fn of(body: &'a [u8]) -> TombstoneRecord<'a> {
        let name = TombstoneRecord { position: 0, body }.name();
        TombstoneRecord { position: scan_position(name), body }
    }

    /// The records in a sequence of them, each with the range of its bytes.
    #[inline]
    pub(super) fn all_in(
        bytes: &'a [u8],
    ) -> impl Iterator<Item = (Range<usize>, TombstoneRecord<'a>)> {
        let mut from = Reader::new(bytes);
        std::iter::from_fn(move || {
            let start = bytes.len() - from.rest().len();
            let position = u32::from_le_bytes(from.array().ok()?);
            let body = from.bytes().ok()?;
            Some((start..bytes.len() - from.rest().len(), TombstoneRecord { position, body }))
        })
    }

    /// Appends the record of a tombstone whose member has this position in scan order.
    pub(super) fn append<V: Value>(
        out: &mut Vec<u8>,
        (position, name): (u32, &[u8]),
        Tombstone { member, gc_cycle }: &Tombstone<V>,
        base_ms: u64,
    ) {
        let (start, has_dots) = (out.len(), !member.dots().is_empty());
        out.extend_from_slice(&position.to_le_bytes());
        out.push(0);
        let (body_at, mut body) = (out.len(), Encoder::in_memory(base_ms, std::mem::take(out)));
        body.varint(u64::from(gc_cycle.0) << 1 | u64::from(has_dots));
        if has_dots {
            encode_member(&mut body, name, member);
        } else {
            body.bytes(name);
            member.value.encode(&mut body);
        }
        *out = body.finish();
        let len = (out.len() - body_at) as u64;
        if varint_len(len) > 1 {
            out.splice(body_at..body_at, std::iter::repeat_n(0, varint_len(len) - 1));
        }
        write_varint(&mut out[body_at - 1..][..varint_len(len)], len);
        debug_assert!(
            TombstoneRecord::all_in(&out[start..])
                .all(|(_, it)| it.decode::<V>(base_ms).member == *member)
        );
    }

    fn head(self) -> (u64, &'a [u8]) {
        let mut from = Reader::new(self.body);
        (from.varint().expect(WRITTEN_HERE), from.bytes().expect(WRITTEN_HERE))
    }

    pub(super) fn gc_cycle(self) -> GcCycle {
        GcCycle((self.head().0 >> 1) as u32)
    }

    pub(super) fn name(self) -> &'a [u8] {
        self.head().1
    }

    pub(super) fn decode<V: Value>(self, base_ms: u64) -> Tombstone<V> {
        let decode = |from: &mut Decoder<'_>| -> Result<_, Malformed> {
            let (head, _name) = (from.varint()?, from.bytes()?);
            let member = match head & 1 {
                0 => Member::new(Default::default(), V::decode(from)?),
                _ => decode_member(from)?,
            };
            Ok(Tombstone { member, gc_cycle: GcCycle((head >> 1) as u32) })
        };
        decode(&mut Decoder::in_memory(base_ms, self.body)).expect(WRITTEN_HERE)
    }
}

impl TombstoneBlock {
    /// The length in bytes.
    #[inline]
    pub(super) fn len(&self) -> usize {
        self.bytes.len()
    }

    pub(super) fn records(&self) -> impl Iterator<Item = TombstoneRecord<'_>> {
        self.located().map(|(_, record)| record)
    }

    pub(super) fn find(&self, position: u32, name: &[u8]) -> Option<TombstoneRecord<'_>> {
        self.locate(position, name).ok().map(|(_, record)| record)
    }

    /// Adds a tombstone, or replaces that of the same member. Returns whether it is new. A block
    /// that `is_only` one of its collection may have spare capacity.
    pub(super) fn insert<V: Value>(
        &mut self,
        (position, name): (u32, &[u8]),
        tombstone: &Tombstone<V>,
        base_ms: u64,
        is_only: bool,
    ) -> bool {
        let mut record = Scratch::new();
        TombstoneRecord::append(&mut record, (position, name), tombstone, base_ms);
        let old = self.locate(position, name).map_or_else(|at| at..at, |(range, _)| range);
        let (before, end) = (self.len(), old.start + record.len());
        self.has_no_writes = (self.has_no_writes || before == 0) && !tombstone.has_write();
        let len = before - old.end + end;
        if len > self.bytes.capacity() {
            let doubled = if is_only { (2 * len).min(BYTES_MAX) } else { 0 };
            self.bytes.reserve_exact(len.max(doubled) - before);
        }
        self.bytes.resize(len.max(before), 0);
        self.bytes.copy_within(old.end..before, end);
        self.bytes[old.start..end].copy_from_slice(&record);
        self.bytes.truncate(len);
        self.note(tombstone.gc_cycle);
        old.is_empty()
    }

    /// Adds a tombstone that comes after all others. `room` is the number of bytes to reserve.
    pub(super) fn push(&mut self, record: TombstoneRecord<'_>, room: usize) {
        self.bytes.reserve_exact(room.min(BYTES_MAX.saturating_sub(self.len())));
        self.bytes.extend_from_slice(&record.position.to_le_bytes());
        put_bytes(&mut self.bytes, record.body);
        self.has_no_writes = false;
        self.note(record.gc_cycle());
    }

    pub(super) fn remove<V: Value>(
        &mut self,
        (position, name): (u32, &[u8]),
        base_ms: u64,
    ) -> Option<Tombstone<V>> {
        let (range, record) = self.locate(position, name).ok()?;
        let tombstone = record.decode(base_ms);
        self.bytes.drain(range);
        if self.bytes.capacity() > 2 * self.bytes.len() + BYTES_MAX {
            self.bytes.shrink_to_fit();
        }
        Some(tombstone)
    }

    /// Keeps only some of the tombstones, and returns the number of the others.
    pub(super) fn retain(&mut self, is_kept: impl Fn(TombstoneRecord<'_>) -> bool) -> usize {
        let mut kept = TombstoneBlock { has_no_writes: self.has_no_writes, ..Default::default() };
        let mut dropped = 0;
        for (range, record) in self.located() {
            if is_kept(record) {
                kept.bytes.extend_from_slice(&self.bytes[range]);
                kept.note(record.gc_cycle());
            } else {
                dropped += 1;
            }
        }
        // The bytes are copied, because an allocator may keep the spare capacity of a block.
        *self = TombstoneBlock { bytes: kept.bytes.as_slice().into(), ..kept };
        dropped
    }

    /// Takes the second half out of a block that is too long. Returns it with its first position.
    pub(super) fn split_if_long(&mut self) -> Option<(u32, TombstoneBlock)> {
        let first = (self.len() > BYTES_MAX).then(|| self.records().next())??.position;
        let mut later = self.located().filter(|(_, it)| it.position > first);
        let position = later.find(|(range, _)| range.end > self.len() / 2)?.1.position;
        drop(later);
        let at = self.located().find(|(_, it)| it.position == position)?.0.start;
        let second = TombstoneBlock { bytes: self.bytes[at..].into(), ..*self };
        self.bytes = self.bytes[..at].into();
        Some((position, second))
    }

    fn note(&mut self, gc_cycle: GcCycle) {
        match gc_cycle {
            GcCycle::HELD => self.may_have_held = true,
            _ => self.earliest = Some(self.earliest.map_or(gc_cycle, |it| it.min(gc_cycle))),
        }
    }

    /// The tombstone of a member. If there is none, returns the offset at which it belongs.
    fn locate(
        &self,
        position: u32,
        name: &[u8],
    ) -> Result<(Range<usize>, TombstoneRecord<'_>), usize> {
        // Each record tells where the next one begins, so their cache misses would not overlap.
        prefetch(self.bytes.as_slice());
        for (range, record) in self.located() {
            if record.position > position {
                return Err(range.start);
            } else if record.position == position && record.name() == name {
                return Ok((range, record));
            }
        }
        Err(self.len())
    }

    /// The records, each with the range of its bytes.
    fn located(&self) -> impl Iterator<Item = (Range<usize>, TombstoneRecord<'_>)> {
        TombstoneRecord::all_in(&self.bytes)
    }
}
