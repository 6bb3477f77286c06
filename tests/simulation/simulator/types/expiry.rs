//! Decides from the replies whether what a command wrote must have expired, may have, or must not.
//!
//! An element ends if a client has seen it under a deadline that has passed, unless another command
//! has lifted that deadline in time or without knowing of it.

use super::story::{Element, Fate, Story};
use super::{Seen, Slot};
use crate::simulator::allowances::Allowance;
use crate::simulator::oracle::{Done, EventId};

/// What a deadline belongs to.
#[derive(Clone, Copy)]
enum Holder {
    Key,
    Member(Slot),
}

impl Holder {
    fn exists_in(self, seen: &Seen) -> bool {
        match self {
            Holder::Key => seen.is_there,
            Holder::Member(slot) => self.elements(seen).any(|it| it.slot() == slot),
        }
    }

    fn is_created_by(self, done: &Done) -> bool {
        !self.exists_in(&done.before) && self.exists_in(&done.after)
    }

    fn elements(self, seen: &Seen) -> impl Iterator<Item = Element> {
        let atoms = seen.atoms.iter().map(|atom| Element::Atom(*atom));
        let values = seen.slots.iter().map(|(slot, value)| Element::Value(*slot, *value));
        atoms.chain(values).filter(move |it| match self {
            Holder::Key => true,
            Holder::Member(slot) => it.slot() == slot,
        })
    }

    fn deadline_in(self, seen: &Seen) -> Option<u64> {
        match self {
            Holder::Key => seen.expires_at_ms,
            Holder::Member(slot) => seen.slot_ends.get(&slot).copied(),
        }
    }

    /// The deadline that a command sets or removes, if it does either.
    fn set_by(self, done: &Done) -> Option<Option<u64>> {
        match self {
            Holder::Key => done.change.ends,
            Holder::Member(slot) => done.change.slot_ends.get(&slot).copied(),
        }
    }
}

