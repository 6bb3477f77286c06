//! Which of a member's dots decides its deadline (docs/design/expiry.md).
//!
//! The latest command that has set or cleared the deadline decides. An *offer*, the dot of a
//! command that has not found the member, gives it a deadline or extends one.
//!
//! An offer does not store the condition of its command. So an offer that was made with NX or LT
//! can extend the deadline of the member that it reaches. A command with XX or GT leaves no offer,
//! because its condition fails for a member without a deadline.

use super::dots::{Dot, DotState};
use super::expiry::Expiry;
use super::member::Member;
use super::{Collection, Structured, Value};
use crate::Write;
use crate::deadline::{REACH_MS, SAME_REQUEST_MS};
use headcount_base::{Stamp, Tag, is_planted};

impl<V: Value> Member<V> {
    /// The member's deadline, and the stamp that a write which keeps it has to repeat.
    ///
    /// For types whose expired members leave no tombstone, the highest deadline of all dots counts:
    /// the member has to stay as long as any node could bring back an older state of it.
    #[inline]
    pub(super) fn expiry(&self) -> Expiry {
        if !V::LEAVES_TOMBSTONES {
            return Expiry::unstamped(self.dots().iter().filter_map(Dot::deadline_ms).max());
        }
        match self.undisputed() {
            Some(latest) => latest.expiry(),
            None => self.decided().map_or(Expiry::NONE, |(_, expiry)| expiry),
        }
    }

    /// The latest dot, if it is a write and no other one can override its deadline.
    #[inline]
    pub(super) fn undisputed(&self) -> Option<&Dot> {
        let (mut latest, others) = self.dots().split_first()?;
        let mut set_at = latest.expiry().set_at;
        // Dots are ordered by replica, so the last of equal stamps has the highest tag.
        for dot in others {
            set_at = set_at.max(dot.expiry().set_at);
            latest = if dot.stamp >= latest.stamp { dot } else { latest };
        }
        (latest.is_write() && latest.expiry().set_at == set_at).then_some(latest)
    }

    /// The dot from which the member has its deadline, and [`Member::expiry`].
    pub(super) fn decided(&self) -> Option<(&Dot, Expiry)> {
        let (latest, set_at) = (self.latest()?, |dot: &Dot| dot.expiry().set_at);
        let overriding =
            self.dots().iter().filter(|it| set_at(it) > set_at(latest) && !it.is_offer());
        let overriding = overriding.max_by_key(|dot| (set_at(dot), dot.tag()));
        let set_at = set_at(overriding.unwrap_or(latest));
        let dot = overriding.filter(|dot| !self.escapes(dot, latest)).unwrap_or(latest);
        let mut decided = (dot, Expiry { at_ms: dot.deadline_ms(), set_at });
        // Offers apply in their order, each if it was made before the deadline, and extends that.
        while let Some(offer) = self.next_offer(decided.1) {
            decided = (offer, Expiry { set_at: offer.stamp, ..offer.expiry() });
        }
        Some(decided)
    }

    /// Whether a node that had not seen the deadline of `dot` has added the member after it had
    /// passed, or has cleared it by a later HSET.
    fn escapes(&self, dot: &Dot, latest: &Dot) -> bool {
        let set = Tag::new(dot.expiry().set_at, dot.replica);
        let is_later = |base: Tag| (base.stamp, base.replica.node) > (set.stamp, set.replica.node);
        dot.expiry().had_passed_at(self.last_addition())
            || latest.deadline_ms().is_none() && self.clearing_hset().is_some_and(is_later)
    }

    /// The tag of the value's last write, unless that has kept the deadline, as with KEEPTTL. The
    /// dot of such a write repeats an earlier stamp.
    fn clearing_hset(&self) -> Option<Tag> {
        let has_kept = |dot: &&Dot| dot.expiry().is_stamped() && dot.expiry().set_at < dot.stamp;
        let base = self.value.clearing_write()?;
        self.dots().iter().filter(has_kept).all(|dot| dot.tag() != base).then_some(base)
    }

    /// The first offer that may be meant for this member, and that changes its `expiry`.
    fn next_offer(&self, expiry: Expiry) -> Option<&Dot> {
        let follows = |offer: &&Dot| {
            offer.stamp >= expiry.set_at
                && offer.deadline_ms() > expiry.at_ms
                && !expiry.had_passed_at(offer.stamp)
        };
        let applies = |offer: &&Dot| {
            let reach_ms = self.value.clearing_write().map_or(REACH_MS, |_| SAME_REQUEST_MS);
            self.last_addition().ms() <= offer.stamp.ms() + reach_ms
                && !is_planted!(MemberOfferIgnored)
        };
        self.offers().filter(follows).filter(applies).min_by_key(|it| it.tag())
    }

    /// The stamp of the latest write that may have created the member.
    fn last_addition(&self) -> Stamp {
        let additions = self.dots().iter().filter(|dot| dot.is_addition()).map(|dot| dot.stamp);
        self.lasting_creation().or_else(|| additions.max()).unwrap_or_default()
    }

    fn offers(&self) -> impl Iterator<Item = &Dot> {
        self.dots().iter().filter(|dot| dot.is_offer())
    }

    /// Whether an offer would apply to a member that is created at `at_ms`.
    pub(super) fn has_offer_for(&self, at_ms: u64) -> bool {
        self.offers().any(|offer| at_ms <= offer.stamp.ms() + REACH_MS)
    }
}

impl Dot {
    /// The offer that repeats the deadline of this dot.
    pub(super) fn to_offer(self) -> Option<Dot> {
        let Expiry { at_ms, set_at } = Some(self.expiry()).filter(|it| it.is_stamped())?;
        let state = DotState::Live(Expiry::offered(at_ms?));
        Some(if self.is_offer() {
            self
        } else {
            Dot::new(self.replica.for_offers(), set_at, state)
        })
    }
}

impl<V: Value> Collection<V> {
    /// Leaves a deadline for a member that does not exist here. It replaces this replica's last
    /// one.
    pub(crate) fn offer_deadline(&mut self, write: &Write, name: &[u8], at_ms: u64) {
        self.track(write.tombstones);
        let mut member = self.tombstones.remove(name).map(|it| it.member).unwrap_or_default();
        // If the member has expired by the offer that is replaced, another dot keeps that deadline.
        let replica = write.replica().for_offers();
        if let Some((_, expiry)) = member.decided().filter(|(dot, _)| dot.replica == replica) {
            member.merge_dot(&Dot::new(
                replica.for_deadlines(),
                expiry.set_at,
                DotState::Live(expiry),
            ));
        }
        member.put(Dot::new(replica, write.stamp(), DotState::Live(Expiry::offered(at_ms))));
        self.add_tombstone(name, member, write.tombstones);
        self.note_change(name);
    }
}
