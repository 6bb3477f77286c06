//! A long array of bits, of which only the sections with a 1 take memory.
//!
//! The array is divided into *chunks*, and 64 chunks form a *page*. A page stores only its chunks
//! that have a 1, and stores them side by side. So a single bit takes one chunk, and a page without
//! an empty chunk is read as one slice.

use smallvec::SmallVec;
use std::ops::Range;

pub(super) const CHUNK_BYTES: usize = 512;
const PAGE_CHUNKS: u32 = u64::BITS;
pub(crate) const PAGE_BYTES: usize = PAGE_CHUNKS as usize * CHUNK_BYTES;

pub(super) type Chunk = [u8; CHUNK_BYTES];
pub(super) const NO_BITS: &Chunk = &[0; CHUNK_BYTES];

/// The bits, in the order of SETBIT: bit 0 is the highest bit of the first byte.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Plane {
    /// The pages that have a 1, ordered by number.
    pages: SmallVec<Page, 1>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Page {
    number: u32,
    /// Has bit *n* set if chunk *n* of the page is stored.
    stored: u64,
    chunks: Vec<Chunk>,
}

impl Page {
    /// The index in `chunks` of a chunk of the array, or the index at which it has to be inserted.
    fn find(&self, number: u32) -> Result<usize, usize> {
        let mask = 1 << (number % PAGE_CHUNKS);
        let index = (self.stored & (mask - 1)).count_ones() as usize;
        if self.stored & mask != 0 { Ok(index) } else { Err(index) }
    }

    /// The runs of neighbouring chunks, each with its offset in the page.
    fn runs(&self) -> impl Iterator<Item = (usize, &[u8])> {
        let (mut left, mut rest) = (self.stored, &self.chunks[..]);
        std::iter::from_fn(move || {
            let first = (left != 0).then(|| left.trailing_zeros())?;
            let len = (left >> first).trailing_ones();
            left &= u64::MAX.unbounded_shl(first + len);
            Some((first as usize * CHUNK_BYTES, rest.split_off(..len as usize)?.as_flattened()))
        })
    }
}

impl Plane {
    pub(super) fn is_empty(&self) -> bool {
        self.pages.is_empty()
    }

    /// The index in `pages` of a page, or the index at which it has to be inserted.
    #[inline]
    fn find(&self, number: u32) -> Result<usize, usize> {
        // In most bitmaps no page is missing.
        match self.pages.get(number as usize) {
            Some(page) if page.number == number => Ok(number as usize),
            _ => self.pages.binary_search_by_key(&number, |page| page.number),
        }
    }

    /// The chunk with this number, unless all its bits are 0.
    #[inline]
    pub(super) fn chunk(&self, number: u32) -> Option<&Chunk> {
        let page = &self.pages[self.find(number / PAGE_CHUNKS).ok()?];
        page.chunks.get(page.find(number).ok()?)
    }

    /// The chunk with this number, in which the caller has to set a bit.
    pub(super) fn chunk_to_fill(&mut self, number: u32) -> &mut Chunk {
        let at = self.find(number / PAGE_CHUNKS).unwrap_or_else(|at| {
            self.pages.insert(at, Page { number: number / PAGE_CHUNKS, ..Page::default() });
            at
        });
        let page = &mut self.pages[at];
        let index = page.find(number).unwrap_or_else(|index| {
            page.stored |= 1 << (number % PAGE_CHUNKS);
            page.chunks.reserve_exact(1);
            page.chunks.insert(index, *NO_BITS);
            index
        });
        &mut page.chunks[index]
    }

    #[inline]
    pub(super) fn get(&self, position: u32) -> bool {
        let (number, byte, mask) = place_of(position);
        self.chunk(number).is_some_and(|chunk| chunk[byte] & mask != 0)
    }

    pub(super) fn set(&mut self, position: u32) {
        let (number, byte, mask) = place_of(position);
        self.chunk_to_fill(number)[byte] |= mask;
    }

    pub(super) fn clear(&mut self, position: u32) {
        let (number, byte, mask) = place_of(position);
        let Ok(at) = self.find(number / PAGE_CHUNKS) else { return };
        let page = &mut self.pages[at];
        let Ok(index) = page.find(number) else { return };
        page.chunks[index][byte] &= !mask;
        if page.chunks[index][byte] == 0 && page.chunks[index] == *NO_BITS {
            page.chunks.remove(index);
            page.stored &= !(1 << (number % PAGE_CHUNKS));
            if page.stored == 0 {
                self.pages.remove(at);
            }
        }
    }

    /// The numbers of the chunks that have a 1, in ascending order.
    pub(super) fn numbers(&self) -> impl Iterator<Item = u32> {
        self.pages.iter().flat_map(|page| {
            let all = page.number * PAGE_CHUNKS..(page.number + 1) * PAGE_CHUNKS;
            all.filter(|number| page.find(*number).is_ok())
        })
    }

    /// The parts of a range of bytes that are stored, each with its offset from the range's start.
    pub(super) fn sections(&self, range: Range<usize>) -> impl Iterator<Item = (usize, &[u8])> {
        let Range { start, end } = range;
        let number = |byte: usize| u32::try_from(byte / PAGE_BYTES).unwrap_or(u32::MAX);
        let (first, last) = (self.find(number(start)).unwrap_or_else(|at| at), number(end));
        let pages = self.pages[first..].iter().take_while(move |page| page.number <= last);
        let runs = pages.flat_map(|page| {
            page.runs().map(move |(offset, run)| (page.number as usize * PAGE_BYTES + offset, run))
        });
        runs.filter_map(move |(offset, run)| {
            let (from, to) = (start.max(offset), end.min(offset + run.len()));
            (from < to).then(|| (from - start, &run[from - offset..to - offset]))
        })
    }

    /// The number of bytes up to the last one that is not 0.
    pub(super) fn len_bytes(&self) -> usize {
        let Some(page) = self.pages.last() else { return 0 };
        let Some((offset, run)) = page.runs().last() else { return 0 };
        let len = run.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1);
        page.number as usize * PAGE_BYTES + offset + len
    }

    pub(super) fn heap_bytes(&self) -> usize {
        let pages = if self.pages.spilled() { self.pages.capacity() } else { 0 };
        let chunks: usize = self.pages.iter().map(|page| page.chunks.capacity()).sum();
        pages * size_of::<Page>() + chunks * CHUNK_BYTES
    }
}

/// The number of a bit's chunk, the index of its byte in that chunk, and its mask in that byte.
fn place_of(position: u32) -> (u32, usize, u8) {
    let byte = position as usize / 8;
    ((byte / CHUNK_BYTES) as u32, byte % CHUNK_BYTES, 0x80 >> (position % 8))
}
