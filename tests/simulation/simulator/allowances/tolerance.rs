//! Finds out which allowances a run needs, by repeating its checks without them.

use super::{Allowance, Usage};
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;

/// A set of allowances, with one bit for each.
type Set = u64;

const _: () = assert!(Allowance::ALL.len() <= Set::BITS as usize);

fn bit(allowance: Allowance) -> Set {
    1 << allowance as u32
}

fn members(set: Set) -> impl Iterator<Item = Allowance> {
    Allowance::ALL.iter().copied().filter(move |it| set & bit(*it) != 0)
}

/// Grants allowances to the checks of one run, and counts those that they need.
#[derive(Default)]
pub struct Tolerance {
    /// Whether anything has failed, or an operator has changed the cluster.
    pub has_faults: bool,
    withheld: Cell<Set>,
    /// The allowances for which the current check has asked.
    asked: Cell<Set>,
    uses: RefCell<BTreeMap<Allowance, usize>>,
}

impl Tolerance {
    /// Whether the check that [`Tolerance::judge`] is running may use an allowance. A check asks
    /// last, when the conditions of the limit are met, so that it is not repeated in vain.
    pub fn allows(&self, allowance: Allowance) -> bool {
        self.asked.set(self.asked.get() | bit(allowance));
        self.withheld.get() & bit(allowance) == 0
    }

    /// Returns the verdict of a check that has all allowances, and counts the fewest with which it
    /// still passes. Where either of two is enough, the earlier one in the table counts.
    pub fn judge<E>(&self, check: impl Fn() -> Result<(), E>) -> Result<(), E> {
        self.asked.set(0);
        check()?;
        let asked = self.asked.get();
        let next = |set: &Set| Some(set.checked_sub(1)? & asked);
        let mut subsets: Vec<Set> = std::iter::successors(next(&asked), next).collect();
        subsets.sort_by_key(|set| (set.count_ones(), *set));
        let needed = subsets.into_iter().find(|set| {
            self.withheld.set(!set);
            check().is_ok()
        });
        self.withheld.set(0);
        members(needed.unwrap_or(asked)).for_each(|allowance| self.count(allowance));
        Ok(())
    }

    /// Counts one use, for a check that knows by itself that it would have failed.
    pub fn count(&self, allowance: Allowance) {
        *self.uses.borrow_mut().entry(allowance).or_default() += 1;
    }

    /// The same for a check that sees one flaw again and again. It counts once in a run.
    pub fn count_once(&self, allowance: Allowance) {
        self.uses.borrow_mut().insert(allowance, 1);
    }

    /// What a run with this number of events has used so far.
    pub fn usage(&self, events: usize) -> Usage {
        Usage { has_faults: self.has_faults, events, uses: self.uses.borrow().clone() }
    }
}
