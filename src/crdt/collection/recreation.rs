//! Members that are created again after they have expired or were removed (docs/design/expiry.md).
//!
//! The write that creates a member resets what its node has of the old value. That is too much if
//! another node has renewed the member, and too little if another node has more of the expired
//! value. That other node *amends* the member before it merges the write.
//!
//! The write leaves *reasons*: dead dots that say which deadline had passed, and what a client may
//! have removed before. The amendment depends on what the other node has:
//!
//! - More of the expired value: the node resets that, too.
//! - A score that it has created after the deadline of the arriving score: the node adds a dot that
//!   says so. A field has its stamp of creation anyway.
//! - A renewal of the deadline that had passed: the node restores what was reset, in second counter
//!   cells that all such nodes compute alike. These stay until the field is removed or overwritten.
//! - Such second cells, or a removal of the original that has not seen them: the node resets the
//!   second cells when it gets the other of the two.
//! - An expired member that the write revives: the node sends the member unchanged, because a round
//!   may have passed over it.
//!
//! A renewal within 100 ms of a first deadline restores nothing if the write arrives at once. It
//! may be the HEXPIRE of the new window, on a node whose clock is behind.

use super::counting::is_blank;
use super::dots::{Dot, DotState, Dots};
use super::expiry::Expiry;
use super::layout::table::MemberRef;
use super::member::Member;
use super::{Collection, CollectionDelta, Compact, MemberDeadline, Structured, Tombstone, Value};
use crate::deadline::SAME_REQUEST_MS;
use crate::{Kind, Tombstones, Write};
use headcount_base::{Replica, Stamp, is_planted};

/// How long after a deadline the writes that were made at that time may arrive without a fault.
const ARRIVAL_MS: u64 = 500;

/// The replica of a live dot just before the creation of a score, if that came after a deadline
/// which its node had not seen. Merging the expired increments would hide that the deadline does
/// not apply.
pub(super) const CREATED_LATER: Replica = Replica::reserved(4);

/// A stamp that tells peers why a value was reset. It is stored as the dead dot of a reserved
/// replica, so it merges by maximum, and is collected once all members have the reset.
#[derive(Clone, Copy)]
enum Reason {
    /// The deadline after which the member was last created again.
    ExpiredAt = 0,
    /// When that deadline was set.
    ExpirySetAt = 1,
    /// A client may have removed the parts of the value that were begun up to this stamp.
    RemovedUpto = 2,
    /// When a score was created. A field has that stamp in its value.
    Created = 3,
    /// A client has removed values that were created after an expiry, between this stamp and the
    /// next one. It has not seen what had expired before.
    RecreatedFrom = 5,
    RecreatedUpto = 6,
    /// The `ExpiredAt` that was known when `RemovedUpto` was raised for a client. Unless it had
    /// been restored, that client has not seen what had expired.
    RemovedAfter = 7,
}

/// When the live parts of a counted value were begun.
#[derive(Clone, Copy, Debug)]
pub struct Ages {
    /// The stamp of the oldest base or counter cell.
    pub(crate) oldest: Stamp,
    /// When the value was last created or overwritten. A score knows only a lower bound of that.
    pub(crate) created: Stamp,
    pub(crate) has_base: bool,
}

impl<V: Value> Member<V> {
    fn reason(&self, reason: Reason) -> Option<Stamp> {
        let mut reserved = self.dots().iter().rev().take_while(|it| it.replica.is_for_deadlines());
        reserved.find(|dot| dot.replica == Replica::reserved(reason as u32)).map(|dot| dot.stamp)
    }

    fn raise(&mut self, reason: Reason, stamp: Stamp) {
        self.merge_dot(&Dot::new(Replica::reserved(reason as u32), stamp, DotState::Dead));
    }

    /// Whether a node has reset the value because it had expired there.
    pub(super) fn is_recreated(&self) -> bool {
        V::COUNTS && self.reason(Reason::ExpiredAt).is_some()
    }

