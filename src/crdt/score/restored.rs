//! Restores a part of a score, as `crdt/counter/restored.rs` explains.

use super::Score;
use super::share::{ScoreCell, ScoreShare};
use crate::{Ages, ReplicaMap};
use headcount_base::Stamp;

type Shares = ReplicaMap<ScoreShare>;

/// Implements [`Counting::ages`](crate::Counting::ages).
pub(super) fn ages(shares: &Shares) -> Option<Ages> {
    let shares = shares.iter().map(|(_, share)| share);
    let bases = shares.clone().filter(|it| it.base.score.is_some()).map(|it| it.base.stamp);
    let cells = shares.filter(|it| !it.cell.is_reset()).map(|it| it.cell.opened);
    let (oldest, base) = (bases.clone().chain(cells).min()?, bases.max());
    Some(Ages { oldest, created: base.unwrap_or(oldest), has_base: base.is_some() })
}

/// Implements [`Counting::restored`](crate::Counting::restored).
pub(super) fn restored(mine: &Shares, theirs: &Shares, after: Stamp) -> Score {
    let created = ages(mine).map_or(Stamp::NEVER, |ages| ages.created);
    if theirs.iter().any(|(_, share)| share.base.stamp > created) {
        return Score::default();
    }
    let mut restored = Shares::default();
    for (replica, ScoreShare { base, cell }) in mine.iter() {
        let Some(theirs) = theirs.get(replica) else { continue };
        let is_reset = theirs.base.stamp == base.stamp && theirs.base.is_reset();
        if base.stamp > after && base.score.is_some() && is_reset {
            let second = replica.for_restored(base.stamp);
            restored.get_or_insert_with(second, ScoreShare::default).base = *base;
        }
        let second = replica.for_restored(cell.opened);
        let known = mine.get(second).map(|share| &share.cell);
        if let Some(cell) = second_cell(cell, &theirs.cell, known).filter(|it| it.opened > after) {
            restored.get_or_insert_with(second, ScoreShare::default).cell = cell;
        }
    }
    Score::of(restored)
}

/// Implements [`Counting::unrestored`](crate::Counting::unrestored).
pub(super) fn unrestored(mine: &Shares, theirs: &Shares, upto: Stamp) -> Score {
    let written = ages(theirs).filter(|ages| ages.has_base).map(|ages| ages.created);
    let unseen = written.filter(|stamp| mine.iter().all(|(_, it)| it.base.stamp < *stamp));
    let upto = upto.max(unseen.unwrap_or_default());
    let mut resets = Shares::default();
    for (second, share) in mine.iter().filter(|(_, it)| it.has_value() && it.max_stamp() <= upto) {
        let mut reset = *share;
        reset.reset();
        if theirs.iter().any(|(first, _)| first.for_restored(share.max_stamp()) == second)
            && theirs.get(second).is_none_or(|it| !it.has_value() && *it != reset)
        {
            resets.get_or_insert_with(second, || reset);
        }
    }
    Score::of(resets)
}

fn second_cell(
    mine: &ScoreCell,
    theirs: &ScoreCell,
    known: Option<&ScoreCell>,
) -> Option<ScoreCell> {
    let upto = if theirs.opened > mine.opened { *mine } else { theirs.tombstone() };
    let from = known.filter(|known| known.seq == mine.seq_reset).unwrap_or(mine);
    (upto.opened == mine.opened && upto.seq > mine.seq_reset).then_some(ScoreCell {
        seq_reset: from.seq_reset,
        sum_reset: from.sum_reset,
        ..upto
    })
}
