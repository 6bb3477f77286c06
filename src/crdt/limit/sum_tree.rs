//! Amounts by time, with prefix sums.
//!
//! The tree is a binary trie without nodes that have one child (Morrison, "PATRICIA", 1968). It
//! needs no rebalancing, and is at most 64 levels deep: about log₂ n for times that are spread
//! evenly. Each node has the sum of the amounts below it.

/// A tree, or one of its subtrees. The empty tree is a leaf whose sum is 0.
#[derive(Clone, Debug, Default)]
pub(super) struct SumTree {
    sum: u128,
    /// The time of a leaf. In an inner node, the earliest time that belongs to the second child:
    /// the bits that all times below share, and then a 1 where they differ.
    at_ms: u64,
    children: Option<Box<[SumTree; 2]>>,
}

impl SumTree {
    pub(crate) fn total(&self) -> u128 {
        self.sum
    }

    /// Adds an amount that is not 0. Returns whether the time is new.
    pub(crate) fn add(&mut self, at_ms: u64, amount: u128) -> bool {
        let leaf = SumTree { sum: amount, at_ms, children: None };
        if self.sum == 0 {
            *self = leaf;
            return true;
        }
        if self.covers(at_ms) {
            self.sum += amount;
            let side = usize::from(at_ms >= self.at_ms);
            return self.children.as_mut().is_some_and(|both| both[side].add(at_ms, amount));
        }
        let bit = (at_ms ^ self.at_ms).ilog2();
        let known = std::mem::take(self);
        let sum = known.sum + amount;
        let children = if at_ms < known.at_ms { [leaf, known] } else { [known, leaf] };
        *self = SumTree { sum, at_ms: (at_ms >> bit | 1) << bit, children: Some(children.into()) };
        true
    }

    /// Subtracts an amount that was added at this time. Returns whether the time has no amount
    /// left.
    pub(crate) fn subtract(&mut self, at_ms: u64, amount: u128) -> bool {
        let Some(children) = &mut self.children else {
            let is_here = self.at_ms == at_ms && self.sum > 0;
            self.sum = self.sum.saturating_sub(if is_here { amount } else { 0 });
            return is_here && self.sum == 0;
        };
        let side = usize::from(at_ms >= self.at_ms);
        let is_gone = children[side].subtract(at_ms, amount);
        match children[side].sum {
            0 => *self = std::mem::take(&mut children[1 - side]),
            _ => self.sum = children[0].sum + children[1].sum,
        }
        is_gone
    }

    /// The sum of the amounts at this time and before.
    pub(crate) fn sum_upto(&self, at_ms: u64) -> u128 {
        match self.children.as_deref() {
            Some([earlier, later]) if at_ms >= self.at_ms => earlier.sum + later.sum_upto(at_ms),
            Some([earlier, _]) => earlier.sum_upto(at_ms),
            None if at_ms >= self.at_ms => self.sum,
            None => 0,
        }
    }

    /// The earliest time up to which the amounts add up to `sum`, which must be above 0 and not
    /// above the total.
    pub(crate) fn time_of_sum(&self, sum: u128) -> u64 {
        match self.children.as_deref() {
            Some([earlier, _]) if sum <= earlier.sum => earlier.time_of_sum(sum),
            Some([earlier, later]) => later.time_of_sum(sum - earlier.sum),
            None => self.at_ms,
        }
    }

    /// Visits the times and their amounts, in order.
    pub(crate) fn for_each(&self, visit: &mut dyn FnMut(u64, u128)) {
        match self.children.as_deref() {
            Some(both) => both.iter().for_each(|child| child.for_each(visit)),
            None if self.sum > 0 => visit(self.at_ms, self.sum),
            None => {}
        }
    }

    /// Whether the time has the prefix of bits that all times in this tree share.
    fn covers(&self, at_ms: u64) -> bool {
        match self.children {
            Some(_) => (at_ms ^ self.at_ms) >> self.at_ms.trailing_zeros() <= 1,
            None => at_ms == self.at_ms,
        }
    }
}