    /// Removes the member for a client. The deadline of a count stays as an offer, because it
    /// applies to concurrent increments that have not seen it.
    pub(super) fn delete(&mut self) {
        if V::COUNTS
            && (self.expiry().is_stamped() || self.is_recreated())
            && let Some(ages) = self.value.ages()
        {
            let offer =
                self.decided().filter(|_| !ages.has_base).and_then(|(dot, _)| dot.to_offer());
            offer.inspect(|offer| self.merge_dot(offer));
            self.note_removal(ages);
        }
        self.kill(Dot::is_write);
        self.value.reset();
    }

    fn note_removal(&mut self, removed: Ages) {
        // Each removal raises a reason, so that a peer can tell whether it has merged the last one.
        let upto = Stamp(self.max_stamp().0.saturating_add(1));
        match self.reason(Reason::ExpiredAt).filter(|expired_at| *expired_at <= removed.oldest) {
            Some(expired_at) => {
                self.raise(
                    Reason::RecreatedFrom,
                    self.reason(Reason::RecreatedFrom).unwrap_or(expired_at),
                );
                self.raise(Reason::RecreatedUpto, upto);
            }
            None => {
                self.reason(Reason::ExpiredAt).inspect(|at| self.raise(Reason::RemovedAfter, *at));
                self.raise(Reason::RemovedUpto, upto);
            }
        }
    }

    /// Gives a member that does not exist the value that `edit` writes. Returns the expiry that
    /// overrides all deadlines which this node has seen.
    pub(super) fn create(&mut self, edit: impl FnOnce(&mut V)) -> Expiry {
        let expiry = self.expiry();
        let expired = (expiry.is_stamped() && self.is_live()).then(|| self.value.ages()).flatten();
        self.value.reset();
        edit(&mut self.value);
        if let Some(ages) = expired.filter(|_| self.value.ages().is_some_and(|it| !it.has_base)) {
            self.note_expiry(expiry, ages);
        }
        self.kill(Dot::is_offer);
        let removed = self.reason(Reason::RemovedUpto).max(self.reason(Reason::RecreatedUpto));
        let seen = expiry.set_at.max(removed.unwrap_or_default());
        Expiry { at_ms: None, set_at: Stamp(seen.0.saturating_add((seen != Stamp::NEVER).into())) }
    }

    fn note_expiry(&mut self, expiry: Expiry, expired: Ages) {
        if !self.is_recreated() {
            self.raise(Reason::RemovedUpto, Stamp(expired.oldest.0.saturating_sub(1)));
        }
        self.raise(Reason::ExpiredAt, Stamp::at_ms(expiry.at_ms.unwrap_or(0)));
        self.raise(Reason::ExpirySetAt, expiry.set_at);
    }

    /// Records when a score was created, if its expiry changes to its first deadline. Merging the
    /// increments of an earlier window would hide that.
    #[inline]
    pub(super) fn note_creation(&mut self, before: Expiry, after: Expiry) {
        if V::KIND == Kind::SortedSet
            && before.at_ms.is_none()
            && after.at_ms.is_some()
            && after.is_stamped()
            && let Some(ages) = self.value.ages().filter(|ages| !ages.has_base)
        {
            self.raise(Reason::Created, ages.oldest);
        }
    }

    /// A stamp at or after which the member was last created or overwritten.
    fn created(&self) -> Stamp {
        let noted = self.reason(Reason::Created).max(self.reason(Reason::ExpiredAt));
        noted.max(self.lasting_creation()).unwrap_or_default()
    }

    /// As [`Member::created`], from what is never collected. `None` without a counted value.
    pub(super) fn lasting_creation(&self) -> Option<Stamp> {
        let created = self.value.ages()?.created;
        let later = self.dots().iter().find(|dot| dot.replica == CREATED_LATER && dot.is_live());
        Some(later.map_or(created, |dot| created.max(Stamp(dot.stamp.0.saturating_add(1)))))
    }

