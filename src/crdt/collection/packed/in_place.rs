//! Fast paths for frequent writes, which change a record without unpacking the member.
//!
//! They apply to new members, and to members that this replica has written before. For other
//! members and for an empty collection, they return `None` and change nothing. The caller then uses
//! [`Packed::change`], which has the same result. [`super::sequence`] has the fast paths of
//! sequences.

use super::super::{Expiry, MemberDeadline, Value};
use super::body::{self, PackedDot};
use super::{Packed, PackedValue, record};
use crate::Write;
use headcount_base::Replica;
use std::ops::Range;

/// The maximum length of a record without its name and its value.
const HEAD_BYTES: usize = 33;

impl<V: Value> Packed<V> {
    /// Adds a member or overwrites its value with `bytes`, which are packed as kind 0. Returns
    /// whether the member is new, or `None` if the fast path does not apply.
    pub(crate) fn put(
        &mut self,
        write: &Write,
        name: &[u8],
        deadline: MemberDeadline,
        bytes: &[u8],
    ) -> Option<bool> {
        // A change of the deadline alone is written as another replica.
        if matches!(deadline, MemberDeadline::Change(_)) {
            return None;
        }
        let by = self.writer(write.replica())?;
        let (span, record) = match self.locate(name) {
            Ok(found) => found,
            Err(end) => {
                let expiry = deadline.after::<V>(write, Expiry::NONE, true);
                let dot = PackedDot { by, stamp: write.stamp(), expiry };
                let record = self.simple_record(name, dot, bytes)?;
                self.put_written(Err(end), dot, &record);
                return Some(true);
            }
        };
        // A value of another kind may have increments, which have to be reset.
        let body = record.body();
        if body.value().kind != 0 || body.has_baseline() {
            return None;
        }
        let before = match deadline {
            // The result does not depend on the earlier deadline.
            MemberDeadline::Set(Some(_)) if write.stamps_deadlines => Expiry::NONE,
            _ => self.expiry_of(record),
        };
        let expiry = deadline.after::<V>(write, before, false);
        let dot = PackedDot { by, stamp: write.stamp(), expiry };
        let mut changed = Vec::with_capacity(HEAD_BYTES + span.len() + bytes.len());
        record::append_with::<V, _>(&mut changed, name, |out| {
            body.append_dots_with(out, dot, self.created())?;
            out.extend_from_slice(bytes);
            Some(())
        })?;
        self.put_written(Ok(span), dot, &changed);
        Some(false)
    }

    /// Increments a member to which this replica has contributed. `edit` receives the index of this
    /// replica and the packed value, and appends the new value, which has the same kind.
    pub(crate) fn edit<R>(
        &mut self,
        write: &Write,
        name: &[u8],
        edit: impl FnOnce(u8, PackedValue<'_>, &mut Vec<u8>) -> Option<R>,
    ) -> Option<R> {
        let by = self.writer(write.replica())?;
        let (span, record) = self.locate(name).ok()?;
        let (body, value) = (record.body(), record.body().value());
        let dot = PackedDot { by, stamp: write.stamp(), expiry: self.expiry_of(record) };
        let (mut changed, mut result) = (Vec::with_capacity(HEAD_BYTES + 2 * span.len()), None);
        record::append_with::<V, _>(&mut changed, name, |out| {
            let first = out.len();
            let before = body.append_dots_with(out, dot, self.created())?;
            let needs_one = self.needs_baselines() && before.stamp <= self.drained().stamp;
            let baseline = body.baseline().or(needs_one.then_some(value));
            body::append_value(out, first, baseline, |out| {
                result = Some(edit(by as u8, value, out)?);
                Some(value.kind)
            })
        })?;
        self.put_written(Ok(span), dot, &changed);
        result
    }

    /// The index of the writing replica. Returns `None` if the collection is empty or the replica's
    /// dot range has not been started, which only [`Packed::change`] does.
    fn writer(&self, replica: Replica) -> Option<u16> {
        if self.is_empty() {
            return None;
        }
        let index = self.known_index_of(replica)?;
        (!self.is_tracked() || self.drained_by() == index).then_some(index as u16)
    }

    /// The record of a member with a single dot and a value of kind 0; `None` if it is too long.
    /// `name` is already packed by [`Value::pack_name`].
    pub(super) fn simple_record(
        &self,
        name: &[u8],
        dot: PackedDot,
        bytes: &[u8],
    ) -> Option<Vec<u8>> {
        let mut record = Vec::with_capacity(HEAD_BYTES + name.len() + bytes.len());
        record::append_with::<V, _>(&mut record, name, |out| {
            dot.append_only(out, self.created());
            out.extend_from_slice(bytes);
            Some(())
        })?;
        Some(record)
    }

    fn put_written(&mut self, span: Result<Range<usize>, usize>, dot: PackedDot, record: &[u8]) {
        self.put_record(span, record);
        self.note_written(dot.by.into(), dot.stamp, dot.expiry.at_ms);
    }
}
