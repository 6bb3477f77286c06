//! Heartbeats in a small set: a replica renews a member that it has added before. That replaces one
//! dot in the member's record, here and on each peer, and nothing else has to be read.
//!
//! If a function returns `None`, the caller takes the general way, which has the same result.

use super::layout::body::{PackedDot, read_stamp};
use super::{CollectionDelta, Compact, Expiry, Member, MemberDeadline, Packed};
use crate::Write;
use headcount_base::codec::Reader;

impl Compact<()> {
    /// Renews a member. The set keeps its members, and none expires earlier than the first did.
    #[inline]
    pub fn renew(&mut self, write: &Write, name: &[u8], deadline: MemberDeadline) -> Option<()> {
        let (Compact::Packed(set), MemberDeadline::Set(Some(_))) = (self, deadline) else {
            return None;
        };
        set.renew(write, name, deadline.after::<()>(write, Expiry::NONE, false))
    }

    /// Merges a delta that has only such renewals of its sender. The general way may find some of
    /// them merged already.
    pub fn merge_renewals(
        &mut self,
        delta: &CollectionDelta<'_, ()>,
        has_changed: &mut bool,
    ) -> Option<()> {
        let Compact::Packed(set) = self else { return None };
        set.merge_records(delta, has_changed, Packed::merge_renewal)
    }
}

impl Packed<()> {
    fn renew(&mut self, write: &Write, name: &[u8], expiry: Expiry) -> Option<()> {
        let me = self.known_writer(write)?;
        let dot = PackedDot { by: me as u16, stamp: write.stamp(), expiry };
        // The stamp of a write exceeds all others in its key.
        let position = self.replace_dot(name, dot, |_, _, _, _| Some(()))?;
        self.note_written(me, write.stamp(), Some(position));
        Some(())
    }

    /// Merges a member whose dot of the replica with the index `by` is later than all that are
    /// known, and whose other dots are known.
    #[inline]
    fn merge_renewal(&mut self, name: &[u8], theirs: &Member<()>, by: u16) -> Option<()> {
        let (dots, sender, base) = (theirs.dots(), self.replica(by.into()), self.created());
        let new = dots.iter().find(|dot| dot.replica == sender)?;
        let (stamp, expiry) = (new.stamp, new.expiry());
        let is_fresh = expiry.set_at == stamp || !expiry.is_stamped();
        (is_fresh && dots.iter().all(|dot| dot.is_write())).then_some(())?;
        // Both lists of dots are ordered by replica.
        let mut rest = dots;
        let check = |set: &Self, index: u16, bytes: &[u8], is_last: bool| {
            let known = read_stamp(&mut Reader::new(bytes), base);
            if let [dot, later @ ..] = rest
                && dot.replica == set.replica(index.into())
            {
                (index == by || dot.stamp <= known).then_some(())?;
                rest = later;
            }
            (known < stamp && (!is_last || rest.is_empty())).then_some(())
        };
        self.replace_dot(name, PackedDot { by, stamp, expiry }, check).map(drop)
    }
}
