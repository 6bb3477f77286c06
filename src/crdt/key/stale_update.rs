//! Keeps the deadline of a SET when a concurrent SET with XX loses to it (docs/design/expiry.md).

use super::Key;
use super::offers::just_after;
use crate::{Generation, Write};
use headcount_base::{Stamp, Tag};

impl Generation {
    /// Whether one SET with XX has written both the string and the deadline.
    pub fn has_deadline_of_update(&self) -> bool {
        self.counter.base().is_update() && self.counter.base().tag() == self.deadline.tag()
    }

    /// Whether a merge would give the deadline of this update to the string of `other`.
    fn is_stale_beside(&self, other: &Generation) -> bool {
        let origin = other.counter.base().origin();
        self.has_deadline_of_update()
            && origin > self.counter.base().origin()
            && (origin..self.deadline.tag()).contains(&other.deadline.tag())
    }
}

impl Key {
    /// Writes the deadline of the winning string again before a merge with `theirs`, if this node
    /// has written one of the two. The winner's node may get them already merged. If it does not,
    /// its write prevails, because the other may lack a renewal. Returns whether it has written.
    pub fn overrule_stale_updates(&mut self, write: &Write, theirs: &Key) -> bool {
        let (mut has_changed, is_own) =
            (false, |tag: Tag| tag.replica.node == write.replica().node);
        for theirs in &theirs.generations {
            let Some(mine) = self.generations.iter_mut().find(|it| it.id == theirs.id) else {
                continue;
            };
            let (stale, at_ms) =
                if theirs.is_stale_beside(mine) && is_own(mine.counter.base().origin()) {
                    (Stamp(theirs.deadline.tag().stamp.0 + 1), mine.deadline.at_ms())
                } else if mine.is_stale_beside(theirs) && is_own(mine.deadline.tag()) {
                    (mine.deadline.tag().stamp, theirs.deadline.at_ms())
                } else {
                    continue;
                };
            mine.deadline.write(just_after(stale, write.replica()), at_ms);
            has_changed = true;
        }
        has_changed
    }
}
