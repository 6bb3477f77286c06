//! Reads and rewrites the count of one replica in a table of fields, as [`super::super::counts`]
//! does in a packed collection.

use super::super::super::member::Member;
use super::super::super::tracking::{DotRange, hash_dot};
use super::super::counts::PackedCount;
use super::super::record::PackedRecord;
use super::{MemberRef, MemberTable};
use crate::packed_field::PackedCells;
use crate::{Field, PlainCell};
use headcount_base::{Stamp, Tag};
use xxhash_rust::xxh3::xxh3_64;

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

    /// Merges a later count into a field, and updates the `digest` of all members. Returns `None`,
    /// and changes nothing, if that needs a general merge.
    pub(in crate::collection) fn merge_count(
        &mut self,
        name: &[u8],
        (tag, cell): (Tag, PlainCell),
        digest: Option<&mut u64>,
    ) -> Option<()> {
        self.rewrite_count(name, tag, digest, |known| known.merged(tag.stamp, cell)).map(drop)
    }

    /// As [`MemberTable::merge_count`], for an increment. Returns the cell from before it.
    pub(in crate::collection) fn add_to_count(
        &mut self,
        name: &[u8],
        (tag, by): (Tag, i128),
        digest: Option<&mut u64>,
    ) -> Option<PlainCell> {
        self.rewrite_count(name, tag, digest, |known| known.cell.plus(by))
    }

    fn rewrite_count(
        &mut self,
        name: &[u8],
        tag: Tag,
        digest: Option<&mut u64>,
        edit: impl FnOnce(&PackedCount) -> Option<PlainCell>,
    ) -> Option<PlainCell> {
        let location = self.locate(name);
        let MemberRef::Packed(record, header) = self.at(&location)? else { return None };
        let known = record.count_of(header.index_of(tag.replica)?, header.base)?;
        let (cell, mut room) = (edit(&known)?, [0; _]);
        let changed = record.with_count(&known, (tag.stamp, cell), header.base, &mut room)?;
        if let Some(digest) = digest {
            let seed = xxh3_64(name);
            // The dots of other replicas add the same before and after.
            let digest_of = |record: PackedRecord<'_>, stamp: Stamp| {
                let cells = PackedCells::of(record.body().value(), header.base)?;
                let dot = Member::of_count(Tag { stamp, ..tag }, cell).dots()[0];
                Some(cells.digest(seed, |by| header.replica(by)).wrapping_add(hash_dot(seed, &dot)))
            };
            let after = digest_of(PackedRecord::at(changed, 0).0, tag.stamp)?;
            *digest = digest.wrapping_sub(digest_of(record, known.dot.stamp)?).wrapping_add(after);
        }
        self.note_stamps(location.block, &Member::of_count(tag, cell));
        self.blocks[location.block].replace(&location.position, changed);
        Some(known.cell)
    }
}
