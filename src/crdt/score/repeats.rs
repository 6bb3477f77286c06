//! Cancels repeated increments of a score, as `crdt/repeats.rs` explains.

use super::share::{ScoreSlot, Share};
use super::{Score, Sum};
use crate::{RepeatedSlot, Repeats, ReplicaMap};

impl Score {
    /// The state that cancels these counts when it is merged; `None` if they are cancelled already.
    pub(crate) fn cancellation(&self, repeats: &Repeats<f64>) -> Option<Score> {
        let RepeatedSlot { writer, opened, .. } = repeats.slot;
        let slot_of = |replica| {
            let share = self.shares(|shares| shares.get(replica).copied());
            share.map(|share| share.slot).filter(|slot| slot.opened == opened)
        };
        let canceller = repeats.slot.canceller();
        let known = slot_of(canceller);
        let mut share = Share { slot: known.unwrap_or_default(), ..Share::default() };
        match slot_of(writer) {
            Some(counted) => {
                let slot = opposite_of(&counted, &repeats.counts)?;
                share.merge(&Share { slot, ..Share::default() });
            }
            // The writer's slot was forgotten as a whole, and then collected or replaced.
            None => share.forget(),
        }
        let mut part = ReplicaMap::default();
        part.get_or_insert_with(canceller, || share);
        known.map_or(share.has_value(), |known| known != share.slot).then(|| Score::of(part))
    }
}

/// The slot with the opposite of those `counts` that are in the slot `counted`; `None` if their sum
/// is out of range.
fn opposite_of(counted: &ScoreSlot, counts: &[(u128, f64)]) -> Option<ScoreSlot> {
    let upto = |seq: u64| {
        let counts = counts.iter().filter(|(at, _)| *at <= seq.into());
        counts.fold((0, Sum::default()), |(seq, sum), (_, by)| (seq + 1, sum.minus(Sum::of(*by))))
    };
    let ((seq, sum), (seq_forgotten, sum_forgotten)) =
        (upto(counted.seq), upto(counted.seq_forgotten));
    let slot = ScoreSlot { opened: counted.opened, seq, sum, seq_forgotten, sum_forgotten };
    sum.is_finite().then_some(slot)
}
