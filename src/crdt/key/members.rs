//! Reads and writes members of a key's collections, over all generations of the key.

use super::Key;
use crate::{
    Collection, Field, ListElement, MemberDeadline, StringParts, Value, Visible, Write,
    packed_field,
};
use either::{Left, Right};
use headcount_base::decimal::Decimal;

impl Key {
    /// Whether the next delta may have members that a merge has left to be forwarded.
    pub fn needs_forwarding(&self) -> bool {
        let mut all = self.generations.iter().flat_map(|it| it.collections.each());
        all.any(|(_, members)| members.needs_forwarding())
    }

    /// Visits the names of all members, live or removed, once for each collection that has them.
    pub fn for_each_member_name<'a>(&'a self, visit: &mut dyn FnMut(&'a [u8])) {
        let all = self.generations.iter().flat_map(|generation| generation.collections.each());
        all.for_each(|(_, members)| members.for_each_name(visit));
    }

    /// Drops a live member from every collection of the key, without leaving a tombstone.
    pub fn drop_member(&mut self, name: &[u8]) {
        self.collections_mut().for_each(|members| members.drop_member(name));
    }

    /// Removes a member from every generation that has not expired. Returns true if it existed.
    pub fn remove_member<V: Value>(&mut self, write: &Write, name: &[u8]) -> bool {
        let members = self.present_members::<V>(write);
        members.fold(false, |found, members| found | members.remove(name, write.tombstones))
    }

    /// Adds a member, or changes its value. Returns true if it is new.
    ///
    /// The member is also written in older generations that have it. Otherwise it would outlive
    /// its new deadline there.
    pub fn change_member<V: Value>(
        &mut self,
        write: &Write,
        name: &[u8],
        deadline: MemberDeadline,
        edit: impl Fn(&mut V),
    ) -> bool {
        let (is_new, deadline) = self.begin_change::<V>(write, name, deadline);
        self.newest_members::<V>(write).change(write, name, deadline, &edit);
        for members in self.older_members::<V>(write).filter(|members| members.contains(name)) {
            members.change(write, name, deadline, &edit);
        }
        is_new
    }

    /// Sets or clears the deadline of a member in every generation that has it. Returns false if
    /// the member does not exist.
    pub fn expire_member<V: Value>(
        &mut self,
        write: &Write,
        name: &[u8],
        at_ms: Option<u64>,
    ) -> bool {
        let members = self.present_members::<V>(write).filter(|members| members.contains(name));
        let deadline = MemberDeadline::Change(at_ms);
        members.map(|members| members.change(write, name, deadline, |_| {})).count() > 0
    }

    /// Leaves a deadline for a member that does not exist, because its creation may be on its way.
    pub fn offer_member_deadline<V: Value>(&mut self, write: &Write, name: &[u8], at_ms: u64) {
        if self.member_deadline_ms::<V>(write.now_ms, name).is_none() {
            self.newest_members::<V>(write).offer_deadline(write, name, at_ms);
        }
    }

    /// Amends the fields or scores that `theirs` has created again after an expiry, before it is
    /// merged. Returns whether peers have to receive a change.
    pub fn amend_recreated<V: Value>(&mut self, write: &Write, theirs: &Key) -> bool {
        let mut has_changed = false;
        for mine in self.present_mut(write.now_ms) {
            let theirs = theirs.generations.iter().find(|theirs| theirs.id == mine.id);
            let both = mine.collections.get_mut::<V>().zip(theirs.and_then(|it| it.members()));
            has_changed |= both.is_some_and(|(mine, theirs)| mine.amend_recreated(write, theirs));
        }
        has_changed
    }

    /// Prepares a change of a member. Returns whether it is new, and the deadline to give it. If
    /// the member keeps its deadline, that is the visible one, which may be in an older generation
    /// than the write.
    pub(super) fn begin_change<V: Value>(
        &mut self,
        write: &Write,
        name: &[u8],
        deadline: MemberDeadline,
    ) -> (bool, MemberDeadline) {
        self.clear_deadlines_if_missing(write);
        let present = self.member_deadline_ms::<V>(write.now_ms, name);
        (present.is_none(), deadline.given(present))
    }

