//! Rewrites the count of one replica in a table of fields.

use super::super::counts::{NewCount, PackedCount};
use super::{MemberRef, MemberTable};
use crate::{Field, PlainCell};
use headcount_base::Tag;

impl MemberTable<Field> {
    /// Gives the count of the tag's replica that tag, and the sums that `edit` returns. Returns the
    /// count from before, or `None` if nothing has changed.
    pub(in crate::collection) fn rewrite_count(
        &mut self,
        name: &[u8],
        tag: Tag,
        edit: impl FnOnce(&PackedCount) -> Option<PlainCell>,
    ) -> Option<PackedCount> {
        let location = self.locate(name);
        let MemberRef::Packed(record, header) = self.at(&location)? else { return None };
        let known = record.count_of(header.index_of(tag.replica)?, header.base)?;
        let new = NewCount::of(tag.stamp, edit(&known)?, header.base)?;
        self.blocks[location.block].put_count(&location.position, &known, new)?;
        self.note_tag(location.block, tag);
        Some(known)
    }
}
