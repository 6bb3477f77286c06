//! Watching keys (WATCH), and waiting for them (BLPOP).

use super::keys::Keys;
use crate::forms::AccessError;
use crate::key::KeyRef;
use crate::watchers::{BlockedOperation, Requester, Waiter, Watch, WatchedKey, Watcher};
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// Registers and removes the clients that watch or wait for the keys of a scope.
pub struct ScopeWatchers<'a, 'k> {
    pub(super) keys: &'a mut Keys<'k>,
}

impl ScopeWatchers<'_, '_> {
    /// WATCH: from now on `watch` records whether the key has changed. Returns `None` if the client
    /// watches the key already.
    ///
    /// # Errors
    /// [`AccessError::NeedsExclusive`] if the scope holds the key only shared.
    pub fn watch(
        &mut self,
        key: KeyRef<'_>,
        watch: &Arc<Watch>,
    ) -> Result<Option<WatchedKey>, AccessError> {
        if !self.keys.is_exclusive(key) {
            return Err(AccessError::NeedsExclusive);
        }
        let watched = self.keys.shard_mut(key).watched.get_or_insert_default();
        let is_new = watched.add(key.hash, watch);
        Ok(is_new.then(|| WatchedKey::of(key)))
    }

    /// Stops watching keys that the scope holds exclusively.
    pub fn unwatch(&mut self, keys: &[WatchedKey], watch: &Arc<Watch>) {
        for key in keys.iter().map(WatchedKey::key) {
            let watcher = Watcher::Watches(watch.clone());
            self.keys.shard_mut(key).remove_watcher(key.hash, &watcher);
        }
    }

    /// Blocks a client on these keys, which the scope holds exclusively.
    pub fn wait<'n>(
        &mut self,
        db: u16,
        names: impl Iterator<Item = &'n [u8]>,
        operation: BlockedOperation,
        requester: Requester,
    ) -> Arc<Waiter> {
        let wakeups = self.keys.keyspace.wakeups.clone();
        let keys = names.map(|name| WatchedKey::of(KeyRef::new(db, name))).collect();
        let waiter = Arc::new(Waiter::new(wakeups, keys, operation, requester));
        for key in waiter.keys() {
            self.keys.shard_mut(key).watched.get_or_insert_default().wait(key.hash, &waiter);
        }
        waiter
    }

    /// Makes all clients that are blocked on a stream check again for entries to claim, without
    /// waiting for the time at which they expected one.
    pub fn recall_claimers(&mut self, key: KeyRef<'_>) {
        let Some(watched) = &self.keys.shard_mut(key).watched else { return };
        let mut last = 0;
        while let Some(waiter) = watched.next_waiter(key, last) {
            waiter.claims_at(key).inspect(|at_ms| at_ms.store(0, Ordering::Relaxed));
            last = waiter.number();
        }
    }

    /// Removes a client from those blocked on a key that the scope holds exclusively.
    pub fn stop_waiting(&mut self, key: KeyRef<'_>, waiter: &Waiter) {
        self.keys.shard_mut(key).remove_watcher(key.hash, &Watcher::Waits(waiter.number()));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scope::keys::Mode;
    use crate::scope::open::Scope;
    use crate::table::{ChangeHistory, Keyspace};
    use crate::watchers::{BlockedOperation, Requester};
    use headcount_base::Replica;
    use headcount_crdt::End;
    use headcount_resp::{Protocol, Words};

    #[test]
    fn watchers_of_a_key_that_a_script_holds_are_removed_later() {
        let keyspace = Keyspace::new(1, Replica { node: 1, epoch: 1 }, ChangeHistory::None, 1);
        let (key, watch) = (KeyRef::new(0, b"k"), Arc::default());
        let mut keys = keyspace.open(key, Mode::Exclusive, 1);
        let watched = keys.watchers().watch(key, &watch).expect("it is held").expect("it is new");
        let requester = Requester {
            client: 1,
            protocol: Protocol::Resp2,
            request: Words::new([].into_iter()),
            pop_ticket: None,
        };
        let waiter = keys.watchers().wait(
            0,
            [key.name].into_iter(),
            BlockedOperation::Pop { end: End::Left },
            requester,
        );
        drop(keys);
        let mut script =
            keyspace.try_open(Scope::Script, Mode::Exclusive, 1).expect("no other runs");
        script.lock(key);
        keyspace.locks.overrun().begin(std::time::Instant::now(), Some(std::time::Duration::ZERO));
        keyspace.watchers().unwatch(&[watched], &watch);
        keyspace.watchers().stop_waiting(&waiter);
        keyspace.watchers().remove_stale_watchers();
        drop(script);
        let is_watched = || keyspace.shard(keyspace.lock_of(key)).read().watched.is_some();
        assert!(is_watched(), "a script holds it");
        keyspace.watchers().remove_stale_watchers();
        assert!(!is_watched());
    }
}
