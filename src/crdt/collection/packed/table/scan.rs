//! Scans of a table, and numbers by which to draw its members at random.

use super::{MemberBlock, MemberRef, MemberTable};
use crate::{CURSOR_BITS, Value};
use headcount_base::hash::hash_name;

const END: u64 = 1 << CURSOR_BITS;

/// Scans go through the members in this order: by the bits of their hashes, the lowest first. So
/// all members of a block are neighbours, however many blocks there are.
fn order(hash: u64) -> u64 {
    hash.reverse_bits() >> (u64::BITS - CURSOR_BITS)
}

impl<V: Value> MemberTable<V> {
    /// Returns about `count` members from the cursor on, and the next cursor, which is 0 at the
    /// end. A member that is there from the first call to the last is returned, whatever happens to
    /// the others.
    pub fn scan(&self, cursor: u64, count: usize) -> (u64, Vec<&[u8]>) {
        let (mut from, mut found) = (cursor, Vec::new());
        while from < END && found.len() < count {
            let (block, end) = self.block_at(from);
            let names = block.into_iter().flat_map(|block| block.iter(&self.header));
            let names = names.map(|member| (order(hash_name(member.name())), member.name()));
            let sorted_to = found.len();
            found.extend(names.filter(|(order, _)| *order >= from));
            found[sorted_to..].sort_unstable();
            from = end;
        }
        // The next call begins with the first member of which the place in the order is another.
        let last = count.checked_sub(1).and_then(|last| found.get(last)).map(|(order, _)| *order);
        let returned =
            last.map_or(found.len(), |last| found.partition_point(|(at, _)| *at <= last));
        if let Some((order, _)) = found.get(returned) {
            from = *order;
        }
        let names = found.into_iter().take(returned).map(|(_, name)| name).collect();
        (if from < END { from } else { 0 }, names)
    }

    /// The block with the members at a place in the order, and the end of its part of the order.
    fn block_at(&self, order: u64) -> (Option<&MemberBlock<V>>, u64) {
        let at = self.block_of(order.reverse_bits() >> (u64::BITS - CURSOR_BITS));
        let (blocks, all) = (self.blocks.len(), self.blocks.len().next_power_of_two());
        // A block that was not split yet has the members of two.
        let is_split = at + all / 2 < blocks || at >= all / 2;
        let part = END / if is_split { all } else { all / 2 } as u64;
        (self.blocks.get(at), (order / part + 1) * part)
    }

    /// The members have numbers below this. Not all numbers have a member.
    pub fn numbers(&self) -> usize {
        self.blocks.len() * self.longest
    }

    pub fn numbered(&self, number: usize) -> Option<MemberRef<'_, V>> {
        let block = self.blocks.get(number.checked_div(self.longest)?)?;
        block.iter(&self.header).nth(number % self.longest)
    }
}
