//! Reads and rewrites the count of one replica in a table of fields, as [`super::super::counts`]
//! does in a packed collection.

use super::super::super::member::Member;
use super::super::super::tracking::DotRange;
use super::super::counts::{PackedCount, ROOM};
use super::{MemberRef, MemberTable};
use crate::{Field, PlainCell};
use headcount_base::Tag;

impl MemberTable<Field> {
    /// A field with only the count of the range's replica, if its dot is within the range.
    pub(in crate::collection) fn count_in(
        &self,
        name: &[u8],
        range: &DotRange,
    ) -> Option<Member<Field>> {
        let MemberRef::Packed(record, header) = self.get(name)? else { return None };
        record.count_of(header.index_of(range.replica)?, header.base)?.part_in(range)
    }

    /// Merges a later count into a field. Returns `None`, and changes nothing, if that needs a
    /// general merge.
    pub(in crate::collection) fn merge_count(
        &mut self,
        name: &[u8],
        tag: Tag,
        cell: PlainCell,
    ) -> Option<()> {
        self.rewrite_count(name, tag, |known| known.merged(tag.stamp, cell)).map(drop)
    }

    /// As [`MemberTable::merge_count`], for an increment. Returns the cell from before it.
    pub(in crate::collection) fn add_to_count(
        &mut self,
        name: &[u8],
        tag: Tag,
        by: i128,
    ) -> Option<PlainCell> {
        self.rewrite_count(name, tag, |known| known.cell.plus(by))
    }

    fn rewrite_count(
        &mut self,
        name: &[u8],
        tag: Tag,
        edit: impl FnOnce(&PackedCount) -> Option<PlainCell>,
    ) -> Option<PlainCell> {
        let location = self.locate(name);
        let MemberRef::Packed(record, header) = self.at(&location)? else { return None };
        let known = record.count_of(header.index_of(tag.replica)?, header.base)?;
        let (cell, mut room) = (edit(&known)?, ROOM);
        let changed = record.with_count(&known, (tag.stamp, cell), header.base, &mut room)?;
        self.note_stamps(location.block, &Member::of_count(tag, cell));
        self.blocks[location.block].replace(&location.position, changed);
        Some(known.cell)
    }
}
