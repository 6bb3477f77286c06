//! Access to parts of a string, and to its bits.
//!
//! If no other node has the data, bits are changed in place. Otherwise each written bit is an
//! overlay cell, which lies over the string and merges by itself. The same goes for the
//! [registers](super::registers) of HyperLogLogs.

use crate::forms::{AccessError, Entry, State, StringChange, StringEncoding, StringValue, extend};
use crate::key::KeyRef;
use crate::scope::Notice;
use crate::scope::Written;
use crate::scope::{ChangeOutcome, Keys};
use headcount_base::Tag;
use headcount_crdt::{CellKind, Deadline, Key, Kind, LayeredBase, StringParts, Write};
use std::ops::{ControlFlow, Range};

/// The outcome of a write of overlay cells.
struct CellsWritten {
    is_seen: bool,
    is_of_values: bool,
}

impl ChangeOutcome for CellsWritten {
    fn has_changed(&self) -> bool {
        self.is_seen
    }

    fn is_of_values(&self) -> bool {
        self.is_of_values
    }
}

impl Keys<'_> {
    /// The length of the visible string in bytes; `None` if there is no such key.
    pub fn string_len(&self, key: KeyRef<'_>) -> Result<Option<usize>, AccessError> {
        let Some(entry) = self.entry_touched(key)? else { return Ok(None) };
        match entry.layered(self.now_ms) {
            Some(layered) => Ok(Some(layered.len_bytes())),
            None => Ok(entry.string(self.now_ms)?.map(|string| string.len())),
        }
    }

    /// A bit of the visible string; `None` if the string is shorter or the key does not exist.
    pub fn bit(&self, key: KeyRef<'_>, offset: u32) -> Result<Option<bool>, AccessError> {
        let Some(entry) = self.entry_touched(key)? else { return Ok(None) };
        match entry.layered(self.now_ms) {
            Some(layered) => Ok(layered.bit(offset)),
            None => Ok(entry.string(self.now_ms)?.and_then(|string| bit_of(&string, offset))),
        }
    }

    /// Reads the visible string from `offset` on. Bytes beyond its end, or of a missing key, are
    /// zeros.
    pub fn read_at(
        &self,
        key: KeyRef<'_>,
        offset: usize,
        bytes: &mut [u8],
    ) -> Result<(), AccessError> {
        bytes.fill(0);
        let Some(entry) = self.entry_touched(key)? else { return Ok(()) };
        if let Some(layered) = entry.layered(self.now_ms) {
            layered.read_at(offset, bytes);
            return Ok(());
        }
        if let Some(string) = entry.string(self.now_ms)? {
            let there = string.get(offset..).unwrap_or_default();
            bytes.iter_mut().zip(there).for_each(|(byte, there)| *byte = *there);
        }
        Ok(())
    }

    /// A substring of the visible string. `window` gets the string's length and returns the range.
    pub fn substring(
        &self,
        key: KeyRef<'_>,
        window: impl FnOnce(usize) -> Range<usize>,
    ) -> Result<Option<StringValue<'_>>, AccessError> {
        let Some(entry) = self.entry_touched(key)? else { return Ok(None) };
        if let Some(layered) = entry.layered(self.now_ms) {
            let range = window(layered.len_bytes());
            let mut part = vec![0; range.len()];
            layered.read_at(range.start, &mut part);
            return Ok(Some(StringValue::Owned(part)));
        }
        Ok(entry.string(self.now_ms)?.map(|string| string.part(window)))
    }

    /// Passes a substring of the visible string to `look` in pieces, each with its offset, until
    /// `look` breaks. `window` gets the string's length and returns the range. Reading in pieces
    /// avoids building a long string from its overlay cells. Returns whether the key exists.
    pub fn read_pieces(
        &self,
        key: KeyRef<'_>,
        window: impl FnOnce(usize) -> Range<usize>,
        mut look: impl FnMut(usize, &[u8]) -> ControlFlow<()>,
    ) -> Result<bool, AccessError> {
        let Some(entry) = self.entry_touched(key)? else { return Ok(false) };
        let Some(layered) = entry.layered(self.now_ms) else {
            let Some(string) = entry.string(self.now_ms)? else { return Ok(false) };
            let range = window(string.len());
            let _ = string.get(range.clone()).map(|piece| look(range.start, piece));
            return Ok(true);
        };
        layered.read_pieces(window(layered.len_bytes()), look);
        Ok(true)
    }

    /// SETBIT, BITFIELD: writes bits of a string, creating a missing key, and keeps the deadline.
    /// The caller has checked the type and the size. A bit that already has the value is still
    /// replicated, because it may have to win over an earlier write on another node.
    pub fn put_bits(
        &mut self,
        key: KeyRef<'_>,
        bits: impl Iterator<Item = (u32, bool)> + Clone,
    ) -> Result<(), AccessError> {
        self.write_bits(key, bits, Notice::ALL)
    }

    fn write_bits(
        &mut self,
        key: KeyRef<'_>,
        bits: impl Iterator<Item = (u32, bool)> + Clone,
        notice: Notice,
    ) -> Result<(), AccessError> {
        if self.replicates_cells() {
            let seen = bits.clone();
            let is_seen = |entry: &Entry, now_ms| entry.shows_other_bits(now_ms, seen);
            self.put_cells(key, CellKind::Bits, notice, is_seen, |whole, write| {
                whole.put_bits(write, bits)
            });
            return Ok(());
        }
        self.edit_string(key, notice, |string| put_bits(string, bits)).map(|_| ())
    }

    /// BITFIELD: appends zeros to a string until it includes this bit. A missing key is created. As
    /// in Redis, this alone does not abort the transactions of clients that watch the key.
    pub fn extend_to(&mut self, key: KeyRef<'_>, bit: u32) -> Result<(), AccessError> {
        self.write_bits(
            key,
            std::iter::once((bit, false)),
            Notice { watchers: false, ..Notice::ALL },
        )
    }

    /// BITFIELD: Redis encodes a string as `raw` even if the write fails on overflow. Clients that
    /// watch the key are not notified.
    pub fn make_raw(&mut self, key: KeyRef<'_>) {
        self.set_encoding(key, StringEncoding::Grown);
    }

    /// BITOP: replaces the key by this string without a deadline, as SET does. Redis encodes it as
    /// `raw`.
    pub fn put_raw(&mut self, key: KeyRef<'_>, string: &[u8]) {
        self.set_string(key, string, Deadline::Clear);
        self.set_encoding(key, StringEncoding::Grown);
    }

    /// Whether bits and registers are replicated one by one, because other nodes may have the data.
    pub fn replicates_cells(&self) -> bool {
        self.keyspace.history.merges_overlay_cells()
    }

    /// Calls `put` to write overlay cells into the key, creating it if it is missing. `is_seen`
    /// tells whether users will see a change.
    pub(super) fn put_cells(
        &mut self,
        key: KeyRef<'_>,
        kind: CellKind,
        notice: Notice,
        is_seen: impl FnOnce(&Entry, u64) -> bool,
        put: impl FnOnce(&mut Key, &Write),
    ) {
        let me = self.keyspace.me();
        let writer = self.author.external.map_or(me, |node| me.of_guest(node));
        let put = |whole: &mut Key, write: &Write| {
            put(whole, &Write { tag: Tag::new(write.stamp(), writer), ..*write });
        };
        let mut put = Some(put);
        self.change_part(key, Written::Anything, notice, |entry, write| {
            let put = |whole: &mut Key| put.take().into_iter().for_each(|put| put(whole, write));
            let is_seen = is_seen(entry, write.now_ms);
            entry.encoding = StringEncoding::Grown;
            let is_in_place = entry.edit_cells(kind, me, write.now_ms, put);
            let is_of_values = is_in_place && entry.is_listed_in(write.tombstones.gc_cycle());
            CellsWritten { is_seen, is_of_values }
        });
        if let Some(put) = put {
            let write = self.keyspace.write(self.now_ms);
            let mut entry = Entry::empty(key.name);
            let mut whole = Key::default();
            put(&mut whole, &write);
            entry.set_key(whole, me, self.now_ms);
            self.put_new(key, (entry.state.into_state(), Deadline::Keep), &write, notice);
            self.set_encoding(key, StringEncoding::Grown);
        }
    }

    /// Changes a string in place. A missing key counts as an empty string. The deadline stays.
    pub(super) fn edit_string<R: ChangeOutcome>(
        &mut self,
        key: KeyRef<'_>,
        notice: Notice,
        edit: impl FnOnce(&mut Vec<u8>) -> (R, StringChange),
    ) -> Result<R, AccessError> {
        let is_unshared = self.needs_no_tombstones();
        let mut edit = Some(edit);
        let changed = self.change_part(key, Written::StringPart, notice, |entry, write| {
            entry.kind(write.now_ms).filter(|kind| *kind == Kind::String)?;
            entry.recall_values(write.replica(), write.now_ms);
            let edit = |string: &mut Vec<u8>| match edit.take() {
                Some(edit) => {
                    let (result, change) = edit(string);
                    (Some(result), change)
                }
                None => (None, StringChange::Nothing),
            };
            entry.write_in_string(write, is_unshared, edit)?
        });
        if let Some(result) = changed.flatten() {
            return Ok(result);
        }
        let edit = edit.ok_or(AccessError::WrongType)?;
        let mut string = self.string(key)?.map(|string| string.to_vec()).unwrap_or_default();
        let (result, change) = edit(&mut string);
        if matches!(change, StringChange::Nothing) {
            return Ok(result);
        }
        if self.shard_mut(key).find(key.hash, key.name).is_some() {
            self.put_string(key, &string, Deadline::Keep, notice);
        } else {
            let write = self.keyspace.write(self.now_ms);
            self.put_new(
                key,
                (State::edited(write.stamp(), string), Deadline::Keep),
                &write,
                notice,
            );
        }
        self.set_encoding(key, StringEncoding::Grown);
        Ok(result)
    }
}

