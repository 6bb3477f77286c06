//! Merges the states that peers send into the store.

use super::caller::{InputFault, Now};
use super::groups::{Moves, Sender, SlotTable};
use super::wire::batch::{EncodedStates, ReceivedState};
use headcount_base::hash::hash_name;
use headcount_base::{Name, Stamp, key_slot};
use headcount_config::{KeyLevel, KeyLevels};
use headcount_store::{KeyRef, Keyspace, Lookahead, Readers, TOKENS};
use smallvec::SmallVec;

/// Merges received states, and counts type conflicts.
#[derive(Debug, Default)]
pub(crate) struct Merger {
    /// Number of merges that found a key to have two types at once.
    type_conflicts: u64,
    /// States whose merge a planted defect has delayed.
    delayed: Vec<ReceivedState<'static>>,
    /// Whether the caller blocks multi-key commands itself, for several frames.
    pub(crate) is_blocking: bool,
}

/// The keys of a merged frame that need further work.
#[derive(Debug, Default)]
pub(crate) struct MergedFrame {
    /// Whether a delta had a causal gap.
    pub(crate) has_gap: bool,
    /// The keys to pull, because their deltas had a causal gap or renewed a missing string.
    pub(crate) gap_keys: Vec<(u16, Vec<u8>)>,
    /// The keys that the digests had left out, and that are live now.
    pub(crate) revived: Vec<(u16, Name)>,
    /// Whether garbage that other nodes may have dropped has hidden live data here.
    pub(crate) has_ended: bool,
    /// Whether a key that is not local has changed in a slot that this node serves as the primary.
    pub(crate) has_changed_served_key: bool,
    /// Whether one of those keys has a `primary-prefix`.
    pub(crate) has_changed_primary_key: bool,
    /// Whether a key that is not local has changed in another slot, which no reply shows yet.
    pub(crate) has_copied_quorum_key: bool,
    /// The number of states that were merged.
    pub(crate) states: u64,
}

/// Where states are merged.
pub(crate) struct MergeTarget<'a> {
    pub(crate) keyspace: &'a Keyspace,
    pub(crate) moves: &'a mut Moves,
    /// The levels of the keys, if this node is a primary whose followers confirm its replies.
    pub(crate) levels: Option<&'a KeyLevels>,
    pub(crate) now: Now,
}

/// What has to be known of all states of a frame before the first one is merged.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Survey {
    pub(crate) latest: Stamp,
    pub(crate) has_unknown_database: bool,
    has_tokens: bool,
}

impl Survey {
    /// Returns the survey of the states so far and of these.
    pub(crate) fn with(self, keyspace: &Keyspace, states: &[ReceivedState<'_>]) -> Survey {
        states.iter().fold(self, |survey, it| Survey {
            latest: survey.latest.max(it.state.max_stamp()),
            has_unknown_database: survey.has_unknown_database || !keyspace.has_database(it.db),
            has_tokens: survey.has_tokens || it.db == TOKENS,
        })
    }
}

impl Merger {
    /// Number of merges that found a key to have two types at once.
    pub(crate) fn type_conflicts(&self) -> u64 {
        self.type_conflicts
    }

