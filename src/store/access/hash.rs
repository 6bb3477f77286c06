//! Access to hashes.

use super::data_type::DataType;
use super::digest::{Digest, mix_type, xor_deadline, xor_pair};
use super::members::{EditTarget, MembersEdit, Missing};
use super::value_snapshot::{Value, deadlines};
use crate::forms::{AccessError, Entry};
use crate::key::KeyRef;
use crate::scope::Keys;
use headcount_base::Replica;
use headcount_base::decimal::Decimal;
use headcount_crdt::MembersView;
use headcount_crdt::{Field, MemberDeadline, StringParts};
use std::ops::Deref;

/// A hash as a reader sees it.
pub type HashView<'a> = MembersView<'a, Field>;

/// A hash being changed.
pub type HashEdit<'e> = MembersEdit<'e, Field>;

impl Keys<'_> {
    /// The visible hash.
    pub fn hash(&self, key: KeyRef<'_>) -> Result<Option<HashView<'_>>, AccessError> {
        self.members(key)
    }

    /// Runs `edit` on the hash. Returns `None` if the hash is missing and `missing` forbids
    /// creating it. A hash that is empty afterwards is removed.
    pub fn edit_hash<R>(
        &mut self,
        key: KeyRef<'_>,
        missing: Missing,
        edit: impl FnOnce(&mut HashEdit<'_>) -> R,
    ) -> Result<Option<R>, AccessError> {
        self.edit_members(key, missing, edit)
    }
}

impl Entry {
    /// Visits the names and values of the fields, if the entry is a hash.
    pub(crate) fn for_each_field(&self, now_ms: u64, mut visit: impl FnMut(&[u8], &[u8])) {
        if let Ok(Some(hash)) = self.members::<Field>(now_ms) {
            hash.fields().for_each(|(name, value)| visit(name, &value));
        }
    }
}

impl HashEdit<'_> {
    /// Gives a key that has just been deleted these fields with their values and deadlines.
    pub(super) fn fill<'m>(
        &mut self,
        fields: impl Iterator<Item = (&'m [u8], impl Deref<Target = [u8]>, Option<u64>)>,
    ) {
        self.add_all(fields, |field, tag, value| field.write(tag, value));
    }

    /// HSET: returns whether the field is new.
    pub fn set(&mut self, name: &[u8], value: &[u8], deadline: MemberDeadline) -> bool {
        self.changed = true;
        let replaced = self.drop_counts(name, deadline).map(|(_, deadline)| deadline);
        let (write, deadline) = (&self.write, replaced.unwrap_or(deadline));
        let is_new = match &mut self.target {
            EditTarget::Members(hash) => {
                hash.change(write, name, deadline, |field| field.write(write.tag, value))
            }
            EditTarget::Whole(key) => key.write_field(write, name, value, deadline),
        };
        self.note_if(is_new && replaced.is_none(), name)
    }

    /// HINCRBY: returns the new value. A missing field counts from 0.
    pub fn add(&mut self, name: &[u8], by: i64) -> Result<i64, AccessError> {
        if let EditTarget::Members(hash) = &mut self.target
            && let Some(sum) = hash.count(&self.write, name, by)
        {
            self.has_counted = true;
            return Ok(sum);
        }
        let value = self.view().get(name).map(|it| it.integer().ok_or(AccessError::NotInteger));
        let value = value.transpose()?;
        self.note_if(value.is_none(), name);
        let sum = value.unwrap_or(0).checked_add(by).ok_or(AccessError::Overflow)?;
        self.changed |= value.is_none();
        self.has_counted = true;
        let (write, by) = (&self.write, i128::from(by));
        match &mut self.target {
            EditTarget::Members(hash) => {
                hash.change(write, name, MemberDeadline::Keep, |field| field.add(write.tag, by));
            }
            EditTarget::Whole(key) => key.add_to_field(write, name, by),
        }
        // The visible value may differ from the sum: if merges have taken the counter beyond 64
        // bits, the nearest 64-bit integer is shown.
        let seen = self.view().get(name).and_then(|value| value.integer());
        Ok(seen.unwrap_or(sum))
    }

    /// HINCRBYFLOAT: changes the visible number to `to`, which is formatted as Redis prints it.
    pub fn move_to(&mut self, name: &[u8], to: &str) -> Result<(), AccessError> {
        let number = Decimal::parse(to.as_bytes()).ok_or(AccessError::NotFloat)?;
        self.note_if(!self.view().contains(name), name);
        self.changed = true;
        let write = &self.write;
        let moved = match &mut self.target {
            EditTarget::Members(hash) => {
                let way = {
                    let view = MembersView::of(hash);
                    StringParts::difference_to(view.visible(name).as_ref(), &number, to.as_bytes())
                };
                let Some((by, is_shown)) = way else { return Err(AccessError::NotFloat) };
                if !by.is_zero() || !is_shown {
                    hash.change(write, name, MemberDeadline::Keep, |field| {
                        field.add_decimal(write.tag, &by);
                    });
                }
                true
            }
            EditTarget::Whole(key) => key.move_field_to(write, name, &number, to.as_bytes()),
        };
        moved.then_some(()).ok_or(AccessError::NotFloat)
    }
}

impl DataType for Field {
    fn mix_into(digest: &mut Digest, entry: &Entry, now_ms: u64) -> Option<()> {
        let hash = entry.members::<Field>(now_ms).ok()??;
        mix_type(digest, 4);
        for (name, value) in hash.fields() {
            xor_pair(digest, name, &value);
            xor_deadline(digest, &hash, name);
        }
        Some(())
    }

    fn to_value(entry: &Entry, _me: Replica, now_ms: u64) -> Option<Value> {
        let hash = entry.members::<Field>(now_ms).ok()??;
        let deadline = deadlines(&hash);
        let fields =
            hash.fields().map(|(name, value)| (name.to_vec(), value.to_vec(), deadline(name)));
        Some(Value::Hash(fields.collect()))
    }
}
