//! Merges the states that peers send into the store.

use super::caller::Now;
use super::groups::{Sender, SlotTable};
use super::wire::batch::ReceivedState;
use headcount_base::hash::hash_name;
use headcount_base::{Name, key_slot};
use headcount_store::{KeyRef, Keyspace, Readers};
use smallvec::SmallVec;

/// Number of keys whose entries are prefetched before the first of them is merged.
const FETCHED_AHEAD: usize = 16;

/// Number of states for which the buffer keeps room between frames.
const BUFFER_KEPT: usize = 16_384;

/// Merges received states, and counts type conflicts.
#[derive(Debug, Default)]
pub(crate) struct Merger {
    /// Reused buffer for the states of a frame; empty in between.
    buffer: Vec<ReceivedState>,
    /// Number of merges that found a key to have two types at once.
    type_conflicts: u64,
    /// States whose merge a planted defect has delayed.
    #[cfg(debug_assertions)]
    delayed: Vec<ReceivedState>,
}

/// The keys of a merged frame that need further work.
#[derive(Debug, Default)]
pub(crate) struct MergedFrame {
    /// The keys whose deltas had a causal gap.
    pub(crate) gap_keys: Vec<(u16, Vec<u8>)>,
    /// The keys that had expired and are live again.
    pub(crate) revived: Vec<(u16, Name)>,
}

impl Merger {
    /// Lends the buffer for received states. Reusing it saves a large allocation for each batch.
    #[must_use]
    pub(crate) fn take_buffer(&mut self) -> Vec<ReceivedState> {
        std::mem::take(&mut self.buffer)
    }

    pub(crate) fn return_buffer(&mut self, mut states: Vec<ReceivedState>) {
        states.clear();
        states.shrink_to(BUFFER_KEPT);
        self.buffer = states;
    }

    /// Number of merges that found a key to have two types at once.
    pub(crate) fn type_conflicts(&self) -> u64 {
        self.type_conflicts
    }

    /// Merges the states of one frame. One command may have written several of these keys, so
    /// multi-key commands see all of the frame or nothing.
    pub(crate) fn merge(
        &mut self,
        keyspace: &Keyspace,
        slots: &SlotTable,
        states: &[ReceivedState],
        now: Now,
    ) -> MergedFrame {
        let mut merged = MergedFrame::default();
        // A large collection may come in several states.
        let has_several =
            states.iter().any(|it| (it.db, &it.name) != (states[0].db, &states[0].name));
        let _blocked = has_several.then(|| keyspace.merge_together());
        let of_databases = states.chunk_by(|one, next| one.db == next.db);
        for states in of_databases.flat_map(|of_one| of_one.chunks(FETCHED_AHEAD)) {
            fetch(keyspace, states);
            for ReceivedState { db, name, state } in states {
                let (key, readers) = (KeyRef::new(*db, name), readers_of(name, slots));
                let outcome = keyspace.merge_state(key, state, readers, now.wall_ms);
                self.type_conflicts += u64::from(outcome.conflict);
                if !outcome.whole {
                    merged.gap_keys.push((*db, name.to_vec()));
                }
                if outcome.revived {
                    merged.revived.push((*db, Name::from_slice(name)));
                }
            }
        }
        merged
    }

    /// Planted defect: a batch, or all but its first state, is acknowledged now and merged at the
    /// next tick.
    #[cfg(debug_assertions)]
    pub(crate) fn delay_if_planted(&mut self, deltas: &mut Vec<ReceivedState>) {
        let merged_now = match () {
            () if headcount_base::is_planted!(AckBeforeMerge) => 0,
            () if headcount_base::is_planted!(BatchMergedInParts) => deltas.len().min(1),
            () => return,
        };
        self.delayed.extend(deltas.drain(merged_now..));
    }

    #[cfg(debug_assertions)]
    pub(crate) fn take_delayed(&mut self) -> Vec<ReceivedState> {
        std::mem::take(&mut self.delayed)
    }
}

fn readers_of(name: &[u8], slots: &SlotTable) -> Readers {
    match !slots.is_partial() || slots.answers(key_slot(name), Sender::Peer) {
        true => Readers::Possible,
        false => Readers::None,
    }
}

/// Prefetches the entries into which these states will be merged. All must be in one database.
fn fetch(keyspace: &Keyspace, states: &[ReceivedState]) {
    if let [first, _, ..] = states {
        let hashes: SmallVec<[u64; FETCHED_AHEAD]> =
            states.iter().map(|received| hash_name(&received.name)).collect();
        keyspace.prefetch(first.db, &hashes);
    }
}
