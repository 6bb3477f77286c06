//! The positions of the entries of a [`NameTable`](super::name_table::NameTable), by the hashes of
//! their names.

use super::hash::hash_name;
use super::name_table::{EntryChunks, Named};
use super::prefetch::prefetch_address;
use either::{Either, Left, Right};
use hashbrown::HashTable;

/// Up to [`FEW_MAX`] positions are in one hash table, in 2 bytes each. More are in [`TABLES`]
/// tables, in 4 bytes each. These grow one at a time, so an insertion never has to move millions of
/// positions.
#[derive(Clone, Debug)]
pub(super) enum PositionIndex {
    /// The table, and the [`controls_of`] it.
    Few(HashTable<u16>, usize),
    Many(Vec<HashTable<u32>>),
}

const FEW_MAX: usize = 1 << 16;
const TABLES: usize = 1 << 10;
/// The table is chosen by these bits of a hash and those above them. The hash tables use others.
const TABLE_SHIFT: u32 = 40;

/// Below this capacity, a table does not give memory back.
const SMALL: usize = 64;

fn table_of(hash: u64) -> usize {
    (hash >> TABLE_SHIFT) as usize % TABLES
}

fn short(position: usize) -> u16 {
    u16::try_from(position).expect("only small tables have short positions")
}

fn long(position: usize) -> u32 {
    u32::try_from(position).expect("the memory is full before that")
}

impl PositionIndex {
    /// The positions of all entries, with room for `capacity` in total.
    pub(crate) fn of<T: Named>(entries: &EntryChunks<T>, capacity: usize) -> PositionIndex {
        let capacity = capacity.max(entries.len());
        let hashes = entries.iter().map(|entry| hash_name(entry.name())).enumerate();
        if capacity <= FEW_MAX {
            let mut position_index = PositionIndex::Few(HashTable::with_capacity(capacity), 0);
            // Rebuilding reads the names in memory order. A table that grew by itself would read
            // them in hash order, with a cache miss for each.
            hashes.for_each(|(position, hash)| position_index.insert(hash, position, entries));
            return position_index;
        }
        let each = capacity / TABLES + capacity / TABLES / 8;
        let tables = (0..TABLES).map(|_| HashTable::with_capacity(each)).collect();
        let mut position_index = PositionIndex::Many(tables);
        hashes.for_each(|(position, hash)| position_index.insert(hash, position, entries));
        position_index
    }

    /// Whether there is room for another position without a rebuild.
    pub(crate) fn has_room(&self) -> bool {
        match self {
            PositionIndex::Few(position_index, _) => {
                position_index.len() < position_index.capacity().min(FEW_MAX)
            }
            PositionIndex::Many(_) => true,
        }
    }

    pub(crate) fn has_room_for(&self, entries: usize) -> bool {
        match self {
            PositionIndex::Few(position_index, _) => {
                entries <= position_index.capacity().min(FEW_MAX)
            }
            PositionIndex::Many(_) => true,
        }
    }

    /// Adds a position. The caller has checked [`PositionIndex::has_room`].
    pub(crate) fn insert<T: Named>(
        &mut self,
        hash: u64,
        position: usize,
        entries: &EntryChunks<T>,
    ) {
        match self {
            PositionIndex::Few(position_index, controls) => {
                let hash_at = |at: &u16| entries.hash(usize::from(*at));
                let added = position_index.insert_unique(hash, short(position), hash_at);
                *controls = controls_of(added.bucket_index(), added.get());
            }
            PositionIndex::Many(tables) => {
                let position_index = &mut tables[table_of(hash)];
                position_index.insert_unique(hash, long(position), |at| entries.hash(*at as usize));
            }
        }
    }

    pub(crate) fn find(&self, hash: u64, is_it: impl Fn(usize) -> bool) -> Option<usize> {
        match self {
            PositionIndex::Few(position_index, _) => {
                position_index.find(hash, |at| is_it(usize::from(*at))).copied().map(usize::from)
            }
            PositionIndex::Many(tables) => {
                let found = tables[table_of(hash)].find(hash, |at| is_it(*at as usize));
                found.map(|at| *at as usize)
            }
        }
    }

