//! A *loan* lets the heartbeats of several threads renew members of one large set side by side. The
//! set's members are divided into stripes with a lock each, and the shard is held only shared.
//!
//! The set is dirty before it is lent, and a renewal changes nothing else that the shard keeps.
//! [`ShardLock`](super::ShardLock) ends the loan before anybody else uses the shard.

use super::keyspace::Keyspace;
use super::shard::Shard;
use crate::forms::{Entry, State};
use crate::key::KeyRef;
use crate::locks::sync::Mutex;
use crossbeam::utils::CachePadded;
use headcount_crdt::{Compact, LentSet, MemberDeadline, Members, Renewals, SetStripe, Write};
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

/// A smaller set has so few stripes that threads would often wait for each other.
const MEMBERS_MIN: usize = if cfg!(feature = "model") { 1 } else { 16_384 };

/// The number of threads that can renew members without sharing their [`Renewals`].
const THREADS: usize = 16;

static NEXT_THREAD: AtomicUsize = AtomicUsize::new(0);

thread_local! {
    /// Which [`Renewals`] of a loan belong to this thread.
    static THREAD: usize = NEXT_THREAD.fetch_add(1, Relaxed) % THREADS;
}

/// The members of a set while they are lent.
#[derive(Debug)]
pub(crate) struct Loan {
    /// The position of the set's entry in its shard.
    position: usize,
    set: LentSet,
    stripes: Box<[CachePadded<Mutex<SetStripe>>]>,
    renewals: [CachePadded<Mutex<Renewals>>; THREADS],
}

fn set_of(entry: &mut Entry) -> Option<&mut Compact<()>> {
    let State::Set(set) = entry.state.in_place()? else { return None };
    Some(set)
}

impl Shard {
    /// Lends the members of a key, if it is a large set that this node has just written.
    pub(super) fn lend(&mut self, keyspace: &Keyspace, key: KeyRef<'_>) -> Option<()> {
        let position = self.position(key.hash, key.name)?;
        let entry = self.at_mut(position).filter(|it| !keyspace.is_unmarked(it))?;
        let set = set_of(entry).filter(|it| it.len() >= MEMBERS_MIN)?;
        let (set, stripes) = set.lend(keyspace.me())?;
        let stripes = stripes.into_iter().map(|it| CachePadded::new(Mutex::new(it))).collect();
        self.loan = Some(Box::new(Loan { position, set, stripes, renewals: Default::default() }));
        Some(())
    }

    /// Ends the loan. Returns its [cost](LentSet::cost) if it has had too few renewals for that,
    /// and otherwise 0.
    pub(super) fn end_loan(&mut self) -> usize {
        let Some(mut loan) = self.loan.take() else { return 0 };
        let Loan { position, set, stripes, renewals } = &mut *loan;
        let stripes = stripes.iter_mut().map(|it| std::mem::take(it.get_mut()));
        let renewals = renewals.iter_mut().map(|it| std::mem::take(it.get_mut()));
        let count =
            self.at_mut(*position).and_then(set_of).map(|it| it.take_back(set, stripes, renewals));
        if count < Some(set.cost()) { set.cost() } else { 0 }
    }

    /// Renews a member if its set is the lent one, and returns the set's entry. Returns `None` if
    /// nothing has changed. The requests of a pipeline share one `write`, which spares the threads
    /// most turns at the clock. A member that has a later stamp gets a new one.
    #[inline]
    pub(crate) fn renew_lent(
        &self,
        keyspace: &Keyspace,
        (key, member): (KeyRef<'_>, &[u8]),
        deadline: MemberDeadline,
        write: &Write,
    ) -> Option<&Entry> {
        let Loan { position, set, stripes, renewals } = self.loan.as_deref()?;
        let entry = self.at(*position).filter(|it| *it.name == *key.name)?;
        entry.is_lasting(write.now_ms).then_some(())?;
        let mut stripe = stripes.get(set.stripe_of(member))?.lock();
        let mut renewals = renewals[THREAD.with(|it| *it)].lock();
        let mut renew =
            |write: &Write| set.renew((&mut stripe, &mut renewals), write, member, deadline);
        renew(write).or_else(|| renew(&keyspace.write(write.now_ms))).map(|()| entry)
    }
}
