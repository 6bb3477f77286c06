//! Heartbeats: a replica renews a member that it has added before. That replaces one
//! dot in the member's record, here and on each peer, and nothing else has to be read.
//!
//! If a function returns `None`, the caller takes the general way, which has the same result.

use super::dots::{Dot, DotState};
use super::layout::body::{PackedDot, read_stamp};
use super::{Collection, CollectionDelta, Compact, Expiry, Member, MemberDeadline, Packed, Value};
use crate::{Tombstones, Write};
use headcount_base::codec::Reader;

impl Compact<()> {
    /// Renews a member. The set keeps its members, and none expires earlier than the first did.
    #[inline]
    pub fn renew(&mut self, write: &Write, name: &[u8], deadline: MemberDeadline) -> Option<()> {
        let MemberDeadline::Set(Some(_)) = deadline else { return None };
        let expiry = deadline.after::<()>(write, Expiry::NONE, false);
        match self {
            Compact::Packed(set) => set.renew(write, name, expiry),
            Compact::Full(set) => set.renew(write, name, expiry),
        }
    }

    /// Merges a delta that has only such renewals of its sender, into a small set. The general way
    /// may find some of them merged already.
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
        let (dots, sender, base) = (theirs.dots(), self.replica(by.into()), self.base());
        let new = theirs.renewal().filter(|dot| dot.replica == sender)?;
        let (stamp, expiry) = (new.stamp, new.expiry());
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

impl Collection<()> {
    fn renew(&mut self, write: &Write, name: &[u8], expiry: Expiry) -> Option<()> {
        let is_begun = match &self.tracking {
            Some(tracking) => !tracking.is_first_change_by(write.replica()),
            None => write.tombstones == Tombstones::Drop,
        };
        let dot =
            is_begun.then(|| Dot::new(write.replica(), write.stamp(), DotState::Live(expiry)))?;
        self.replace_dot(name, dot, |_| true)?;
        self.tracking.iter_mut().for_each(|it| it.raise_seen(write.replica(), write.stamp()));
        self.note_change(name);
        Some(())
    }
}

impl<V: Value> Collection<V> {
    /// Merges a member whose latest dot is later than all that are known, and whose other dots are
    /// known. The value is not merged, so the type must have none.
    #[inline]
    pub(super) fn merge_renewal(&mut self, name: &[u8], theirs: &Member<V>) -> Option<()> {
        let new = theirs.renewal().filter(|_| self.reset_vector.is_empty())?;
        self.replace_dot(name, *new, |mine| {
            let is_known = |dot: &Dot| {
                mine.iter().any(|it| it.replica == dot.replica && it.stamp >= dot.stamp)
            };
            mine.iter().all(|dot| dot.stamp < new.stamp)
                && theirs.dots().iter().all(|dot| dot.replica == new.replica || is_known(dot))
        })
    }

    /// Replaces a dot of a member by one with no earlier deadline, if its dots are `is_expected`.
    #[inline]
    fn replace_dot(
        &mut self,
        name: &[u8],
        new: Dot,
        is_expected: impl FnOnce(&[Dot]) -> bool,
    ) -> Option<()> {
        let location = self.members.locate(name);
        let mut member = self.members.at(&location)?.member().into_owned();
        (member.deadline_ms()? <= new.deadline_ms()? && is_expected(member.dots())).then_some(())?;
        self.members.replace_dot(&location, new)?;
        if let Some(tracking) = &mut self.tracking {
            tracking.remove_member(name, &member);
            member.put(new);
            tracking.add_member(name, &member);
        }
        Some(())
    }
}

impl<V: Value> Member<V> {
    /// The latest dot, if it has set the deadline and all dots are writes.
    #[inline]
    fn renewal(&self) -> Option<&Dot> {
        let latest = self.latest().filter(|_| self.dots().iter().all(Dot::is_write))?;
        (latest.expiry().set_at == latest.stamp || !latest.expiry().is_stamped()).then_some(latest)
    }
}
