//! Scores of sorted sets: the base that ZADD wrote, and each replica's ZINCRBY increments on top of
//! it.

mod order;
mod packed;
mod repeats;
mod restored;
mod retired;
mod share;
mod sum;
mod value;
mod view;
mod wire;

use super::ReplicaMap;
use headcount_base::{Replica, Stamp, Tag};
pub(crate) use order::ScoreOrder;
pub use share::ScoreRule;
use share::{ScoreBase, ScoreCell, ScoreShare};
use smallvec::SmallVec;
pub(crate) use sum::DoubleDouble;
pub use value::SortedSet;
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// The number of bytes that are hashed for one replica's share.
const SHARE_BYTES: usize = 10 * size_of::<u64>();

/// A score: for each replica a *share*, which consists of a base (ZADD) and a counter cell
/// (ZINCRBY). The value is the latest live base plus the sum of all live increments.
///
/// Each replica has its own base, so that removing a later ZADD uncovers an earlier one that the
/// removal had not observed. On a single node, scores equal those of plain doubles bit by bit: a
/// cell keeps its rounding error, and where that is not enough ZINCRBY writes a base.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Score(ScoreForm);

/// The representations of a score. A score always has the smallest form that can hold it, so equal
/// scores compare equal.
#[derive(Clone, Debug)]
enum ScoreForm {
    /// Only the base of one replica.
    Written {
        tag: Tag,
        score: f64,
    },
    /// Only the increments of one replica.
    Counted {
        replica: Replica,
        opened: Stamp,
        sum: f64,
        seq: u32,
    },
    Shared(ReplicaMap<ScoreShare>),
}

impl Default for Score {
    fn default() -> Self {
        Score(ScoreForm::Shared(ReplicaMap::default()))
    }
}

impl Score {
    /// The visible score, or `None` if nothing is live.
    #[inline]
    pub fn get(&self) -> Option<f64> {
        match &self.0 {
            ScoreForm::Written { score, .. } => Some(*score),
            ScoreForm::Counted { sum, .. } => Some(*sum),
            ScoreForm::Shared(shares) => total(shares.iter()).map(DoubleDouble::round),
        }
    }

    /// The score of a member over several generations: their latest base, plus the increments of
    /// all of them.
    pub(crate) fn combined(scores: impl Iterator<Item = Score>) -> Option<f64> {
        let scores: SmallVec<ReplicaMap<ScoreShare>, 1> =
            scores.map(|score| score.0.widened()).collect();
        total(scores.iter().flat_map(|shares| shares.iter())).map(DoubleDouble::round)
    }

    /// Writes a score and resets what this node has seen of the old one (ZADD). `score` must not be
    /// NaN.
    pub fn write(&mut self, tag: Tag, score: f64) {
        self.write_by(ScoreRule::Replace, tag, score);
    }

    /// As [`Score::write`], with a rule for concurrent writes.
    pub fn write_by(&mut self, rule: ScoreRule, tag: Tag, score: f64) {
        let is_own = self.is_blank()
            || matches!(&self.0, ScoreForm::Written { tag: before, .. } if before.replica == tag.replica);
        if is_own && rule == ScoreRule::Replace {
            self.0 = ScoreForm::Written { tag, score };
            return;
        }
        self.change(|shares| {
            shares.values_mut().for_each(ScoreShare::reset);
            let share = shares.get_or_insert_with(tag.replica, ScoreShare::default);
            share.base = ScoreBase { stamp: tag.stamp, score: Some(score), rule };
        });
    }

    /// Increments the score so that it becomes exactly `to` (ZINCRBY), or writes `to` as a base if
    /// no increment gives exactly that. `to` must not be NaN.
    pub fn count_to(&mut self, tag: Tag, to: f64) {
        if let ScoreForm::Counted { replica, sum, seq, .. } = &mut self.0
            && *replica == tag.replica
            && *seq < u32::MAX
            && is_sum(to)
        {
            (*sum, *seq) = (to, *seq + 1);
            return;
        }
        if self.is_blank() && is_sum(to) {
            self.0 =
                ScoreForm::Counted { replica: tag.replica, opened: tag.stamp, sum: to, seq: 1 };
            return;
        }
        let mut is_counted = false;
        self.change(|shares| is_counted = count_to(shares, tag, to).is_some());
        if !is_counted {
            self.write(tag, to);
        }
    }

