//! Changes by an *external writer*: a server outside the cluster whose writes this node merges
//! (GUEST), such as the Redis that `headcount follow` follows.
//!
//! An external writer does not see what others write here. So each of its changes applies only to
//! the part of the state that it has written itself, and the result is merged as if it came from a
//! peer that has never synchronised. Increments add up, and a removal leaves what others have
//! written.
//!
//! Its writes may arrive late. Strings and deadlines are last-writer-wins, so they are stamped with
//! the earliest time at which they can have been written ([`ExternalWrite::as_of`]). Otherwise an
//! old string would replace one that was written here meanwhile.
//!
//! All replicas of an external writer have the same node id. A stable bit or HyperLogLog register
//! does not record its writer; only the set of all writers is known. So a string whose bits local
//! clients have changed counts as theirs as a whole: an external SET replaces all of it, and an
//! external DEL leaves all of it.

use super::Key;
use crate::{Collection, Counter, DeadlineRegister, Field, Generation, Tombstones, Value, Write};
use headcount_base::{Replica, Stamp, Tag};

#[derive(Clone, Copy, Debug)]
pub struct ExternalWrite {
    /// The write as this node merges it. Its replica belongs to the external writer.
    pub write: Write,
    /// The earliest time at which the external writer can have made the write.
    pub as_of: Stamp,
}

impl ExternalWrite {
    /// The tag with which the external writer writes a register whose last stamp is `before`.
    pub fn tag_after(&self, before: Stamp) -> Tag {
        let stamp = self.as_of.max(Stamp(before.0.saturating_add(1)));
        Tag::new(stamp.min(self.write.stamp()), self.write.replica())
    }
}

impl Key {
    /// Changes the external writer's part of a string or counter.
    pub fn edit_string_external(&mut self, write: &Write, edit: impl FnOnce(&mut Counter)) {
        self.clear_deadlines_if_missing(write);
        let counter = &mut self.writable(write).counter;
        let mut part = counter.written_by(write.replica().node);
        edit(&mut part);
        merge_part(counter, &part, write);
    }

    /// Writes a string over what the external writer has written or incremented.
    pub fn set_string_external(&mut self, external: &ExternalWrite, string: &[u8]) {
        let write = &external.write;
        let node = write.replica().node;
        if self.present(write.now_ms).any(|it| it.counter.has_overlay_cells_of_others(node)) {
            return self.set_string(write, string, super::Deadline::Keep);
        }
        self.edit_string_external(write, |part| {
            part.write(external.tag_after(part.base().tag().stamp), string);
        });
        for generation in self.present_mut(write.now_ms).filter(|it| it.is_overlaid()) {
            generation.counter.reset_overlays(write.tombstones);
        }
    }

    /// Adds an increment of an external writer. As in INCR, a string with overlays is first
    /// flattened into its base. That base is attributed to the external writer only if no other
    /// writer has a part in it.
    pub fn add_external(&mut self, write: &Write, me: Replica, by: i128) {
        let node = write.replica().node;
        if self.present(write.now_ms).any(Generation::is_overlaid) {
            let is_shared = self.present(write.now_ms).any(|it| it.has_other_writers(node));
            let tag = if is_shared { Tag::new(write.stamp(), me) } else { write.tag };
            self.flatten_if(&Write { tag, ..*write }, Generation::is_overlaid);
        }
        // A counter cell without increments is not visible, so adding 0 to a missing value writes
        // `0`.
        self.edit_string_external(write, |part| match by == 0 && !part.has_value() {
            true => part.write(write.tag, b"0"),
            false => part.add(write.tag, by),
        });
    }

    /// Attributes a string that `me` has just written in place to the external writer of `write`.
    pub fn attribute_string_to_external(&mut self, write: &Write, me: Replica) {
        for generation in self.present_mut(write.now_ms) {
            generation.counter.attribute_base(me, write.replica());
        }
    }

    /// Sets or removes the deadline for an external writer, unless another writer has done so
    /// later.
    pub fn expire_external(&mut self, external: &ExternalWrite, at_ms: Option<u64>) {
        let now_ms = external.write.now_ms;
        for generation in self.present_mut(now_ms) {
            // The tag must be later than the generation's id, because it becomes the id of the
            // next generation.
            let known = generation.deadline.tag();
            let before = match known.replica.node == external.write.replica().node {
                true => known.stamp.max(generation.id.stamp),
                false => generation.id.stamp,
            };
            let tag = external.tag_after(before);
            generation.deadline.merge(&DeadlineRegister::written(tag, at_ms));
        }
    }

