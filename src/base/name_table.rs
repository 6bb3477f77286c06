//! A hash table of named entries that takes little memory besides them.
//!
//! The entries are stored contiguously, in chunks, and the hash table holds the position of each in
//! 2 or 4 bytes. When an entry is removed, the last one takes its position.

use super::chunks::Chunks;
use super::hash::hash_name;
use super::position_index::PositionIndex;
use hashbrown::HashTable;
use std::iter::Flatten;
use std::slice;

/// An entry of a [`NameTable`].
pub trait Named {
    /// The name under which the entry is found. It must not change while the entry is in a table.
    fn name(&self) -> &[u8];
}

/// A chunk of the store's entries takes 3 kB, and 21 of them fill a page of the allocator. Chunks
/// of twice that size would leave a sixteenth of each page unused, but resident.
pub(crate) type EntryChunks<T> = Chunks<T, 64>;

/// A hash table of entries with distinct names.
#[derive(Clone, Debug)]
pub struct NameTable<T> {
    position_index: PositionIndex,
    entries: EntryChunks<T>,
}

impl<T> Default for NameTable<T> {
    fn default() -> Self {
        NameTable {
            position_index: PositionIndex::Few(HashTable::new(), 0),
            entries: Chunks::default(),
        }
    }
}

impl<T: Named> NameTable<T> {
    pub fn len(&self) -> usize {
        self.entries.len()
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The entry with this name, whose hash is `hash`.
    pub fn find(&self, hash: u64, name: &[u8]) -> Option<&T> {
        self.at(self.position(hash, |entry| entry.name() == name)?)
    }

    #[inline]
    pub fn find_mut(&mut self, hash: u64, name: &[u8]) -> Option<&mut T> {
        self.at_mut(self.position(hash, |entry| entry.name() == name)?)
    }

    /// The position of the first entry that `is_it` accepts, of those whose hash may be `hash`.
    /// Positions change with every removal.
    pub fn position(&self, hash: u64, is_it: impl Fn(&T) -> bool) -> Option<usize> {
        let is_it = |position| self.at(position).is_some_and(&is_it);
        self.position_index.find(hash, is_it)
    }

    /// The entry at a position below `len`.
    pub fn at(&self, position: usize) -> Option<&T> {
        self.entries.get(position)
    }

    pub fn at_mut(&mut self, position: usize) -> Option<&mut T> {
        self.entries.get_mut(position)
    }

    /// The entries whose hashes may be `hash`: nearly always just the right one.
    pub fn iter_hash(&self, hash: u64) -> impl Iterator<Item = &T> {
        self.position_index.iter_hash(hash).filter_map(|position| self.at(position))
    }

    /// Prefetches what a search reads before the entry: the list of chunks, and the bucket where
    /// it begins. The entry's position is nearly always in or near that bucket.
    #[inline]
    pub fn load_bucket(&self, hash: u64) {
        self.entries.prefetch();
        self.position_index.load_bucket(hash);
    }

    /// All entries, in the order of their positions.
    pub fn iter(&self) -> NamedEntries<'_, T> {
        NamedEntries { entries: self.entries.iter(), left: self.len() }
    }

    /// Inserts an entry at the last position; the table must have none of its name, whose hash is
    /// `hash`.
    pub fn insert(&mut self, hash: u64, entry: T) {
        let position = self.len();
        if !self.position_index.has_room() {
            self.position_index = PositionIndex::of(&self.entries, position * 2);
        }
        self.entries.push(entry);
        self.position_index.insert(hash, position, &self.entries);
    }

    /// Removes and returns the entry at a position, the hash of whose name is `hash`.
    pub fn take(&mut self, hash: u64, position: usize) -> Option<T> {
        let last = self.len().checked_sub(1)?;
        let last_hash = hash_name(self.at(last)?.name());
        if !self.position_index.remove(hash, position) {
            return None;
        }
        if position != last {
            // The last entry takes the position.
            self.position_index.replace(last_hash, last, position);
        }
        let entry = self.entries.pop()?;
        match self.entries.get_mut(position) {
            Some(removed) => Some(std::mem::replace(removed, entry)),
            None => Some(entry),
        }
    }

    /// Reserves capacity for this number of entries in total.
    pub fn reserve(&mut self, entries: usize) {
        if !self.position_index.has_room_for(entries) {
            self.position_index = PositionIndex::of(&self.entries, entries);
        }
    }

    /// Gives memory back after many removals, in steps that keep the amortised cost of a removal
    /// constant.
    pub fn shrink_if_sparse(&mut self) {
        if self.position_index.shrink_if_sparse(&self.entries) {
            self.entries.shrink_to_fit();
        }
    }
}

impl<T: Named> EntryChunks<T> {
    pub(crate) fn hash(&self, position: usize) -> u64 {
        self.get(position).map_or(0, |entry| hash_name(entry.name()))
    }
}

/// The entries of a [`NameTable`], in the order of their positions.
#[derive(Debug)]
pub struct NamedEntries<'a, T> {
    entries: Flatten<slice::Iter<'a, Vec<T>>>,
    left: usize,
}

impl<T> Clone for NamedEntries<'_, T> {
    fn clone(&self) -> Self {
        NamedEntries { entries: self.entries.clone(), left: self.left }
    }
}

impl<'a, T> Iterator for NamedEntries<'a, T> {
    type Item = &'a T;

