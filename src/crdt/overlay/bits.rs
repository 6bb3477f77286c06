//! Bits that SETBIT has written over a string.

use super::plane::{CHUNK_BYTES, Chunk, NO_BITS, Plane};
use super::{Later, OverlayCells};
use crate::vector::combine;
use crate::wire::{Decoder, Encoder};
use headcount_base::codec::Malformed;
use headcount_base::{Replica, prefetch};
use std::ops::Range;

const CHUNK_BITS: u32 = CHUNK_BYTES as u32 * 8;

/// The bits that were written over a string. A written 0 hides a 1 in the string below it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Bitmap {
    /// Marks the bits that were written as 1.
    ones: Plane,
    /// Marks the bits that were written as 0. Most bitmaps have none.
    zeros: Plane,
    /// The minimum length of a string with these bits.
    len_bytes: usize,
    digest: u64,
}

impl Bitmap {
    /// The bit at `position`, or `None` if the overlay has no bit there.
    pub(crate) fn get(&self, position: u32) -> Option<bool> {
        if self.ones.get(position) { Some(true) } else { self.zeros.get(position).then_some(false) }
    }

    /// The minimum length in bytes of a string with these bits.
    pub(crate) fn len_bytes(&self) -> usize {
        self.len_bytes
    }

    /// Writes the bits over `bytes`, a section of the string that begins at the byte `offset`.
    pub(crate) fn write_over(&self, offset: usize, bytes: &mut [u8]) {
        let range = offset..offset + bytes.len();
        for (at, zeros) in self.zeros.sections(range.clone()) {
            combine(&mut bytes[at..], zeros, |byte, zeros| byte & !zeros);
        }
        for (at, ones) in self.ones.sections(range) {
            combine(&mut bytes[at..], ones, |byte, ones| byte | ones);
        }
    }

    /// What these bits make of a range of bytes that are 0: the sections that may have a 1, each
    /// with its offset from the range's start.
    pub(crate) fn over_zeros(&self, range: Range<usize>) -> impl Iterator<Item = (usize, &[u8])> {
        self.ones.sections(range)
    }

    /// Whether a range of bytes may have written bits.
    pub(crate) fn touches(&self, range: Range<usize>) -> bool {
        self.ones.sections(range.clone()).chain(self.zeros.sections(range)).next().is_some()
    }

    fn plane(&self, bit: bool) -> &Plane {
        if bit { &self.ones } else { &self.zeros }
    }

    fn plane_mut(&mut self, bit: bool) -> &mut Plane {
        if bit { &mut self.ones } else { &mut self.zeros }
    }

    /// Removes the bit at `position`, if it has this value. The length stays.
    fn remove(&mut self, position: u32, bit: bool) {
        if self.plane(bit).get(position) {
            self.plane_mut(bit).clear(position);
            self.digest = self.digest.wrapping_sub(hash(position, bit));
        }
    }

    /// Adds the bits with this value that `marks` has, in a chunk that has none yet.
    fn add_chunk(&mut self, number: u32, bit: bool, marks: &Chunk) {
        if marks != NO_BITS {
            *self.plane_mut(bit).chunk_to_fill(number) = *marks;
            let hashes = positions(number, marks, NO_BITS).map(|position| hash(position, bit));
            self.digest = hashes.fold(self.digest, u64::wrapping_add);
        }
    }

    fn measure(&mut self) {
        self.len_bytes = self.ones.len_bytes().max(self.zeros.len_bytes());
    }
}

impl OverlayCells for Bitmap {
    type Key = u32;
    type Value = bool;
    const POSITION_MAX: u64 = u32::MAX as u64;
    const WIDE_MIN: u64 = u64::MAX;
    const REPLACES: bool = true;

    fn key(position: u64, _writer: Replica) -> u32 {
        position as u32
    }

    fn position(key: u32) -> u64 {
        key.into()
    }

    fn is_below(value: &bool, other: &bool) -> bool {
        !value && *other
    }

    fn to_byte(value: &bool) -> Option<u8> {
        Some(u8::from(*value))
    }

    fn of_byte(byte: u8) -> bool {
        byte != 0
    }

    #[inline]
    fn put(&mut self, position: u64, &bit: &bool) {
        let position = position as u32;
        if self.plane(bit).get(position) {
            return;
        }
        self.remove(position, !bit);
        self.plane_mut(bit).set(position);
        self.digest = self.digest.wrapping_add(hash(position, bit));
        self.len_bytes = self.len_bytes.max(position as usize / 8 + 1);
    }

    fn positions(position: u64, _value: &bool) -> impl Iterator<Item = u64> {
        std::iter::once(position)
    }

    fn clear(&mut self, position: u64) {
        let position = position as u32;
        self.remove(position, true);
        self.remove(position, false);
        if self.len_bytes == position as usize / 8 + 1 {
            self.measure();
        }
    }

    /// Adds the bits of `other`. Two states disagree on a bit only if they come from different
    /// backups. The later state wins then. If neither is later, 1 wins, so that all nodes agree.
    fn join(&mut self, other: &Bitmap, later: Option<Later>) {
        for bit in [true, false] {
            let theirs_win = later.map_or(bit, |later| later == Later::Theirs);
            for number in other.plane(bit).numbers() {
                let theirs = other.plane(bit).chunk(number).unwrap_or(NO_BITS);
                let mine = *self.plane(bit).chunk(number).unwrap_or(NO_BITS);
                for position in positions(number, theirs, &mine) {
                    if theirs_win || self.get(position).is_none() {
                        self.put(position.into(), &bit);
                    }
                }
            }
        }
    }

