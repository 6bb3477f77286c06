//! Garbage collection of a key's tombstones.

use super::Key;
use super::dropped::{Dropped, DroppedPart};
#[cfg(doc)]
use crate::Collection;
use crate::{Due, GcCycle, Generation, Postponed};
use headcount_base::Tag;

impl Key {
    /// Whether [`Key::collect`] could drop anything.
    pub fn has_tombstones(&self, now_ms: u64) -> bool {
        self.generations
            .iter()
            .any(|generation| generation.is_past(now_ms) || generation.has_tombstones(now_ms))
    }

    /// Drops the due tables of large deletions, in the generations whose ids `is_meant` accepts.
    pub fn collect_tables(
        &mut self,
        now_ms: u64,
        due: Due,
        is_meant: impl Fn(Tag) -> bool,
    ) -> Dropped {
        let mut dropped = Dropped::default();
        for Generation { id, collections, .. } in self.present_mut(now_ms) {
            for members in collections.each_mut() {
                if let Some(table) = members.due_table(due).filter(|_| is_meant(*id)) {
                    members.drop_table(table);
                    dropped.0.push((*id, DroppedPart::Table(table)));
                }
            }
        }
        dropped
    }

    /// Ends `due` after about `max` tombstones of members, and returns their number.
    pub fn narrow(&self, now_ms: u64, due: &mut Due, max: usize) -> usize {
        let members = self.present(now_ms).flat_map(|it| it.collections.each());
        members.map(|(_, members)| members.narrow(due, max.max(1))).sum()
    }

    /// Holds those of the due tombstones that absent members may need, and releases the others.
    /// `is_needed` gets the id of the generation and the name of the member.
    pub fn hold(&mut self, now_ms: u64, due: Due, is_needed: impl Fn(Tag, &[u8]) -> bool) {
        for Generation { id, collections, .. } in self.present_mut(now_ms) {
            for members in collections.each_mut() {
                for name in members.due_names(due) {
                    if is_needed(*id, &name) {
                        members.move_tombstone(&name, GcCycle::HELD);
                    } else if due.has_held {
                        members.move_tombstone(&name, due.upto);
                    }
                }
            }
        }
    }

    /// Resets the values of the expired members that are due, before their tombstones are dropped
    /// ([`Collection::reset_expired`]).
    pub fn reset_expired(
        &mut self,
        now_ms: u64,
        due: Due,
        now: GcCycle,
        passed_ms: u64,
    ) -> Postponed {
        let members = self.present_mut(now_ms).flat_map(|it| it.collections.each_mut());
        members.map(|members| members.reset_expired(due, now, passed_ms)).max().unwrap_or_default()
    }

    /// Brings back the members that had expired by a clock which was set back since.
    pub fn restore_unexpired(&mut self, now_ms: u64) {
        self.collections_mut().for_each(|members| members.restore_unexpired(now_ms));
    }

    /// Whether the key does not exist for users but still has a deadline in the future.
    pub fn has_unused_deadlines(&self, now_ms: u64) -> bool {
        self.kind(now_ms).is_none()
            && self.present(now_ms).any(|generation| generation.expires_later(now_ms))
    }

    /// Resets the deadlines of a key that does not exist for users. The deletion of its data must
    /// be causally stable, so that no write is in flight to which the deadlines apply. Peers have
    /// to receive the change.
    pub fn reset_unused_deadlines(&mut self, now_ms: u64) {
        if self.kind(now_ms).is_none() {
            self.present_mut(now_ms).for_each(|generation| generation.deadline.reset());
        }
    }

    /// Drops tombstones. They must be causally stable, so that nothing can bring back what they
    /// removed (rule R3 in docs/design/replication.md).
    ///
    /// Tombstones of members are dropped, and overlay cells become stable, as far as they are
    /// due. Reset state is dropped only in the generations whose ids `is_whole` accepts, because
    /// their latest resets are causally stable too.
    ///
    /// An expired generation is dropped if the tag of its deadline is in `ended`. Until then the
    /// newest one is needed because its deadline is the id of the next generation, and older ones
    /// because peers may still consider them live. A generation with a deadline in the future
    /// stays even if it is empty: peers have that deadline too, and it applies to whatever they
    /// write. Offers stay until [`Key::collect_offers`].
    ///
    /// Returns what was dropped, apart from the expired generations.
    pub fn collect(
        &mut self,
        now_ms: u64,
        due: impl Into<Due>,
        is_whole: impl Fn(Tag) -> bool,
        ended: &[Tag],
    ) -> Dropped {
        let (due, mut parts) = (due.into(), Dropped::default().0);
        self.generations.retain_mut(|it| {
            if it.is_past(now_ms) {
                return !ended.contains(&it.deadline.tag());
            } else if it.is_offer() {
                return true;
            }
            let (start, whole) = (parts.len(), is_whole(it.id));
            for (kind, members) in it.collections.each() {
                let names = Some(members.due_names(due)).filter(|names| !names.is_empty());
                parts.extend(names.map(|names| (it.id, DroppedPart::Members(kind, names))));
            }
            if whole && it.tombstones_hash() != 0 {
                parts.push((it.id, DroppedPart::Resets));
            }
            let stays = it.collect(due, whole) || it.expires_later(now_ms);
            if !stays {
                parts.truncate(start);
                parts.push((it.id, DroppedPart::Generation));
            }
            stays
        });
        Dropped(parts)
    }

    /// Drops all tombstones from a state of which no peer has received anything yet. Its overlay
    /// cells then apply to whatever string a peer has.
    pub fn drop_tombstones(&mut self, now_ms: u64) {
        self.generations
            .retain_mut(|generation| !generation.is_past(now_ms) && generation.drop_tombstones());
    }

    /// Drops all tombstones and expired generations at once, on a node that has neither peers nor
    /// a log.
    pub fn collect_all(&mut self, now_ms: u64) {
        let upto = GcCycle(u32::MAX);
        self.generations.retain_mut(|generation| {
            !generation.is_past(now_ms) && generation.collect(upto.into(), true)
        });
        self.generations.iter_mut().for_each(|generation| generation.counter.flatten());
    }
}
