//! Scores in a key's sorted sets, over all its generations.

use super::Key;
use crate::{MemberDeadline, Score, Write};

impl Key {
    /// The score of a member over all generations, or `None` if it does not exist.
    /// [`Key::purge_expired`] must run first.
    pub fn score(&self, now_ms: u64, name: &[u8]) -> Option<f64> {
        Score::combined(self.members::<Score>(now_ms).filter_map(|set| set.get(name)))
    }

    /// Writes a score (ZADD). The observed part of the old score is reset, and the member is
    /// removed from older generations.
    pub fn write_score(
        &mut self,
        write: &Write,
        name: &[u8],
        score: f64,
        deadline: MemberDeadline,
    ) {
        self.replace_member(write, name, deadline, |it: &mut Score| it.write(write.tag, score));
    }

    /// Increments the score in the newest generation so that the visible score becomes `to`
    /// (ZINCRBY).
    pub fn count_score_to(&mut self, write: &Write, name: &[u8], to: f64) {
        let (_, deadline) = self.begin_change::<Score>(write, name, MemberDeadline::Keep);
        let seen = self.score(write.now_ms, name);
        let set = self.newest_members::<Score>(write);
        let here = set.get(name).and_then(|score| score.get());
        let to_here = match (seen, here) {
            // Older generations hold a part of the score.
            (Some(seen), here) if here != Some(seen) => here.unwrap_or(0.0) + (to - seen),
            _ => to,
        };
        if to_here.is_nan() {
            return self.write_score(write, name, to, deadline);
        }
        set.change(write, name, deadline, |value| value.count_to(write.tag, to_here));
    }
}