    /// Merges the states of one frame. One command may have written several of these keys, so
    /// multi-key commands see all of the frame or nothing. The keyspace must have observed the
    /// states' stamps.
    pub(crate) fn merge(
        &mut self,
        target: &mut MergeTarget<'_>,
        states: &[ReceivedState<'_>],
        merged: &mut MergedFrame,
    ) {
        let MergeTarget { keyspace, now, .. } = *target;
        // A large collection may come in several states.
        let has_several =
            states.iter().any(|it| (it.db, &it.name) != (states[0].db, &states[0].name));
        let _blocked = (has_several && !self.is_blocking).then(|| keyspace.merge_together());
        let of_databases = || states.chunk_by(|one, next| one.db == next.db);
        // O4: the tokens of ONCE come first, so that the merge of a counter knows what is repeated.
        for states in of_databases().filter(|of_one| of_one[0].db == TOKENS) {
            self.merge_of_database(target, states, merged);
        }
        keyspace.retries().find_repeats(now.wall_ms.get());
        for states in of_databases().filter(|of_one| of_one[0].db != TOKENS) {
            self.merge_of_database(target, states, merged);
        }
        keyspace.retries().cancel_repeats(now.wall_ms.get());
        if keyspace.claims.has_contestable(now.wall_ms.get()) {
            for ReceivedState { db, name, state } in states {
                keyspace.contests().claim_contested(*db, name, state, now.wall_ms.get());
            }
        }
        target.moves.check_for_foreign_states(states);
        merged.states += states.len() as u64;
    }

    /// Merges a long batch, of which only some states are decoded at a time.
    #[cold]
    pub(crate) fn merge_in_pieces(
        &mut self,
        target: &mut MergeTarget<'_>,
        (states, survey): (EncodedStates<'_>, Survey),
        merged: &mut MergedFrame,
    ) -> Result<(), InputFault> {
        let was_blocking = std::mem::replace(&mut self.is_blocking, true);
        let _blocked = (!was_blocking).then(|| target.keyspace.merge_together());
        let merge_pass = |are_tokens: bool| {
            states.read_in_pieces(|piece| {
                let runs = piece.chunk_by(|one, next| one.db == next.db);
                for run in runs.filter(|run| (run[0].db == TOKENS) == are_tokens) {
                    self.merge(target, run, merged);
                }
            })
        };
        // O4: the tokens of ONCE come first.
        let mut passes = survey.has_tokens.then_some(true).into_iter().chain([false]);
        let read = passes.try_for_each(merge_pass);
        self.is_blocking = was_blocking;
        read
    }

    fn merge_of_database(
        &mut self,
        target: &MergeTarget<'_>,
        states: &[ReceivedState<'_>],
        merged: &mut MergedFrame,
    ) {
        let MergeTarget { keyspace, levels, now, .. } = *target;
        let slots = target.moves.table();
        let hashes: SmallVec<u64, 4> = states.iter().map(|it| hash_name(&it.name)).collect();
        let mut lookahead = Lookahead::new(keyspace, states[0].db, &hashes);
        for (at, (ReceivedState { db, name, state }, &hash)) in
            states.iter().zip(&hashes).enumerate()
        {
            lookahead.advance(at);
            let (key, readers) = (KeyRef { db: *db, name, hash }, readers_of(name, slots));
            let outcome = keyspace.merge_state(key, state, readers, now.wall_ms.get());
            self.type_conflicts += u64::from(outcome.conflict);
            match levels.filter(|_| outcome.has_changed).map(|it| it.of(name)) {
                None | Some(KeyLevel::Local) => {}
                Some(_) if readers == Readers::None => merged.has_copied_quorum_key = true,
                Some(level) => {
                    merged.has_changed_served_key = true;
                    merged.has_changed_primary_key |= level == KeyLevel::Primary;
                }
            }
            merged.has_ended |= outcome.has_ended;
            merged.has_gap |= !outcome.whole;
            if !outcome.whole || outcome.lacks_string {
                merged.gap_keys.push((*db, name.to_vec()));
            }
            if outcome.revived {
                merged.revived.push((*db, Name::from_slice(name)));
            }
        }
    }

    /// Planted defect: a batch, or all but its first state, is acknowledged now and merged at the
    /// next tick.
    pub(crate) fn delay_if_planted(&mut self, deltas: &mut Vec<ReceivedState<'_>>) {
        let merged_now = match () {
            () if headcount_base::is_planted!(AckBeforeMerge) => 0,
            () if headcount_base::is_planted!(BatchMergedInParts) => deltas.len().min(1),
            () => return,
        };
        for ReceivedState { db, name, state } in deltas.drain(merged_now..) {
            let (name, state) = (name.into_owned().into(), state.into_key().into());
            self.delayed.push(ReceivedState { db, name, state });
        }
    }

    pub(crate) fn take_delayed(&mut self) -> Vec<ReceivedState<'static>> {
        std::mem::take(&mut self.delayed)
    }
}

fn readers_of(name: &[u8], slots: &SlotTable) -> Readers {
    match !slots.is_partial() || slots.answers(key_slot(name), Sender::Peer) {
        true => Readers::Possible,
        false => Readers::None,
    }
}
