//! Draining while a script runs.
//!
//! A drain must hold either all or nothing of what a command changed, so [`Keyspace::drain`]
//! excludes scripts. A long script would then keep everybody's writes from the log and the peers.
//! Meanwhile, these drains leave out the shards that the script holds. The script releases shards
//! only between two such drains, so none of them reports half of its changes.

use super::drain::Drained;
use crate::locks::sync::RwLockWriteGuard;
use crate::table::{Keyspace, Shard, db_of, lock_number};
use headcount_crdt::Delta;

impl Keyspace {
    /// As [`Keyspace::drain`], for a caller that cannot wait for a running script. Shards that the
    /// script holds are left for later, so old writes may remain. Drains nothing if no script runs
    /// any more.
    pub fn drain_beside_script(&self, now_ms: u64, sink: &mut dyn FnMut(Drained<'_>)) {
        self.drain_each_beside_script(&mut |db, shard| self.drain_shard(db, shard, now_ms, sink));
    }

    /// As [`Keyspace::drain_alone`], with the limits of [`Keyspace::drain_beside_script`].
    pub fn drain_alone_beside_script(&self, sink: &mut dyn FnMut(u16, &[u8], &Delta<'_>)) {
        let mut garbage = Vec::new();
        self.drain_each_beside_script(&mut |db, shard| {
            self.drain_shard_alone(db, shard, usize::MAX, sink, &mut garbage);
        });
        self.free_later(garbage);
    }

    fn drain_each_beside_script(&self, drain: &mut dyn FnMut(u16, &mut Shard)) {
        let _script_stays = self.locks.lock_release();
        // Without a running script, commands may be writing several keys right now.
        if !self.locks.runs_script() {
            return;
        }
        let left = self.drain_grouped_beside_script(drain);
        for (db, database) in self.all_databases() {
            for shard in database.dirty.iter() {
                let lock = lock_number(db, shard as u32);
                if left.binary_search(&lock).is_ok() {
                    continue;
                }
                if let Some(mut locked) = self.shard(lock).try_write() {
                    database.dirty.lower(shard);
                    drain(db, &mut locked);
                }
            }
        }
    }

    /// Drains all of what commands on several keys wrote before the script began, or nothing if the
    /// script holds any of these shards. Returns the lock numbers of the shards to leave out,
    /// rising.
    fn drain_grouped_beside_script(&self, drain: &mut dyn FnMut(u16, &mut Shard)) -> Vec<u32> {
        // The running script may add keys at any time; these stay for the next drain.
        let grouped = std::mem::take(&mut *self.grouped.lock());
        let mut locks: Vec<u32> = grouped.iter().map(|(lock, _)| *lock).collect();
        locks.sort_unstable();
        locks.dedup();
        let held = locks.iter().map(|lock| self.shard(*lock).try_write());
        let Some(mut held) = held.collect::<Option<Vec<RwLockWriteGuard<'_, Shard>>>>() else {
            self.grouped.lock().extend(grouped);
            return locks;
        };
        for (lock, shard) in locks.iter().zip(&mut held) {
            drain(db_of(*lock), shard);
        }
        Vec::new()
    }
}