    /// Whether this is a score that has expired by a deadline with a stamp.
    fn is_expired_score(&self, now_ms: u64) -> bool {
        V::KIND == Kind::SortedSet
            && self.expiry().is_stamped()
            && self.deadline_ms().is_some_and(|at_ms| at_ms <= now_ms)
    }

    /// Returns the dot that keeps the deadline of `theirs` from ending this later score.
    fn outliving(&self, theirs: &Member<V>) -> Option<Member<V>> {
        let (created, expiry) = (self.lasting_creation()?, theirs.expiry());
        let before = Stamp(created.0.checked_sub(1)?);
        let dot = Dot::new(CREATED_LATER, before, DotState::Live(Expiry::NONE));
        let is_needed = expiry.set_at > self.expiry().set_at && expiry.had_passed_at(created);
        is_needed.then(|| Member::new(Dots::from(&[dot]), V::default()))
    }

    /// Returns this expired member with its value reset, if `theirs` was created since and would
    /// revive a part of it.
    fn ended_before(&self, theirs: &Member<V>) -> Option<Member<V>> {
        let expiry = Some(self.expiry()).filter(|it| it.is_stamped() && self.is_live())?;
        if !expiry.had_passed_at(theirs.created()) || expiry.had_passed_at(self.created()) {
            return None;
        }
        let mut ended = self.clone();
        ended.note_expiry(expiry, self.value.ages()?);
        ended.value.reset_expired(Stamp::at_ms(expiry.at_ms?).max(expiry.set_at));
        let merged = |mine: &Member<V>| {
            let mut value = theirs.value.clone();
            value.merge(&mine.value);
            value
        };
        (merged(self) != merged(&ended) && !is_planted!(ExpiredMemberJoinsNew)).then_some(ended)
    }

    /// Returns an empty amendment if `theirs` revives this expired member and lacks a part of it.
    /// So the member is sent to peers: a round that is under way has it in no digest, and will find
    /// no tombstone of it either.
    fn revived_by(&self, theirs: &Member<V>) -> Option<Member<V>> {
        let expired_ms = self.deadline_ms().filter(|_| self.is_live())?;
        let mut merged = self.clone();
        merged.merge(theirs);
        let is_renewed = merged.deadline_ms().is_none_or(|at_ms| at_ms > expired_ms);
        (merged.is_live() && is_renewed && merged != *theirs).then(Member::default)
    }

    /// Returns what `theirs` has reset of this live member, by a deadline that was renewed here.
    fn restored_for(&self, theirs: &Member<V>, now_ms: u64) -> Option<Member<V>> {
        let (end_ms, set_at) =
            (theirs.reason(Reason::ExpiredAt)?.ms(), theirs.reason(Reason::ExpirySetAt)?);
        let mine = self.expiry();
        let is_renewed = self.created() <= set_at
            && mine.set_at > set_at
            && mine.at_ms.is_none_or(|at_ms| at_ms > end_ms + SAME_REQUEST_MS);
        // The HEXPIRE for a new window may find the old one on a node whose clock is behind.
        let is_window = set_at.ms() <= self.created().ms() + SAME_REQUEST_MS;
        let may_be_for_theirs = is_window
            && mine.set_at.ms().abs_diff(end_ms) <= SAME_REQUEST_MS
            && now_ms <= end_ms + ARRIVAL_MS;
        if !is_renewed || may_be_for_theirs || is_planted!(RenewedMemberReset) {
            return None;
        }
        let has_recreated = theirs.reason(Reason::RecreatedFrom) <= Some(self.created());
        let unseen =
            |reason| theirs.reason(reason).filter(|upto| Some(*upto) > self.reason(reason));
        let removed = unseen(Reason::RecreatedUpto)
            .filter(|_| has_recreated)
            .max(unseen(Reason::RemovedUpto));
        let restored = self.value.restored(&theirs.value, removed.unwrap_or_default());
        (!is_blank(&restored)).then(|| Member::new(Dots::default(), restored))
    }

