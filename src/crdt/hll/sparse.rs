//! The sparse encoding: runs of registers with equal ranks.
//!
//! `00llllll` is a run of l + 1 zeros, and so is `01llllll llllllll` for longer runs. `1vvvvvll` is
//! a run of l + 1 registers of rank v + 1.

use super::{HEADER, HllError, REGISTERS, Ranks};
use crate::vector::vectorized;
use std::fmt::Write as _;
use std::ops::Range;

const ZEROS_MAX: usize = 64;
const VALUES_MAX: usize = 4;
const RANK_MAX: u8 = 32;
/// Number of runs that are checked, after a change, for neighbours that can become one.
const JOINED_MAX: usize = 5;

/// Why a register was not raised.
pub(super) enum SparseError {
    Corrupted,
    /// Only the dense encoding can hold the result.
    TooLong,
}

/// A run of registers with equal ranks.
#[derive(Clone, Copy)]
struct SparseRun {
    rank: u8,
    len: usize,
    /// Length of the encoded run.
    bytes: usize,
}

impl SparseRun {
    /// Reads the run at the start of `bytes`.
    #[inline]
    fn read(bytes: &[u8]) -> Option<SparseRun> {
        let first = *bytes.first()?;
        Some(match first >> 6 {
            0 => SparseRun { rank: 0, len: usize::from(first & 0x3f) + 1, bytes: 1 },
            1 => {
                let len = usize::from(first & 0x3f) << 8 | usize::from(*bytes.get(1)?);
                SparseRun { rank: 0, len: len + 1, bytes: 2 }
            }
            _ => SparseRun {
                rank: (first >> 2 & 0x1f) + 1,
                len: usize::from(first & 3) + 1,
                bytes: 1,
            },
        })
    }
}

fn put_values(out: &mut Vec<u8>, rank: u8, len: usize) {
    out.push(0x80 | (rank - 1) << 2 | (len - 1) as u8);
}

/// Writes a run of `len` zeros, at least one.
pub(super) fn put_zeros(out: &mut Vec<u8>, len: usize) {
    let less = len - 1;
    if len > ZEROS_MAX {
        out.push(0x40 | (less >> 8) as u8);
    }
    out.push(less as u8);
}

/// Writes the runs after a header, given the registers that are not 0 in their order. Returns false
/// if the runs would exceed `max_bytes`, or if a rank is too high for this encoding.
pub(super) fn put_raised(
    text: &mut Vec<u8>,
    raised: impl Iterator<Item = (u16, u8)>,
    max_bytes: usize,
) -> bool {
    let (mut raised, mut at) = (raised.map(|(at, rank)| (usize::from(at), rank)).peekable(), 0);
    while let Some((first, rank)) = raised.next() {
        if rank > RANK_MAX || text.len() > max_bytes {
            return false;
        }
        part(text, 0, first - at);
        at = first + 1;
        while at - first < VALUES_MAX && raised.next_if_eq(&(at, rank)).is_some() {
            at += 1;
        }
        put_values(text, rank, at - first);
    }
    part(text, 0, REGISTERS - at);
    text.len() <= max_bytes
}

/// Whether the runs of these registers certainly take more than `max_bytes`.
pub(super) fn exceeds(ranks: &Ranks, max_bytes: usize) -> bool {
    // Each run takes at least a byte, and they can be counted many at a time.
    let ends = ranks.iter().zip(&ranks[1..]).map(|(one, next)| u16::from(one != next));
    usize::from(vectorized!(ends.sum::<u16>())) > max_bytes
}

/// Passes each register that is not 0 to `visit`, with its rank.
pub(super) fn each_raised(mut runs: &[u8], mut visit: impl FnMut(u16, u8)) -> Result<(), HllError> {
    let mut at = 0;
    while !runs.is_empty() {
        let run = SparseRun::read(runs).filter(|run| at + run.len <= REGISTERS);
        let run = run.ok_or(HllError::Corrupted)?;
        if run.rank > 0 {
            (at..at + run.len).for_each(|register| visit(register as u16, run.rank));
        }
        at += run.len;
        runs = &runs[run.bytes..];
    }
    if at == REGISTERS { Ok(()) } else { Err(HllError::Corrupted) }
}

/// Reads the rank of one register.
pub(super) fn rank(mut runs: &[u8], register: usize) -> Result<u8, HllError> {
    let mut first = 0;
    loop {
        let run = SparseRun::read(runs).ok_or(HllError::Corrupted)?;
        first += run.len;
        if register < first {
            return Ok(run.rank);
        }
        runs = &runs[run.bytes..];
    }
}

/// Formats the runs as PFDEBUG DECODE does.
pub(super) fn describe(mut runs: &[u8]) -> String {
    let mut out = String::new();
    while let Some(run) = SparseRun::read(runs) {
        let _ = match (run.rank, run.bytes) {
            (0, 1) => write!(out, "z:{} ", run.len),
            (0, _) => write!(out, "Z:{} ", run.len),
            (rank, _) => write!(out, "v:{rank},{} ", run.len),
        };
        runs = &runs[run.bytes..];
    }
    out.truncate(out.trim_end().len());
    out
}

/// Raises a register, with the same bytes as a result as in Redis. Returns true if it was lower.
pub(super) fn raise(
    text: &mut Vec<u8>,
    register: usize,
    rank: u8,
    max_bytes: usize,
) -> Result<bool, SparseError> {
    if rank > RANK_MAX {
        return Err(SparseError::TooLong);
    }
    let (mut at, mut first, mut before) = (HEADER, 0, HEADER);
    let run = loop {
        let run = SparseRun::read(&text[at..]).ok_or(SparseError::Corrupted)?;
        if register < first + run.len {
            break run;
        }
        before = at;
        at += run.bytes;
        first += run.len;
    };
    if run.rank >= rank {
        return Ok(false);
    }
    let mut split = Vec::with_capacity(5);
    part(&mut split, run.rank, register - first);
    put_values(&mut split, rank, 1);
    part(&mut split, run.rank, first + run.len - 1 - register);
    if split.len() > run.bytes && text.len() + split.len() - run.bytes > max_bytes {
        return Err(SparseError::TooLong);
    }
    text.splice(at..at + run.bytes, split);
    join_values(text, before);
    Ok(true)
}

/// Writes what is left of a run on one side of the raised register.
fn part(out: &mut Vec<u8>, rank: u8, len: usize) {
    match (rank, len) {
        (_, 0) => {}
        (0, len) => put_zeros(out, len),
        (rank, len) => put_values(out, rank, len),
    }
}

/// Joins neighbouring runs of equal ranks, from `at` on.
fn join_values(text: &mut Vec<u8>, mut at: usize) {
    for _ in 0..JOINED_MAX {
        let Some(run) = SparseRun::read(text.get(at..).unwrap_or_default()) else { return };
        let next = text.get(at + run.bytes..).and_then(SparseRun::read);
        let both = next.filter(|next| run.rank > 0 && next.rank == run.rank);
        match both.map(|next| run.len + next.len) {
            Some(len) if len <= VALUES_MAX => {
                let mut joined = Vec::with_capacity(1);
                put_values(&mut joined, run.rank, len);
                let pair: Range<usize> = at..at + 2;
                text.splice(pair, joined);
            }
            _ => at += run.bytes,
        }
    }
}
