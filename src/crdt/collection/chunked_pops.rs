//! Removes the oldest elements of a list by its reset vector, without tombstones.
//!
//! A queue loses its elements in the order in which they were pushed. If a node has seen all dots
//! of a writer up to a stamp, and none of them is live any more, that stamp in the reset vector
//! says the same as their tombstones. So a pop raises the vector as far as that holds, and every
//! delta has the vector. Peers find the elements that it covers by the stamps of their chunks.
//!
//! `bound.rs` replaces the tombstones that remain, once there are many.

use super::{ChunkedSeries, Collection, Member, Series, Value};
use crate::{GcCycle, Tombstones, Write};
use headcount_base::Tag;
use std::ops::Range;

/// Every delta has the whole reset vector, which is not collected while it keeps rising. So pops
/// leave tombstones once it has this many writers.
const WRITERS_MAX: usize = 32;

/// Up to this many tombstones are checked whenever the reset vector rises.
const SWEPT_MAX: usize = 16;

/// More tombstones than this are left to garbage collection, unless the list is hardly longer.
const SWEPT_RARELY_MAX: usize = 1_024;

impl<V: Value<Series = ChunkedSeries<V>> + AsRef<[u8]>> Collection<V> {
    /// Removes those of the elements at `indexes` that need no tombstone, and returns their number.
    /// The others then begin at the first of the indexes.
    pub fn remove_oldest(&mut self, indexes: Range<usize>, write: &Write) -> usize {
        let Collection { series, tracking: Some(tracking), reset_vector, .. } = self else {
            return 0;
        };
        if write.tombstones == Tombstones::Drop || reset_vector.len() >= WRITERS_MAX {
            return 0;
        }
        // The current write may go on to add elements.
        let is_seen = |tag: Tag| tag.stamp <= tracking.seen(tag.replica) && tag != write.tag;
        let (oldest, len) = (series.oldest_among(indexes, is_seen), series.len());
        if oldest.bounds.is_empty() {
            return 0;
        }
        oldest.bounds.iter().for_each(|tag| reset_vector.raise(tag.replica, tag.stamp));
        series.take_all(&oldest, |name, member| tracking.remove_member(name, member));
        let count = len - series.len();
        if !self.tombstones.is_empty() {
            self.apply_raised_vector(write.tombstones.gc_cycle());
        }
        count
    }
}

impl<V: Value> Collection<V> {
    /// Removes what the reset vector covers, after it has risen.
    pub(super) fn apply_raised_vector(&mut self, gc_cycle: GcCycle) {
        let Collection { series, tracking, reset_vector, .. } = self;
        let taken = |name: &[u8], member: &Member<V>| {
            tracking.iter_mut().for_each(|it| it.remove_member(name, member));
        };
        match series.take_covered(reset_vector, taken) {
            true => self.sweep_tombstones(gc_cycle),
            false => self.apply_reset_vector(gc_cycle),
        }
    }

    /// Drops the tombstones that the reset vector covers. That takes a pass over all of them, so
    /// the next pass over many waits until they have doubled. Covered tombstones do no harm.
    fn sweep_tombstones(&mut self, gc_cycle: GcCycle) {
        let count = self.tombstones.len();
        let left = self.tracking.as_ref().map_or(0, |it| it.unbounded.min(count));
        let is_worth_it = count <= SWEPT_RARELY_MAX || count >= self.len() / 2;
        let is_due = count > 0 && (count <= SWEPT_MAX || is_worth_it && count >= 2 * left);
        if is_due {
            self.apply_reset_vector(gc_cycle);
        }
        let left = if is_due { self.tombstones.len() } else { left };
        self.tracking.iter_mut().for_each(|it| it.unbounded = left);
    }
}

#[cfg(test)]
mod tests {
    use crate::{End, List, ListWriter, Members, Side, Tombstones, Write};
    use headcount_base::{Replica, Stamp, Tag};
    use proptest::prelude::*;

    /// A node's list, and the same list in a cluster whose pops leave tombstones.
    #[derive(Default)]
    struct Twins {
        popping: List,
        general: List,
    }

    fn replica(node: usize) -> Replica {
        Replica { node: node as u32 + 1, epoch: 1 }
    }