    /// Whether [`Counting::collect`](crate::Counting::collect) could drop anything.
    #[inline]
    pub(crate) fn has_tombstones(&self) -> bool {
        match &self.0 {
            ScoreForm::Written { .. } | ScoreForm::Counted { .. } => false,
            ScoreForm::Shared(shares) => shares.iter().any(|(_, share)| share.has_tombstones()),
        }
    }

    fn digest_of(&self, seed: u64, part: impl Fn(&ScoreShare) -> Option<ScoreShare>) -> u64 {
        let mut bytes = SmallVec::<u8, { 4 * SHARE_BYTES }>::new();
        self.for_each_share(|replica, share| {
            let Some(ScoreShare { base, cell }) = part(share) else { return };
            let [[high, low], [high_reset, low_reset]] =
                [cell.sum, cell.sum_reset].map(DoubleDouble::bits);
            let numbers = [
                u64::from(replica.node) << 32 | u64::from(replica.epoch),
                base.stamp.0,
                base.score.map_or(0, f64::to_bits),
                cell.opened.0,
                cell.seq,
                cell.seq_reset,
                high,
                low,
                high_reset,
                low_reset,
            ];
            bytes.extend_from_slice_copy(numbers.map(u64::to_le_bytes).as_flattened());
        });
        xxh3_64_with_seed(&bytes, seed)
    }

    /// The number of replicas that have a share.
    pub fn cell_count(&self) -> usize {
        if let ScoreForm::Shared(shares) = &self.0 { shares.len() } else { 1 }
    }

    /// Visits the shares of all replicas, in their order.
    #[inline]
    fn for_each_share(&self, mut visit: impl FnMut(Replica, &ScoreShare)) {
        match &self.0 {
            ScoreForm::Shared(shares) => shares.iter().for_each(|(by, share)| visit(by, share)),
            narrow => narrow.only_share().iter().for_each(|(by, share)| visit(*by, share)),
        }
    }

    /// Calls `read` with the shares of all replicas, whichever form the score has.
    fn shares<R>(&self, read: impl FnOnce(&ReplicaMap<ScoreShare>) -> R) -> R {
        match &self.0 {
            ScoreForm::Shared(shares) => read(shares),
            narrow => read(&narrow.clone().widened()),
        }
    }

    fn change(&mut self, change: impl FnOnce(&mut ReplicaMap<ScoreShare>)) {
        let mut shares = std::mem::take(self).0.widened();
        change(&mut shares);
        *self = Score::of(shares);
    }

    fn of(shares: ReplicaMap<ScoreShare>) -> Score {
        if let (1, Some((replica, share))) = (shares.len(), shares.iter().next())
            && let Some(form) = ScoreForm::narrow(replica, share)
        {
            return Score(form);
        }
        Score(ScoreForm::Shared(shares))
    }
}

impl ScoreForm {
    fn narrow(replica: Replica, share: &ScoreShare) -> Option<ScoreForm> {
        let ScoreShare { base, cell } = share;
        if let (Some(score), ScoreRule::Replace, false) = (base.score, base.rule, cell.exists()) {
            return Some(ScoreForm::Written { tag: Tag::new(base.stamp, replica), score });
        }
        let (sum, low) = cell.sum.parts();
        let is_plain = *base == ScoreBase::default()
            && cell.seq > 0
            && cell.seq_reset == 0
            && cell.sum_reset == DoubleDouble::default()
            && is_sum(sum)
            && low.to_bits() == 0;
        let seq = u32::try_from(cell.seq).ok().filter(|_| is_plain)?;
        Some(ScoreForm::Counted { replica, opened: cell.opened, sum, seq })
    }

