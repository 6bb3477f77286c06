//! Keeps a key that was created after a deadline apart from the one that had expired
//! (docs/design/expiry.md).
//!
//! A node that has never heard of a key creates it under the same id as the others did. If it has
//! expired there meanwhile, a merge would revive the old value, or end the new one. So the node
//! that wrote the deadline first deletes what has expired, as the primary of a Redis does.

use super::Key;
use crate::{DeadlineRegister, Incarnation, Write};
use headcount_base::{Stamp, Tag, is_planted};

impl Incarnation {
    /// Whether this incarnation was created after `deadline` was set and had passed.
    pub fn is_created_after(&self, deadline: &DeadlineRegister) -> bool {
        let members = self.collections.each().map(|(_, members)| members.created());
        let created = members.fold(self.counter.created(), Stamp::max);
        created > deadline.tag().stamp && deadline.is_past(created.ms())
    }

    /// Whether the stamp of creation may only be that of a write to an existing string, such as
    /// APPEND or SET with XX or KEEPTTL.
    fn may_continue_string(&self) -> bool {
        let created = self.counter.created();
        let keeps_deadline = self.deadline.at_ms().is_some() && self.deadline.tag().stamp < created;
        keeps_deadline && self.counter.base().tag().stamp == created
            || self.counter.base().is_update()
            || self.omitted_string().is_some()
    }
}

impl Key {
    /// Deletes the expired incarnations that `theirs` has created again since, with their
    /// deadlines. It leaves alone those whose deadline's tag `decides` rejects. Returns whether
    /// peers have to receive a change.
    pub fn delete_outlived(
        &mut self,
        write: &Write,
        theirs: &Key,
        decides: impl Fn(Tag) -> bool,
    ) -> bool {
        let mut has_changed = false;
        for theirs in theirs.incarnations.iter().filter(|_| !is_planted!(ExpiredKeyJoinsNew)) {
            let found = self.incarnations.binary_search_by_key(&theirs.id, Incarnation::id);
            let Some(mine) = found.ok().and_then(|at| self.incarnations.get_mut(at)) else {
                continue;
            };
            if mine.is_past(write.now_ms)
                && decides(mine.deadline.tag())
                && theirs.is_created_after(&mine.deadline)
                && !mine.is_created_after(&mine.deadline)
                && !theirs.may_continue_string()
            {
                mine.reset(write.tombstones);
                mine.deadline.reset();
                has_changed = true;
            }
        }
        has_changed
    }
}
