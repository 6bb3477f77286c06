//! Keeps the deadline of a SET when a concurrent SET with XX loses to it (docs/design/expiry.md).

use super::Key;
use super::offers::just_after;
use crate::{Incarnation, Write};

impl Incarnation {
    /// Whether one SET with XX has written both the string and the deadline.
    pub fn has_deadline_of_update(&self) -> bool {
        self.counter.base().is_update() && self.counter.base().tag() == self.deadline.tag()
    }
}

impl Key {
    /// Writes the deadline of this node's string again, if `theirs` has a later one from an update
    /// of an older string. Other nodes may lack a renewal. Returns whether anything has changed.
    pub fn overrule_stale_updates(&mut self, write: &Write, theirs: &Key) -> bool {
        let mut has_changed = false;
        for theirs in theirs.incarnations.iter().filter(|it| it.has_deadline_of_update()) {
            let Some(mine) = self.incarnations.iter_mut().find(|it| it.id == theirs.id) else {
                continue;
            };
            let (origin, stale) = (mine.counter.base().origin(), theirs.deadline.tag());
            if origin.replica.node == write.replica().node
                && origin > theirs.counter.base().origin()
                && (origin..stale).contains(&mine.deadline.tag())
            {
                mine.deadline
                    .write(just_after(stale.stamp, write.replica()), mine.deadline.at_ms());
                has_changed = true;
            }
        }
        has_changed
    }
}
