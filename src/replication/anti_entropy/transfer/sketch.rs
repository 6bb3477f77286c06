//! Finds the items in which two nodes differ, for about 30 bytes each, however many are equal.
//!
//! A sketch is an invertible Bloom lookup table (Eppstein, Goodrich, Uyeda, Varghese: "What's the
//! Difference? Efficient Set Reconciliation without Prior Context", 2011). An item has an *id* `x`,
//! which is a hash of its name, and a digest `v` of its state. The id chooses one cell in each of
//! three rows, and row `r` sums up `v·x^(2r)` and `v·x^(2r+1)`, modulo a prime. Equal items cancel
//! when two sketches are subtracted. If one item is left in a cell, the quotient of the two sums is
//! its id. Subtracting that item from the other rows frees further ones.
//!
//! The number of differences is not known in advance. So a table is *folded*: its first `w` columns
//! give the table of width `w`, for each power of two, and more are sent until nothing is left. The
//! items are spread over independent *sections*, each of which is decoded in a few milliseconds.

use crate::wire::transfer::{Column, SketchPart, SketchShape};
use headcount_base::prefetch;
use headcount_store::Extent;
use std::ops::Range;
use xxhash_rust::xxh3::xxh3_64_with_seed;

const PRIME: u64 = (1 << 61) - 1;
const ROWS: usize = 3;
/// An id has this many bits for each row, followed by those that choose its section.
const COLUMN_BITS: usize = 10;
const SECTION_BITS: usize = 18;
const ID_BITS: usize = ROWS * COLUMN_BITS + SECTION_BITS;
const WIDTH_MIN: u64 = 16;
const WIDTH_MAX: u64 = 1 << COLUMN_BITS;
const SECTIONS_MAX: u64 = 1 << 14;
const ALLOCATED_AT_ONCE: usize = 16;
const PREFETCHED_AT_ONCE: usize = 32;
/// A sketch takes about this fraction (1/25) of its subject's memory, or one section.
const MEMORY_PART: u64 = 25;
/// It takes up to this many times as much if many items are known to differ.
const GROWTH_MAX: u64 = 4;

fn sum(one: u64, other: u64) -> u64 {
    let sum = one + other;
    if sum >= PRIME { sum - PRIME } else { sum }
}

fn product(one: u64, other: u64) -> u64 {
    let wide = u128::from(one) * u128::from(other);
    sum(wide as u64 & PRIME, (wide >> 61) as u64)
}

/// Divides by Fermat's little theorem.
fn quotient(dividend: u64, divisor: u64) -> u64 {
    let step = |(result, power), bit: u32| {
        let result = if (PRIME - 2) >> bit & 1 == 1 { product(result, power) } else { result };
        (result, product(power, power))
    };
    (0..61).fold((dividend, divisor), step).0
}

fn combine(into: &mut Column, other: Column, term: impl Fn(u64) -> u64) {
    let pairs = into.as_flattened_mut().iter_mut().zip(other.as_flattened());
    pairs.for_each(|(into, other)| *into = sum(*into, term(*other)));
}

fn negated(number: u64) -> u64 {
    PRIME - number % PRIME
}

/// The id of an item. `scope` tells equal names in different collections apart.
pub(super) fn item_id(scope: usize, name: &[u8]) -> u64 {
    (xxh3_64_with_seed(name, scope as u64) >> (64 - ID_BITS)).max(1)
}

fn column_of(id: u64, row: usize, width: usize) -> usize {
    (id >> (row * COLUMN_BITS)) as usize & (width - 1)
}

fn add_item(columns: &mut [Column], id: u64, digest: u64) {
    let mut term = digest % PRIME;
    for row in 0..ROWS {
        for total in &mut columns[column_of(id, row, columns.len())][row] {
            (*total, term) = (sum(*total, term), product(term, id));
        }
    }
}

/// Returns the ids of the items in a folded table; `None` if there are too many for its width.
fn decode(mut columns: Vec<Column>) -> Option<Vec<u64>> {
    let width = columns.len();
    for at in 1..width {
        let upper = columns[at];
        combine(&mut columns[at - (1 << at.ilog2())], upper, negated);
    }
    let mut cells: Vec<_> = (0..ROWS * width).map(|at| (at / ROWS, at % ROWS)).collect();
    let mut ids = Vec::new();
    while let Some((column, row)) = cells.pop().filter(|_| ids.len() <= ROWS * width) {
        let [low, high] = columns[column][row];
        let id = if low == 0 { 0 } else { quotient(high, low) };
        if (1..1 << ID_BITS).contains(&id) && column_of(id, row, width) == column {
            let weight = (0..2 * row).fold(1, |weight, _| product(weight, id));
            add_item(&mut columns, id, negated(quotient(low, weight)));
            cells.extend((0..ROWS).map(|row| (column_of(id, row, width), row)));
            ids.push(id);
        }
    }
    ids.sort_unstable();
    columns.iter().all(|column| *column == Column::default()).then_some(ids)
}

