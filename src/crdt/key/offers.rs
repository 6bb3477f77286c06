//! Gives a deadline to a generation that its EXPIRE has not reached (docs/design/expiry.md).
//!
//! An EXPIRE that finds no key may have overtaken the write that creates it. It leaves an *offer*:
//! a generation that has only the deadline, and that is never written to. A generation with a
//! value and no deadline *adopts* the deadline of an offer, or of another generation.
//!
//! An offer applies to what is created up to 2 s after it. It also extends a deadline that had not
//! passed when the offer was made. NX, XX, GT and LT compare with the offers that the node knows.
//! GETEX leaves no offer, and neither does a command on a key with a `primary-prefix`.
//!
//! After a merge, a generation adopts only future deadlines and expired offers, because on a node
//! that catches up a renewal may be in the next batch. At garbage collection it adopts any
//! deadline.
//!
//! The adopted deadline keeps its tag, so that all nodes reach the same state. If that tag is too
//! low or may be causally stable, the deadline gets the next stamp after it. A deadline that was
//! set more than 100 ms after the creation may be that of a later window. It gets a stamp from up
//! to 2 s before the creation, so that the generation's own EXPIRE wins over it.

use super::Key;
use super::dropped::{Dropped, DroppedPart};
use crate::deadline::{REACH_MS, SAME_REQUEST_MS};
use crate::{DeadlineRegister, Generation, Write};
use headcount_base::{Replica, Stamp, Tag, is_planted};

/// Which deadlines a generation may adopt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Adoption {
    /// The generation's own EXPIRE may still be on its way. It adopts an expired deadline only
    /// from an offer.
    Cautious,
    /// The node has the writes of all members, so any deadline applies.
    Confirmed,
}

impl Generation {
    pub(super) fn is_offer(&self) -> bool {
        self.id.replica.is_for_deadlines() && self.has_only_deadline()
    }

    /// Whether this is an offer that no key which is created from `now_ms` on can adopt.
    fn is_old_offer(&self, now_ms: u64) -> bool {
        self.is_offer() && self.deadline.tag().stamp.ms() + REACH_MS < now_ms
    }

    /// Makes a new generation adopt whichever deadline an older one gets. Its writer has found the
    /// key, so it will send no EXPIRE. `origin` names the older one in a register that any deadline
    /// wins over.
    pub(super) fn share_deadline_of(&mut self, older: Tag, write: &Write) {
        let origin = Tag::new(Stamp(older.stamp.0 + 1), write.replica().for_deadlines());
        if origin < self.id {
            self.deadline.write(origin, None);
        }
    }

    /// The stamp in the id of the older generation whose deadline this one waits for.
    pub fn shares_deadline_of(&self) -> Option<Stamp> {
        let origin = self.deadline.tag();
        origin.stamp.0.checked_sub(1).filter(|_| origin.replica.is_for_deadlines()).map(Stamp)
    }

    /// The tag with which this generation, which was `created` at that stamp, adopts a deadline.
    fn tag_for_adopted(&self, deadline: DeadlineRegister, created: Stamp, write: &Write) -> Tag {
        let (own, tag) = (self.id.max(self.deadline.tag()), deadline.tag());
        if self.deadline.at_ms().is_none() && tag.stamp.ms() > created.ms() + SAME_REQUEST_MS {
            // The deadline may be that of a later window, so any EXPIRE of this one has to win.
            // That of a node whose clock is behind has a stamp from before the creation.
            let before_offers = Stamp::at_ms(created.ms().saturating_sub(REACH_MS + 1));
            just_after(own.stamp.max(before_offers), write.replica())
        } else if tag > own && !deadline.is_past(write.now_ms) {
            // All nodes get the same result. The tag of an expired deadline may be causally stable.
            tag
        } else {
            just_after(own.max(tag).stamp, write.replica())
        }
    }

    /// Whether the `deadline` of the generation `of` is an offer that renews this one in time.
    fn is_renewed_by(&self, of: Tag, deadline: DeadlineRegister) -> bool {
        of.replica.is_for_deadlines()
            && deadline.tag() > self.deadline.tag()
            && deadline.at_ms() > self.deadline.at_ms()
            && !self.is_past(deadline.tag().stamp.ms())
    }

    /// Whether the `deadline` of the generation `of` applies to this one, which has none.
    fn may_adopt(&self, of: Tag, deadline: DeadlineRegister, created: Stamp, now_ms: u64) -> bool {
        let (tag, own) = (deadline.tag(), self.deadline.tag());
        // After a failover stamps are ahead of the clocks, but nothing is created in the future.
        let is_in_time = created < tag.stamp || !deadline.is_past(created.ms().min(now_ms));
        if !of.replica.is_for_deadlines() {
            return is_in_time && tag > self.id.max(own);
        }
        // A write withdraws the offers that it has seen, so the others are concurrent with it. Only
        // a SET or PERSIST of a later millisecond wins over them.
        let is_cleared = own.stamp >= created && own.stamp.ms() > tag.stamp.ms();
        is_in_time && !is_cleared && created.ms() <= tag.stamp.ms() + REACH_MS
    }
}

