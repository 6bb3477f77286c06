//! The counters that GETDEL, GETSET and HGETDEL have handed out here recently (rule O5 of
//! docs/design/once.md). After a gap a count can arrive before its token, so the node may learn
//! only later that it has handed out a repeated command twice.
//!
//! The node then subtracts the repeated run, less all cancellations that the counter had. Merging
//! the missing cancellations into a copy of what was handed out could not undo a cancellation that
//! was handed out apart from its run. Holding batches until the tokens have come would stop all
//! counts of their node, and other nodes forward its cells anyway.

use super::count::Part;
use super::increments::Place;
use super::repeated::Repeated;
use headcount_base::decimal::Decimal;
use headcount_base::{Name, Stamp, Tag};
use headcount_crdt::{CellProgress, Progress};
use std::collections::{BTreeMap, VecDeque};

/// For how long a node remembers what it has handed out, and how many counters at most.
const KEPT_MS: u64 = 600_000;
const TAKES_MAX: usize = 50_000;

/// A counter: a database, a key in it, and its string or field.
pub(crate) type CounterId = (u16, Name, Part);
/// The first and the last position of some increments, by when their cells were opened.
type Doubts = BTreeMap<Stamp, [u128; 2]>;

#[derive(Debug)]
struct Take {
    /// The cells of the counter as it was handed out, and their sums.
    progress: Progress,
    sums: Vec<(Tag, Decimal)>,
    /// The cancelling cells among them that `refunded` accounts for.
    known: Vec<Tag>,
    /// What was subtracted from the key for this take since.
    refunded: Decimal,
}

#[derive(Debug, Default)]
pub(super) struct Takes {
    by_key: BTreeMap<CounterId, VecDeque<Take>>,
    /// The time and the key of each take, the oldest first.
    in_order: VecDeque<(u64, CounterId)>,
    doubts: BTreeMap<CounterId, Doubts>,
}

impl Takes {
    pub(super) fn add(
        &mut self,
        key: CounterId,
        progress: Progress,
        sums: Vec<(Tag, Decimal)>,
        at_ms: u64,
    ) {
        let take = Take { progress, sums, known: Vec::new(), refunded: Decimal::default() };
        self.by_key
            .entry(key.clone())
            .or_insert_with(|| VecDeque::with_capacity(1))
            .push_back(take);
        self.in_order.push_back((at_ms, key));
        self.expire(at_ms);
    }

    pub(super) fn expire(&mut self, now_ms: u64) {
        while let Some((at_ms, key)) = self.in_order.front()
            && (now_ms.abs_diff(*at_ms) > KEPT_MS || self.in_order.len() > TAKES_MAX)
        {
            if self
                .by_key
                .get_mut(key)
                .is_some_and(|all| all.pop_front().is_some() && all.is_empty())
            {
                self.by_key.remove(key);
            }
            self.in_order.pop_front();
        }
        if self.in_order.is_empty() {
            self.in_order = VecDeque::new();
        }
    }

    /// Notes increments of a key on which the verdict may have changed.
    pub(super) fn doubt(&mut self, key: &CounterId, places: impl Iterator<Item = Place>) {
        if !self.by_key.contains_key(key) {
            return;
        }
        let doubts = self.doubts.entry(key.clone()).or_default();
        for Place { cell, position, .. } in places {
            let [first, last] = doubts.entry(cell.opened).or_insert([position; 2]);
            (*first, *last) = (position.min(*first), position.max(*last));
        }
    }

    /// Returns the keys with such increments, for [`Takes::refund`].
    pub(super) fn take_doubts(&mut self) -> BTreeMap<CounterId, Doubts> {
        std::mem::take(&mut self.doubts)
    }

    /// Returns by how much the takes of a key were too high, less what earlier calls have returned.
    pub(super) fn refund(&mut self, key: &CounterId, doubts: &Doubts, all: &Repeated) -> Decimal {
        let mut refund = Decimal::default();
        for take in self.by_key.get_mut(key).into_iter().flatten() {
            if take.is_affected_by(doubts, all) {
                let surplus = all.surplus_in(&take.progress, &take.sums);
                refund += &(&surplus - &take.refunded);
                take.refunded = surplus;
                take.known =
                    take.sums.iter().map(|it| it.0).filter(|it| all.is_canceller(*it)).collect();
            }
        }
        refund
    }

    /// Has `all` forget the increments whose time is over. What was refunded for these stays so,
    /// although later calls of [`Takes::refund`] no longer find that surplus.
    pub(super) fn expire_in(&mut self, key: &CounterId, all: &mut Repeated, now_ms: u64) {
        let mut none = VecDeque::new();
        let takes = self.by_key.get_mut(key).unwrap_or(&mut none);
        for take in takes.iter_mut() {
            take.refunded = &take.refunded - &all.surplus_in(&take.progress, &take.sums);
        }
        all.expire(now_ms);
        for take in takes {
            take.refunded += &all.surplus_in(&take.progress, &take.sums);
        }
    }
}

impl Take {
    /// Whether the take had one of these increments, or may have had its cancellation. That can
    /// come alone, after an earlier take has had the increment.
    fn is_affected_by(&self, doubts: &Doubts, all: &Repeated) -> bool {
        let has_increment = |cell: &CellProgress| {
            doubts.get(&cell.opened).is_some_and(|[first, last]| {
                let mut live = cell.reset.into_iter().zip(cell.counted).filter(|it| it.0 < it.1);
                live.any(|(reset, counted)| *first <= counted && reset < *last)
            })
        };
        let is_new_canceller = |(opened, _): &(Tag, Decimal)| {
            doubts.contains_key(&opened.stamp)
                && !self.known.contains(opened)
                && all.is_canceller(*opened)
        };
        self.progress.cells.iter().any(has_increment) || self.sums.iter().any(is_new_canceller)
    }
}