impl Story<'_> {
    fn commands(&self) -> impl Iterator<Item = (EventId, &Done)> + Clone {
        self.done.iter().map(|(id, .., done)| (*id, *done))
    }

    fn is_past(&self, at_ms: Option<u64>) -> bool {
        at_ms.is_some_and(|at_ms| at_ms <= self.now_ms)
    }

    /// The commands whose deadlines end an element, provided that they have survived.
    fn enders(&self, element: Element, written: EventId) -> impl Iterator<Item = EventId> {
        let write = self.commands().find(|(id, _)| *id == written).map(|(_, done)| done);
        let holders = [Holder::Key, Holder::Member(element.slot())];
        let pairs = self.commands().flat_map(move |it| holders.map(|holder| (it, holder)));
        let ends = move |((id, done), holder): &((EventId, &Done), Holder)| {
            let Some(Some(at_ms)) = holder.set_by(done) else { return false };
            let is_seen_under = |(_, it): (EventId, &Done)| {
                [&it.before, &it.after]
                    .into_iter()
                    .any(|seen| element.is_in(seen) && holder.deadline_in(seen) == Some(at_ms))
            };
            // A write that has found what the setter had found has gone to the same key.
            let is_beside = |write: &Done| {
                write.now_ms < at_ms
                    && !self.is_created_without(*holder, *id, done)
                    && !self.may_join_new_member(*holder, (written, write), at_ms)
                    && holder.elements(&write.before).any(|it| it.is_in(&done.before))
            };
            let is_covered = || {
                (self.commands().any(is_seen_under) || write.is_some_and(is_beside))
                    && !write.is_some_and(|write| {
                        self.is_created_apart(*holder, write, done)
                            || self.follows_later_creation(*holder, write, Some(at_ms))
                    })
            };
            self.is_past(Some(at_ms))
                && (element.is_in(&done.after) || is_covered())
                && !self.may_be_lifted(*holder, *id, done)
        };
        pairs.filter(ends).map(|((id, _), _)| id)
    }

    /// Whether a later command has created the key or member without knowing of the `setter`. One
    /// server could have run after that command any write which has not seen the deadline either.
    fn is_created_without(&self, holder: Holder, id: EventId, setter: &Done) -> bool {
        self.commands().any(|(other, it)| {
            holder.is_created_by(it)
                && it.write_id > setter.write_id
                && !self.world.has_seen(other, id)
        })
    }

    /// Whether a count may go to a new member, as on a server that runs it later. That needs a node
    /// which lacked the count. It has created the expired member again, or has removed a member
    /// whose value was set (docs/design/expiry.md, "Members").
    fn may_join_new_member(&self, holder: Holder, count: (EventId, &Done), at_ms: u64) -> bool {
        let Holder::Member(slot) = holder else { return false };
        let is_set = count.1.before.slots.contains_key(&slot);
        self.commands().filter(|(other, _)| !self.world.has_seen(*other, count.0)).any(|(_, it)| {
            holder.is_created_by(it) && it.now_ms >= at_ms
                || is_set && (it.change.deletes || it.change.clears.contains(&slot))
        })
    }

    /// Whether the stamps put a write after a creation that follows the end at `at_ms`. The write's
    /// node may still show the old deadline, if its clock is behind that of the creating node.
    fn follows_later_creation(&self, holder: Holder, write: &Done, at_ms: Option<u64>) -> bool {
        self.commands().any(|(_, it)| {
            holder.is_created_by(it)
                && it.write_id < write.write_id
                && Some(it.write_id.stamp >> 16) >= at_ms
        })
    }

    /// Whether a write may have gone to a key or member whose creation `setter` has not seen.
    fn is_created_apart(&self, holder: Holder, write: &Done, setter: &Done) -> bool {
        self.commands().any(|(_, it)| {
            !holder.exists_in(&it.before)
                && it.write_id <= write.write_id
                && holder
                    .elements(&it.after)
                    .any(|it| it.is_in(&write.after) && !it.is_in(&setter.after))
        })
    }

    /// Whether another command may have kept the deadline that `setter` has set from passing.
    fn may_be_lifted(&self, holder: Holder, id: EventId, setter: &Done) -> bool {
        let mut at_ms = holder.set_by(setter).flatten().unwrap_or_default();
        let mut later: Vec<_> = self.commands().filter(|(other, _)| *other != id).collect();
        later.sort_by_key(|(_, done)| done.write_id);
        let mut extended = vec![id];
        for (other, done) in later {
            let is_created = holder.is_created_by(done);
            let is_after_end =
                done.now_ms >= at_ms && extended.iter().all(|it| self.world.has_seen(other, *it));
            let is_replaced = self.world.has_seen(id, other) || done.write_id < setter.write_id;
            match holder.set_by(done) {
                _ if is_after_end => {}
                _ if is_created && done.now_ms < at_ms && !is_replaced => return true,
                None => {}
                Some(_) if is_replaced => {}
                Some(next_ms) if !self.is_past(next_ms) => return true,
                Some(next_ms) => {
                    at_ms = at_ms.max(next_ms.unwrap_or_default());
                    extended.push(other);
                }
            }
        }
        false
    }

    /// Whether an element has certainly expired.
    pub(super) fn has_to_end(&self, element: Element, written: EventId) -> bool {
        let is_sure =
            |id| self.done.iter().any(|(other, fate, ..)| (*other, *fate) == (id, Fate::Sure));
        let are_all_sure = || self.done.iter().all(|(_, fate, ..)| *fate == Fate::Sure);
        // If all commands precede the only deadline, and none removes anything, every order has one
        // result.
        let deadlines = || self.commands().filter_map(|(_, it)| it.change.ends);
        let is_plain = |at_ms: u64| {
            self.commands().all(|(_, it)| {
                it.write_id.stamp >> 16 < at_ms
                    && it.after.is_there
                    && it.change.removes.is_empty()
                    && it.after.slot_ends.is_empty()
            })
        };
        let is_undisputed = || {
            deadlines().count() == 1
                && self.world.survival.losses() == 0
                && deadlines().all(|at_ms| at_ms.is_some_and(is_plain))
                && self.ends_with(Holder::Key, written)
        };
        (self.enders(element, written).any(is_sure) || is_undisputed())
            && are_all_sure()
            && !self.has_unmet_nodes()
    }

    /// Whether a deadline has passed that may have covered an element.
    pub(super) fn may_have_ended(&self, element: Element, written: EventId, write: &Done) -> bool {
        let (slot, is_past) = (element.slot(), |at_ms: &u64| *at_ms <= self.now_ms);
        let ends = |done: &Done| {
            done.change.ends.iter().chain(done.change.slot_ends.get(&slot)).flatten().any(is_past)
        };
        let commands = || self.commands().map(|(_, done)| done);
        let mut seen = write.after.expires_at_ms.iter().chain(write.after.slot_ends.get(&slot));
        let mut later = self.commands().filter(|(id, _)| *id >= written).map(|(_, done)| done);
        let is_ahead = |done: &Done| {
            let set = done.change.ends.iter().chain(done.change.slot_ends.get(&slot));
            // One server could have run a write that has found the key before a racing EXPIRE.
            let races = write.before.is_there && write.now_ms < done.now_ms + self.race_ms;
            set.flatten().any(|at_ms| is_past(at_ms) && (write.now_ms < *at_ms || races))
        };
        let allowance = match seen.any(is_past) || later.any(ends) || commands().any(is_ahead) {
            true => Allowance::MaybeExpired,
            false => Allowance::MissedDeadline,
        };
        commands().any(ends)
            && (self.should_have_ended(write)
                || self.enders(element, written).next().is_some()
                || self.ends_on_one_server(element, written)
                || self.has_joined_ending_key(write)
                || self.world.tolerance.allows(allowance))
    }

    /// Whether an element expires on one server that runs the commands in the order of their
    /// stamps.
    fn ends_on_one_server(&self, element: Element, written: EventId) -> bool {
        self.ends_with(Holder::Key, written)
            || self.ends_with(Holder::Member(element.slot()), written)
    }

    /// Whether that server lets the `holder` expire after a command has written to it.
    fn ends_with(&self, holder: Holder, written: EventId) -> bool {
        let mut commands = Vec::from_iter(self.commands());
        commands.sort_by_key(|(_, done)| done.write_id);
        let (mut deadline_ms, mut is_written) = (None, false);
        for (id, done) in commands {
            if deadline_ms.take_if(|at_ms| *at_ms <= done.now_ms).is_some() && is_written {
                return true;
            }
            is_written |= id == written;
            deadline_ms =
                holder.set_by(done).unwrap_or(deadline_ms).filter(|_| !done.change.deletes);
        }
        self.is_past(deadline_ms)
    }

    /// Whether a write has found an element that ends with its key on one server. Its reply puts
    /// the write before that end, provided that it has raced the command with the deadline.
    fn has_joined_ending_key(&self, write: &Done) -> bool {
        let races = |(_, it): (EventId, &Done)| {
            self.is_past(it.change.ends.flatten()) && write.now_ms < it.now_ms + self.race_ms
        };
        let ends = |element: Element| {
            let has_written =
                |(_, it): &(EventId, &Done)| element.is_in(&it.after) && !element.is_in(&it.before);
            let mut writers = self.commands().filter(has_written);
            writers.any(|(id, _)| self.ends_with(Holder::Key, id))
        };
        self.commands().any(races) && Holder::Key.elements(&write.before).any(ends)
    }

    /// Whether a command wrote under a deadline that has passed, and that no command has lifted.
    fn should_have_ended(&self, done: &Done) -> bool {
        let is_past = |at_ms: Option<u64>| at_ms.is_some_and(|at_ms| at_ms <= self.now_ms);
        is_past(done.after.expires_at_ms)
            && self.done.iter().all(|(.., done)| done.change.ends.is_none_or(is_past))
    }

    /// Whether what a command wrote has certainly expired. It need not have if another node has
    /// created the key again, before the command or before the key was due. One server could have
    /// run the command after that.
    pub(super) fn has_ended(&self, done: &Done) -> bool {
        let sets_it = |other: &Done| other.change.ends == Some(done.after.expires_at_ms);
        let mut since_set = self.done.iter().map(|(.., it)| *it).skip_while(|it| !sets_it(it));
        let (mut due_ms, mut has_run) = (None, false);
        let creates = |other: &Done| {
            due_ms = due_ms.max(other.change.ends.flatten());
            has_run |= std::ptr::eq(other, done);
            !other.before.is_there
                && other.after.is_there
                && other.write_id.node != done.write_id.node
                && (!has_run || Some(other.now_ms) < due_ms)
        };
        let is_after_end = self.follows_later_creation(Holder::Key, done, done.after.expires_at_ms);
        self.should_have_ended(done) && !since_set.any(creates) && !is_after_end
    }
}
