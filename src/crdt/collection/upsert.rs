//! The one way in which commands, merges and replay change a member of a full collection. A packed
//! one has the same in [`Packed::upsert`](super::Packed::upsert).

use super::{Collection, Index, Member, Value};
use crate::{GcCycle, Tombstones};

impl<V: Value> Collection<V> {
    /// Adds or changes a member, and keeps the digest, the index and the expiry queue up to date.
    /// `edit` gets what is known of the member, and whether that is live. A member that is not live
    /// afterwards becomes a tombstone of `gc_cycle`. With `stays_live` the caller rules that out.
    #[inline]
    pub(super) fn upsert(
        &mut self,
        name: &[u8],
        (gc_cycle, stays_live): (GcCycle, bool),
        edit: impl FnOnce(&mut Self, &mut Member<V>, bool),
    ) {
        let location = self.locate(name);
        let Some(mut member) = self.open(&location, name) else {
            let tombstone = self.tombstones.remove(name);
            let mut member = tombstone.as_ref().map(|it| it.member.clone()).unwrap_or_default();
            edit(self, &mut member, false);
            return match tombstone {
                // An unchanged tombstone keeps its GC cycle; a later one would delay its
                // collection.
                Some(known) if known.member == member => self.tombstones.insert(name, &known),
                _ if stays_live || member.is_live() => self.put_live(location, name, member, None),
                _ => self.add_tombstone(name, member, Tombstones::Keep(gc_cycle)),
            };
        };
        // The deadline changes if the latest dot is removed.
        let before_ms = member.deadline_ms();
        let score = V::Index::score_of(&member.value);
        let mut stays_indexed = stays_live && !V::Index::depends_on_value(name);
        match stays_indexed || score.is_some() {
            true => self.remove_from_sums(name, &member),
            false => self.remove_from_index(name, &member),
        }
        edit(self, &mut member, true);
        if let Some(before) = score {
            let is_same = |after: f64| after.to_bits() == before.to_bits();
            stays_indexed =
                V::Index::score_of(&member.value).is_some_and(is_same) && member.is_live();
            if !stays_indexed {
                self.index.remove_scored(name, before);
            }
        }
        if stays_indexed {
            self.put_indexed(location, name, member, before_ms);
        } else if stays_live || member.is_live() {
            self.put_live(location, name, member, before_ms);
        } else {
            self.clear(&location, name);
            self.tidy_after_removal();
            self.add_tombstone(name, member, Tombstones::Keep(gc_cycle));
        }
    }

    /// Adds a member that the collection has no state of: to the live members if it is live, and
    /// otherwise to the tombstones. An expired member counts as live until the next
    /// `purge_expired`.
    pub(super) fn add_member_or_tombstone(
        &mut self,
        name: &[u8],
        member: Member<V>,
        gc_cycle: GcCycle,
    ) {
        match member.is_live() {
            true => self.put_live(self.location_for(name), name, member, None),
            false => self.add_tombstone(name, member, Tombstones::Keep(gc_cycle)),
        }
    }
}