    fn write(at_ms: u64, node: usize) -> Write {
        Write::new(at_ms, Tag::new(Stamp::at_ms(at_ms), replica(node)), Tombstones::KEEP)
    }

    impl Twins {
        /// Pushes elements, or inserts them before the one at an index.
        fn add(&mut self, write: Write, place: Result<End, usize>, count: usize) {
            let mut writer = ListWriter::new(write);
            for nth in 0..count {
                let position = match place {
                    Ok(end) => writer.pushed(&self.general, end),
                    Err(index) => writer.inserted(&self.general, index, Side::Before),
                };
                for list in [&mut self.popping, &mut self.general] {
                    list.put_in(&write, &position, &[nth as u8; 200]);
                }
            }
        }

        fn pop(&mut self, write: Write, end: End, count: usize) {
            let (len, count) = (self.general.len(), count.min(self.general.len()));
            let start = if end == End::Left { 0 } else { len - count };
            let left = count - self.popping.remove_oldest(start..start + count, &write);
            for (list, count) in [(&mut self.popping, left), (&mut self.general, count)] {
                for _ in 0..count {
                    assert!(list.remove(&list.position(start).unwrap(), Tombstones::KEEP));
                }
            }
        }

        fn take_delta(&mut self, node: usize) -> Twins {
            let me = replica(node);
            Twins { popping: self.popping.take_delta(me), general: self.general.take_delta(me) }
        }

        fn merge(&mut self, delta: &Twins) {
            self.popping.merge(&delta.popping, Tombstones::KEEP);
            self.general.merge(&delta.general, Tombstones::KEEP);
        }
    }

    #[test]
    fn a_queue_has_no_tombstones_on_any_node() {
        for (pushed_at, popped_at) in [(End::Left, End::Right), (End::Right, End::Left)] {
            let [mut producer, mut consumer]: [Twins; 2] = Default::default();
            for at_ms in 1..=300 {
                producer.add(write(at_ms, 0), Ok(pushed_at), 3);
                consumer.merge(&producer.take_delta(0));
                consumer.pop(write(at_ms, 1), popped_at, 2);
                producer.merge(&consumer.take_delta(1));
            }
            for Twins { popping, general } in [producer, consumer] {
                assert_eq!((popping.known_len(), general.known_len()), (300, 900));
            }
        }
    }

    #[test]
    fn a_pop_leaves_a_tombstone_rather_than_search_a_long_list() {
        let mut node = Twins::default();
        node.add(write(1, 1), Ok(End::Right), 1);
        (2..=100).for_each(|at_ms| node.add(write(at_ms, 0), Ok(End::Right), 10));
        assert!(node.popping.remove(&node.popping.position(0).unwrap(), Tombstones::KEEP));
        // Only a search of all elements would show that this writer has no other.
        node.add(write(101, 1), Ok(End::Left), 1);
        assert_eq!(node.popping.remove_oldest(0..1, &write(102, 0)), 0);
        // The later element does not keep the oldest ones from going.
        assert_eq!(node.popping.remove_oldest(0..11, &write(103, 0)), 10);
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(40))]

        #[test]
        fn pops_remove_the_same_elements_as_tombstones_do(
            steps in prop::collection::vec((0..2usize, 0..10u8, 1..40usize), 1..80),
        ) {
            let mut nodes: [Twins; 2] = Default::default();
            for (at_ms, (node, kind, count)) in (1..).zip(steps) {
                let (write, len) = (write(at_ms, node), nodes[node].general.len());
                match kind {
                    0..3 => nodes[node].add(write, Ok(End::Right), count),
                    3 => nodes[node].add(write, Ok(End::Left), count / 8),
                    4 => nodes[node].add(write, Err(count % (len + 1)), 1),
                    5..7 => nodes[node].pop(write, End::Left, count),
                    7 => nodes[node].pop(write, End::Right, count / 8),
                    _ => {
                        let delta = nodes[node].take_delta(node);
                        nodes[1 - node].merge(&delta);
                    }
                }
                for Twins { popping, general } in &nodes {
                    prop_assert_eq!(popping.names(), general.names());
                    prop_assert_eq!(popping.digest(), general.digest_from_scratch());
                }
            }
        }
    }
}
