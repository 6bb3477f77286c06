//! Scans of a member table, and the numbering by which its members are drawn at random.

use super::{MemberBlock, MemberRef, MemberTable};
use crate::{CURSOR_BITS, Value};
use headcount_base::hash::hash_name;
use std::ops::Range;

const END: u64 = 1 << CURSOR_BITS;
/// A step of a scan ends after a member that is longer than this.
const LONG_MEMBER_BYTES: usize = 1 << 20;

/// The position of a hash in scan order, which reverses its bits as Redis's SCAN does. So the
/// members of a block are adjacent, however many blocks there are.
fn order(hash: u64) -> u64 {
    hash.reverse_bits() >> (u64::BITS - CURSOR_BITS)
}

/// The position of a name in scan order.
pub(crate) fn scan_position(name: &[u8]) -> u32 {
    const _: () = assert!(CURSOR_BITS == u32::BITS);
    order(hash_name(name)) as u32
}

impl<V: Value> MemberTable<V> {
    /// The position in scan order that follows the block of a position.
    pub(crate) fn block_end(&self, position: u32) -> u64 {
        self.block_at(position.into()).1.end
    }

    /// The position at which a step of a scan ends: that after the block, or after its next long
    /// member. The members of one block may be too long for one frame.
    pub(crate) fn step_end(&self, from: u32) -> u64 {
        let (block, Range { end, .. }) = self.block_at(from.into());
        let members = block.into_iter().flat_map(|it| it.iter(&self.header));
        let long = members.filter(|member| member.spilled_bytes() > LONG_MEMBER_BYTES);
        let positions = long.map(|member| order(hash_name(member.name())));
        positions.filter(|at| *at >= u64::from(from)).fold(end, |end, at| end.min(at + 1))
    }

    /// The members at some positions in scan order, all of which one block has to cover.
    pub(crate) fn in_block(&self, at: Range<u64>) -> impl Iterator<Item = MemberRef<'_, V>> {
        let all = self.block_at(at.start).0.into_iter().flat_map(|it| it.iter(&self.header));
        all.filter(move |member| at.contains(&order(hash_name(member.name()))))
    }

    /// Returns the next cursor, which is 0 at the end, and about `count` members from `cursor` on.
    /// As with SCAN, a member that exists during the whole scan is always returned.
    pub(crate) fn scan(&self, cursor: u64, count: usize) -> (u64, Vec<&[u8]>) {
        self.scan_with(cursor, count, MemberRef::name)
    }

    /// As [`MemberTable::scan`], and returns what `read` makes of each member.
    pub(crate) fn scan_with<'a, T>(
        &'a self,
        cursor: u64,
        count: usize,
        read: impl Fn(MemberRef<'a, V>) -> T,
    ) -> (u64, Vec<T>) {
        let (mut from, mut found) = (cursor, Vec::with_capacity(count.min(self.len)));
        while from < END && found.len() < count {
            let (block, Range { start, end }) = self.block_at(from);
            let (members, wanted) =
                (block.into_iter().flat_map(|it| it.iter(&self.header)), count - found.len());
            // Only a block that is returned in part needs the hashes of its members.
            if from == start && block.is_none_or(|it| it.len() <= wanted) {
                members.for_each(|member| found.push(read(member)));
                from = end;
                continue;
            }
            let members = members.map(|member| (order(hash_name(member.name())), member));
            let mut rest: Vec<_> = members.filter(|(at, _)| *at >= from).collect();
            rest.sort_unstable_by_key(|(at, _)| *at);
            // A cursor cannot separate members with the same position in scan order, so they are
            // returned together.
            let last = rest.get(wanted - 1).map_or(END, |(at, _)| *at);
            let (taken, left) = rest.split_at(rest.partition_point(|(at, _)| *at <= last));
            found.extend(taken.iter().map(|(_, member)| read(*member)));
            from = left.first().map_or(end, |(at, _)| *at);
        }
        (if from < END { from } else { 0 }, found)
    }

    /// The block that covers a position in scan order, and all positions that it covers.
    fn block_at(&self, order: u64) -> (Option<&MemberBlock<V>>, Range<u64>) {
        let at = self.block_of(order.reverse_bits() >> (u64::BITS - CURSOR_BITS));
        let (blocks, all) = (self.blocks.len(), self.blocks.len().next_power_of_two());
        // A block that has not been split in this round covers twice the range of the others.
        let is_split = at + all / 2 < blocks || at >= all / 2;
        let part = END / if is_split { all } else { all / 2 } as u64;
        let start = order & !(part - 1);
        (self.blocks.get(at), start..start + part)
    }

    /// An exclusive upper bound of the members' numbers. Some numbers have no member.
    pub(crate) fn numbers(&self) -> usize {
        self.blocks.len() * self.longest
    }

    pub(crate) fn numbered(&self, number: usize) -> Option<MemberRef<'_, V>> {
        let block = self.blocks.get(number.checked_div(self.longest)?)?;
        block.iter(&self.header).nth(number % self.longest)
    }
}
