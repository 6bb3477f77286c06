//! The order of a sorted set's members by score.

use super::Score;
use crate::rank_tree::{RankIter, RankTree};
use crate::{Index, Packed};
use headcount_base::Name;
use std::cmp::Ordering;
use std::ops::Range;

/// A member with its score. Members sort by score, then by name; 0 and -0 are equal here, as in
/// Redis.
#[derive(Clone, Debug)]
struct Ranked {
    score: f64,
    name: Name,
}

impl Ranked {
    #[inline]
    fn compare(&self, score: f64, name: &[u8]) -> Ordering {
        // Scores are never NaN.
        let by_score = self.score.partial_cmp(&score).unwrap_or(Ordering::Equal);
        by_score.then_with(|| (*self.name).cmp(name))
    }
}

impl Ord for Ranked {
    #[inline]
    fn cmp(&self, other: &Ranked) -> Ordering {
        self.compare(other.score, &other.name)
    }
}

impl PartialOrd for Ranked {
    fn partial_cmp(&self, other: &Ranked) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Ranked {
    fn eq(&self, other: &Ranked) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for Ranked {}

/// The members of a sorted set, ranked from the lowest score.
#[derive(Clone, Debug, Default)]
pub struct ScoreOrder {
    tree: RankTree<Ranked>,
}

impl ScoreOrder {
    /// The number of members that sort before this score and name.
    pub fn rank(&self, score: f64, name: &[u8]) -> usize {
        self.tree.partition_point(|ranked| ranked.compare(score, name).is_lt())
    }

    /// The number of members for which `is_before` is true. Those must come before all others in
    /// the order.
    pub fn partition_point(&self, is_before: impl Fn(f64, &[u8]) -> bool) -> usize {
        self.tree.partition_point(|ranked| is_before(ranked.score, &ranked.name))
    }

    /// The members at these ranks, with their scores.
    pub fn range(
        &self,
        ranks: Range<usize>,
    ) -> impl DoubleEndedIterator<Item = (&[u8], f64)> + ExactSizeIterator + Clone {
        let ranks: RankIter<'_, Ranked> = self.tree.range(ranks);
        ranks.map(|ranked| (&*ranked.name, ranked.score))
    }
}

impl Index<Score> for ScoreOrder {
    fn add_member(&mut self, name: &[u8], score: &Score) {
        if let Some(score) = score.get() {
            self.tree.insert(Ranked { score, name: Name::from_slice(name) });
        }
    }

    fn of_packed(packed: &Packed<Score>) -> ScoreOrder {
        let members = packed.range(0..packed.len());
        let ranked = members.map(|(name, score)| Ranked { score, name: Name::from_slice(name) });
        ScoreOrder { tree: RankTree::of_sorted(ranked) }
    }

    fn score_of(score: &Score) -> Option<f64> {
        score.get()
    }

    fn remove_scored(&mut self, name: &[u8], score: f64) {
        self.tree.remove(|ranked| ranked.compare(score, name));
    }

    fn load(&self) {
        self.tree.load();
    }

    fn remove_member(&mut self, name: &[u8], score: &Score) {
        score.get().into_iter().for_each(|score| self.remove_scored(name, score));
    }

    /// The heap bytes of the order. The size of long names is estimated from a sample of the first
    /// members.
    fn heap_bytes(&self) -> usize {
        const SAMPLE: usize = 5;
        let spilled: usize =
            self.tree.range(0..SAMPLE).map(|ranked| ranked.name.heap_bytes()).sum();
        self.tree.heap_bytes() + spilled * self.tree.len() / self.tree.len().clamp(1, SAMPLE)
    }
}
