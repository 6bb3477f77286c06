//! Removals without tombstones, which a log has to record by name.
//!
//! Peers need a tombstone for each deletion. If no other node has the data, none is needed: the log
//! records which keys were removed, and a replay removes them as well. So a deletion takes the same
//! time whatever the key holds, and leaves nothing to collect.
//!
//! A drain takes the removals and the states of a shard together, the removals first: the states
//! belong to keys that were created again. Most collections that lose a few members keep no
//! tombstones either. For backups, such a deletion counts as collected at once. For 10 s after a
//! state was merged from a backup, deletions leave tombstones, or the rest of the backup would be
//! refused.

use super::deferred_frees::Garbage;
use super::keyspace::{Keyspace, db_of};
use super::mark::KEPT;
use super::shard::Shard;
use crate::key::KeyRef;
use headcount_base::Name;
use headcount_crdt::{Delta, GcCycle};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

/// Memory that a removal takes besides the bytes of its names, including its share of a list's
/// spare capacity.
const REMOVAL_BYTES: u64 = 3 * size_of::<Removal>() as u64 / 2;

/// A removal without a tombstone that a log has to record.
#[derive(Debug)]
pub(crate) struct Removal {
    pub(crate) key: Name,
    /// The member of the key that was removed; `None` if it was the key itself.
    pub(crate) member: Option<Name>,
}

impl Removal {
    fn bytes(&self) -> u64 {
        let member = self.member.as_ref().map_or(0, |member| member.len());
        REMOVAL_BYTES + (self.key.len() + member) as u64
    }
}

/// The removals without tombstones, summed up over all shards.
#[derive(Debug, Default)]
pub struct Removals {
    /// For even and for odd GC cycles, whether keys were deleted without tombstones since the last
    /// [`Keyspace::take_deleted_in`].
    deleted_in: [AtomicBool; 2],
    /// Memory taken by the names of removed keys until their shards are drained.
    unlogged_bytes: AtomicU64,
}

impl Removals {
    /// Memory taken by the names of removed keys until their shards are drained.
    pub fn unlogged_bytes(&self) -> u64 {
        self.unlogged_bytes.load(Ordering::Relaxed)
    }

    /// Records that keys were deleted without tombstones in this GC cycle.
    pub(crate) fn note_deletion(&self, gc_cycle: GcCycle) {
        let deleted = &self.deleted_in[gc_cycle.0 as usize % 2];
        // The flag is nearly always set already, and a load is cheaper than a store.
        if !deleted.load(Ordering::SeqCst) {
            deleted.store(true, Ordering::SeqCst);
        }
    }
}

impl Keyspace {
    /// Returns whether keys were deleted without tombstones in this GC cycle, and clears that flag.
    /// Cycles of the same parity share a flag.
    pub fn take_deleted_in(&self, gc_cycle: GcCycle) -> bool {
        self.removals.deleted_in[gc_cycle.0 as usize % 2].swap(false, Ordering::SeqCst)
    }

    /// Removes a key with all its state, when the log is replayed.
    pub fn drop_key(&self, db: u16, name: &[u8]) {
        let key = KeyRef::new(db, name);
        self.drop_key_locked(&mut self.shard(self.lock_of(key)).write(), key);
    }

    /// As [`Keyspace::drop_key`], for a caller that holds the key's shard.
    pub(crate) fn drop_key_locked(&self, shard: &mut Shard, key: KeyRef<'_>) {
        if let Some(position) = shard.position(key.hash, key.name) {
            // The key has a fingerprint if the node was given peers after the log was written.
            self.put_fingerprint(key.db, shard, position, 0);
            shard.remove(key.hash, key.name);
        }
    }

    /// Records the removal of a key, or of a member of one, for the log.
    pub(crate) fn note_removal(&self, lock: u32, shard: &mut Shard, removal: Removal) {
        self.removals.unlogged_bytes.fetch_add(removal.bytes(), Ordering::Relaxed);
        shard.removed.push(removal);
        self.raise_dirty(lock);
    }

    /// Drains the removals of a shard. This must precede its dirty entries, which may have been
    /// created again under the same names.
    pub(crate) fn drain_removed(
        &self,
        db: u16,
        shard: &mut Shard,
        sink: &mut dyn FnMut(u16, &[u8], &Delta<'_>),
        garbage: &mut Vec<Garbage>,
    ) {
        let mut bytes = 0;
        for removal in shard.removed.drain(..) {
            bytes += removal.bytes();
            let delta = removal.member.as_deref().map_or(Delta::Removed, Delta::RemovedMember);
            sink(db, &removal.key, &delta);
        }
        if bytes > 0 {
            shard.removed.shrink_to(KEPT);
            self.removals.unlogged_bytes.fetch_sub(bytes, Ordering::Relaxed);
        }
        for flushed in std::mem::take(&mut shard.flushed) {
            flushed.iter().for_each(|entry| sink(db, &entry.name, &Delta::Removed));
            garbage.push(Garbage::Shard(Box::new(flushed)));
        }
    }

    /// Drains the names of the keys that FLUSHDB has removed from a shard, without holding the
    /// shard's lock meanwhile.
    pub(crate) fn drain_flushed(
        &self,
        lock: u32,
        sink: &mut dyn FnMut(u16, &[u8], &Delta<'_>),
        garbage: &mut Vec<Garbage>,
    ) {
        loop {
            let Some(flushed) = self.shard(lock).write().flushed.pop() else { return };
            flushed.iter().for_each(|entry| sink(db_of(lock), &entry.name, &Delta::Removed));
            garbage.push(Garbage::Shard(Box::new(flushed)));
        }
    }
}
