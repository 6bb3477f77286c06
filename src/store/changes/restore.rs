//! Merges a state from a backup, for RESTORE … MERGE.

use crate::forms::{Entry, MergeContext, State};
use crate::key::KeyRef;
use crate::scope::{Keys, Notice};
use headcount_base::{Replica, Stamp};
use headcount_crdt::{DecodedState, FoldChange, GcCycle, Key, Received, Tombstones};

/// The state of a key in a backup.
pub struct BackupState<'a> {
    pub state: DecodedState<'a>,
    /// The Unix time at which the state was read.
    pub read_ms: u64,
    /// How much the node of the backup had received of what this node has of a writer.
    pub received_there: &'a dyn Fn(Replica) -> Received,
    /// How much this node has received of what the backup has of a writer.
    pub received_here: &'a dyn Fn(Replica) -> Received,
}

impl BackupState<'_> {
    /// A state of whose node nothing is known.
    pub fn new(state: Key, read_ms: u64) -> Self {
        let unknown = &|_| Received::Some;
        BackupState {
            state: state.into(),
            read_ms,
            received_there: unknown,
            received_here: unknown,
        }
    }
}

/// Why a state was not merged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NotMerged<E> {
    /// The node retains no tombstones, so it cannot tell whether the state would restore deleted
    /// data.
    NoTombstones,
    /// The state has counts of this replica that this node lacks, and the replica is still writing.
    /// Counts merge by maximum, so its next increments would be lost.
    Ahead(Replica),
    /// The state may restore data whose tombstones were collected.
    NotAdmitted(E),
}

/// Merges states from a backup into the keys of a scope.
pub struct Restorer<'a, 'k> {
    pub(super) keys: &'a mut Keys<'k>,
}

impl Restorer<'_, '_> {
    /// Merges a state into a key, except for expired generations. This node then sends the whole
    /// result to its peers, like a write of its own. `admits` decides whether the state may be
    /// merged into a shard whose tombstones were collected up to the given GC cycle; the rule is in
    /// docs/design/backup.md. `writers` are the other replicas that are writing at present.
    ///
    /// # Errors
    /// The state was not merged, and nothing has changed. A state that is not admitted is an error
    /// only if merging it would change live data.
    pub fn merge<E>(
        &mut self,
        key: KeyRef<'_>,
        backup: BackupState<'_>,
        writers: &[Replica],
        admits: impl FnOnce(GcCycle) -> Result<(), E>,
    ) -> Result<(), NotMerged<E>> {
        let (keyspace, now_ms) = (self.keys.keyspace, self.keys.now_ms);
        let BackupState { state, read_ms, received_there, received_here } = backup;
        if !keyspace.history.keeps_invisible_entries() {
            return Err(NotMerged::NoTombstones);
        }
        let mut writers = writers.iter().copied().chain([keyspace.me()]);
        if let Some(entry) = self.new_entry(key, &state) {
            admits(self.keys.shard_mut(key).collected).map_err(NotMerged::NotAdmitted)?;
            let ahead = writers.find(|writer| state.has_counts_of(*writer));
            ahead.map_or(Ok(()), |writer| Err(NotMerged::Ahead(writer)))?;
            self.note_merge(state.max_stamp());
            self.keys.insert(key, entry, Notice::ALL);
            return Ok(());
        }
        let mut theirs = state.into_key();
        // Expired generations are invisible anyway. Other nodes may have created new ones with the
        // same ids since, which would expire if the old ones were merged.
        theirs.drop_generations(|generation| generation.is_past(now_ms));
        if theirs.generations().is_empty() {
            return Ok(());
        }
        let mine = self.keys.states().whole(key).unwrap_or_default();
        let ahead = writers.find(|writer| mine.is_behind_on(*writer, &theirs));
        match (admits(self.keys.shard_mut(key).collected), ahead) {
            (Ok(()), None) => {
                theirs.supersede_by(
                    &mine,
                    FoldChange::Supersede(Stamp(u64::MAX), received_here),
                    Tombstones::KEEP,
                );
                let read_at = Stamp::at_ms(read_ms.min(now_ms));
                self.merge_marked(key, &theirs, FoldChange::Supersede(read_at, received_there));
                Ok(())
            }
            (Ok(()), Some(writer)) => Err(NotMerged::Ahead(writer)),
            (Err(why), _) => match changes_live_state(key.name, mine, theirs, now_ms) {
                true => Err(NotMerged::NotAdmitted(why)),
                false => Ok(()),
            },
        }
    }

