//! The registers of a HyperLogLog, decoded so that they are quick to compare and to join.

use super::estimate::{Histogram, estimate_by};
use super::{HEADER, HllEncoding, HllError, RANK_LIMIT, REGISTERS, Ranks, dense, sparse};
use crate::vector::{combine, count_equal};
use crate::wire::{Decoder, Encoder};
use either::{Left, Right};
use headcount_base::codec::Malformed;

/// The maximum number of registers that are listed. With more of them, an array of all registers is
/// faster and hardly larger.
const LISTED_MAX: usize = 1_024;

/// The ranks of the registers that were raised. A listed register with rank 0 only marks that the
/// HyperLogLog exists.
#[derive(Clone, Debug)]
pub enum Registers {
    /// Registers with their ranks, ordered by register.
    Listed(Vec<(u16, u8)>),
    All(Box<Ranks>),
}

impl Default for Registers {
    fn default() -> Registers {
        Registers::Listed(Vec::new())
    }
}

impl Registers {
    /// Decodes a string in either encoding.
    pub fn of_string(text: &[u8]) -> Result<Registers, HllError> {
        // A byte of the sparse encoding has about one register that is not 0, and at most four.
        if super::form(text)? == HllEncoding::Dense || text.len() > LISTED_MAX {
            return super::ranks(text).map(Registers::All);
        }
        let mut listed = Vec::with_capacity(text.len() - HEADER);
        sparse::each_raised(&text[HEADER..], |register, rank| listed.push((register, rank)))?;
        Ok(Registers::Listed(listed))
    }

    /// Builds the string of these registers. It is sparse if that takes no more than
    /// `sparse_max_bytes` and can hold all ranks. The cached cardinality is stale.
    pub fn to_text(&self, sparse_max_bytes: usize) -> Vec<u8> {
        let mut text = super::sparse_header();
        let raised = self.each().filter(|(_, rank)| *rank > 0);
        match self {
            Registers::All(ranks) if sparse::exceeds(ranks, sparse_max_bytes) => {
                super::put_dense(&mut text, ranks);
            }
            _ if sparse::put_raised(&mut text, raised, sparse_max_bytes) => {}
            _ => super::put_dense(&mut text, &self.to_ranks()),
        }
        super::make_stale(&mut text);
        text
    }

    #[inline]
    pub fn get(&self, register: u16) -> u8 {
        match self {
            Registers::Listed(listed) => find(listed, register).map_or(0, |at| listed[at].1),
            Registers::All(ranks) => ranks[usize::from(register) % REGISTERS],
        }
    }

    /// The raised registers with their ranks, in their order.
    pub fn each(&self) -> impl Iterator<Item = (u16, u8)> + Clone {
        match self {
            Registers::Listed(listed) => Left(listed.iter().copied()),
            Registers::All(ranks) => {
                Right((0..).zip(ranks.iter().copied()).filter(|(_, rank)| *rank > 0))
            }
        }
    }

