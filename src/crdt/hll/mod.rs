//! HyperLogLog as Redis stores it: strings in both encodings, the hash, and the estimator.
//!
//! The strings equal those of `hyperloglog.c` in Redis 7 byte for byte, because values move between
//! the servers. The estimator is Ertl's ("New cardinality estimation algorithms for HyperLogLog
//! sketches", 2017).

mod dense;
mod estimate;
mod hash;
mod registers;
mod sparse;

pub use estimate::estimate;
pub use hash::hash;
pub use registers::Registers;

use sparse::SparseError;
use std::ops::Range;

/// Number of registers, 2^14.
pub const REGISTERS: usize = 1 << 14;
/// The highest rank that a 64-bit hash can have.
pub(crate) const RANK_MAX: u8 = 51;
/// The highest rank that a register can hold, in its 6 bits.
pub(crate) const RANK_LIMIT: u8 = 63;
const HEADER: usize = 16;
const MAGIC: &[u8; 4] = b"HYLL";
const DENSE: u8 = 0;
const SPARSE: u8 = 1;
const DENSE_BYTES: usize = HEADER + dense::BYTES;
/// Unused bytes of the header.
const UNUSED: Range<usize> = 5..8;
/// The cached cardinality in the header, little-endian. Its highest bit is set while it is stale.
pub const CARDINALITY: Range<usize> = 8..16;
const STALE: u8 = 1 << 7;

/// Why a string cannot be used as a HyperLogLog.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HllError {
    /// The string is not a HyperLogLog.
    NotOne,
    /// The sparse encoding is cut short, or has the wrong number of registers.
    Corrupted,
}

/// The rank of every register.
pub type Ranks = [u8; REGISTERS];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HllEncoding {
    Dense,
    Sparse,
}

/// A HyperLogLog without elements.
pub fn empty() -> Vec<u8> {
    let mut text = sparse_header();
    sparse::put_zeros(&mut text, REGISTERS);
    text
}

/// The encoding of a string, according to its header and length.
pub fn form(text: &[u8]) -> Result<HllEncoding, HllError> {
    if text.len() < HEADER || !text.starts_with(MAGIC) {
        return Err(HllError::NotOne);
    }
    match text[MAGIC.len()] {
        DENSE if text.len() == DENSE_BYTES => Ok(HllEncoding::Dense),
        SPARSE => Ok(HllEncoding::Sparse),
        _ => Err(HllError::NotOne),
    }
}

/// Adds an element. Returns true if that raised a register. A sparse string that would grow beyond
/// `sparse_max_bytes` becomes dense.
pub fn add(text: &mut Vec<u8>, element: &[u8], sparse_max_bytes: usize) -> Result<bool, HllError> {
    let (register, rank) = hash(element);
    raise(text, register, rank, sparse_max_bytes)
}

/// Raises a register to a rank. Returns true if it was lower: the cached cardinality is wrong then,
/// and the caller has to call [`make_stale`].
pub fn raise(
    text: &mut Vec<u8>,
    register: u16,
    rank: u8,
    sparse_max_bytes: usize,
) -> Result<bool, HllError> {
    if form(text)? == HllEncoding::Sparse {
        match sparse::raise(text, usize::from(register), rank, sparse_max_bytes) {
            Ok(raised) => return Ok(raised),
            Err(SparseError::Corrupted) => return Err(HllError::Corrupted),
            Err(SparseError::TooLong) => to_dense(text).map(|_| ())?,
        }
    }
    let registers = &mut text[HEADER..];
    let raised = dense::rank(registers, usize::from(register)) < rank;
    if raised {
        dense::put_rank(registers, usize::from(register), rank);
    }
    Ok(raised)
}

/// Reads the rank of one register.
///
/// # Errors
/// The string is not a HyperLogLog, or is corrupted before this register.
pub fn rank(text: &[u8], register: u16) -> Result<u8, HllError> {
    match form(text)? {
        HllEncoding::Sparse => sparse::rank(&text[HEADER..], register.into()),
        HllEncoding::Dense => Ok(dense::rank(&text[HEADER..], usize::from(register) % REGISTERS)),
    }
}

/// The bytes of a dense string that hold a register.
pub fn dense_bytes(register: u16) -> Range<usize> {
    let start = HEADER + usize::from(register) % REGISTERS * dense::RANK_BITS / 8;
    start..(start + 2).min(DENSE_BYTES)
}

/// Converts a string to the dense encoding. Returns false if it was dense already.
pub fn to_dense(text: &mut Vec<u8>) -> Result<bool, HllError> {
    if form(text)? == HllEncoding::Dense {
        return Ok(false);
    }
    let ranks = ranks(text)?;
    put_dense(text, &ranks);
    Ok(true)
}

