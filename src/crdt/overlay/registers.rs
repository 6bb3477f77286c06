//! Registers of a HyperLogLog, as an overlay.
//!
//! A write that raises many registers, such as PFMERGE, is a single *wide* cell. Each wide cell has
//! its own key and never changes, so it merges as a cell for each of its registers would.

use super::{Later, OverlayCells};
use crate::hll::{RANK_LIMIT, REGISTERS, Registers};
use crate::vector::vectorized;
use crate::wire::{Decoder, Encoder};
use either::{Left, Right};
use headcount_base::codec::Malformed;
use headcount_base::{Replica, Tag};
use std::sync::Arc;

/// The position of all wide cells.
pub(crate) const WIDE: u32 = REGISTERS as u32;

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
    /// The register and the writer. A wide cell has a higher number, which its stamp makes unique.
    type Key = (u64, Replica);
    type Value = Raised;
    const POSITION_MAX: u32 = WIDE;
    const REPLACES: bool = false;

    fn key(position: u32, tag: Tag) -> (u64, Replica) {
        let beyond = if position == WIDE { tag.stamp.0 } else { 0 };
        (u64::from(position).saturating_add(beyond), tag.replica)
    }

    fn position((number, _): (u64, Replica)) -> u32 {
        number.min(WIDE.into()) as u32
    }

    fn is_below(value: &Raised, other: &Raised) -> bool {
        matches!((value, other), (Raised::One(rank), Raised::One(other)) if rank < other)
    }

    fn put(&mut self, position: u32, value: &Raised) {
        match value {
            Raised::One(rank) => self.raise(position as u16, *rank),
            Raised::Many(registers) => self.raise_all(registers),
        }
    }

    fn positions(position: u32, value: &Raised) -> impl Iterator<Item = u32> {
        match value {
            Raised::One(_) => Left(std::iter::once(position)),
            Raised::Many(registers) => Right(registers.each().map(|(register, _)| register.into())),
        }
    }

    fn clear(&mut self, position: u32) {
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

    fn decode_value(position: u32, from: &mut Decoder<'_>) -> Result<Raised, Malformed> {
        let value = match position {
            WIDE => Some(Registers::decode(from)?).filter(|it| !it.is_empty()).map(Raised::from),
            _ => Some(from.byte()?).filter(|rank| *rank <= RANK_LIMIT).map(Raised::One),
        };
        value.ok_or(Malformed("a value out of range"))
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
