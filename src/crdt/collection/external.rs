//! Changes of members by an external writer. `crdt/key/external.rs` explains the rules.

use super::dots::{Dot, DotState};
use super::member::Member;
use super::{Collection, Expiry, MemberDeadline, Structured, Value};
use crate::{ExternalWrite, GcCycle, Tombstones, Write};
use headcount_base::{Name, Replica, Stamp};

impl<V: Value> Collection<V> {
    /// Adds a member for an external writer, or changes the value that this writer has given it.
    pub fn put_external(
        &mut self,
        write: &Write,
        me: Replica,
        name: &[u8],
        deadline: MemberDeadline,
        edit: impl FnOnce(&mut V),
    ) {
        if self.is_empty() {
            self.created = self.created.max(write.stamp());
        }
        // As on a single server, SADD keeps the deadline that another writer has given the member.
        let (known, is_new) =
            (self.find(name).map(|it| it.expiry()).unwrap_or_default(), !self.contains(name));
        let before = Expiry { at_ms: known.at_ms.filter(|_| !is_new), ..known };
        let state = DotState::Live(deadline.after::<V>(write, before, is_new));
        let dot = Dot::new(write.replica(), write.stamp(), state);
        // An external writer's stream entry may arrive late, like a peer's.
        V::merge_members(self, |all| {
            if all.tombstones.is_empty() && !all.contains(name) {
                // The collection has no state of the member, so nothing has to be merged.
                all.track(write.tombstones);
                all.begin_dot_range(me);
                let mut member = Member::default();
                edit(&mut member.value);
                member.put(dot);
                all.add_member_or_tombstone(name, member, write.tombstones.gc_cycle());
                all.note_change(name);
            } else {
                all.edit_external(write, me, name, |part| {
                    if !part.has_live_dot() {
                        part.value.reset();
                    }
                    edit(&mut part.value);
                    part.put(dot);
                });
            }
        });
    }

    /// Like [`Collection::put_external`], but first removes the member if it has expired, so that
    /// its old increments do not come back. The member is kept if the external writer may have
    /// written before the expiry time, because that write may have renewed it.
    pub fn write_external(
        &mut self,
        external: &ExternalWrite,
        me: Replica,
        name: &[u8],
        deadline: MemberDeadline,
        edit: impl FnOnce(&mut V),
    ) {
        let is_continued = |member: &Member<V>| {
            member.has_write_by(external.write.replica().node)
                && member.deadline_ms().is_some_and(|at_ms| external.as_of < Stamp::at_ms(at_ms))
        };
        if self.expired(name).is_some_and(|member| !is_continued(&member)) {
            self.remove_expired(&external.write, me, name);
        }
        self.put_external(&external.write, me, name, deadline, edit);
    }

    /// The state of a member that has expired and has not been removed since.
    fn expired(&self, name: &[u8]) -> Option<Member<V>> {
        self.tombstones.get(name).map(|tombstone| tombstone.member).filter(Member::is_live)
    }

    /// The expired members that the external writer `node` has written: those among `names`, or all
    /// if `names` is `None`.
    pub(crate) fn expired_written_by(&self, node: u32, names: Option<&[&[u8]]>) -> Vec<Name> {
        let is_meant = |name: &&[u8]| self.expired(name).is_some_and(|it| it.has_write_by(node));
        match names {
            Some(names) => names.iter().copied().filter(is_meant).map(Name::from_slice).collect(),
            None => self.tombstones.names().filter(is_meant).map(Name::from_slice).collect(),
        }
    }

    /// Removes an expired member with the writes of all replicas, because its expiry applies to all
    /// of them.
    pub(crate) fn remove_expired(&mut self, write: &Write, me: Replica, name: &[u8]) {
        self.track(write.tombstones);
        self.begin_dot_range(me);
        if let Some(mut tombstone) = self.tombstones.remove(name) {
            tombstone.member.remove();
            self.add_tombstone(name, tombstone.member, write.tombstones);
            self.note_removed(name);
        }
    }

    /// Removes an external writer's writes to a member, and leaves those of other replicas. A
    /// part of a stream has a single value, whichever replica wrote it, so all of it is removed.
    pub fn remove_external(&mut self, write: &Write, me: Replica, name: &[u8]) {
        if V::IS_STREAM {
            if self.has_write_by(name, write.replica().node) {
                self.begin_dot_range(me);
                self.remove(name, write.tombstones);
            }
        } else if self.expired(name).is_some() {
            self.remove_expired(write, me, name);
        } else {
            self.edit_external(write, me, name, Member::remove);
        }
    }

    /// Whether the member has a live dot of the external writer `node`.
    pub fn has_write_by(&self, name: &[u8], node: u32) -> bool {
        self.live_member(name).is_some_and(|known| known.has_write_by(node))
    }

    /// Whether the external writer `node` has written any live member.
    pub(crate) fn has_external_writes(&self, node: u32) -> bool {
        self.live().any(|(_, known)| known.has_write_by(node))
    }

    /// Whether any writer other than `node` has added a live member.
    pub(crate) fn has_other_writers(&self, node: u32) -> bool {
        let is_other = |dot: &Dot| dot.is_addition() && dot.replica.node != node;
        self.live().any(|(_, known)| known.dots().iter().any(is_other))
    }

    /// Removes everything that the external writer of `write` has written.
    pub(crate) fn reset_external(&mut self, write: &Write, me: Replica) {
        let node = write.replica().node;
        let names = self.live().map(|(name, _)| name);
        let names = names.filter(|name| self.has_write_by(name, node));
        let mut names: Vec<Name> = names.map(|name| Name::from_slice(&name)).collect();
        names.extend(self.expired_written_by(node, None));
        names.iter().for_each(|name| self.remove_external(write, me, name));
    }

    /// Runs `edit` on the external writer's part of a member, and merges the result. The change
    /// goes into this node's next delta, because no other node replicates it.
    fn edit_external(
        &mut self,
        write: &Write,
        me: Replica,
        name: &[u8],
        edit: impl FnOnce(&mut Member<V>),
    ) {
        self.track(write.tombstones);
        self.begin_dot_range(me);
        let known = self.find(name).map(|member| member.written_by(write.replica().node));
        let mut part = known.unwrap_or_default();
        edit(&mut part);
        if part.is_blank() {
            return;
        }
        self.merge_member(name, &part, write.tombstones.gc_cycle());
        if write.tombstones == Tombstones::Drop {
            self.tombstones.remove(name);
            self.edit_live(name, GcCycle::default(), Member::collect);
        }
        self.note_change(name);
    }
}

impl<V: Value> Member<V> {
    fn has_write_by(&self, node: u32) -> bool {
        self.dots().iter().any(|dot| dot.is_live() && dot.replica.node == node)
    }

    /// The part of the member that the replicas of `node` have written.
    pub(super) fn written_by(&self, node: u32) -> Member<V> {
        let dots = self.dots().iter().filter(|dot| dot.replica.node == node).copied();
        let mut value = self.value.clone();
        value.keep_writes_of(&|writer| writer.node == node);
        Member::new(dots.collect(), value)
    }
}