    fn is_empty(&self) -> bool {
        self.ones.is_empty() && self.zeros.is_empty()
    }

    fn load(&self) {
        for plane in [&self.ones, &self.zeros] {
            plane
                .chunk(0)
                .and_then(|first| first.get(..self.len_bytes))
                .into_iter()
                .for_each(prefetch);
        }
    }

    fn digest(&self) -> u64 {
        self.digest
    }

    fn heap_bytes(&self) -> usize {
        self.ones.heap_bytes() + self.zeros.heap_bytes()
    }

    fn value_bytes(_value: &bool) -> usize {
        0
    }

    /// Writes the number of chunks, then for each chunk its distance from the previous one, whether
    /// it has zeros, its ones, and its zeros.
    fn encode(&self, out: &mut Encoder) {
        let mut numbers: Vec<u32> = self.ones.numbers().chain(self.zeros.numbers()).collect();
        numbers.sort();
        numbers.dedup();
        out.varint(numbers.len() as u64);
        let mut next = 0;
        for number in numbers {
            let zeros = self.zeros.chunk(number);
            out.varint(u64::from(number - next) << 1 | u64::from(zeros.is_some()));
            next = number + 1;
            out.out().extend_from_slice(self.ones.chunk(number).unwrap_or(NO_BITS));
            zeros.into_iter().for_each(|zeros| out.out().extend_from_slice(zeros));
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
            let ones: Chunk = from.reader().array()?;
            bits.add_chunk(number, true, &ones);
            if word & 1 != 0 {
                let mut zeros: Chunk = from.reader().array()?;
                combine(&mut zeros, &ones, |zeros, ones| zeros & !ones);
                bits.add_chunk(number, false, &zeros);
            }
        }
        bits.measure();
        Ok(bits)
    }

    fn encode_value(value: &bool, out: &mut Encoder) {
        out.byte(u8::from(*value));
    }

    fn decode_value(_position: u64, from: &mut Decoder<'_>) -> Result<bool, Malformed> {
        bool::try_from(from.byte()?).map_err(|_| Malformed("a value out of range"))
    }
}

/// The positions of the bits that are 1 in the chunk with this number, and 0 in `except`.
fn positions(number: u32, chunk: &Chunk, except: &Chunk) -> impl Iterator<Item = u32> {
    let words = chunk.as_chunks::<8>().0.iter().zip(except.as_chunks::<8>().0);
    words.zip(0_u32..).flat_map(move |((word, except), at)| {
        let mut left = u64::from_be_bytes(*word) & !u64::from_be_bytes(*except);
        std::iter::from_fn(move || {
            let from_end = (left != 0).then(|| left.trailing_zeros())?;
            left &= left - 1;
            Some(number * CHUNK_BITS + at * 64 + (63 - from_end))
        })
    })
}

fn hash(position: u32, is_one: bool) -> u64 {
    super::mix(u64::from(position) << 1 | u64::from(is_one))
}

#[cfg(test)]
mod tests {
    use super::*;
    use headcount_base::Stamp;
    use proptest::prelude::*;

    /// Longer than two pages.
    const BYTES: usize = 70_000;

    /// Writes and removals. They meet on the first bytes of the chunks, and can fill whole pages.
    fn steps() -> impl Strategy<Value = Vec<(u32, Option<bool>)>> {
        let position = (0..136_u32, 0..12_u32).prop_map(|(chunk, bit)| chunk * CHUNK_BITS + bit);
        prop::collection::vec((position, prop::option::weighted(0.8, any::<bool>())), 0..1_500)
    }

    proptest! {
        #[test]
        fn any_section_shows_the_last_write_of_each_bit(steps in steps(), a in 0..BYTES, b in 0..BYTES) {
            let (mut bits, mut string) = (Bitmap::default(), vec![0x5a_u8; BYTES]);
            let mut written = std::collections::BTreeMap::new();
            for (position, bit) in steps {
                match bit {
                    Some(bit) => bits.put(position.into(), &bit),
                    None => bits.clear(position.into()),
                }
                written.insert(position, bit);
            }
            written.retain(|_, bit| bit.is_some());
            let mut section = string[a.min(b)..a.max(b)].to_vec();
            for (position, bit) in &written {
                let (byte, mask) = (&mut string[*position as usize / 8], 0x80 >> (position % 8));
                *byte = if *bit == Some(true) { *byte | mask } else { *byte & !mask };
            }
            bits.write_over(a.min(b), &mut section);
            prop_assert!(section == string[a.min(b)..a.max(b)]);
            prop_assert_eq!(bits.len_bytes(), written.keys().last().map_or(0, |at| *at as usize / 8 + 1));

            let (mut out, mut joined) = (Encoder::new(Stamp::NEVER), Bitmap::default());
            bits.encode(&mut out);
            joined.join(&Bitmap::decode(&mut Decoder::new(&out.finish()).unwrap()).unwrap(), None);
            prop_assert!(joined == bits);
        }
    }
}
