//! Lends the members of a large set to threads that renew them side by side.
//!
//! A renewal changes the record of its member, and sums that belong to the whole set. While the set
//! is lent, each thread has sums of its own, which are added to the set's at the end.

use super::dots::{Dot, DotState};
use super::layout::table::{StripedTable, TableStripe};
use super::tracking::digest_of;
use super::{Compact, Expiry, Member, MemberDeadline};
use crate::{Tombstones, Write};
use headcount_base::hash::hash_name;
use headcount_base::{Name, Replica};

/// The number of names that [`Renewals`] keep, after which they refuse more.
const NAMES_MAX: usize = 65_536;

/// What all threads read of a set whose members are lent.
#[derive(Debug)]
pub struct LentSet {
    table: StripedTable,
    writer: Replica,
    /// Whether the set keeps a running digest, and the names of changed members.
    has_digest: bool,
    has_deltas: bool,
}

/// Some members of a lent set.
#[derive(Debug, Default)]
pub struct SetStripe(TableStripe<()>);

/// What the renewals of one thread have changed in a lent set, apart from their members.
#[derive(Debug, Default)]
pub struct Renewals {
    count: usize,
    /// What has to be added to the digest.
    digest: u64,
    names: Vec<Name>,
}

impl Compact<()> {
    /// Takes the members out of a set that `writer` has changed before. Until
    /// [`Compact::take_back`], only the set's length and expiry time may be read.
    pub fn lend(&mut self, writer: Replica) -> Option<(LentSet, Vec<SetStripe>)> {
        let Compact::Full(set) = self else { return None };
        let has_deltas = set.tracking.is_some();
        set.tracking.as_ref().is_none_or(|it| !it.is_first_change_by(writer)).then_some(())?;
        let has_digest = set.tracking.as_mut().is_some_and(|it| it.known_digest().is_some());
        let (table, stripes) = set.members.take_stripes();
        let stripes = stripes.into_iter().map(SetStripe).collect();
        Some((LentSet { table, writer, has_digest, has_deltas }, stripes))
    }

    /// Takes all stripes back, in their order, and all renewals. Returns the number of these.
    pub fn take_back(
        &mut self,
        lent: &LentSet,
        stripes: impl Iterator<Item = SetStripe>,
        renewals: impl Iterator<Item = Renewals>,
    ) -> usize {
        let Compact::Full(set) = self else { return 0 };
        for (index, SetStripe(stripe)) in stripes.enumerate() {
            let latest = set.members.put_back(index, stripe, lent.writer);
            set.tracking.iter_mut().for_each(|tracking| tracking.raise_seen(lent.writer, latest));
        }
        let add = |Renewals { count, digest, mut names }| {
            if let Some((tracking, last)) = set.tracking.as_mut().zip(names.pop()) {
                tracking.known_digest().into_iter().for_each(|sum| *sum = sum.wrapping_add(digest));
                tracking.unsent.append(&mut names);
                set.note_change(&last);
            }
            count
        };
        renewals.map(add).sum()
    }
}

impl LentSet {
    /// The number of renewals that take about as long as lending this set and taking it back.
    pub fn cost(&self) -> usize {
        self.table.chunks()
    }

    /// The index of the stripe that has a member.
    #[inline]
    pub fn stripe_of(&self, name: &[u8]) -> usize {
        self.table.stripe_of(hash_name(name))
    }

    /// As [`Compact::renew`], in the member's stripe. The write must have begun during the loan.
    /// Returns `None`, too, if the member has a stamp that is as late.
    pub fn renew(
        &self,
        (SetStripe(stripe), renewals): (&mut SetStripe, &mut Renewals),
        write: &Write,
        name: &[u8],
        deadline: MemberDeadline,
    ) -> Option<()> {
        let MemberDeadline::Set(Some(at_ms)) = deadline else { return None };
        let is_begun = self.has_deltas || write.tombstones == Tombstones::Drop;
        let has_room = renewals.names.len() < NAMES_MAX;
        (is_begun && has_room && write.replica() == self.writer).then_some(())?;
        let expiry = deadline.after::<()>(write, Expiry::NONE, false);
        let dot = Dot::new(self.writer, write.stamp(), DotState::Live(expiry));
        let is_older = |member: &Member<()>| {
            member.deadline_ms().is_some_and(|before_ms| before_ms <= at_ms)
                && member.dots().iter().all(|it| it.stamp < dot.stamp)
        };
        let mut member = self.table.replace_dot(stripe, (hash_name(name), name), dot, is_older)?;
        if self.has_digest {
            renewals.digest = renewals.digest.wrapping_sub(digest_of(name, &member));
            member.put(dot);
            renewals.digest = renewals.digest.wrapping_add(digest_of(name, &member));
        }
        if self.has_deltas && renewals.names.last().is_none_or(|last| **last != *name) {
            renewals.names.push(Name::from_slice(name));
        }
        renewals.count += 1;
        Some(())
    }
}
