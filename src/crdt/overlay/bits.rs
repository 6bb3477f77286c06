//! Bits that SETBIT has written over a string. They are stored in chunks, of which only those with
//! written bits exist, so a single bit at a high offset takes little memory.

use super::{Later, OverlayCells};
use crate::wire::{Decoder, Encoder};
use headcount_base::Replica;
use headcount_base::codec::Malformed;
use std::collections::BTreeMap;

const WORDS: usize = 64;
const CHUNK_BYTES: usize = WORDS * 8;
const CHUNK_BITS: u32 = CHUNK_BYTES as u32 * 8;

type ChunkWords = [u64; WORDS];

/// The bits that were written over a string. A written 0 hides a 1 in the string below it. As in
/// SETBIT, bit 0 is the highest bit of the first byte.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Bitmap {
    /// The chunks with written bits, by number: chunk *n* begins at bit `n * CHUNK_BITS`.
    chunks: BTreeMap<u32, BitChunk>,
    digest: u64,
}

/// The written bits of one section of the string. `ones` marks those that are 1, and `zeros` those
/// that are 0. Most chunks have no written zeros and do not allocate that array.
#[derive(Clone, Debug, PartialEq, Eq)]
struct BitChunk {
    ones: Box<ChunkWords>,
    zeros: Option<Box<ChunkWords>>,
}

impl Default for BitChunk {
    fn default() -> Self {
        BitChunk { ones: Box::new([0; WORDS]), zeros: None }
    }
}

impl Bitmap {
    /// The bit at `position`, or `None` if the overlay has no bit there.
    pub(crate) fn get(&self, position: u32) -> Option<bool> {
        let chunk = self.chunks.get(&(position / CHUNK_BITS))?;
        let (word, mask) = word_and_mask(position);
        let is_zero = || chunk.zeros.as_ref().is_some_and(|zeros| zeros[word] & mask != 0);
        if chunk.ones[word] & mask != 0 { Some(true) } else { is_zero().then_some(false) }
    }

    /// The minimum length in bytes of a string with these bits.
    pub(crate) fn len_bytes(&self) -> usize {
        let Some((number, chunk)) = self.chunks.last_key_value() else { return 0 };
        let last =
            (0..WORDS).rev().find_map(|at| Some((at, chunk.written(at))).filter(|w| w.1 != 0));
        let bytes = last.map_or(0, |(at, word)| at * 8 + 8 - word.trailing_zeros() as usize / 8);
        *number as usize * CHUNK_BYTES + bytes
    }

    /// Writes the bits over `bytes`, a section of the string that begins at the byte `offset`.
    pub(crate) fn write_over(&self, offset: usize, bytes: &mut [u8]) {
        let end = offset + bytes.len();
        let first = u32::try_from(offset / CHUNK_BYTES).unwrap_or(u32::MAX);
        for (number, chunk) in self.chunks.range(first..) {
            let from = *number as usize * CHUNK_BYTES;
            if from >= end {
                return;
            }
            let words = offset.saturating_sub(from) / 8..(end - from).div_ceil(8).min(WORDS);
            for at in words {
                let zero = chunk.zeros.as_ref().map_or(0, |zeros| zeros[at]);
                write_word_over(chunk.ones[at], zero, from + at * 8, offset, bytes);
            }
        }
    }
}

impl BitChunk {
    /// Returns a mask of the written bits in a word of the chunk, whatever their values.
    fn written(&self, at: usize) -> u64 {
        self.ones[at] | self.zeros.as_ref().map_or(0, |zeros| zeros[at])
    }

    /// Removes written zeros, and the array of zeros if none is left.
    fn clear_zero(&mut self, word: usize, mask: u64) {
        let Some(zeros) = self.zeros.as_mut().filter(|zeros| zeros[word] & mask != 0) else {
            return;
        };
        zeros[word] &= !mask;
        if zeros.iter().all(|word| *word == 0) {
            self.zeros = None;
        }
    }

    fn is_empty(&self) -> bool {
        (0..WORDS).all(|at| self.written(at) == 0)
    }
}

impl OverlayCells for Bitmap {
    type Key = u32;
    const POSITION_MAX: u32 = u32::MAX;
    const VALUE_MAX: u8 = 1;
    const REPLACES: bool = true;

    fn key(position: u32, _writer: Replica) -> u32 {
        position
    }

    fn position(key: u32) -> u32 {
        key
    }

    fn put(&mut self, position: u32, value: u8) {
        let before = self.get(position);
        let is_one = value != 0;
        if before == Some(is_one) {
            return;
        }
        self.digest = self.digest.wrapping_sub(before.map_or(0, |bit| hash(position, bit)));
        self.digest = self.digest.wrapping_add(hash(position, is_one));
        let chunk = self.chunks.entry(position / CHUNK_BITS).or_default();
        let (word, mask) = word_and_mask(position);
        if is_one {
            chunk.ones[word] |= mask;
            chunk.clear_zero(word, mask);
        } else {
            chunk.ones[word] &= !mask;
            chunk.zeros.get_or_insert_with(|| Box::new([0; WORDS]))[word] |= mask;
        }
    }

    fn shows(&self, position: u32, value: u8) -> bool {
        self.get(position) == Some(value != 0)
    }

