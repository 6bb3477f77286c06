//! Finds out from the kept batches which part of this node's counts a peer has, for COUNTER.INFO.

use super::{BatchLog, Outbound};
use crate::wire::batch::{EncodedStates, FRAME_BYTES_MAX, split_batch};
use crate::wire::decompress;
use headcount_base::decimal::Decimal;
use headcount_crdt::{Key, LocalContribution};
use headcount_store::KeyRef;

/// The size of the batches that one search reads at most. The engine is locked meanwhile.
const SEARCHED_BYTES_MAX: usize = 1 << 20;

/// This node's contribution to one counter.
pub(crate) struct OwnCounts<'a> {
    pub(crate) key: KeyRef<'a>,
    /// The contribution now.
    pub(crate) now: LocalContribution,
    /// Whether the key has changes that are in no batch yet.
    pub(crate) is_dirty: bool,
    /// Reads the contribution from a delta of the key.
    pub(crate) of_delta: &'a dyn Fn(&Key) -> LocalContribution,
}

/// The result of a search of batches.
enum Found {
    Counts(LocalContribution),
    Nothing,
    /// A batch is no longer kept, or there are too many.
    Unknown,
}

impl OwnCounts<'_> {
    /// The part of the contribution that came after the batch `seq`, if the kept batches tell.
    pub(crate) fn after(&self, outbound: &Outbound, seq: u64) -> Option<Decimal> {
        let (none, batch_log) = (LocalContribution::default(), outbound.batch_log());
        let is_unchanged = || {
            let open = outbound.open_batch();
            let open = open.map(|(head, bytes)| EncodedStates { bytes, count: head.deltas });
            !self.is_dirty
                && open.is_none_or(|states| matches!(self.find(states), Found::Nothing))
                && matches!(self.search(batch_log, seq + 1..=batch_log.last()), Found::Nothing)
        };
        if self.now == none || is_unchanged() {
            return Some(Decimal::default());
        }
        if batch_log.stamp_at(seq).is_some_and(|stamp| self.now.is_opened_after(stamp)) {
            return Some(self.now.since(&none));
        }
        match self.search(batch_log, (1..=seq).rev()) {
            Found::Counts(before) => Some(self.now.since(&before)),
            Found::Nothing | Found::Unknown => None,
        }
    }

    /// Returns the contribution in the first of some batches that has one.
    fn search(&self, batch_log: &BatchLog, batches: impl Iterator<Item = u64>) -> Found {
        let mut searched_bytes = 0;
        for seq in batches {
            let frame = batch_log.readable_frame(seq);
            searched_bytes += frame.map_or(0, |frame| frame.len());
            let Some(frame) = frame.filter(|_| searched_bytes <= SEARCHED_BYTES_MAX) else {
                return Found::Unknown;
            };
            let payload = match frame.is_compressed() {
                true => decompress(frame.payload(), FRAME_BYTES_MAX).unwrap_or_default().into(),
                false => frame.payload().clone(),
            };
            match split_batch(&payload).map_or(Found::Unknown, |(_, states)| self.find(states)) {
                Found::Nothing => {}
                found => return found,
            }
        }
        Found::Nothing
    }

    /// Returns the last contribution among the states of one batch.
    fn find(&self, states: EncodedStates<'_>) -> Found {
        let Ok(deltas) = states.read() else { return Found::Unknown };
        let KeyRef { db, name, .. } = self.key;
        let of_key = deltas.into_iter().rev().filter(|it| it.db == db && *it.name == *name);
        let mut counts = of_key.map(|it| (self.of_delta)(&it.state.into_key()));
        counts.find(|it| *it != LocalContribution::default()).map_or(Found::Nothing, Found::Counts)
    }
}