impl SketchShape {
    /// The shape for a subject. It has room for differences in a tenth of small items, and in all
    /// large ones. It also has room for the items that one node is known to lack, if it can.
    pub(super) fn for_subject(Extent { items, bytes }: Extent, lacked: u64) -> SketchShape {
        let affordable = (bytes / MEMORY_PART / size_of::<Column>() as u64).max(WIDTH_MAX);
        let larger = affordable + lacked / 2;
        let affordable = if larger <= GROWTH_MAX * affordable { larger } else { affordable };
        let columns = affordable.clamp(items / 24, items / 2).max(WIDTH_MIN);
        SketchShape {
            sections: columns.div_ceil(WIDTH_MAX).min(SECTIONS_MAX) as u32,
            width: columns.min(WIDTH_MAX).next_power_of_two() as u32,
        }
    }

    /// Whether [`SketchShape::for_subject`] can have returned this shape.
    pub(super) fn is_valid(self) -> bool {
        (1..=SECTIONS_MAX).contains(&self.sections.into())
            && (WIDTH_MIN..=WIDTH_MAX).contains(&self.width.into())
            && self.width.is_power_of_two()
    }

    /// The number of columns of each section that are sent first.
    pub(super) fn first_width(self) -> u32 {
        (WIDTH_MIN as u32 / self.sections).next_power_of_two()
    }
}

#[derive(Clone, Debug, Default)]
struct Section {
    /// The table, which is freed once it is decoded.
    columns: Vec<Column>,
    is_folded: bool,
    /// The number of columns from which those of the other node were subtracted.
    compared: usize,
    /// The sorted ids of the items that differ, once they are known.
    differing: Option<Vec<u64>>,
}

impl Section {
    fn table(&mut self, shape: SketchShape) -> &mut [Column] {
        self.columns.resize(shape.width as usize, Column::default());
        &mut self.columns
    }

    fn folded(&mut self, shape: SketchShape) -> &mut [Column] {
        let is_folded = std::mem::replace(&mut self.is_folded, true);
        let columns = self.table(shape);
        for at in (1..columns.len()).rev().take_while(|_| !is_folded) {
            let upper = columns[at];
            combine(&mut columns[at - (1 << at.ilog2())], upper, |term| term);
        }
        columns
    }
}

/// A summary of items. All are added before any part is taken or compared.
#[derive(Debug)]
pub(super) struct Sketch {
    pub(super) shape: SketchShape,
    sections: Vec<Section>,
    /// The number of sections whose tables are allocated.
    allocated: usize,
}

impl Sketch {
    pub(super) fn new(shape: SketchShape) -> Sketch {
        Sketch { shape, sections: vec![Section::default(); shape.sections as usize], allocated: 0 }
    }

    /// Allocates some more tables, and returns whether all are. Otherwise the first items would
    /// touch all of that memory in one step.
    pub(super) fn allocate(&mut self) -> bool {
        for section in self.sections.iter_mut().skip(self.allocated).take(ALLOCATED_AT_ONCE) {
            section.table(self.shape);
            self.allocated += 1;
        }
        self.allocated == self.sections.len()
    }

    fn section_of(&self, id: u64) -> usize {
        (((id >> (ROWS * COLUMN_BITS)) * u64::from(self.shape.sections)) >> SECTION_BITS) as usize
    }

    /// Adds items, each as its id and its digest. Each of their cells is a cache miss in a large
    /// sketch, so several are prefetched together.
    pub(super) fn add_all(&mut self, items: &[(u64, u64)]) {
        for items in items.chunks(PREFETCHED_AT_ONCE) {
            for &(id, _) in items {
                let table = self.table_of(id);
                (0..ROWS).for_each(|row| prefetch(&table[column_of(id, row, table.len())][row]));
            }
            items.iter().for_each(|&(id, digest)| add_item(self.table_of(id), id, digest));
        }
    }

    fn table_of(&mut self, id: u64) -> &mut [Column] {
        let section = self.section_of(id);
        self.sections[section].table(self.shape)
    }

