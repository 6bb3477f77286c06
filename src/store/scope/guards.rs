//! The locked shards of a scope.

use super::keys::Mode;
use crate::locks::WaitPolicy;
use crate::locks::sync::{RwLockReadGuard, RwLockWriteGuard};
use crate::table::{Keyspace, Shard};

/// A locked shard.
pub(crate) enum Guard<'k> {
    Shared(RwLockReadGuard<'k, Shard>),
    Exclusive(RwLockWriteGuard<'k, Shard>),
}

impl<'k> Guard<'k> {
    /// Locks a shard. Returns `None` if a script has held it for too long.
    #[inline]
    fn lock(keyspace: &'k Keyspace, lock: u32, mode: Mode, wait: WaitPolicy) -> Option<Guard<'k>> {
        let shard = keyspace.shard(lock);
        match mode {
            Mode::Shared => shard.read_within(&keyspace.locks, wait).map(Guard::Shared),
            Mode::Exclusive => shard.write_within(&keyspace.locks, wait).map(Guard::Exclusive),
        }
    }

    pub(crate) fn shard(&self) -> &Shard {
        match self {
            Guard::Shared(guard) => guard,
            Guard::Exclusive(guard) => guard,
        }
    }
}

/// The locked shards of a scope, by lock number. Nearly every command has one key, which has its
/// own variant to avoid a search.
pub(crate) enum Guards<'k> {
    One(u32, Guard<'k>),
    /// Sorted by lock number.
    Many(Vec<(u32, Guard<'k>)>),
}

impl<'k> Guards<'k> {
    pub(crate) fn none() -> Guards<'k> {
        Guards::Many(Vec::new())
    }

    #[inline]
    pub(crate) fn one(
        keyspace: &'k Keyspace,
        lock: u32,
        mode: Mode,
        wait: WaitPolicy,
    ) -> Option<Guards<'k>> {
        Some(Guards::One(lock, Guard::lock(keyspace, lock, mode, wait)?))
    }

    /// Takes `locks` in the given order, which must be ascending: otherwise two scopes could
    /// deadlock.
    pub(crate) fn many(
        keyspace: &'k Keyspace,
        locks: impl Iterator<Item = u32>,
        mode: Mode,
        wait: WaitPolicy,
    ) -> Option<Guards<'k>> {
        let mut held = Vec::with_capacity(locks.size_hint().0);
        for lock in locks {
            held.push((lock, Guard::lock(keyspace, lock, mode, wait)?));
        }
        Some(Guards::Many(held))
    }

    /// Locks one more shard exclusively, for a scope that holds the script lock exclusively. The
    /// order does not matter then, because no other scope waits for a second shard. Returns false
    /// if the shard was held already.
    pub(crate) fn add(&mut self, keyspace: &'k Keyspace, lock: u32) -> bool {
        let held = match self {
            // Most scripts touch one shard.
            Guards::Many(held) if held.is_empty() => {
                *self = Guards::One(lock, Guard::Exclusive(keyspace.shard(lock).write()));
                return true;
            }
            Guards::Many(held) => held,
            Guards::One(only, _) if *only == lock => return false,
            Guards::One(..) => {
                let Guards::One(only, guard) = std::mem::replace(self, Guards::none()) else {
                    return false;
                };
                *self = Guards::Many(vec![(only, guard)]);
                return self.add(keyspace, lock);
            }
        };
        let Err(at) = held.binary_search_by_key(&lock, |(lock, _)| *lock) else { return false };
        held.insert(at, (lock, Guard::Exclusive(keyspace.shard(lock).write())));
        true
    }

    /// The shard with this lock number, if it is held.
    #[inline]
    pub(crate) fn get(&self, lock: u32) -> Option<&Guard<'k>> {
        match self {
            Guards::One(only, guard) => (*only == lock).then_some(guard),
            Guards::Many(guards) => {
                let at = guards.binary_search_by_key(&lock, |(lock, _)| *lock).ok()?;
                Some(&guards[at].1)
            }
        }
    }

    #[inline]
    pub(crate) fn get_mut(&mut self, lock: u32) -> Option<&mut Guard<'k>> {
        match self {
            Guards::One(only, guard) => (*only == lock).then_some(guard),
            Guards::Many(guards) => {
                let at = guards.binary_search_by_key(&lock, |(lock, _)| *lock).ok()?;
                Some(&mut guards[at].1)
            }
        }
    }

    /// The lock numbers held, in ascending order.
    pub(crate) fn locks(&self) -> impl Iterator<Item = u32> {
        let (one, many) = match self {
            Guards::One(lock, _) => (Some(*lock), &[][..]),
            Guards::Many(guards) => (None, &guards[..]),
        };
        one.into_iter().chain(many.iter().map(|(lock, _)| *lock))
    }

    pub(crate) fn is_empty(&self) -> bool {
        matches!(self, Guards::Many(guards) if guards.is_empty())
    }

    /// Whether the shards are held exclusively. All shards of a scope are locked in one mode.
    pub(crate) fn are_exclusive(&self) -> bool {
        let first = match self {
            Guards::One(_, guard) => Some(guard),
            Guards::Many(guards) => guards.first().map(|(_, guard)| guard),
        };
        first.is_none_or(|guard| matches!(guard, Guard::Exclusive(_)))
    }

    /// Releases all locks.
    pub(crate) fn release(&mut self) {
        *self = Guards::none();
    }
}