    /// Returns the entry for a key of which this node has nothing, with all of it unsent. Returns
    /// `None` unless the state is visible, and can be merged in place as that of a peer.
    fn new_entry(&mut self, key: KeyRef<'_>, state: &DecodedState<'_>) -> Option<Entry> {
        let (keyspace, now_ms) = (self.keys.keyspace, self.keys.now_ms);
        let shard = self.keys.shard_mut(key);
        if shard.find(key.hash, key.name).is_some() || keyspace.needs_whole_key(shard, key, state) {
            return None;
        }
        let (me, tombstones, has_peers) =
            (keyspace.me(), keyspace.tombstones(), keyspace.has_peers());
        let mut entry = Entry::new(key.name, State::NOTHING);
        let context = MergeContext { me, now_ms, tombstones, has_peers, is_new: true };
        entry.merge_in_place(state, &context)?;
        entry.kind(now_ms)?;
        entry.state.members_mut().into_iter().for_each(|it| it.mark_all_unsent(tombstones));
        entry.usage.begin(keyspace.access_clock.time(now_ms));
        Some(entry)
    }

    fn note_merge(&self, max_stamp: Stamp) {
        self.keys.keyspace.observe(max_stamp);
        self.keys.keyspace.history.note_merged_backup(self.keys.now_ms);
    }

    /// Merges a state that was admitted, and marks the whole key to be sent to peers.
    fn merge_marked(&mut self, key: KeyRef<'_>, theirs: &Key, supersede: FoldChange<'_>) {
        let (keyspace, now_ms) = (self.keys.keyspace, self.keys.now_ms);
        let is_new = self.keys.shard_mut(key).find(key.hash, key.name).is_none();
        if is_new {
            let entry = Entry::new(key.name, State::whole(Key::default()));
            self.keys.shard_mut(key).insert(key.hash, entry);
        }
        self.note_merge(theirs.max_stamp());
        keyspace.tokens().note_merged_repeats(key, theirs);
        let stable = self.keys.shard_mut(key).stable_deadlines_of(key.hash, keyspace.me());
        self.keys.change(key, |entry, write| {
            let mut mine = entry.take_key(keyspace.me());
            mine.supersede_by(theirs, supersede, write.tombstones);
            entry.set_key(mine, keyspace.me(), now_ms);
            keyspace.merge_entry(entry, theirs, &stable, super::Readers::Possible, now_ms);
            let mut whole = entry.take_key(keyspace.me());
            whole.mark_all_unsent(write.tombstones);
            entry.set_key(whole, keyspace.me(), now_ms);
        });
        self.keys.shard_mut(key).retain_stable_deadlines(key, keyspace.me(), now_ms);
    }
}

/// Whether a merge would change the live state.
fn changes_live_state(name: &[u8], mut mine: Key, mut theirs: Key, now_ms: u64) -> bool {
    theirs.supersede_by(&mine, FoldChange::SupersedeIfIncluded, Tombstones::KEEP);
    mine.purge_expired(now_ms, Tombstones::KEEP);
    let before = mine.fingerprint(name, now_ms);
    mine.merge(&theirs, Tombstones::KEEP);
    mine.purge_expired(now_ms, Tombstones::KEEP);
    mine.fingerprint(name, now_ms) != before
}
