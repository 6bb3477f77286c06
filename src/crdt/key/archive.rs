//! The tombstones that members archive for a removed node, and how that node applies them. See
//! "Archived tombstones" in docs/design/replication.md.

use super::Key;
use crate::{
    Collections, Counter, DeadlineRegister, DeliveredWrites, Due, GcEpoch, Incarnation, Tombstones,
};
use headcount_base::Tag;

impl Key {
    /// Returns the tombstones of the writes of `node` that [`Key::collect`] may drop with these
    /// arguments. Each member is a state of its own, so all nodes produce equal states, however
    /// they have divided the tombstones into GC epochs.
    pub fn tombstones_for(&self, node: u32, due: Due, whole: bool, now_ms: u64) -> Vec<Key> {
        self.present(now_ms).flat_map(|it| tombstones_for(it, node, due, whole)).collect()
    }

    /// Returns tombstones for the writes of `node` in the incarnations whose deadlines have these
    /// tags. A node needs none for a deadline that it has set itself.
    pub fn into_expired_for(mut self, node: u32, expired: &[Tag]) -> Vec<Key> {
        self.incarnations
            .retain(|it| it.deadline.at_ms().is_some() && expired.contains(&it.deadline.tag()));
        for incarnation in &mut self.incarnations {
            if incarnation.deadline.tag().replica.node != node {
                incarnation.reset(Tombstones::KEEP);
            }
        }
        let each = self.incarnations.iter();
        each.flat_map(|it| tombstones_for(it, node, GcEpoch(u32::MAX).into(), true)).collect()
    }

    /// As [`Key::undelivered`], without the writes that the `archived` tombstones cover.
    pub fn undelivered_except(
        mut self,
        archived: &Key,
        delivered: &DeliveredWrites<'_>,
        theirs: &Key,
        now_ms: u64,
    ) -> Key {
        let own = self.only_tombstones(now_ms);
        self.remove_archived(archived);
        let with_archived = DeliveredWrites { has_archived: true, ..*delivered };
        let mut part = self.undelivered(&with_archived, theirs, now_ms);
        // Only the node's own tombstones may delete from a folded sum.
        let deletions = own.undelivered(delivered, theirs, now_ms);
        if deletions != own.undelivered(&with_archived, theirs, now_ms) {
            part.merge(&deletions, Tombstones::KEEP);
        }
        part
    }

    fn remove_archived(&mut self, archived: &Key) {
        for mine in &mut self.incarnations {
            let Some(theirs) = archived.incarnations.iter().find(|it| it.id == mine.id) else {
                continue;
            };
            mine.counter.remove_archived(&theirs.counter, theirs.deadline.tag());
            mine.collections.merge(&theirs.collections.part(&mine.collections), Tombstones::KEEP);
            let arrived = [theirs.deadline.tag(), theirs.counter.base().tag()];
            // Writes that survive the removal still need their deadline.
            if arrived.contains(&mine.deadline.tag()) && !mine.has_value() {
                mine.deadline = DeadlineRegister::default();
            }
        }
    }
}

fn tombstones_for(of: &Incarnation, node: u32, due: Due, whole: bool) -> Vec<Key> {
    let none = DeadlineRegister::default();
    let members = of.collections.tombstones_for(node, due, whole).into_iter();
    let mut states: Vec<Key> =
        members.map(|it| Key::single(of.id, none, Counter::default(), it)).collect();
    let is_reset = of.deadline.tag().replica.node == node && of.deadline.at_ms().is_none();
    let (deadline, counter) = (
        if is_reset { of.deadline } else { none },
        of.counter.tombstones_for(node, due.of_overlays()),
    );
    if is_reset || counter != Counter::default() {
        states.push(Key::single(of.id, deadline, counter, Collections::default()));
    }
    states
}
