//! Fast paths for frequent writes, which change a record without unpacking the member.
//!
//! They apply to new members, and to those of which only this replica's latest write is known. For
//! all others, and for an empty collection, they return `None` and change nothing. The caller then
//! uses [`Packed::change`], which has the same result. Sequences have their own
//! ([`super::sequence`]).

use super::super::{MemberDeadline, Value};
use super::record::{self, SimpleHead};
use super::{Packed, PackedValue};
use crate::Write;
use headcount_base::Replica;
use std::ops::Range;

/// Maximum length of what precedes the value in a record, without the name.
const HEAD_BYTES: usize = 33;

impl<V: Value> Packed<V> {
    /// Replaces the value of a member by bytes that are packed as kind 0, and adds the member if it
    /// does not exist. Returns whether it is new.
    pub fn put(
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

    /// Changes a member whose next delta needs no baseline. `edit` gets the index of this node's
    /// replica and the packed value, and appends the bytes of the new value.
    pub fn edit<R>(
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

    /// Index of the replica, unless the first write to the collection or the first delta of the
    /// replica has yet to begin.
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