    /// The number of raised registers.
    pub fn len(&self) -> usize {
        match self {
            Registers::Listed(listed) => listed.len(),
            Registers::All(ranks) => REGISTERS - count_equal(ranks, 0) as usize,
        }
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The rank of every register.
    pub fn to_ranks(&self) -> Box<Ranks> {
        match self {
            Registers::Listed(listed) => {
                let mut ranks = super::no_ranks();
                raise_each(&mut ranks, listed);
                ranks
            }
            Registers::All(ranks) => ranks.clone(),
        }
    }

    /// As [`Registers::to_ranks`], without a copy.
    pub fn into_ranks(self) -> Box<Ranks> {
        match self {
            Registers::All(ranks) => ranks,
            listed => listed.to_ranks(),
        }
    }

    /// The approximate number of distinct elements.
    pub fn estimate(&self) -> u64 {
        match self {
            Registers::Listed(listed) => {
                let mut histogram: Histogram = [0; _];
                listed.iter().for_each(|(_, rank)| histogram[usize::from(rank & RANK_LIMIT)] += 1);
                histogram[0] += (REGISTERS - listed.len()) as u32;
                estimate_by(&histogram)
            }
            Registers::All(ranks) => super::estimate(ranks),
        }
    }

    /// Raises a register to at least `rank`, and returns the rank that it had.
    pub(crate) fn raise(&mut self, register: u16, rank: u8) -> u8 {
        if matches!(self, Registers::Listed(listed) if listed.len() > LISTED_MAX) {
            *self = Registers::All(self.to_ranks());
        }
        let place = match self {
            Registers::All(ranks) => &mut ranks[usize::from(register) % REGISTERS],
            Registers::Listed(listed) => {
                let at = find(listed, register).unwrap_or_else(|at| {
                    listed.insert(at, (register, 0));
                    at
                });
                &mut listed[at].1
            }
        };
        std::mem::replace(place, rank.max(*place))
    }

    /// Makes a register 0, as if it had never been raised.
    pub(crate) fn clear(&mut self, register: u16) {
        match self {
            Registers::Listed(listed) => listed.retain(|(known, _)| *known != register),
            Registers::All(ranks) => {
                let before = std::mem::take(&mut ranks[usize::from(register) % REGISTERS]);
                if before > 0 && ranks.iter().all(|rank| *rank == 0) {
                    *self = Registers::default();
                }
            }
        }
    }

    /// Raises each register to at least its rank in `other`.
    pub fn join(&mut self, other: &Registers) {
        match (&mut *self, other) {
            (Registers::All(ranks), Registers::All(other)) => {
                combine(&mut ranks[..], &other[..], u8::max);
            }
            (Registers::All(ranks), Registers::Listed(other)) => raise_each(ranks, other),
            (Registers::Listed(listed), Registers::Listed(other))
                if listed.len() + other.len() <= LISTED_MAX =>
            {
                listed.extend_from_slice(other);
                *self = Registers::of_list(std::mem::take(listed));
            }
            (Registers::Listed(listed), _) => {
                let mut ranks = other.to_ranks();
                raise_each(&mut ranks, listed);
                *self = Registers::All(ranks);
            }
        }
    }

    /// Keeps only the registers that are higher than in `known`.
    pub fn keep_above(&mut self, known: &Registers) {
        match (&mut *self, known) {
            (Registers::Listed(listed), _) => listed.retain(|(at, rank)| known.get(*at) < *rank),
            (Registers::All(ranks), Registers::All(known)) => {
                let if_above = |rank, known| if rank > known { rank } else { 0 };
                combine(&mut ranks[..], &known[..], if_above);
            }
            (Registers::All(ranks), Registers::Listed(known)) => {
                for (register, known) in known {
                    let rank = &mut ranks[usize::from(*register) % REGISTERS];
                    *rank = if *rank > *known { *rank } else { 0 };
                }
            }
        }
        if let Registers::All(ranks) = &*self
            && self.len() <= LISTED_MAX
        {
            *self = Registers::Listed(list(ranks));
        }
    }

    /// Collects registers in any order. A register that comes several times gets its highest rank.
    pub fn of_list(mut listed: Vec<(u16, u8)>) -> Registers {
        // The stable sort joins two sorted lists in one pass.
        listed.sort_by_key(|(register, _)| *register);
        listed.dedup_by(|(register, rank), (kept, highest)| {
            if register == kept {
                *highest = (*highest).max(*rank);
            }
            register == kept
        });
        Registers::Listed(listed)
    }

    pub(crate) fn heap_bytes(&self) -> usize {
        match self {
            Registers::Listed(listed) => listed.capacity() * size_of::<(u16, u8)>(),
            Registers::All(_) => size_of::<Ranks>(),
        }
    }

    /// Writes the number of raised registers, then for each its distance from the previous one and
    /// its rank.
    pub(crate) fn encode_list(&self, out: &mut Encoder) {
        out.varint(self.len() as u64);
        let mut next = 0;
        for (register, rank) in self.each() {
            out.varint(u64::from(register - next));
            out.byte(rank);
            next = register + 1;
        }
    }

    pub(crate) fn decode_list(from: &mut Decoder<'_>) -> Result<Registers, Malformed> {
        let mut registers = Registers::default();
        let mut next = 0_u64;
        for _ in 0..from.reader().count(2)? {
            let (register, rank) = (next.saturating_add(from.varint()?), from.byte()?);
            if register >= REGISTERS as u64 || rank > RANK_LIMIT {
                return Err(Malformed("a register out of range"));
            }
            registers.raise(register as u16, rank);
            next = register + 1;
        }
        Ok(registers)
    }

    /// Writes a 0 and the list, or a 1 and all registers in the dense encoding.
    pub(crate) fn encode(&self, out: &mut Encoder) {
        out.byte(matches!(self, Registers::All(_)).into());
        match self {
            Registers::Listed(_) => self.encode_list(out),
            Registers::All(ranks) => dense::pack(ranks, out.out()),
        }
    }

    pub(crate) fn decode(from: &mut Decoder<'_>) -> Result<Registers, Malformed> {
        match from.byte()? {
            0 => Registers::decode_list(from),
            1 => {
                let mut ranks = super::no_ranks();
                dense::unpack(&from.reader().array::<{ dense::BYTES }>()?, &mut ranks);
                Ok(Registers::All(ranks))
            }
            _ => Err(Malformed("an unknown encoding of registers")),
        }
    }
}

/// Compares the ranks, however they are stored.
impl PartialEq for Registers {
    fn eq(&self, other: &Registers) -> bool {
        let is_raised = |(_, rank): &(u16, u8)| *rank > 0;
        match (self, other) {
            (Registers::All(mine), Registers::All(theirs)) => mine == theirs,
            _ => {
                self.each().next().is_some() == other.each().next().is_some()
                    && self.each().filter(is_raised).eq(other.each().filter(is_raised))
            }
        }
    }
}

impl Eq for Registers {}

#[inline]
fn find(listed: &[(u16, u8)], register: u16) -> Result<usize, usize> {
    listed.binary_search_by_key(&register, |(register, _)| *register)
}

fn raise_each(ranks: &mut Ranks, listed: &[(u16, u8)]) {
    for (register, raised) in listed {
        let rank = &mut ranks[usize::from(*register) % REGISTERS];
        *rank = (*rank).max(*raised);
    }
}

/// Lists the registers that are not 0, and skips rows of zeros at once.
fn list(ranks: &Ranks) -> Vec<(u16, u8)> {
    const ROW: usize = 32;
    let rows = (0..).step_by(ROW).zip(ranks.as_chunks::<ROW>().0);
    let rows = rows.filter(|(_, row)| **row != [0; ROW]);
    rows.flat_map(|(first, row)| (first..).zip(*row)).filter(|(_, rank)| *rank > 0).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::hll;
    use headcount_base::Stamp;
    use proptest::prelude::*;

    /// Registers in both forms, each with its ranks.
    fn registers() -> impl Strategy<Value = (Registers, Box<Ranks>)> {
        let raised = (0..REGISTERS as u16, 1..=RANK_LIMIT);
        let lists = prop::sample::select(vec![3, 700, 3_000]);
        let lists = lists.prop_flat_map(move |len| prop::collection::vec(raised.clone(), 1..len));
        (lists, any::<bool>()).prop_map(|(listed, is_listed)| {
            let mut ranks = hll::no_ranks();
            raise_each(&mut ranks, &listed);
            (
                if is_listed { Registers::of_list(listed) } else { Registers::All(ranks.clone()) },
                ranks,
            )
        })
    }

    proptest! {
        #[test]
        fn both_forms_join_and_compare_as_arrays_do((one, a) in registers(), (other, b) in registers()) {
            let (mut both, mut above) = (one.clone(), one.clone());
            both.join(&other);
            above.keep_above(&other);
            for register in 0..REGISTERS {
                let (a, b, register) = (a[register], b[register], register as u16);
                prop_assert_eq!(both.get(register), a.max(b));
                prop_assert_eq!(above.get(register), if a > b { a } else { 0 });
            }
            prop_assert_eq!(one.estimate(), hll::estimate(&a));
            prop_assert_eq!(one == other, a == b);
        }

        #[test]
        fn registers_survive_each_encoding((registers, ranks) in registers()) {
            let mut out = Encoder::new(Stamp::NEVER);
            registers.encode(&mut out);
            let bytes = out.finish();
            prop_assert_eq!(&Registers::decode(&mut Decoder::new(&bytes).unwrap()).unwrap(), &registers);
            prop_assert_eq!(Registers::of_string(&Registers::All(ranks).to_text(3_000)), Ok(registers));
        }
    }
}