impl Entry {
    /// The string of an entry that holds a whole key, with its base and overlay cells not yet
    /// combined.
    pub(super) fn reading(&self, now_ms: u64) -> Option<StringParts<'_>> {
        match &*self.state {
            State::Whole(whole) => whole.key.reading(now_ms),
            _ => None,
        }
    }

    /// Whether writing these bits changes what users see. If not, clients that watch the key are
    /// not notified.
    fn shows_other_bits(&self, now_ms: u64, mut bits: impl Iterator<Item = (u32, bool)>) -> bool {
        if let Some(layered) = self.layered(now_ms) {
            return bits.any(|(offset, bit)| layered.bit(offset) != Some(bit));
        }
        let string = self.string(now_ms).ok().flatten();
        bits.any(|(offset, bit)| bit_of(string.as_deref().unwrap_or_default(), offset) != Some(bit))
    }

    /// The string as a base with bits over it, so that a range can be read without building all of
    /// it. Returns `None` for other forms, whose strings are short or can be borrowed.
    #[inline]
    pub(super) fn layered(&self, now_ms: u64) -> Option<LayeredBase<'_>> {
        let State::Whole(whole) = &*self.state else { return None };
        whole.key.layered(now_ms)
    }
}

/// A bit of a string; `None` if the string is shorter.
fn bit_of(string: &[u8], offset: u32) -> Option<bool> {
    string.get(offset as usize / 8).map(|byte| byte & 0x80 >> (offset % 8) != 0)
}

/// Writes bits; returns whether the string has changed.
fn put_bits(string: &mut Vec<u8>, bits: impl Iterator<Item = (u32, bool)>) -> (bool, StringChange) {
    let (mut is_changed, mut part) = (false, string.len()..0);
    for (offset, bit) in bits {
        let (at, mask) = (offset as usize / 8, 1 << (7 - offset % 8));
        is_changed |= string.len() <= at;
        extend(string, at + 1);
        is_changed |= (string[at] & mask != 0) != bit;
        string[at] = if bit { string[at] | mask } else { string[at] & !mask };
        part = part.start.min(at)..part.end.max(at + 1);
    }
    (is_changed, StringChange::Part(part))
}