/// Replaces the registers of a HyperLogLog, and makes it dense. The rest of its header stays.
pub fn put_dense(text: &mut Vec<u8>, ranks: &Ranks) {
    text.resize(HEADER, 0);
    text[MAGIC.len()] = DENSE;
    text.reserve_exact(dense::BYTES);
    dense::pack(ranks, text);
}

/// Reads the rank of every register.
pub fn ranks(text: &[u8]) -> Result<Box<Ranks>, HllError> {
    let mut ranks = no_ranks();
    match form(text)? {
        HllEncoding::Sparse => sparse::each_raised(&text[HEADER..], |register, rank| {
            ranks[usize::from(register) % REGISTERS] = rank;
        })?,
        HllEncoding::Dense => dense::unpack(&text[HEADER..], &mut ranks),
    }
    Ok(ranks)
}

fn no_ranks() -> Box<Ranks> {
    Box::new([0; REGISTERS])
}

/// Copies the unused bytes of another string's header, because SETRANGE can write them and GETRANGE
/// must return them.
pub(crate) fn keep_unused(text: &mut [u8], from: &[u8]) {
    if let (Some(place), Some(unused)) = (text.get_mut(UNUSED), from.get(UNUSED)) {
        place.copy_from_slice(unused);
    }
}

/// Computes the approximate number of distinct elements, without using the cached cardinality.
pub fn count(text: &[u8]) -> Result<u64, HllError> {
    Registers::of_string(text).map(|registers| registers.estimate())
}

/// The cached cardinality, unless it is stale.
pub fn cardinality(text: &[u8]) -> Option<u64> {
    let bytes: [u8; 8] = text.get(CARDINALITY)?.try_into().ok()?;
    (bytes[7] & STALE == 0).then(|| u64::from_le_bytes(bytes))
}

pub fn put_cardinality(text: &mut [u8], count: u64) {
    if let Some(place) = text.get_mut(CARDINALITY) {
        place.copy_from_slice(&count.to_le_bytes());
    }
}

pub fn make_stale(text: &mut [u8]) {
    if let Some(last) = text.get_mut(CARDINALITY.end - 1) {
        *last |= STALE;
    }
}

/// Formats the sparse encoding as PFDEBUG DECODE does.
pub fn decode_sparse(text: &[u8]) -> Result<String, HllError> {
    form(text)?;
    Ok(sparse::describe(&text[HEADER..]))
}

fn sparse_header() -> Vec<u8> {
    let mut text = MAGIC.to_vec();
    text.push(SPARSE);
    text.resize(HEADER, 0);
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn of_elements(count: u32, sparse_max_bytes: usize) -> Vec<u8> {
        let mut text = empty();
        for element in 0..count {
            add(&mut text, format!("element {element}").as_bytes(), sparse_max_bytes).unwrap();
        }
        text
    }

    #[test]
    fn both_forms_say_the_same() {
        for count in [0, 1, 10, 100, 1_000, 10_000] {
            let (sparse, dense) = (of_elements(count, 1 << 20), of_elements(count, 0));
            assert_eq!(ranks(&sparse).unwrap(), ranks(&dense).unwrap(), "{count} elements");
            assert!(count == 0 || form(&dense) == Ok(HllEncoding::Dense));
            let counted = Ok(estimate(&ranks(&sparse).unwrap()));
            assert_eq!([super::count(&sparse), super::count(&dense)], [counted, counted]);
        }
    }

    #[test]
    fn a_million_elements_are_about_a_million() {
        let ranks = ranks(&of_elements(1_000_000, 3_000)).unwrap();
        let error = (estimate(&ranks) as f64 - 1e6).abs() / 1e6;
        assert!(error < 0.025, "off by {error}");
    }

    proptest! {
        #[test]
        fn registers_come_back(
            raised in prop::collection::vec((0..REGISTERS, 0..=RANK_LIMIT), 0..200),
            limit in prop::sample::select(vec![0, 40, 3_000]),
        ) {
            let mut want = Box::new([0; REGISTERS]);
            raised.into_iter().for_each(|(at, rank)| want[at] = rank);
            prop_assert_eq!(ranks(&Registers::All(want.clone()).to_text(limit)).unwrap(), want);
        }

        #[test]
        fn any_bytes_are_refused_or_read(bytes: Vec<u8>, form in 0u8..3, rank in 1..=RANK_MAX) {
            let mut text = sparse_header();
            text[MAGIC.len()] = form;
            text.extend(bytes);
            let _ = (decode_sparse(&text), cardinality(&text));
            prop_assert_eq!(count(&text), ranks(&text).map(|ranks| estimate(&ranks)));
            let _ = raise(&mut text, 16_383, rank, 3_000);
            let _ = to_dense(&mut text);
        }
    }
}