    fn next(&mut self) -> Option<&'a T> {
        self.left = self.left.saturating_sub(1);
        self.entries.next()
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        (self.left, Some(self.left))
    }

    fn fold<B, F: FnMut(B, &'a T) -> B>(self, init: B, f: F) -> B {
        self.entries.fold(init, f)
    }
}

impl<T> ExactSizeIterator for NamedEntries<'_, T> {}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::cell::Cell;
    use std::collections::HashMap;
    use std::ops::Range;

    fn remove<T: Named>(table: &mut NameTable<T>, hash: u64, name: &[u8]) -> Option<T> {
        let position = table.position(hash, |entry| entry.name() == name)?;
        table.take(hash, position)
    }

    impl Named for (Vec<u8>, u32) {
        fn name(&self) -> &[u8] {
            &self.0
        }
    }

    fn name(number: u16) -> Vec<u8> {
        number.to_string().into_bytes()
    }

    /// Checks that the table holds exactly these entries, and finds each.
    fn assert_holds(table: &NameTable<(Vec<u8>, u32)>, known: &HashMap<Vec<u8>, u32>) {
        assert_eq!(table.len(), known.len());
        let all: HashMap<Vec<u8>, u32> = table.iter().cloned().collect();
        assert_eq!(&all, known);
        assert_eq!(table.iter().len(), known.len());
        for (name, value) in known {
            let hash = hash_name(name);
            assert_eq!(table.find(hash, name).map(|entry| entry.1), Some(*value));
            assert!(table.iter_hash(hash).any(|entry| entry.0 == *name));
        }
    }

    proptest! {
        #[test]
        fn a_table_behaves_as_a_map(steps in prop::collection::vec((0..600u16, 0..4u8), 0..2_000)) {
            let (mut table, mut known) = (NameTable::<(Vec<u8>, u32)>::default(), HashMap::new());
            for (at, (number, step)) in (0..).zip(steps) {
                let name = name(number);
                let hash = hash_name(&name);
                if step == 0 {
                    let removed = remove(&mut table, hash, &name).map(|entry| entry.1);
                    prop_assert_eq!(removed, known.remove(&name));
                    table.shrink_if_sparse();
                } else if let Some(entry) = table.find_mut(hash, &name) {
                    entry.1 = at;
                    known.insert(name, at);
                } else {
                    table.insert(hash, (name.clone(), at));
                    known.insert(name, at);
                }
            }
            assert_holds(&table, &known);
        }
    }

    #[test]
    fn a_table_gives_its_memory_back() {
        let mut table = NameTable::<(Vec<u8>, u32)>::default();
        table.reserve(5_000);
        for number in 0..5_000 {
            let name = name(number);
            table.insert(hash_name(&name), (name, u32::from(number)));
        }
        let full_bytes = table.entries.heap_bytes();
        for number in (0..4_990).map(name) {
            assert!(remove(&mut table, hash_name(&number), &number).is_some());
            table.shrink_if_sparse();
        }
        assert_holds(&table, &(4_990..5_000).map(|at| (name(at), u32::from(at))).collect());
        assert!(table.entries.heap_bytes() < full_bytes / 20);
        assert!(!table.position_index.has_room_for(64));
    }

    #[test]
    fn a_table_grows_beyond_short_positions_and_shrinks_again() {
        let mut table = NameTable::<(Vec<u8>, u32)>::default();
        let name = |number: u32| number.to_le_bytes().to_vec();
        let insert = |table: &mut NameTable<_>, numbers: Range<u32>| {
            numbers.for_each(|number| {
                table.insert(hash_name(&name(number)), (name(number), number));
            });
        };
        insert(&mut table, 0..50_000);
        assert!(matches!(table.position_index, PositionIndex::Few(..)));
        insert(&mut table, 50_000..70_000);
        assert!(matches!(table.position_index, PositionIndex::Many(_)));
        assert_holds(&table, &(0..70_000).map(|at| (name(at), at)).collect());
        for number in 1_000..70_000 {
            let removed = remove(&mut table, hash_name(&name(number)), &name(number));
            assert_eq!(removed.map(|entry| entry.1), Some(number));
            table.shrink_if_sparse();
        }
        assert!(matches!(table.position_index, PositionIndex::Few(..)));
        assert_holds(&table, &(0..1_000).map(|at| (name(at), at)).collect());
    }

    /// An entry that counts how often its name is read, which a table does to move its position.
    struct ReadCounting<'c>(Vec<u8>, &'c Cell<usize>);

    impl Named for ReadCounting<'_> {
        fn name(&self) -> &[u8] {
            self.1.set(self.1.get() + 1);
            &self.0
        }
    }

    #[test]
    fn a_large_table_grows_in_small_steps() {
        let (mut table, reads) = (NameTable::default(), Cell::new(0));
        let mut most = 0;
        for number in 0..300_000_u32 {
            let name = number.to_le_bytes().to_vec();
            reads.set(0);
            table.insert(hash_name(&name), ReadCounting(name, &reads));
            if number > 1 << 16 {
                most = most.max(reads.get());
            }
        }
        assert!((1..1_000).contains(&most), "{most} names were read for one insertion");
    }

    #[test]
    fn an_empty_table_finds_nothing() {
        let mut table = NameTable::<(Vec<u8>, u32)>::default();
        table.load_bucket(7);
        assert!(table.find(7, b"a").is_none() && remove(&mut table, 7, b"a").is_none());
        assert!(table.iter().next().is_none());
    }
}
