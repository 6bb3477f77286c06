//! Reads a sorted set, whatever its layout.

use super::Score;
use crate::MembersView;
use either::{Left, Right};
use std::ops::Range;

impl MembersView<'_, Score> {
    /// The score of a member; `None` if there is no such member.
    pub fn score(&self, member: &[u8]) -> Option<f64> {
        match self.either() {
            Left(set) => set.value(member).map(Score::of_packed),
            Right(set) => Score::visible(set.value(member)?),
        }
    }

    /// The rank and the score of a member.
    pub fn rank(&self, member: &[u8]) -> Option<(usize, f64)> {
        match self.either() {
            Left(set) => set.rank(member),
            Right(set) => self.score(member).map(|score| (set.index().rank(score, member), score)),
        }
    }

    /// The number of members for which `is_before` holds. All of these must precede all others in
    /// rank.
    pub fn partition_point(&self, is_before: impl Fn(f64, &[u8]) -> bool) -> usize {
        match self.either() {
            Left(set) => set.partition_point(is_before),
            Right(set) => set.index().partition_point(is_before),
        }
    }

    /// The members of these ranks, with their scores.
    pub fn range(
        &self,
        ranks: Range<usize>,
    ) -> impl DoubleEndedIterator<Item = (&[u8], f64)> + ExactSizeIterator {
        match self.either() {
            Left(set) => Left(set.range(ranks)),
            Right(set) => Right(set.index().range(ranks)),
        }
    }

    /// As [`MembersView::scan`], with the scores of the members.
    pub fn scan_scores(&self, cursor: u64, count: usize) -> (u64, Vec<(&[u8], f64)>) {
        self.scan_with(cursor, count, |name, score| (name, Score::visible(score).unwrap_or(0.0)))
    }

    /// The members with their scores, in no particular order.
    pub fn scores(&self) -> impl Iterator<Item = (&[u8], f64)> {
        self.either().map_either(
            |set| set.values().map(|(name, score)| (name, Score::of_packed(score))),
            |set| set.values().filter_map(|(name, score)| Some((name, Score::visible(score)?))),
        )
    }
}
