//! Local writes to a collection.

use super::dots::{Dot, DotState, Dots};
use super::location::MemberLocation;
use super::member::Member;
use super::tombstone_map::TakenBlocks;
use super::{Collection, Expiry, MemberDeadline, Series, Structured, Tombstone, Value};
use crate::{ReplicaMap, Tombstones, Write};
use headcount_base::Stamp;

impl<V: Value> Collection<V> {
    /// Changes the value of a member by `edit`, which must leave it live, and adds the member if it
    /// does not exist. Returns true if the member is new. Whatever is left of an earlier value is
    /// then reset first.
    pub fn change(
        &mut self,
        write: &Write,
        name: &[u8],
        deadline: MemberDeadline,
        edit: impl FnOnce(&mut V),
    ) -> bool {
        self.track(write.tombstones);
        if self.is_empty() {
            self.created = self.created.max(write.stamp());
        }
        self.begin_dot_range(write.replica());
        let mut is_new = false;
        self.upsert(name, (write.tombstones.gc_cycle(), true), |all, member, is_live| {
            all.note_replaced(member, write.replica());
            is_new = member.write(write, deadline, is_live, edit);
        });
        if let Some(tracking) = &mut self.tracking {
            tracking.raise_seen(write.replica(), write.stamp());
        }
        self.note_change(name);
        if V::IS_QUEUE {
            self.bound_tombstones_if_many(write);
        }
        is_new
    }

    /// Merges `value` into the value of a member. Unlike a client's write, this adds no dot, so it
    /// neither survives a concurrent removal nor overrides a deadline that is still in flight.
    pub(crate) fn correct(&mut self, name: &[u8], value: V, tombstones: Tombstones) {
        self.track(tombstones);
        self.merge_member(name, &Member::new(Dots::default(), value), tombstones.gc_cycle());
        self.note_change(name);
    }

    /// Removes a member with all additions that this node has seen (SREM, HDEL). Returns true if
    /// the member existed.
    pub fn remove(&mut self, name: &[u8], tombstones: Tombstones) -> bool {
        let location = self.locate(name);
        let exists = match &location {
            MemberLocation::InTable(location) => location.is_taken(),
            MemberLocation::InSeries => self.series.contains(name),
        };
        if !exists {
            return false;
        }
        self.track(tombstones);
        // The member stays in the expiry queue, which skips it later.
        if let Some(mut member) = self.take_member(&location, name) {
            member.delete();
            self.add_tombstone(name, member, tombstones);
        }
        self.note_removed(name);
        true
    }

    /// Removes every dot that this node has seen (DEL). The reset vector covers the dots within the
    /// causal context. Dots after a causal gap, and members with counted values, get a tombstone
    /// each.
    pub fn reset(&mut self, tombstones: Tombstones) {
        self.track(tombstones);
        // Earlier deletions leave tombstones of counted values, which this one does not change.
        let keeps_former = V::COUNTS && tombstones != Tombstones::Drop;
        let changed = if keeps_former { TakenBlocks::WithWrites } else { TakenBlocks::All };
        let (members, former) = (self.members.drain(), self.tombstones.take_blocks(changed));
        if let Some(tracking) = &self.tracking {
            self.series.drop_covered(&mut self.index, &tracking.seen);
        }
        let series = std::mem::take(&mut self.series);
        self.expiry_queue.clear();
        self.index = V::Index::default();
        let (Some(tracking), Tombstones::Keep(gc_cycle)) = (&mut self.tracking, tombstones) else {
            return;
        };
        tracking.clear_sums();
        tracking.resets.has_removals = true;
        let mut deadlines = ReplicaMap::default();
        if !V::COUNTS {
            self.reset_vector.join(&tracking.seen);
            deadlines = tracking.seen_deadlines();
        }
        // The reset vector gets stamps for the replicas that change deadlines only if they have
        // dots here, which is rare.
        let mut had_deadlines = false;
        let mut drop_covered_dots = |member: &mut Member<V>| {
            member.drop_covered_dots(&self.reset_vector);
            if !member.dots().is_empty() {
                had_deadlines |= member.dots().iter().any(|dot| dot.replica.is_for_deadlines());
                member.drop_covered_dots(&deadlines);
            }
        };
        for (name, mut tombstone) in former {
            drop_covered_dots(&mut tombstone.member);
            if tombstone.has_write() {
                tombstone.member.delete();
                tombstone.gc_cycle = gc_cycle;
                tracking.note(&name, self.tombstones.len() + 1);
            }
            if !tombstone.member.is_blank() {
                self.tombstones.insert(&name, &tombstone);
            }
        }
        for (name, mut member) in members.chain(series.iter()) {
            drop_covered_dots(&mut member);
            member.delete();
            if !member.is_blank() {
                tracking.note(&name, self.tombstones.len() + 1);
                self.tombstones.insert(&name, &Tombstone { member, gc_cycle });
            }
        }
        if had_deadlines {
            self.reset_vector.join(&deadlines);
        }
    }
}

impl<V: Value> Member<V> {
    /// Applies a local write, in which `edit` changes the value. Returns true if the member is new,
    /// which it is unless it `is_live`.
    #[inline]
    pub(super) fn write(
        &mut self,
        write: &Write,
        deadline: MemberDeadline,
        is_live: bool,
        edit: impl FnOnce(&mut V),
    ) -> bool {
        let before = match is_live {
            false if !self.is_blank() => self.create(edit),
            _ => {
                let (before, base) = (self.expiry(), self.value.clearing_write());
                edit(&mut self.value);
                // Without a stamp, a write with KEEPTTL would look like an HSET that clears
                // deadlines.
                let is_kept =
                    matches!(deadline, MemberDeadline::Keep | MemberDeadline::Repeat(None));
                let needs_stamp =
                    is_kept && is_live && before == Expiry::NONE && write.stamps_deadlines;
                match needs_stamp && self.value.clearing_write() != base {
                    true => Expiry { at_ms: None, set_at: base.map_or(Stamp(1), |it| it.stamp) },
                    false => before,
                }
            }
        };
        if write.tombstones == Tombstones::Drop {
            self.value.collect();
        }
        // The new dot replaces a dead one of its replica, and may expire before the addition that
        // was removed. A copy of the dead dot keeps the member until the removal is confirmed.
        let is_replaced = |dot: &&Dot| !dot.is_live() && dot.replica == write.replica();
        if !V::LEAVES_TOMBSTONES
            && let Some(dead) = self.dots().iter().find(is_replaced)
        {
            self.put(Dot::new(dead.replica.for_deadlines(), dead.stamp, DotState::Dead));
        }
        let after = deadline.after::<V>(write, before, !is_live);
        if write.tombstones != Tombstones::Drop {
            self.note_creation(before, after);
        }
        self.put(Dot::new(deadline.writer::<V>(write), write.stamp(), DotState::Live(after)));
        !is_live
    }
}
