//! Reads all keys as they were at one moment, while commands change them. `table/moments.rs`
//! explains how.

use crate::table::{Keyspace, Moment, db_of};
use headcount_base::codec::Malformed;
use headcount_crdt::Key;
use std::cmp::Reverse;
use std::sync::Arc;

/// Why a backup cannot begin now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NoMoment {
    /// A large flush has yet to delete some of its keys.
    Flushing,
    TooManyBackups,
}

/// The position of a backup. Dropping it gives the backup up.
#[derive(Debug)]
pub struct BackupReader {
    moment: Arc<Moment>,
    /// The lock numbers of the shards that are left, the next one last.
    locks: Vec<u32>,
}

impl BackupReader {
    /// Begins a backup of the present moment. The caller blocks scripts and merges, and holds no
    /// key.
    ///
    /// # Errors
    /// No backup can begin now, but one can later.
    pub fn begin(keyspace: &Keyspace, now_ms: u64) -> Result<BackupReader, NoMoment> {
        let (mut scope, _none_created) = keyspace.converter().hold_all(now_ms);
        if keyspace.is_flushing() {
            return Err(NoMoment::Flushing);
        }
        let moment = keyspace.moments.begin(keyspace.me(), now_ms);
        let moment = moment.ok_or(NoMoment::TooManyBackups)?;
        let mut locks: Vec<u32> = scope.guards.locks().collect();
        for lock in &locks {
            // A history must have the increments that its counter has.
            scope.history().write_sums(*lock);
            scope.shard_by_lock(*lock).begin_moment(&moment, db_of(*lock));
        }
        // The hidden databases come first, so that a restore has the tokens before their counts.
        locks.sort_by_key(|lock| (crate::key::is_hidden(db_of(*lock)), Reverse(*lock)));
        Ok(BackupReader { moment, locks })
    }

    /// Whether all keys have been read.
    pub fn is_done(&self) -> bool {
        self.locks.is_empty()
    }

    /// Takes one step, which passes the database, name and state of at most one key to `take`.
    /// Copies come first, because they take memory. The caller blocks scripts, and holds no key.
    ///
    /// # Errors
    /// A copy cannot be decoded, so the backup would lack a key.
    pub fn step(
        &mut self,
        keyspace: &Keyspace,
        take: impl FnOnce(u16, &[u8], Key),
    ) -> Result<(), Malformed> {
        let Some(&lock) = self.locks.last() else { return Ok(()) };
        let db = db_of(lock);
        let mut read = self.moment.take_copy(db)?;
        if read.is_none() {
            let mut shard = keyspace.shard(lock).write();
            match shard.read_unread(&self.moment) {
                Some(unread) => read = unread,
                // The shard may have made its last copy just before it was locked.
                None if self.moment.has_copies(db) => {}
                None => _ = self.locks.pop(),
            }
        }
        if let Some((name, state)) = read {
            take(db, &name, state);
        }
        Ok(())
    }
}
