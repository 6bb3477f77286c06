//! Divides the blocks of a table into *stripes*, in which different threads can replace dots.

use super::super::body::{PackedDot, PackedHeader};
use super::block::{MemberBlock, TIMES};
use super::stamps::time_of;
use super::{Dot, Member, MemberTable, Value, block_of};
use headcount_base::chunks::CHUNK;
use headcount_base::{Replica, Stamp, Tag};
use smallvec::SmallVec;

/// More stripes would hardly spare threads any waiting.
const STRIPES_MAX: usize = 64;

/// What finds the stripe of a member, and reads its record.
#[derive(Debug)]
pub(in crate::collection) struct StripedTable {
    header: PackedHeader,
    blocks: usize,
}

/// Every [`STRIPES_MAX`]th chunk of a table's blocks.
#[derive(Debug, Default)]
pub(in crate::collection) struct TableStripe<V> {
    chunks: SmallVec<Vec<MemberBlock<V>>, 1>,
    /// The latest stamp that the stripe has got.
    latest: Stamp,
}

impl<V: Value> MemberTable<V> {
    /// Takes all blocks out. The table cannot be used until each stripe is
    /// [put back](MemberTable::put_back).
    pub(in crate::collection) fn take_stripes(&mut self) -> (StripedTable, Vec<TableStripe<V>>) {
        let table = StripedTable { header: self.header.clone(), blocks: self.blocks.len() };
        let chunks = self.blocks.chunks_mut();
        let stripes = (0..chunks.len().min(STRIPES_MAX)).map(|first| {
            let own = chunks[first..].iter_mut().step_by(STRIPES_MAX);
            TableStripe { chunks: own.map(std::mem::take).collect(), latest: Stamp::NEVER }
        });
        (table, stripes.collect())
    }

    /// Puts back the stripe with this index, in which `writer` has replaced dots. Returns the
    /// latest stamp of these.
    pub(in crate::collection) fn put_back(
        &mut self,
        index: usize,
        TableStripe { chunks, latest }: TableStripe<V>,
        writer: Replica,
    ) -> Stamp {
        let places = self.blocks.chunks_mut().iter_mut().skip(index).step_by(STRIPES_MAX);
        places.zip(chunks).for_each(|(place, chunk)| *place = chunk);
        if let Some(bounds) = self.bounds.as_mut().filter(|_| latest > Stamp::NEVER) {
            bounds.include(Tag::new(latest, writer));
        }
        latest
    }
}

impl StripedTable {
    /// The number of chunks that were moved into the stripes.
    pub(in crate::collection) fn chunks(&self) -> usize {
        self.blocks.div_ceil(CHUNK)
    }

    /// The index of the stripe that has the member with this hash.
    #[inline]
    pub(in crate::collection) fn stripe_of(&self, hash: u64) -> usize {
        block_of(hash, self.blocks) / CHUNK % STRIPES_MAX
    }

    /// As [`MemberTable::replace_dot`], in the member's stripe and if the member `is_expected`.
    /// Returns the member from before. The new stamp must have been taken after the stripes were.
    #[inline]
    pub(in crate::collection) fn replace_dot<V: Value>(
        &self,
        stripe: &mut TableStripe<V>,
        (hash, name): (u64, &[u8]),
        new: Dot,
        is_expected: impl FnOnce(&Member<V>) -> bool,
    ) -> Option<Member<V>> {
        let (at, header) = (block_of(hash, self.blocks), &self.header);
        let block = stripe.chunks.get_mut(at / CHUNK / STRIPES_MAX)?.get_mut(at % CHUNK)?;
        let position = block.find(hash, |known| known == name);
        let before = block.get(&position, header)?.member().into_owned();
        is_expected(&before).then_some(())?;
        block.replace_dot(&position, PackedDot::in_table(new, header)?, header.base)?;
        stripe.latest = stripe.latest.max(new.stamp);
        // Other threads keep the block in their caches unless it is written.
        if block.written() != time_of(stripe.latest) % TIMES {
            block.set_written(time_of(stripe.latest));
        }
        Some(before)
    }
}
