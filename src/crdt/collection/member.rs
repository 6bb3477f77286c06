//! The state of one member of a collection: its dots and its value.

use super::counting::is_blank;
use super::dots::{Dot, Dots};
use super::{Structured, Value};
use crate::ReplicaMap;
use headcount_base::Stamp;

/// The value of a member and its dots: one for each replica that ever added or changed the member,
/// ordered by replica.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Member<V> {
    dots: Dots,
    pub(crate) value: V,
}

impl<V: Value> Member<V> {
    /// Creates a member. `dots` must be ordered by replica.
    pub(super) fn new(dots: Dots, value: V) -> Member<V> {
        Member { dots, value }
    }

    #[inline(always)]
    pub(super) fn dots(&self) -> &[Dot] {
        &self.dots
    }

    /// Whether the member exists, regardless of its deadline.
    pub(crate) fn is_live(&self) -> bool {
        self.dots.iter().any(Dot::is_addition) && self.value.has_value()
    }

    /// Whether the member exists, and has a deadline that is later than `at_ms`.
    pub(crate) fn expires_after(&self, at_ms: u64) -> bool {
        self.is_live() && self.deadline_ms() > Some(at_ms)
    }

    /// Whether the member was removed while another node changed its deadline.
    pub(crate) fn has_only_deadlines(&self) -> bool {
        self.latest().is_some() && !self.dots.iter().any(Dot::is_addition)
    }

    /// Whether a live dot has a later deadline than the member, or none.
    pub(crate) fn hides_longer_dot(&self) -> bool {
        let Some(at_ms) = self.deadline_ms() else { return false };
        self.dots.iter().any(|dot| dot.is_write() && dot.deadline_ms().is_none_or(|it| it > at_ms))
    }

    pub(crate) fn has_live_dot(&self) -> bool {
        self.dots.iter().any(Dot::is_live)
    }

    /// Whether the member has no state at all, not even a dead dot.
    pub(crate) fn is_blank(&self) -> bool {
        self.dots.is_empty() && is_blank(&self.value)
    }

    /// Whether the member has a dead dot, or a part of its value is reset.
    pub(crate) fn is_partly_reset(&self) -> bool {
        !self.dots.iter().all(Dot::is_live) || self.value.reset_mark() != 0
    }

    /// As [`Member::is_partly_reset`], for a member that can be packed.
    #[inline]
    pub(super) fn packs_resets(&self) -> bool {
        !self.dots.iter().all(Dot::is_live) || self.value.packs_resets()
    }

    pub(crate) fn max_stamp(&self) -> Stamp {
        self.dots.iter().map(|dot| dot.stamp).fold(self.value.max_stamp(), Stamp::max)
    }

    /// The latest live dot that is no offer.
    pub(super) fn latest(&self) -> Option<&Dot> {
        match &*self.dots {
            [only] => Some(only).filter(|only| only.is_write()),
            all => {
                let live = all.iter().filter(|dot| dot.is_write());
                live.max_by_key(|dot| (dot.stamp, dot.replica))
            }
        }
    }

    pub(crate) fn deadline_ms(&self) -> Option<u64> {
        self.expiry().at_ms
    }

    /// Adds a dot whose replica comes after those of all others.
    #[inline(always)]
    pub(super) fn push(&mut self, dot: Dot) {
        self.dots.push(dot);
    }

    /// Adds a dot, or replaces the dot of the same replica.
    pub(super) fn put(&mut self, dot: Dot) {
        match self.dots.binary_search_by_key(&dot.replica, |dot| dot.replica) {
            Ok(at) => self.dots[at] = dot,
            Err(at) => self.dots.insert(at, dot),
        }
    }

    /// Removes the member: kills all observed dots and resets the value. A concurrent addition has
    /// a dot that was not observed, so it survives.
    pub(crate) fn remove(&mut self) {
        self.kill(|_| true);
        self.value.reset();
    }

    pub(super) fn kill(&mut self, is_meant: impl Fn(&Dot) -> bool) {
        self.dots.iter_mut().filter(|dot| is_meant(dot)).for_each(|dot| *dot = dot.killed());
    }

    #[inline]
    pub(super) fn merge_dot(&mut self, theirs: &Dot) {
        match self.dots.binary_search_by_key(&theirs.replica, |dot| dot.replica) {
            Ok(at) => self.dots[at].merge(theirs),
            Err(at) => self.dots.insert(at, *theirs),
        }
    }

    pub(crate) fn merge(&mut self, other: &Member<V>) {
        self.value.merge(&other.value);
        for theirs in &*other.dots {
            self.merge_dot(theirs);
        }
        // A value with increments keeps track of its own removals.
        if !V::COUNTS {
            match self.has_live_dot() {
                true => self.drop_removed_writes(),
                false => self.value.reset(),
            }
        }
    }

    /// Merges another state, and returns whether the result has to be forwarded to peers. That is
    /// so if it has the latest write of one state and the longer deadline of the other, and expiry
    /// leaves no tombstone: a peer may have dropped that write before it gets the other state.
    pub(super) fn merge_and_check(&mut self, other: &Member<V>) -> bool {
        let outline = |it: &Member<V>| (it.latest().copied(), it.deadline_ms());
        let before = (!V::LEAVES_TOMBSTONES).then(|| outline(self));
        self.merge(other);
        let is_new = |before| ![before, outline(other)].contains(&outline(self));
        before.is_some_and(is_new)
    }

    fn drop_removed_writes(&mut self) {
        let dots = &self.dots;
        let is_kept = |writer| dots.iter().any(|dot| dot.replica == writer && dot.is_live());
        self.value.keep_writes_of(&is_kept);
    }

    /// Drops the dead dots and the reset part of the value of a live member.
    pub(crate) fn collect(&mut self) {
        self.dots.retain(|dot| dot.is_live());
        self.value.collect();
    }

    /// The dead dots and the reset part of the value of a live member.
    pub(crate) fn only_tombstones(&self) -> Member<V> {
        let dots = self.dots.iter().filter(|dot| !dot.is_live()).copied().collect();
        Member { dots, value: self.value.only_tombstones() }
    }

    /// Like [`Member::only_tombstones`], but returns the whole member if part of its value is
    /// reset. One command may both reset and write, and a peer must not receive only half of that.
    pub(crate) fn tombstones_to_send(&self) -> Member<V> {
        let part = self.only_tombstones();
        if is_blank(&part.value) && !self.is_recreated() { part } else { self.clone() }
    }

    /// Drops the dots that a reset vector covers, unless they belong to counted values.
    pub(crate) fn drop_covered_dots(&mut self, reset_vector: &ReplicaMap<Stamp>) {
        if !V::COUNTS && !reset_vector.is_empty() {
            self.dots.retain(|dot| !reset_vector.includes(dot.tag()));
            self.drop_removed_writes();
        }
    }
}
