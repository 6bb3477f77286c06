//! Registers of a HyperLogLog, as an overlay.
//!
//! A write that raises many registers, such as PFMERGE, is a single *wide* cell, at a position
//! beyond the registers. A wide cell never changes while it is live, so it merges as a cell for
//! each of its registers would.

use super::{Later, Overlay, OverlayCells};
use crate::Write;
use crate::hll::{RANK_LIMIT, REGISTERS, Registers};
use crate::vector::vectorized;
use crate::wire::{Decoder, Encoder};
use either::{Left, Right};
use headcount_base::codec::Malformed;
use headcount_base::{Replica, prefetch};
use std::sync::Arc;

/// The visible registers, and the sum of their hashes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RegisterRanks {
    registers: Registers,
    digest: u64,
}

/// What a cell raises.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Raised {
    /// The rank of the register at the cell's position.
    One(u8),
    /// The registers of a wide cell.
    Many(Arc<Registers>),
}

impl RegisterRanks {
    pub(crate) fn registers(&self) -> &Registers {
        &self.registers
    }

    fn raise(&mut self, register: u16, rank: u8) {
        let before = self.registers.raise(register, rank);
        let digest = self.digest.wrapping_sub(hash(register, before));
        self.digest = digest.wrapping_add(hash(register, rank.max(before)));
    }

    fn raise_all(&mut self, other: &Registers) {
        if let (Registers::All(_), Registers::Listed(listed)) = (&self.registers, other) {
            return listed.iter().for_each(|(register, rank)| self.raise(*register, *rank));
        }
        self.registers.join(other);
        self.digest = digest_of(&self.registers);
    }
}

impl OverlayCells for RegisterRanks {
    type Key = (u64, Replica);
    type Value = Raised;
    const POSITION_MAX: u64 = u64::MAX;
    const WIDE_MIN: u64 = REGISTERS as u64;
    const REPLACES: bool = false;

    fn key(position: u64, writer: Replica) -> (u64, Replica) {
        (position, writer)
    }

    fn position((position, _): (u64, Replica)) -> u64 {
        position
    }

    fn is_below(value: &Raised, other: &Raised) -> bool {
        match (value, other) {
            (Raised::One(rank), Raised::One(other)) => rank < other,
            _ => value != other,
        }
    }

    fn to_byte(value: &Raised) -> Option<u8> {
        if let Raised::One(rank) = value { Some(*rank) } else { None }
    }

    fn of_byte(byte: u8) -> Raised {
        Raised::One(byte)
    }

    fn put(&mut self, position: u64, value: &Raised) {
        match value {
            Raised::One(rank) => self.raise(position as u16, *rank),
            Raised::Many(registers) => self.raise_all(registers),
        }
    }

    fn positions(position: u64, value: &Raised) -> impl Iterator<Item = u64> {
        match value {
            Raised::One(_) => Left(std::iter::once(position)),
            Raised::Many(registers) => Right(registers.each().map(|(register, _)| register.into())),
        }
    }

    fn clear(&mut self, position: u64) {
        let register = position as u16;
        self.digest = self.digest.wrapping_sub(hash(register, self.registers.get(register)));
        self.registers.clear(register);
    }

    fn join(&mut self, other: &RegisterRanks, _later: Option<Later>) {
        self.raise_all(&other.registers);
    }

    fn is_empty(&self) -> bool {
        matches!(&self.registers, Registers::Listed(listed) if listed.is_empty())
    }

    fn load(&self) {
        if let Registers::Listed(listed) = &self.registers {
            prefetch(&listed[..]);
        }
    }

    fn digest(&self) -> u64 {
        self.digest
    }

    fn heap_bytes(&self) -> usize {
        self.registers.heap_bytes()
    }

    fn value_bytes(value: &Raised) -> usize {
        match value {
            Raised::One(_) => 0,
            Raised::Many(registers) => size_of::<Registers>() + registers.heap_bytes(),
        }
    }

    fn encode(&self, out: &mut Encoder) {
        self.registers.encode_list(out);
    }

    fn decode(from: &mut Decoder<'_>) -> Result<RegisterRanks, Malformed> {
        let registers = Registers::decode_list(from)?;
        Ok(RegisterRanks { digest: digest_of(&registers), registers })
    }

    fn encode_value(value: &Raised, out: &mut Encoder) {
        match value {
            Raised::One(rank) => out.byte(*rank),
            Raised::Many(registers) => registers.encode(out),
        }
    }

    fn decode_value(position: u64, from: &mut Decoder<'_>) -> Result<Raised, Malformed> {
        let value = match position {
            Self::WIDE_MIN.. => {
                Some(Registers::decode(from)?).filter(|it| !it.is_empty()).map(Raised::from)
            }
            _ => Some(from.byte()?).filter(|rank| *rank <= RANK_LIMIT).map(Raised::One),
        };
        value.ok_or(Malformed("a value out of range"))
    }
}

impl Overlay<RegisterRanks> {
    /// Writes a wide cell. It takes the place of one of its writer that is reset, so that a key
    /// which is deleted and merged again and again does not collect tombstones. Any other place
    /// must be new, because a peer may still have a cell that has become stable here.
    pub(crate) fn put_wide(&mut self, write: &Write, registers: Registers) {
        let mut known = self.unstable.wide().take_while(|_| !self.reset_vector.is_empty());
        let reset =
            known.find(|((_, writer), it)| *writer == write.replica() && it.value.is_none());
        let new = RegisterRanks::WIDE_MIN.saturating_add(write.stamp().0);
        let position = reset.map_or(new, |((position, _), _)| *position);
        drop(known);
        self.put(write, position, registers.into());
    }
}

impl From<Registers> for Raised {
    fn from(registers: Registers) -> Raised {
        Raised::Many(Arc::new(registers))
    }
}

fn digest_of(registers: &Registers) -> u64 {
    match registers {
        Registers::Listed(listed) => {
            listed.iter().map(|(register, rank)| hash(*register, *rank)).fold(0, u64::wrapping_add)
        }
        Registers::All(ranks) => vectorized!({
            let mut sum = 0_u64;
            for (register, rank) in ranks.iter().enumerate() {
                sum = sum.wrapping_add(hash(register as u16, *rank));
            }
            sum
        }),
    }
}

/// Hashes a register. Rank 0, which only marks that the HyperLogLog exists, gives 0.
#[inline(always)]
fn hash(register: u16, rank: u8) -> u64 {
    if rank == 0 { 0 } else { super::mix(u64::from(register) << 8 | u64::from(rank)) }
}