    /// Some columns of a section, for the other node.
    pub(super) fn part(&mut self, section: u32, columns: Range<u32>) -> SketchPart {
        let all = self.sections[section as usize].folded(self.shape);
        let first = columns.start;
        SketchPart { section, first, columns: all[first as usize..columns.end as usize].to_vec() }
    }

    /// Subtracts a part of the other node's sketch, unless it is a repetition. Returns whether the
    /// differences in its section are known.
    pub(super) fn compare(&mut self, part: &SketchPart) -> bool {
        let Some(section) = self.sections.get_mut(part.section as usize) else { return false };
        let (first, end) = (section.compared, section.compared + part.columns.len());
        let is_next = part.first as usize == first && end.is_power_of_two();
        if section.differing.is_none()
            && is_next
            && let Some(columns) = section.folded(self.shape).get_mut(..end)
        {
            let pairs = columns[first..].iter_mut().zip(&part.columns);
            pairs.for_each(|(mine, theirs)| combine(mine, *theirs, negated));
            (section.differing, section.compared) = (decode(columns.to_vec()), end);
            if section.differing.is_some() {
                section.columns = Vec::new();
            }
        }
        section.differing.is_some()
    }

    /// Whether an item differs, or is in a section with too many differences to tell.
    pub(super) fn may_differ(&self, id: u64) -> bool {
        let differing = self.sections[self.section_of(id)].differing.as_ref();
        differing.is_none_or(|ids| ids.binary_search(&id).is_ok())
    }

    /// Whether no item differs.
    pub(super) fn is_equal(&self) -> bool {
        self.sections.iter().all(|it| it.differing.as_ref().is_some_and(Vec::is_empty))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use xxhash_rust::xxh3::xxh3_64;

    /// Compares two sketches, in which a third each of the first `changed` items is missing on one
    /// side, missing on the other, and different. Returns the items found and the bytes sent.
    fn compare(items: u64, changed: u64) -> (Vec<u64>, usize) {
        let shape = SketchShape::for_subject(Extent { items, bytes: 60 * items }, 0);
        let id = |item: u64| item_id(changed as usize, &item.to_le_bytes());
        let [mut mine, mut theirs] = [0, 1].map(|side| {
            let mut sketch = Sketch::new(shape);
            for item in (0..items).filter(|item| *item >= changed || item % 3 != side) {
                let state = 2 * item + if item < changed { side } else { 0 };
                sketch.add_all(&[(id(item), xxh3_64(&state.to_be_bytes()))]);
            }
            sketch
        });
        let mut bytes = 0;
        for section in 0..shape.sections {
            let mut columns = 0..shape.first_width();
            while columns.end <= shape.width {
                let part = theirs.part(section, columns.clone());
                bytes += postcard::to_vec(&part).expect("a part").len();
                let is_decided = mine.compare(&part);
                assert_eq!(mine.compare(&part), is_decided, "a repetition changes nothing");
                columns = if is_decided { break } else { columns.end..2 * columns.end };
            }
        }
        assert_eq!(mine.is_equal(), changed == 0);
        ((0..items).filter(|item| mine.may_differ(id(*item))).collect(), bytes)
    }

    #[test]
    fn exactly_the_differences_are_found_at_a_cost_that_grows_only_with_them() {
        for changed in [0, 1, 2, 50, 2_000, 15_000] {
            let (found, bytes) = compare(200_000, changed);
            assert!(found.into_iter().eq(0..changed), "{changed}");
            assert!(bytes <= 1_000 + 60 * changed as usize, "{bytes} bytes for {changed}");
        }
    }

    #[test]
    fn no_difference_is_missed_however_many_there_are() {
        for (items, changed) in (1..300).map(|it| (it, it)).chain([(50_000, 20_000)]) {
            let (found, _) = compare(items, changed);
            assert!(found.into_iter().take(changed as usize).eq(0..changed), "{changed}");
        }
    }

    #[test]
    fn a_part_that_does_not_fit_decides_nothing() {
        let mut sketch = Sketch::new(SketchShape::for_subject(Extent::default(), 0));
        for (section, first, len) in
            [(1, 0, 1), (0, 1, 1), (0, 0, 0), (0, 0, 3), (0, 0, 32), (0, 0, 16)]
        {
            let columns = vec![[[u64::MAX, 1 << 62], [3, 0], [0, 5]]; len];
            assert!(!sketch.compare(&SketchPart { section, first, columns }));
        }
    }
}
