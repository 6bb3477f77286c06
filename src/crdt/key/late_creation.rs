//! Keeps a key that was created after a deadline apart from the one that had expired
//! (docs/design/expiry.md).
//!
//! A node that has never heard of a key creates it under the same id as the others did. If it has
//! expired there meanwhile, a merge would revive the old value, or end the new one. So each node
//! first deletes what it has of the expired key.
//!
//! Each node deletes for itself, because the others may be down or lack its writes. The deadline
//! counts as passed if the creator's clock says so, and that clock is at most 2 s ahead.

use super::Key;
use crate::deadline::REACH_MS;
use crate::{DeadlineRegister, Generation, Tombstones, Write};
use headcount_base::{Stamp, Tag, is_planted};

impl Generation {
    /// Whether this generation was created after `deadline` was set and had passed.
    pub fn is_created_after(&self, deadline: &DeadlineRegister) -> bool {
        deadline.had_passed_at(self.created())
    }

    fn created(&self) -> Stamp {
        let members = self.collections.each().map(|(_, members)| members.created());
        members.fold(self.counter.created(), Stamp::max)
    }

    /// Whether `theirs` is a new key that was created after this one had expired.
    fn is_outlived_by(&self, theirs: &Generation, write: &Write) -> bool {
        // The clock of the other node counts, too, unless it is wrong.
        let has_expired =
            self.is_past(write.now_ms) || theirs.created().ms() <= write.now_ms + REACH_MS;
        // A state with a later deadline and some of the old value is a renewed key, or a new one
        // that was merged with the old one. The writer of the deadline takes it for the latter.
        let is_renewed = || {
            self.deadline.tag().replica.node != write.replica().node
                && theirs.deadline.tag() > self.deadline.tag()
                && have_overlap(self, theirs)
        };
        has_expired
            && theirs.is_created_after(&self.deadline)
            && !self.is_created_after(&self.deadline)
            && !theirs.may_continue_string()
            && !is_renewed()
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
    /// Deletes the expired generations that `theirs` has created again since, with their
    /// deadlines. It leaves alone those whose deadline has one of the sorted tags in `stable`.
    /// Returns whether peers have to receive a change.
    pub fn delete_outlived(&mut self, write: &Write, theirs: &Key, stable: &[Tag]) -> bool {
        let mut has_changed = false;
        for theirs in theirs.generations.iter().filter(|_| !is_planted!(ExpiredKeyJoinsNew)) {
            let found = self.generations.binary_search_by_key(&theirs.id, Generation::id);
            let Some(mine) = found.ok().and_then(|at| self.generations.get_mut(at)) else {
                continue;
            };
            if !mine.deadline.is_among(stable) && mine.is_outlived_by(theirs, write) {
                mine.reset(write.tombstones);
                mine.deadline.reset();
                has_changed = true;
            }
        }
        has_changed
    }
}

/// Whether `theirs` has a live write that `mine` has observed, so that deleting `mine` would remove
/// it.
fn have_overlap(mine: &Generation, theirs: &Generation) -> bool {
    let (mut deleted, mut rest) = (mine.clone(), theirs.clone());
    deleted.reset(Tombstones::KEEP);
    rest.merge(&deleted, Tombstones::KEEP);
    let live = |generation: Generation| {
        let lasting = Generation { deadline: DeadlineRegister::default(), ..generation };
        Key { generations: [lasting].into_iter().collect() }.fingerprint(&[], 0)
    };
    live(rest) != live(theirs.clone())
}