impl Key {
    /// Leaves the deadline of an EXPIRE that has found no key. It replaces this replica's last one.
    pub fn offer_deadline(&mut self, write: &Write, at_ms: u64) {
        let replica = write.replica().for_deadlines();
        let own = self.offers_mut(write.now_ms).find(|offer| offer.id.replica == replica);
        if let Some(offer) = own {
            return offer.deadline.write(write.tag, Some(at_ms));
        }
        // The tag of a deadline has to exceed the id of its generation.
        let mut offer = Generation::new(Tag::new(Stamp(write.stamp().0 - 1), replica));
        offer.deadline.write(write.tag, Some(at_ms));
        self.put_back([Key { generations: [offer].into() }]);
    }

    /// Withdraws the offers, because a later command decides the deadline.
    pub fn withdraw_offers(&mut self, now_ms: u64) {
        self.offers_mut(now_ms).for_each(|offer| offer.deadline.reset());
    }

    /// The highest deadline of the offers, unless all have expired or were withdrawn.
    pub fn offered_ms(&self, now_ms: u64) -> Option<u64> {
        let offers = self.generations.iter().filter(|it| it.is_offer() && !it.is_past(now_ms));
        offers.filter_map(|offer| offer.deadline.at_ms()).max()
    }

    /// Like [`Key::drop_old_offers`], for the offers whose ids `may_drop` accepts. Returns whether
    /// any of these is left and has not expired.
    pub fn collect_offers(
        &mut self,
        (from_ms, now_ms): (u64, u64),
        may_drop: impl Fn(Tag) -> bool,
        dropped: &mut Dropped,
    ) -> bool {
        self.generations.retain(|it| {
            let goes = it.is_old_offer(from_ms) && may_drop(it.id);
            dropped.0.extend(goes.then_some((it.id, DroppedPart::Generation)));
            !goes
        });
        self.offers_mut(now_ms).any(|offer| may_drop(offer.id))
    }

    /// Drops the offers that no key which is created from `from_ms` on can adopt.
    pub fn drop_old_offers(&mut self, from_ms: u64) {
        self.generations.retain(|generation| !generation.is_old_offer(from_ms));
    }

    /// Gives each generation that has a value the latest deadline that it may adopt.
    /// `set_aside` has the ids and deadlines of further generations of the key. Returns whether
    /// peers have to receive a change.
    pub fn adopt_deadlines(
        &mut self,
        write: &Write,
        adoption: Adoption,
        set_aside: impl Iterator<Item = (Tag, DeadlineRegister)> + Clone,
    ) -> bool {
        let mut has_changed = false;
        for at in (0..self.generations.len()).filter(|_| !is_planted!(DeadlineNotAdopted)) {
            let mine = &self.generations[at];
            let types = mine.live_types().filter(|(_, kind)| kind.rules().takes_deadline);
            let Some((created, _)) = types.max() else { continue };
            let applies = |&(of, deadline): &(Tag, DeadlineRegister)| match mine.deadline.at_ms() {
                _ if deadline.at_ms().is_none() => false,
                Some(_) => adoption == Adoption::Cautious && mine.is_renewed_by(of, deadline),
                None if mine.shares_deadline_of() == Some(of.stamp) => true,
                None => {
                    (adoption == Adoption::Confirmed
                        || of.replica.is_for_deadlines()
                        || !deadline.is_past(write.now_ms))
                        && mine.may_adopt(of, deadline, created, write.now_ms)
                }
            };
            let all = self.generations.iter().map(|it| (it.id, it.deadline));
            let deadlines = all.chain(set_aside.clone()).filter(applies).map(|(_, it)| it);
            let Some(latest) = deadlines.max_by_key(DeadlineRegister::tag) else { continue };
            let tag = mine.tag_for_adopted(latest, created, write);
            self.generations[at].deadline.write(tag, latest.at_ms());
            has_changed = true;
        }
        has_changed
    }

    fn offers_mut(&mut self, now_ms: u64) -> impl Iterator<Item = &mut Generation> {
        self.generations.iter_mut().filter(move |it| it.is_offer() && !it.is_past(now_ms))
    }
}

/// A tag of this node that is later than `stamp`, and that none of its commands has. A new stamp
/// would make an old deadline apply to what was created since.
pub(super) fn just_after(stamp: Stamp, me: Replica) -> Tag {
    Tag::new(Stamp(stamp.0 + 1), Replica { node: me.node, ..me.for_deadlines() })
}
