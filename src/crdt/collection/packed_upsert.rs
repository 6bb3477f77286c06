//! The one way in which commands, merges and replay change a member of a packed collection.

use super::renewal::REPEATED_DOTS;
use super::tracking::digest_of_reset;
use super::{Member, Packed, Structured, Tombstone, Value};
use crate::GcCycle;

/// What a packed collection holds of a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stored {
    Nothing,
    Live,
    /// The member is a tombstone, which the next delta has to include if it `is_unsent`.
    Removed {
        is_unsent: bool,
    },
}

impl<V: Value> Packed<V> {
    /// Adds, changes or removes a member. `edit` gets what is known of the member and how that is
    /// stored, and returns how to store the result. A new or changed tombstone gets `gc_cycle`.
    ///
    /// Returns the member's position if its record has changed, or its last one if it was removed.
    /// If `edit` returns `None` or the result cannot be packed, the error is the edited member, and
    /// the members are unchanged.
    #[inline]
    pub(super) fn upsert(
        &mut self,
        name: &[u8],
        gc_cycle: GcCycle,
        edit: impl FnOnce(&mut Member<V>, Stored) -> Option<Stored>,
    ) -> Result<Option<usize>, Member<V>> {
        let (mut header, found) = (self.header(), self.locate(name));
        let former = if found.is_err() { self.find_tombstone(name) } else { None };
        let (mut member, before) = match (&found, &former) {
            (Ok(found), _) => (found.record.member(&header), Stored::Live),
            (_, Some(it)) => (self.member_of(it), Stored::Removed { is_unsent: it.is_unsent }),
            _ => (Member::default(), Stored::Nothing),
        };
        let had_resets = V::IS_MAP && found.as_ref().is_ok_and(|it| it.record.body().has_resets());
        let old_resets = if had_resets { digest_of_reset(name, &member) } else { 0 };
        let position = found.as_ref().map_or(self.len(), |it| it.position);
        let span = found.map(|it| it.span);
        let Some(after) = edit(&mut member, before) else { return Err(member) };
        if after == Stored::Live {
            let Some(resets) = self.resets_in(name, &member) else { return Err(member) };
            let stored = self.put_member((span, position), (name, &member), &mut header);
            let Some(changed) = stored else { return Err(member) };
            former.inspect(|former| self.drop_tombstone(former));
            self.add_to_reset_digest(resets.wrapping_sub(old_resets));
            return Ok(changed);
        }
        let (tombstone, was_live) = (Tombstone { member, gc_cycle }, span.is_ok());
        if let Stored::Removed { is_unsent } = after {
            if self.put_tombstone((span.ok(), former), (name, &tombstone), is_unsent).is_none() {
                return Err(tombstone.member);
            }
        } else {
            span.into_iter().for_each(|span| self.remove_record(span));
            former.inspect(|former| self.drop_tombstone(former));
        }
        self.add_to_reset_digest(old_resets.wrapping_neg());
        Ok(was_live.then_some(position))
    }

    /// What a live member adds to the digest of the reset parts. Returns `None` if it has some that
    /// need the full form.
    #[inline]
    pub(super) fn resets_in(&self, name: &[u8], member: &Member<V>) -> Option<u64> {
        if !member.packs_resets() {
            return Some(0);
        }
        (V::IS_MAP && self.is_tracked() && member.has_short_deltas())
            .then(|| digest_of_reset(name, member))
    }
}

impl<V: Value> Member<V> {
    /// Whether a packed collection sends no more of this member than a full one. A delta leaves out
    /// the reset scores of many writers, but only the full form knows which of them are new.
    #[inline]
    pub(super) fn has_short_deltas(&self) -> bool {
        self.dots().len() <= 1 + REPEATED_DOTS || !self.value.packs_resets()
    }
}
