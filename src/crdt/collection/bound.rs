//! Replaces the tombstones of a list or stream by one stamp in the reset vector, the *bound*.
//!
//! A tombstone is kept until all nodes have confirmed it, which takes days if one is down. But a
//! queue removes its oldest members first. If all dots of a replica up to a stamp are dead, that
//! stamp in the reset vector says the same as their tombstones. Each replica computes the bound
//! only for its own dots, because it is sure to know all of them.
//!
//! Most pops of a list raise the reset vector at once (`chunked_pops.rs`).
//!
//! Sets have no bound. Their members are written again and again, and a new deadline may still
//! revive a member that has expired.

use super::dots::Dot;
use super::{Collection, MemberDeadline, Series, Value};
use crate::Write;
use headcount_base::{Name, Stamp};

/// A collection with fewer tombstones than this leaves them to garbage collection.
const TOMBSTONES_MIN: usize = 2_048;

/// The number of GC cycles, of about a second each, after which a tombstone is overdue.
const OVERDUE_CYCLES: u32 = 30;

impl<V: Value> Collection<V> {
    /// Raises the bound of the writing replica if there are many tombstones. Raising it takes a
    /// pass over all members, so the next pass waits until as many new tombstones have accumulated.
    pub(super) fn bound_tombstones_if_many(&mut self, write: &Write) {
        let (count, len) = (self.tombstones.len(), self.len());
        let Some(tracking) = &mut self.tracking else { return };
        tracking.unbounded = tracking.unbounded.min(count);
        if count >= 2 * tracking.unbounded + len.max(TOMBSTONES_MIN) {
            // Renewing a member is a write, which must not start another pass.
            tracking.unbounded = count;
            self.renew_if_overdue(write);
            self.raise_bound(write);
        }
    }

    /// Gives new dots to long-lived members, such as a stream's consumer groups, whose old dots
    /// would keep the bound from rising. A new dot wins over a concurrent removal, so members are
    /// renewed only if tombstones are overdue, which means that a node is unreachable.
    fn renew_if_overdue(&mut self, write: &Write) {
        let now = write.tombstones.gc_cycle().0;
        if !self.tombstones.values().any(|it| it.gc_cycle.0.saturating_add(OVERDUE_CYCLES) <= now) {
            return;
        }
        let in_series = self.series.long_lived();
        let names = self.members.iter().map(|member| member.name());
        let names = names.chain(in_series.iter().map(|name| &**name));
        let own =
            names.filter(|name| V::is_renewable(name) && self.has_added(name, write.replica()));
        for name in own.map(Name::from_slice).collect::<Vec<_>>() {
            self.change(write, &name, MemberDeadline::Keep, |_| {});
        }
    }

    fn raise_bound(&mut self, write: &Write) {
        let me = write.replica();
        let own_stamps = self.live().filter_map(|(_, member)| {
            let own = member.dots().iter().find(|dot| dot.replica == me && dot.is_live());
            own.map(|dot| dot.stamp)
        });
        let bound = Stamp(own_stamps.min().unwrap_or_default().0.saturating_sub(1));
        let is_covered = |dot: &Dot| dot.replica == me && dot.stamp <= bound;
        if self.tombstones.values().any(|it| it.member.dots().iter().any(is_covered)) {
            self.reset_vector.raise(me, bound);
            self.apply_reset_vector(write.tombstones.gc_cycle());
        }
        if let Some(tracking) = &mut self.tracking {
            tracking.unbounded = self.tombstones.len();
        }
    }
}
