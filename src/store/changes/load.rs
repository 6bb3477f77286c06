//! Loads states from disk, in bulk.
//!
//! The result is the same as that of [`Keyspace::merge_delta`] for each state in turn. But a key
//! that a deadline revives is not forwarded: the batch that did so follows in the log.

use super::merge::{MergeOutcome, Readers};
use crate::key::KeyRef;
use crate::table::{
    Cause, Change, EntrySummary, Keyspace, Shard, load_entries, lock_number, shard_count,
};
use headcount_base::Stamp;
use headcount_crdt::{DecodedState, KeyDelta};
use std::sync::atomic::Ordering::Relaxed;

/// A key and its delta, as read from disk.
#[derive(Clone, Debug)]
pub struct LoadedState<'a> {
    pub key: KeyRef<'a>,
    pub delta: KeyDelta<'a>,
}

/// The `nth` of `of` partitions of the keys.
///
/// Partitions share no shards, so threads that load one each never wait for each other.
#[derive(Clone, Copy, Debug)]
pub struct LoadPartition {
    pub nth: u32,
    pub of: u32,
}

impl LoadPartition {
    pub const WHOLE: LoadPartition = LoadPartition { nth: 0, of: 1 };
}

/// Fills the keyspace from a snapshot and the log.
#[derive(Clone, Copy)]
pub struct Loader<'k> {
    pub(super) keyspace: &'k Keyspace,
}

impl Loader<'_> {
    /// Whether a key belongs to this partition.
    pub fn is_in(self, part: LoadPartition, key: KeyRef<'_>) -> bool {
        part.of <= 1 || self.keyspace.lock_of(key) % part.of == part.nth
    }

    /// Number of keys in a database, including hidden ones.
    pub fn entries(self, db: u16) -> u64 {
        self.keyspace.shards_to_count(db).map(|shard| shard.len() as u64).sum()
    }

    /// Reserves capacity for this number of keys in a database.
    pub fn reserve(self, db: u16, keys: u64) {
        let each = keys / shard_count() as u64;
        // The margin is four standard deviations of the number of keys in a shard.
        let each = usize::try_from(each + 4 * each.isqrt()).unwrap_or(usize::MAX);
        for shard in 0..shard_count() as u32 {
            self.keyspace.shard(lock_number(db, shard)).write().reserve(each);
        }
    }

    /// Merges states, keeping the order of those of each key. Returns true if a delta had a causal
    /// gap.
    pub fn load(self, states: &[LoadedState<'_>], now_ms: u64) -> bool {
        let latest = states.iter().map(|loaded| loaded.delta.max_stamp()).max();
        self.keyspace.clock.observe(latest.unwrap_or(Stamp::NEVER));
        let mut positions: Vec<(u32, u32)> =
            (0..).zip(states).map(|(at, loaded)| (self.keyspace.lock_of(loaded.key), at)).collect();
        positions.sort_unstable();
        let mut fits = true;
        for shard_positions in positions.chunk_by(|(one, _), (other, _)| one == other) {
            let states = shard_positions.iter().filter_map(|(_, at)| states.get(*at as usize));
            let lock = shard_positions.first().map_or(0, |(lock, _)| *lock);
            if self.keyspace.shard(lock).read().next_expiry_ms() <= now_ms {
                states.clone().for_each(|loaded| self.keyspace.purge_in_steps(loaded.key, now_ms));
            }
            let mut shard = self.keyspace.shard(lock).write();
            load_entries(states.clone().map(|loaded| (&*shard, loaded.key.hash)));
            states.for_each(|loaded| fits &= self.load_one(&mut shard, loaded, now_ms));
        }
        !fits
    }

    /// Merges one state. Returns false if it has a causal gap.
    fn load_one(self, shard: &mut Shard, loaded: &LoadedState<'_>, now_ms: u64) -> bool {
        let key = loaded.key;
        self.note_external_writer(&loaded.delta);
        match &loaded.delta {
            KeyDelta::State(DecodedState::Patch(patch)) => {
                self.keyspace.load_patch(shard, key, patch, now_ms).whole
            }
            KeyDelta::State(DecodedState::Diff(diff)) => {
                let merge = |state: &DecodedState<'_>| self.merge(shard, key, state, now_ms);
                // No peer has to be there to supply what a dropped copy would lose.
                self.keyspace.apply_diff(key, diff, true, now_ms, merge).whole
            }
            KeyDelta::State(theirs) => self.merge(shard, key, theirs, now_ms).whole,
            KeyDelta::Removed => {
                self.keyspace.drop_key_locked(shard, key);
                true
            }
            KeyDelta::RemovedMember(member) => {
                self.drop_member(shard, key, member, now_ms);
                true
            }
        }
    }

    #[inline]
    fn merge(
        self,
        shard: &mut Shard,
        key: KeyRef<'_>,
        theirs: &DecodedState<'_>,
        now_ms: u64,
    ) -> MergeOutcome {
        self.keyspace.merge_in_place(shard, key, theirs, now_ms).unwrap_or_else(|| {
            self.keyspace.merge_locked(shard, key, &theirs.to_key(), Readers::Possible, now_ms)
        })
    }

    /// Records that an external writer has written to the data, if a string or counter shows
    /// another node's id. `headcount follow` always writes such a string: its position.
    fn note_external_writer(self, delta: &KeyDelta<'_>) {
        let node = self.keyspace.me().node;
        let is_of_other = match delta {
            _ if self.keyspace.has_external_writers.load(Relaxed) => return,
            KeyDelta::State(DecodedState::Plain(plain)) => plain.replica.node != node,
            KeyDelta::State(DecodedState::Count(count)) => {
                count.cells.iter().any(|(replica, _)| replica.node != node)
            }
            KeyDelta::State(DecodedState::Key(key)) => {
                key.generations().iter().any(|it| it.counter().has_other_writers(node))
            }
            _ => false,
        };
        if is_of_other {
            self.keyspace.has_external_writers.store(true, Relaxed);
        }
    }

    /// Drops a member of a key's only collection. The collection stays even if it becomes empty,
    /// because later deltas build on its causal context.
    fn drop_member(self, shard: &mut Shard, key: KeyRef<'_>, member: &[u8], now_ms: u64) {
        let Some(position) = shard.position(key.hash, key.name) else { return };
        let Some(entry) = shard.at_mut(position) else { return };
        let before = EntrySummary::of(entry);
        match entry.state.members_mut() {
            Some(members) => members.drop_member(member),
            None => {
                let mut whole = entry.take_key(self.keyspace.me());
                whole.drop_member(member);
                entry.set_key(whole, self.keyspace.me(), now_ms);
            }
        }
        self.keyspace.conclude(
            shard,
            (key, position),
            Change::unseen(Cause::Replay, before),
            now_ms,
        );
    }
}
