//! Rewrites the count of one replica in a packed hash.

use super::super::counts::{NewCount, PackedCount, ROOM};
use super::super::record::PackedRecord;
use super::{Found, Packed};
use crate::{Field, PlainCell};
use headcount_base::Stamp;

impl Packed<Field> {
    /// Gives the count of the replica with the index `by` this stamp, and the sums that `edit`
    /// returns. Returns the count from before, or `None` if nothing has changed.
    #[inline]
    pub(in crate::collection) fn rewrite_count(
        &mut self,
        name: &[u8],
        (by, stamp): (u16, Stamp),
        edit: impl FnOnce(&PackedCount) -> Option<PlainCell>,
    ) -> Option<PackedCount> {
        let (Found { record, span, .. }, base) = (self.locate(name).ok()?, self.base());
        let known = record.count_of(by, base)?;
        let new = NewCount::of(stamp, edit(&known)?, base)?;
        if known.overwrite(&mut self.block[span.clone()], new).is_none() {
            let (record, mut room) = (PackedRecord::at(&self.block, span.start).0, ROOM);
            let changed = record.with_count(&known, new, &mut room)?;
            self.put_record(Ok(span), changed);
        }
        Some(known)
    }
}