    /// The only replica and its share, if the score has one of the compact forms.
    #[inline]
    fn only_share(&self) -> Option<(Replica, ScoreShare)> {
        match self {
            ScoreForm::Shared(_) => None,
            ScoreForm::Written { tag, score } => {
                let base =
                    ScoreBase { stamp: tag.stamp, score: Some(*score), rule: ScoreRule::Replace };
                Some((tag.replica, ScoreShare { base, ..ScoreShare::default() }))
            }
            ScoreForm::Counted { replica, opened, sum, seq } => {
                let cell = ScoreCell {
                    opened: *opened,
                    seq: u64::from(*seq),
                    sum: DoubleDouble::of(*sum),
                    ..ScoreCell::default()
                };
                Some((*replica, ScoreShare { cell, ..ScoreShare::default() }))
            }
        }
    }

    fn widened(self) -> ReplicaMap<ScoreShare> {
        match self {
            ScoreForm::Shared(shares) => shares,
            narrow => narrow.only_share().map(ReplicaMap::of_one).unwrap_or_default(),
        }
    }
}

/// Compares scores by their bits, so 0 and -0 differ.
impl PartialEq for ScoreForm {
    fn eq(&self, other: &ScoreForm) -> bool {
        match (self, other) {
            (ScoreForm::Shared(mine), ScoreForm::Shared(theirs)) => mine == theirs,
            _ => self.only_share() == other.only_share(),
        }
    }
}

impl Eq for ScoreForm {}

/// Whether a sum can have this value. An infinity or -0 must be written as a base.
fn is_sum(score: f64) -> bool {
    score.is_finite() && score.to_bits() != (-0.0f64).to_bits()
}

/// The result of writing the live bases in the order of their tags, plus all live increments, or
/// `None` if nothing is live.
fn total<'s>(
    shares: impl Iterator<Item = (Replica, &'s ScoreShare)> + Clone,
) -> Option<DoubleDouble> {
    let bases = shares.clone().filter_map(|(replica, ScoreShare { base, .. })| {
        base.score.map(|score| (Tag::new(base.stamp, replica), base.rule, score))
    });
    let mut count = 0;
    let base = match bases.clone().inspect(|_| count += 1).max_by_key(|(tag, ..)| *tag) {
        None => None,
        Some((_, rule, score)) if rule == ScoreRule::Replace || count == 1 => Some(score),
        Some(_) => {
            let mut sorted = SmallVec::<_, 3>::new();
            bases.for_each(|base| sorted.push(base));
            sorted.sort_unstable_by_key(|(tag, ..)| *tag);
            sorted.into_iter().fold(None, |before: Option<f64>, (_, rule, score)| {
                before.filter(|before| !rule.replaces(*before, score)).or(Some(score))
            })
        }
    };
    let base = base.map(DoubleDouble::of);
    let mut cells = shares.filter(|(_, share)| !share.cell.is_reset()).peekable();
    if cells.peek().is_none() {
        return base;
    }
    Some(cells.fold(base.unwrap_or_default(), |sum, (_, share)| sum.plus(share.cell.value())))
}

/// Changes the counter cell of the replica of `tag` so that the score becomes exactly `to`. Returns
/// `None`, and changes nothing, if no increment does that.
fn count_to(shares: &mut ReplicaMap<ScoreShare>, tag: Tag, to: f64) -> Option<()> {
    is_sum(to).then_some(())?;
    let by = DoubleDouble::of(to).minus(total(shares.iter()).unwrap_or_default());
    let before = shares.get(tag.replica).map(|share| share.cell);
    let cell = before.unwrap_or_default().plus(by, tag.stamp)?;
    shares.get_or_insert_with(tag.replica, ScoreShare::default).cell = cell;
    if total(shares.iter()).is_some_and(|sum| sum.round().to_bits() == to.to_bits()) {
        return Some(());
    }
    match before {
        Some(cell) => shares.get_mut(tag.replica)?.cell = cell,
        None => shares.retain(|replica, _| replica != tag.replica),
    }
    None
}

#[cfg(test)]
mod tests;
