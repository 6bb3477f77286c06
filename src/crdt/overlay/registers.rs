//! Registers of a HyperLogLog, as an overlay.

use super::{Later, OverlayCells};
use crate::hll;
use crate::wire::{Decoder, Encoder};
use either::{Left, Right};
use headcount_base::Replica;
use headcount_base::codec::Malformed;

/// The maximum number of raised registers that are stored individually. With more of them, an array
/// of all registers takes less memory.
const SPARSE_MAX: usize = 1_024;

/// The ranks of the registers that were raised. A register with rank 0 only marks that the
/// HyperLogLog exists.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RegisterRanks {
    storage: RankStorage,
    digest: u64,
}

/// The two forms in which ranks are stored, as in the sparse and dense encodings of Redis.
#[derive(Clone, Debug, PartialEq, Eq)]
enum RankStorage {
    /// Registers with their ranks, ordered by register.
    Sparse(Vec<(u16, u8)>),
    Dense(Box<hll::Ranks>),
}

impl Default for RegisterRanks {
    fn default() -> Self {
        RegisterRanks { storage: RankStorage::Sparse(Vec::new()), digest: 0 }
    }
}

impl RegisterRanks {
    pub(crate) fn get(&self, register: u16) -> u8 {
        match &self.storage {
            RankStorage::Sparse(raised) => {
                let at = raised.binary_search_by_key(&register, |(register, _)| *register);
                at.map_or(0, |at| raised[at].1)
            }
            RankStorage::Dense(ranks) => ranks[usize::from(register) % hll::REGISTERS],
        }
    }

    /// Raises each of `ranks` to at least the rank held here.
    pub(crate) fn raise(&self, ranks: &mut hll::Ranks) {
        match &self.storage {
            RankStorage::Dense(mine) => {
                ranks
                    .iter_mut()
                    .zip(mine.iter())
                    .for_each(|(rank, mine)| *rank = (*rank).max(*mine));
            }
            RankStorage::Sparse(raised) => {
                for (register, mine) in raised {
                    let rank = &mut ranks[usize::from(*register) % hll::REGISTERS];
                    *rank = (*rank).max(*mine);
                }
            }
        }
    }

    fn rank_mut(&mut self, register: u16) -> &mut u8 {
        if let RankStorage::Sparse(raised) = &self.storage
            && raised.len() > SPARSE_MAX
        {
            let mut ranks = Box::new([0; hll::REGISTERS]);
            self.raise(&mut ranks);
            self.storage = RankStorage::Dense(ranks);
        }
        match &mut self.storage {
            RankStorage::Dense(ranks) => &mut ranks[usize::from(register) % hll::REGISTERS],
            RankStorage::Sparse(raised) => {
                let found = raised.binary_search_by_key(&register, |(register, _)| *register);
                let at = found.unwrap_or_else(|at| {
                    raised.insert(at, (register, 0));
                    at
                });
                &mut raised[at].1
            }
        }
    }
}

impl OverlayCells for RegisterRanks {
    type Key = (u16, Replica);
    const POSITION_MAX: u32 = hll::REGISTERS as u32 - 1;
    const VALUE_MAX: u8 = hll::RANK_LIMIT;
    const REPLACES: bool = false;

    fn key(position: u32, writer: Replica) -> (u16, Replica) {
        (position as u16, writer)
    }

    fn position((register, _): (u16, Replica)) -> u32 {
        u32::from(register)
    }

    fn put(&mut self, position: u32, value: u8) {
        let register = position as u16;
        let rank = self.rank_mut(register);
        let before = *rank;
        *rank = value.max(before);
        let digest = self.digest.wrapping_sub(hash(register, before));
        self.digest = digest.wrapping_add(hash(register, value.max(before)));
    }

    fn shows(&self, position: u32, value: u8) -> bool {
        !self.is_empty() && self.get(position as u16) >= value
    }

    fn cells(&self) -> impl Iterator<Item = (u32, u8)> {
        match &self.storage {
            RankStorage::Sparse(raised) => {
                Left(raised.iter().map(|(at, rank)| (u32::from(*at), *rank)))
            }
            RankStorage::Dense(ranks) => {
                Right((0..).zip(ranks.iter().copied()).filter(|(_, rank)| *rank > 0))
            }
        }
    }

    fn clear(&mut self, position: u32) {
        let register = position as u16;
        self.digest = self.digest.wrapping_sub(hash(register, self.get(register)));
        match &mut self.storage {
            RankStorage::Sparse(raised) => raised.retain(|(known, _)| *known != register),
            RankStorage::Dense(ranks) => {
                ranks[usize::from(register) % hll::REGISTERS] = 0;
                if ranks.iter().all(|rank| *rank == 0) {
                    self.storage = RankStorage::Sparse(Vec::new());
                }
            }
        }
    }

    fn join(&mut self, other: &RegisterRanks, _later: Option<Later>) {
        other.cells().for_each(|(register, rank)| self.put(register, rank));
    }

    fn is_empty(&self) -> bool {
        matches!(&self.storage, RankStorage::Sparse(raised) if raised.is_empty())
    }

    fn digest(&self) -> u64 {
        self.digest
    }

    fn heap_bytes(&self) -> usize {
        match &self.storage {
            RankStorage::Sparse(raised) => raised.capacity() * size_of::<(u16, u8)>(),
            RankStorage::Dense(_) => size_of::<hll::Ranks>(),
        }
    }

    /// Writes the number of registers, then for each its distance from the previous one and its
    /// rank.
    fn encode(&self, out: &mut Encoder) {
        out.varint(self.cells().count() as u64);
        let mut next = 0;
        for (register, rank) in self.cells() {
            out.varint(u64::from(register - next));
            out.byte(rank);
            next = register + 1;
        }
    }

    fn decode(from: &mut Decoder<'_>) -> Result<RegisterRanks, Malformed> {
        let mut ranks = RegisterRanks::default();
        let mut next = 0_u64;
        for _ in 0..from.reader().count(2)? {
            let register = next.saturating_add(from.varint()?);
            let rank = from.byte()?;
            if register > u64::from(RegisterRanks::POSITION_MAX) || rank > RegisterRanks::VALUE_MAX
            {
                return Err(Malformed("a register out of range"));
            }
            ranks.put(register as u32, rank);
            next = register + 1;
        }
        Ok(ranks)
    }
}

/// Hashes a register. Rank 0, which only marks that the HyperLogLog exists, gives 0.
fn hash(register: u16, rank: u8) -> u64 {
    if rank == 0 { 0 } else { super::mix(u64::from(register) << 8 | u64::from(rank)) }
}