    /// All positions whose hashes may be `hash`.
    #[inline]
    pub(crate) fn iter_hash(&self, hash: u64) -> impl Iterator<Item = usize> {
        let position_index: Either<_, _> = match self {
            PositionIndex::Few(position_index, _) => {
                Left(position_index.iter_hash(hash).copied().map(usize::from))
            }
            PositionIndex::Many(tables) => {
                Right(tables[table_of(hash)].iter_hash(hash).map(|at| *at as usize))
            }
        };
        position_index
    }

    /// Prefetches the bucket where the search for a position begins.
    #[inline]
    pub(crate) fn load_bucket(&self, hash: u64) {
        match self {
            PositionIndex::Few(position_index, controls) => {
                let bucket = first_bucket(position_index, hash);
                prefetch_address(controls.wrapping_add(bucket));
                prefetch_address(controls.wrapping_sub((bucket + 1) * size_of::<u16>()));
            }
            PositionIndex::Many(tables) => {
                let table = &tables[table_of(hash)];
                table.get_bucket(first_bucket(table, hash)).into_iter().for_each(crate::prefetch);
            }
        }
    }

    /// Removes a position; returns whether it was there.
    pub(crate) fn remove(&mut self, hash: u64, position: usize) -> bool {
        match self {
            PositionIndex::Few(position_index, _) => {
                let found = position_index.find_entry(hash, |at| usize::from(*at) == position);
                found.map(|entry| entry.remove()).is_ok()
            }
            PositionIndex::Many(tables) => {
                let found = tables[table_of(hash)].find_entry(hash, |at| *at as usize == position);
                found.map(|entry| entry.remove()).is_ok()
            }
        }
    }

    pub(crate) fn replace(&mut self, hash: u64, from: usize, to: usize) {
        match self {
            PositionIndex::Few(position_index, _) => {
                let known = position_index.find_mut(hash, |at| usize::from(*at) == from);
                known.into_iter().for_each(|at| *at = short(to));
            }
            PositionIndex::Many(tables) => {
                let known = tables[table_of(hash)].find_mut(hash, |at| *at as usize == from);
                known.into_iter().for_each(|at| *at = long(to));
            }
        }
    }

    /// Gives memory back if most entries were removed, in steps that keep the amortised cost of a
    /// removal constant. Returns whether it did.
    pub(crate) fn shrink_if_sparse<T: Named>(&mut self, entries: &EntryChunks<T>) -> bool {
        let len = entries.len();
        match self {
            PositionIndex::Few(position_index, _)
                if position_index.capacity() > SMALL && len < position_index.capacity() / 8 =>
            {
                *self = PositionIndex::of(entries, len * 2);
            }
            PositionIndex::Many(_) if len < FEW_MAX / 4 => {
                *self = PositionIndex::of(entries, len * 2)
            }
            PositionIndex::Many(tables) => {
                // Each removal looks at another table.
                let position_index = &mut tables[len % TABLES];
                if position_index.capacity() <= SMALL
                    || position_index.len() >= position_index.capacity() / 8
                {
                    return false;
                }
                position_index.shrink_to(position_index.len() * 2, |at| entries.hash(*at as usize));
            }
            PositionIndex::Few(..) => return false,
        }
        true
    }
}

fn first_bucket<P>(position_index: &HashTable<P>, hash: u64) -> usize {
    hash as usize & (position_index.num_buckets() - 1)
}

/// The address of a table's control bytes, from that of any bucket. The table itself would find a
/// bucket only by reading its control byte, and so wait for the memory.
///
/// The buckets lie below the control bytes, in reverse order. Only prefetches rely on that.
fn controls_of(index: usize, bucket: &u16) -> usize {
    std::ptr::from_ref(bucket).addr() + (index + 1) * size_of::<u16>()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn all_buckets_lead_to_the_same_control_bytes() {
        let mut table = HashTable::with_capacity(100);
        let insert = |position: u16| {
            let added = table.insert_unique(position.into(), position, |it| (*it).into());
            controls_of(added.bucket_index(), added.get())
        };
        assert_eq!((0..100).map(insert).collect::<BTreeSet<_>>().len(), 1);
    }
}
