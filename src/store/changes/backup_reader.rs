//! Reads all keys as they were at one moment, while commands change them. `table/moments.rs`
//! explains how.

use crate::table::{Keyspace, Moment, MomentState, StateSource, db_of};
use headcount_base::codec::Malformed;
use std::cmp::Reverse;
use std::sync::Arc;

/// Maximum number of keys that are read under one lock.
const AT_ONCE: usize = 64;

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

    /// Takes one step, which passes the database, name and state of a few keys to `take`, until
    /// that returns false. `take` must not block, because the key's shard may be locked. Copies
    /// come first, because they take memory. The caller blocks scripts, and holds no key.
    ///
    /// Returns the work of the step as a number of keys, which is at least 1.
    ///
    /// # Errors
    /// A copy cannot be decoded, so the backup would lack a key.
    pub fn step(
        &mut self,
        keyspace: &Keyspace,
        mut take: impl FnMut(u16, &[u8], MomentState<'_>) -> bool,
    ) -> Result<usize, Malformed> {
        let Some(&lock) = self.locks.last() else { return Ok(1) };
        let (db, moment) = (db_of(lock), &self.moment);
        let (mut copy, mut count) = (moment.take_copy(db)?, 1);
        if copy.is_none() {
            let mut shard = keyspace.shard(lock).write();
            count = shard.read_unread(moment, AT_ONCE, |name, source| match source {
                StateSource::Key(key) => {
                    copy = Some((name.clone(), key));
                    false
                }
                entry => take(db, name, moment.state(entry)),
            });
            // The shard may have made its last copy just before it was locked.
            if count == 0 && !moment.has_copies(db) {
                self.locks.pop();
            }
        }
        if let Some((name, key)) = copy {
            take(db, &name, moment.state(StateSource::Key(key)));
        }
        Ok(count.max(1))
    }
}
