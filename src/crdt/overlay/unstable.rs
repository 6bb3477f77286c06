//! The unstable cells of an overlay.
//!
//! Every write and every merge looks up a cell, on each node. So the cells are in a hash table,
//! where that takes one cache miss. Whatever depends on their order sorts them first.

use super::OverlayCells;
use crate::GcCycle;
use headcount_base::Tag;
use headcount_base::hash::NameHasher;
use std::collections::{BTreeMap, HashMap};
use std::hash::{BuildHasher, Hasher};

/// An overlay cell that some nodes may not have yet, and that therefore keeps its tag.
#[derive(Clone, Debug)]
pub(super) struct UnstableCell<V> {
    pub(super) tag: Tag,
    /// The cell's value, or `None` if it is reset.
    pub(super) value: Option<V>,
    /// The GC cycle in which the cell last changed here. It is local to this node and is not
    /// merged.
    pub(super) gc_cycle: GcCycle,
}

impl<V: PartialEq> PartialEq for UnstableCell<V> {
    fn eq(&self, other: &UnstableCell<V>) -> bool {
        (self.tag, &self.value) == (other.tag, &other.value)
    }
}

/// So many neighbouring bits get neighbouring buckets, because BITFIELD writes them together.
const RUN_BITS: u32 = 16;

#[derive(Clone, Debug, Default)]
struct CellHashes(NameHasher);

struct CellHasher {
    of_run: <NameHasher as BuildHasher>::Hasher,
    within_run: u64,
}

impl BuildHasher for CellHashes {
    type Hasher = CellHasher;

    #[inline]
    fn build_hasher(&self) -> CellHasher {
        CellHasher { of_run: self.0.build_hasher(), within_run: 0 }
    }
}

impl Hasher for CellHasher {
    fn write(&mut self, bytes: &[u8]) {
        self.of_run.write(bytes);
    }

    #[inline]
    fn write_u32(&mut self, position: u32) {
        self.of_run.write_u32(position / RUN_BITS);
        self.within_run += u64::from(position % RUN_BITS);
    }

    #[inline]
    fn write_u64(&mut self, number: u64) {
        self.of_run.write_u64(number);
    }

    /// The table takes its bucket from the lowest bits, and tells keys apart by the highest seven.
    #[inline]
    fn finish(&self) -> u64 {
        self.of_run.finish().wrapping_add(self.within_run) ^ self.within_run << 57
    }
}

/// Unstable cells by their keys.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct UnstableCells<C: OverlayCells> {
    narrow: HashMap<C::Key, UnstableCell<C::Value>, CellHashes>,
    /// The wide cells are kept apart, so that they can be visited without the others.
    wide: BTreeMap<C::Key, UnstableCell<C::Value>>,
}

impl<C: OverlayCells> Default for UnstableCells<C> {
    fn default() -> Self {
        UnstableCells { narrow: HashMap::default(), wide: BTreeMap::new() }
    }
}

impl<C: OverlayCells> UnstableCells<C> {
    fn is_wide(key: C::Key) -> bool {
        C::position(key) >= C::WIDE_MIN
    }

    pub(super) fn len(&self) -> usize {
        self.narrow.len() + self.wide.len()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.len() == 0
    }

    pub(super) fn get(&self, key: C::Key) -> Option<&UnstableCell<C::Value>> {
        if Self::is_wide(key) { self.wide.get(&key) } else { self.narrow.get(&key) }
    }

    /// Returns the cell with this key. If there is none, the result of `new` is inserted first.
    #[inline]
    pub(super) fn get_or_insert_with(
        &mut self,
        key: C::Key,
        new: impl FnOnce() -> UnstableCell<C::Value>,
    ) -> &mut UnstableCell<C::Value> {
        match Self::is_wide(key) {
            true => self.wide.entry(key).or_insert_with(new),
            false => self.narrow.entry(key).or_insert_with(new),
        }
    }

    /// The cells, in an order that differs between processes.
    pub(super) fn iter(&self) -> impl Iterator<Item = (&C::Key, &UnstableCell<C::Value>)> + Clone {
        self.narrow.iter().chain(&self.wide)
    }

    pub(super) fn iter_mut(
        &mut self,
    ) -> impl Iterator<Item = (&C::Key, &mut UnstableCell<C::Value>)> {
        self.narrow.iter_mut().chain(&mut self.wide)
    }

    pub(super) fn values(&self) -> impl Iterator<Item = &UnstableCell<C::Value>> {
        self.iter().map(|(_, cell)| cell)
    }

    /// The cells that `is_wanted` accepts, in the order of their keys. Cells are also copied in
    /// this order, because that of one table would crowd them together in another.
    pub(super) fn sorted(
        &self,
        is_wanted: impl Fn(&UnstableCell<C::Value>) -> bool,
    ) -> Vec<(C::Key, &UnstableCell<C::Value>)> {
        let wanted = self.iter().filter(|(_, cell)| is_wanted(cell));
        let mut sorted: Vec<_> = wanted.map(|(key, cell)| (*key, cell)).collect();
        sorted.sort_unstable_by_key(|(key, _)| *key);
        sorted
    }

    /// The wide cells, from the last to the first.
    pub(super) fn wide(&self) -> impl Iterator<Item = (&C::Key, &UnstableCell<C::Value>)> {
        self.wide.iter().rev()
    }

    /// Removes the cells that `stays` rejects, and frees their room unless it may soon be needed.
    pub(super) fn retain(&mut self, mut stays: impl FnMut(&UnstableCell<C::Value>) -> bool) {
        self.narrow.retain(|_, cell| stays(cell));
        if 8 * self.narrow.len() <= self.narrow.capacity() {
            self.narrow.shrink_to(2 * self.narrow.len());
        }
        self.wide.retain(|_, cell| stays(cell));
        if self.wide.is_empty() {
            self.wide = BTreeMap::new();
        }
    }
}
