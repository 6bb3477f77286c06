//! Fast paths for frequent writes, which change a record without unpacking the member.
//!
//! They apply to new members, and to members whose only dot is this replica's. For other members
//! and for an empty collection, they return `None` and change nothing. The caller then uses
//! [`Packed::change`], which has the same result. [`super::sequence`] has the fast paths of
//! sequences.

use super::super::{MemberDeadline, Value};
use super::record::{self, SimpleHead};
use super::{Packed, PackedValue};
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
        let by = self.writer(write.replica())?;
        let (span, known) = match self.locate(name) {
            Ok((span, record)) => {
                let (head, _) = record.simple(self.created())?;
                if head.by != by || head.kind != 0 {
                    return None;
                }
                (Ok(span), Some(head.deadline_ms))
            }
            Err(end) => (Err(end), None),
        };
        let deadline_ms = deadline.after(known);
        let head = SimpleHead { by, stamp: write.stamp(), deadline_ms, kind: 0 };
        let mut record = Vec::with_capacity(HEAD_BYTES + name.len() + bytes.len());
        record::append_simple::<V, _>(&mut record, name, &head, self.created(), |out| {
            out.extend_from_slice(bytes);
            Some(())
        })?;
        self.put_simple(span, &head, &record);
        Some(known.is_none())
    }

    /// Changes a member in place, unless the next delta needs its baseline. `edit` receives the
    /// index of this node's replica and the packed value, and appends the new value.
    pub(crate) fn edit<R>(
        &mut self,
        write: &Write,
        name: &[u8],
        edit: impl FnOnce(u8, PackedValue<'_>, &mut Vec<u8>) -> Option<R>,
    ) -> Option<R> {
        let by = self.writer(write.replica())?;
        let (span, record) = self.locate(name).ok()?;
        let (head, value) = record.simple(self.created())?;
        let was_drained = || self.drained().stamp >= head.stamp;
        if head.by != by || self.needs_baselines() && was_drained() {
            return None;
        }
        let head = SimpleHead { stamp: write.stamp(), ..head };
        let mut record = Vec::with_capacity(2 * HEAD_BYTES + span.len());
        let edit = |out: &mut Vec<u8>| edit(by, value, out);
        let result = record::append_simple::<V, _>(&mut record, name, &head, self.created(), edit)?;
        self.put_simple(Ok(span), &head, &record);
        Some(result)
    }

    /// The index of the writing replica. Returns `None` if the collection is empty or the replica's
    /// dot range has not been started, which only [`Packed::change`] does.
    fn writer(&self, replica: Replica) -> Option<u8> {
        if self.is_empty() {
            return None;
        }
        let index = self.known_index_of(replica)?;
        (!self.is_tracked() || self.drained_by() == index).then_some(index as u8)
    }

    fn put_simple(&mut self, span: Result<Range<usize>, usize>, head: &SimpleHead, record: &[u8]) {
        self.put_record(span, record);
        self.note_written(head.by.into(), head.stamp, head.deadline_ms.is_some());
    }
}