    /// Replaces the value of a member by `edit`. Returns true if the member is new. It is removed
    /// from older generations, whose increments would otherwise be added to the new value.
    pub fn replace_member<V: Value>(
        &mut self,
        write: &Write,
        name: &[u8],
        deadline: MemberDeadline,
        edit: impl FnOnce(&mut V),
    ) -> bool {
        let (is_new, deadline) = self.begin_change::<V>(write, name, deadline);
        self.older_members::<V>(write).for_each(|all| _ = all.remove(name, write.tombstones));
        self.newest_members::<V>(write).change(write, name, deadline, edit);
        is_new
    }

    /// The visible deadline of a member. `None` means that the member does not exist, `Some(None)`
    /// that it has no deadline.
    pub fn member_deadline_ms<V: Value>(&self, now_ms: u64, name: &[u8]) -> Option<Option<u64>> {
        // If several generations have the member, the deadline in the newest of them is visible.
        self.members::<V>(now_ms).filter_map(|members| members.deadline_ms(name)).last()
    }

    /// The visible value of a hash field.
    pub fn field(&self, now_ms: u64, name: &[u8]) -> Option<Visible<'_>> {
        self.field_parts(now_ms, name).value()
    }

    pub(super) fn field_parts(&self, now_ms: u64, name: &[u8]) -> StringParts<'_> {
        let mut reading = StringParts::default();
        for field in self.members::<Field>(now_ms).filter_map(|hash| hash.unpacker(name)) {
            match field {
                Left(packed) => packed_field::add_to(&packed, &mut reading),
                Right(field) => field.add_to(&mut reading),
            }
        }
        reading
    }

    /// Writes a hash field (HSET). Like SET, this resets all increments that the node has seen.
    /// Returns true if the field is new.
    pub fn write_field(
        &mut self,
        write: &Write,
        name: &[u8],
        string: &[u8],
        deadline: MemberDeadline,
    ) -> bool {
        self.replace_member(write, name, deadline, |field: &mut Field| {
            field.write(write.tag, string)
        })
    }

    /// Adds `by` to a hash field, in the newest generation (HINCRBY).
    pub fn add_to_field(&mut self, write: &Write, name: &[u8], by: i128) {
        if by != 0 || self.field(write.now_ms, name).is_none() {
            self.count_field(write, name, |field| field.add(write.tag, by));
        }
    }

    /// Adds the difference between the visible number of a hash field and `to` (HINCRBYFLOAT).
    /// Returns false if the field is not a number.
    pub fn move_field_to(
        &mut self,
        write: &Write,
        name: &[u8],
        to: &Decimal,
        to_formatted: &[u8],
    ) -> bool {
        let visible = self.field(write.now_ms, name);
        let Some((by, is_shown)) = StringParts::difference_to(visible.as_ref(), to, to_formatted)
        else {
            return false;
        };
        if !by.is_zero() || !is_shown {
            self.count_field(write, name, |field| field.add_decimal(write.tag, &by));
        }
        true
    }

    /// Inserts an element into a list. No other element may have the fractional index `position`.
    pub fn put_element(&mut self, write: &Write, position: &[u8], string: &[u8]) {
        self.clear_deadlines_if_missing(write);
        self.newest_members::<ListElement>(write).put_in(write, position, string);
    }

    /// Increments a field by `edit`, in the newest generation alone.
    fn count_field(&mut self, write: &Write, name: &[u8], edit: impl FnOnce(&mut Field)) {
        let (_, deadline) = self.begin_change::<Field>(write, name, MemberDeadline::Keep);
        self.newest_members(write).change(write, name, deadline, edit);
    }

    /// The collection in the generation that receives new writes.
    pub(super) fn newest_members<V: Value>(&mut self, write: &Write) -> &mut Collection<V> {
        V::among_mut(&mut self.writable(write).collections).get_or_insert_default()
    }

    /// The collections of all generations that have not expired, except the newest.
    pub(super) fn older_members<V: Value>(
        &mut self,
        write: &Write,
    ) -> impl Iterator<Item = &mut Collection<V>> {
        let older = self.split_newest().map_or(&mut [][..], |(_, older)| older);
        let present = older.iter_mut().filter(|generation| !generation.is_past(write.now_ms));
        present.filter_map(|generation| generation.collections.get_mut())
    }

    /// The collections of all generations that have not expired.
    pub(super) fn present_members<V: Value>(
        &mut self,
        write: &Write,
    ) -> impl Iterator<Item = &mut Collection<V>> {
        self.present_mut(write.now_ms).filter_map(|generation| generation.collections.get_mut())
    }
}