    /// Returns the reset of what was restored in this member while a client of the `other` state
    /// removed or overwrote the original.
    fn unrestored_by(&self, other: &Member<V>) -> Option<Member<V>> {
        if !self.is_recreated() {
            return None;
        }
        let removed = other.reason(Reason::RemovedUpto);
        let had_original = other.reason(Reason::RemovedAfter) < self.reason(Reason::ExpiredAt);
        let unseen = removed.filter(|_| had_original && removed > self.reason(Reason::RemovedUpto));
        let resets = self.value.unrestored(&other.value, unseen.unwrap_or_default());
        (!is_blank(&resets)).then(|| Member::new(Dots::default(), resets))
    }
}

impl<V: Value> Collection<V> {
    /// What has to be merged into a member before `theirs` is. Expired members must be purged.
    fn amendment(&self, name: &[u8], theirs: &Member<V>, now_ms: u64) -> Option<Member<V>> {
        if (theirs.is_recreated() || self.tombstones.may_have_writes())
            && let Some(Tombstone { member: mine, .. }) = self.tombstones.get(name)
        {
            let reset = mine.ended_before(theirs).or_else(|| theirs.unrestored_by(&mine));
            return reset.or_else(|| mine.revived_by(theirs));
        }
        // A member that was created again has no record.
        let is_unpacked = || matches!(self.members.get(name), Some(MemberRef::Unpacked(_)));
        let may_conflict = theirs.is_recreated()
            || self.has_reset_parts() && theirs.is_partly_reset() && is_unpacked();
        let mine = may_conflict.then(|| self.live_member(name))??;
        let unrestored = mine.unrestored_by(theirs).or_else(|| theirs.unrestored_by(&mine));
        unrestored.or_else(|| mine.restored_for(theirs, now_ms))
    }

    /// Whether merging this state may need an amendment of a live member.
    pub fn may_amend_live(&self, now_ms: u64) -> bool {
        self.known().any(|(_, member)| member.is_recreated() || member.is_expired_score(now_ms))
    }

    /// Amends the members that `theirs` has created again. Returns whether peers have to receive a
    /// change.
    pub(crate) fn amend_recreated(&mut self, write: &Write, theirs: &Collection<V>) -> bool {
        let Tombstones::Keep(gc_cycle) = write.tombstones else { return false };
        let mut has_changed = false;
        for (name, theirs) in theirs.known() {
            let mine =
                theirs.is_expired_score(write.now_ms).then(|| self.live_member(&name)).flatten();
            let outliving = mine.and_then(|mine| mine.outliving(&theirs));
            if let Some(amendment) =
                outliving.or_else(|| self.amendment(&name, &theirs, write.now_ms))
            {
                self.merge_member(&name, &amendment, gc_cycle);
                self.note_change(&name);
                // A restored value needs a dot, or a removal that has not seen it would hide it.
                if amendment.dots().is_empty() && amendment.value.has_value() {
                    self.change(write, &name, MemberDeadline::Keep, |_| {});
                }
                has_changed = true;
            }
        }
        has_changed
    }
}

impl<V: Value> Compact<V> {
    /// Whether [`Collection::amend_recreated`] may have to run before a delta is merged, in
    /// which no member has expired.
    #[inline]
    pub(super) fn may_need_amendment(&self, delta: &CollectionDelta<'_, V>) -> bool {
        let may_need = |(name, theirs): &(&[u8], Member<V>)| match self {
            // A packed collection has no expired member, and none that was created again.
            Compact::Packed(_) => theirs.is_recreated(),
            Compact::Full(full) => full.amendment(name, theirs, u64::MAX).is_some(),
        };
        V::COUNTS
            && V::STAMPS_DEADLINES
            && match &delta.encoded {
                None => delta.members.iter().any(may_need),
                Some(encoded) => encoded.iter().any(|member| may_need(&member)),
            }
    }
}