    fn cells(&self) -> impl Iterator<Item = (u32, u8)> {
        self.chunks.iter().flat_map(|(number, chunk)| {
            let positions = (0..CHUNK_BITS).map(move |bit| number * CHUNK_BITS + bit);
            positions.filter_map(|position| {
                let (word, mask) = word_and_mask(position);
                let is_one = chunk.ones[word] & mask != 0;
                (chunk.written(word) & mask != 0).then_some((position, is_one.into()))
            })
        })
    }

    fn clear(&mut self, position: u32) {
        let Some(before) = self.get(position) else { return };
        let number = position / CHUNK_BITS;
        let Some(chunk) = self.chunks.get_mut(&number) else { return };
        self.digest = self.digest.wrapping_sub(hash(position, before));
        let (word, mask) = word_and_mask(position);
        chunk.ones[word] &= !mask;
        chunk.clear_zero(word, mask);
        if chunk.is_empty() {
            self.chunks.remove(&number);
        }
    }

    /// Adds the bits of `other`. Two states disagree on a bit only if they come from different
    /// backups. The later state wins then. If neither is later, 1 wins, so that all nodes agree.
    fn join(&mut self, other: &Bitmap, later: Option<Later>) {
        let theirs_win = |is_one| later.map_or(is_one, |later| later == Later::Theirs);
        for (position, bit) in other.cells() {
            if theirs_win(bit != 0) || self.get(position).is_none() {
                self.put(position, bit);
            }
        }
    }

    fn is_empty(&self) -> bool {
        self.chunks.is_empty()
    }

    fn digest(&self) -> u64 {
        self.digest
    }

    fn heap_bytes(&self) -> usize {
        let entry = size_of::<(u32, BitChunk)>();
        let boxes = |chunk: &BitChunk| 1 + usize::from(chunk.zeros.is_some());
        self.chunks.values().map(|chunk| entry + boxes(chunk) * size_of::<ChunkWords>()).sum()
    }

    /// Writes the number of chunks, then for each chunk its distance from the previous one, whether
    /// it has zeros, its ones, and its zeros.
    fn encode(&self, out: &mut Encoder) {
        out.varint(self.chunks.len() as u64);
        let mut next = 0;
        for (number, chunk) in &self.chunks {
            out.varint(u64::from(number - next) << 1 | u64::from(chunk.zeros.is_some()));
            next = number + 1;
            for words in [Some(&chunk.ones), chunk.zeros.as_ref()].into_iter().flatten() {
                words.iter().for_each(|word| out.out().extend(word.to_be_bytes()));
            }
        }
    }

    fn decode(from: &mut Decoder<'_>) -> Result<Bitmap, Malformed> {
        let mut bits = Bitmap::default();
        let mut next = 0;
        for _ in 0..from.reader().count(CHUNK_BYTES)? {
            let word = from.varint()?;
            let number = u64::checked_add(next, word >> 1).and_then(|n| u32::try_from(n).ok());
            let number = number.filter(|number| *number <= u32::MAX / CHUNK_BITS);
            let number = number.ok_or(Malformed("a bit out of range"))?;
            next = u64::from(number) + 1;
            let ones = words(from)?;
            let mut chunk = BitChunk { ones: Box::new(ones), zeros: None };
            if word & 1 != 0 {
                let mut zeros = words(from)?;
                zeros.iter_mut().zip(&ones).for_each(|(zero, one)| *zero &= !one);
                chunk.zeros = zeros.iter().any(|word| *word != 0).then(|| Box::new(zeros));
            }
            if !chunk.is_empty() {
                bits.chunks.insert(number, chunk);
            }
        }
        let cells = bits.cells().map(|(position, bit)| hash(position, bit != 0));
        bits.digest = cells.fold(0, u64::wrapping_add);
        Ok(bits)
    }
}

fn words(from: &mut Decoder<'_>) -> Result<ChunkWords, Malformed> {
    let mut words = [0; WORDS];
    for word in &mut words {
        *word = u64::from_be_bytes(from.reader().array()?);
    }
    Ok(words)
}

/// Writes the ones and zeros of one word over `bytes`, a section of the string. `position` is the
/// byte offset of the word in the string, and `offset` is that of the section.
fn write_word_over(one: u64, zero: u64, position: usize, offset: usize, bytes: &mut [u8]) {
    if one | zero == 0 {
        return;
    }
    let within = position.checked_sub(offset).and_then(|at| bytes.get_mut(at..));
    if let Some(word) = within.and_then(|rest| rest.first_chunk_mut::<8>()) {
        *word = (u64::from_be_bytes(*word) & !zero | one).to_be_bytes();
        return;
    }
    for (byte, (one, zero)) in one.to_be_bytes().iter().zip(zero.to_be_bytes()).enumerate() {
        let at = (position + byte).checked_sub(offset);
        if let Some(byte) = at.and_then(|at| bytes.get_mut(at)) {
            *byte = *byte & !zero | one;
        }
    }
}

/// Returns the index of a bit's word within its chunk, and the bit's mask within that word.
fn word_and_mask(position: u32) -> (usize, u64) {
    ((position % CHUNK_BITS / 64) as usize, 1 << (63 - position % 64))
}

fn hash(position: u32, is_one: bool) -> u64 {
    super::mix(u64::from(position) << 1 | u64::from(is_one))
}
