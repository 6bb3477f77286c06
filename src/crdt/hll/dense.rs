//! The dense encoding: six bits for each register, the first in the low bits of the first byte.
//! Three bytes hold four registers.

use super::{RANK_LIMIT, REGISTERS, Ranks};
use crate::vector::vectorized;

pub(super) const RANK_BITS: usize = 6;
/// The length of all registers.
pub(super) const BYTES: usize = REGISTERS * RANK_BITS / 8;

/// Reads all registers.
pub(super) fn unpack(packed: &[u8], ranks: &mut Ranks) {
    let (triples, fours) = (packed.as_chunks::<3>().0, ranks.as_chunks_mut::<4>().0);
    vectorized!({
        for (four, &[a, b, c]) in fours.iter_mut().zip(triples) {
            four[0] = a & RANK_LIMIT;
            four[1] = (a >> 6 | b << 2) & RANK_LIMIT;
            four[2] = (b >> 4 | c << 4) & RANK_LIMIT;
            four[3] = c >> 2;
        }
    });
}

/// Appends all registers to `out`.
pub(super) fn pack(ranks: &Ranks, out: &mut Vec<u8>) {
    let start = out.len();
    out.resize(start + BYTES, 0);
    let (triples, fours) = (out[start..].as_chunks_mut::<3>().0, ranks.as_chunks::<4>().0);
    vectorized!({
        for (triple, four) in triples.iter_mut().zip(fours) {
            triple[0] = four[0] | four[1] << 6;
            triple[1] = four[1] >> 2 | four[2] << 4;
            triple[2] = four[2] >> 4 | four[3] << 2;
        }
    });
}

/// Reads one register.
pub(super) fn rank(packed: &[u8], register: usize) -> u8 {
    let (byte, bit) = (register * RANK_BITS / 8, register * RANK_BITS % 8);
    (pair_at(packed, byte) >> bit) as u8 & RANK_LIMIT
}

/// Writes one register.
pub(super) fn put_rank(packed: &mut [u8], register: usize, rank: u8) {
    let (byte, bit) = (register * RANK_BITS / 8, register * RANK_BITS % 8);
    let pair = pair_at(packed, byte) & !(u16::from(RANK_LIMIT) << bit) | u16::from(rank) << bit;
    let [low, high] = pair.to_le_bytes();
    packed[byte] = low;
    if let Some(next) = packed.get_mut(byte + 1) {
        *next = high;
    }
}

/// A byte and the next one, which is 0 after the last.
fn pair_at(packed: &[u8], byte: usize) -> u16 {
    u16::from_le_bytes([packed[byte], packed.get(byte + 1).copied().unwrap_or(0)])
}