    /// Changes a collection for an external writer. `edit` calls methods such as
    /// [`Collection::put_external`].
    pub fn edit_members_external<V: Value>(
        &mut self,
        write: &Write,
        edit: impl FnOnce(&mut Collection<V>),
    ) {
        self.clear_deadlines_if_missing(write);
        let collections = &mut self.writable(write).collections;
        edit(V::among_mut(collections).get_or_insert_default());
        collections.drop_blank();
    }

    /// Resets all that the external writer has written (DEL).
    pub fn delete_external(&mut self, write: &Write, me: Replica) {
        let node = write.replica().node;
        if !self.present(write.now_ms).any(|generation| generation.has_other_writers(node)) {
            return self.delete(write);
        }
        self.present_mut(write.now_ms).for_each(|generation| generation.reset_external(write, me));
    }

    /// Whether the external writer `node` has written a field that has expired: one of `names`, or
    /// any if `names` is `None`.
    pub fn has_expired_fields_of(&self, node: u32, names: Option<&[&[u8]]>, now_ms: u64) -> bool {
        let mut hashes = self.present(now_ms).filter_map(Generation::members::<Field>);
        hashes.any(|hash| !hash.expired_written_by(node, names).is_empty())
    }

    /// Removes the fields that [`Key::has_expired_fields_of`] finds.
    pub fn remove_expired_fields(&mut self, write: &Write, me: Replica, names: Option<&[&[u8]]>) {
        for hash in
            self.present_mut(write.now_ms).filter_map(|it| it.collections.get_mut::<Field>())
        {
            for name in hash.expired_written_by(write.replica().node, names) {
                hash.remove_expired(write, me, &name);
            }
        }
    }

    /// Whether anything that the external writer `node` has written is visible.
    pub fn has_external_writes(&self, node: u32, now_ms: u64) -> bool {
        self.present(now_ms).any(|generation| generation.has_external_writes(node))
    }

    /// Whether another writer has set or removed the deadline since the external writer `node` last
    /// did.
    pub fn is_deadline_overridden(&self, node: u32, now_ms: u64) -> bool {
        let Some(generation) = self.present(now_ms).last() else { return false };
        let (tag, at_ms) = (generation.deadline.tag(), generation.deadline.at_ms());
        // A deletion resets the deadline but keeps its tag. Unlike a PERSIST, that tag is earlier
        // than the value that was written since.
        let created = generation.live_types().map(|(created, _)| created).max().unwrap_or_default();
        let is_meant = at_ms.is_some() || tag.stamp > created;
        tag != Tag::NEVER && tag.replica.node != node && is_meant
    }
}

impl Generation {
    fn has_other_writers(&self, node: u32) -> bool {
        self.counter.has_other_writers(node)
            || self.counter.has_overlay_cells_of_others(node)
            || self.collections.has_other_writers(node)
    }

    fn has_external_writes(&self, node: u32) -> bool {
        self.counter.written_by(node).has_value()
            || self.counter.has_overlay_cells_of(node)
            || self.collections.has_external_writes(node)
    }

    fn reset_external(&mut self, write: &Write, me: Replica) {
        let node = write.replica().node;
        if !self.counter.has_overlay_cells_of_others(node) {
            let mut part = self.counter.written_by(node);
            part.reset();
            merge_part(&mut self.counter, &part, write);
            self.counter.reset_overlays(write.tombstones);
        }
        self.collections.reset_external(write, me);
    }
}

fn merge_part(counter: &mut Counter, part: &Counter, write: &Write) {
    counter.merge(part);
    if write.tombstones == Tombstones::Drop {
        counter.collect();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const EXTERNAL: Replica = Replica { node: 9, epoch: 1 };
    const ME: Replica = Replica { node: 1, epoch: 1 };

    fn write(now_ms: u64, replica: Replica) -> Write {
        let tag = Tag::new(Stamp::at_ms(now_ms), replica);
        Write::new(now_ms, tag, Tombstones::KEEP)
    }

    /// The tag of the deadline becomes the id of the next generation, which has to sort last.
    #[test]
    fn what_is_written_after_a_late_deadline_lasts() {
        let mut key = Key::default();
        key.add(&write(100, ME), 1);
        key.set_deadline(&write(101, ME), Some(200));
        key.add(&write(210, ME), 1);
        let external = ExternalWrite { write: write(220, EXTERNAL), as_of: Stamp::at_ms(90) };
        key.expire_external(&external, Some(300));
        assert_eq!(key.deadline_ms(220), Some(300));
        for (now_ms, expected) in [(310, 1), (311, 2), (312, 3)] {
            key.add(&write(now_ms, ME), 1);
            let string = key.string(now_ms).map(|string| format!("{string:?}"));
            assert_eq!(string, Some(format!("Integer({expected})")));
        }
    }
}
