//! Garbage collection of a key's tombstones.

use super::Key;
#[cfg(doc)]
use crate::Collection;
use crate::GcEpoch;
use headcount_base::Tag;

impl Key {
    /// Whether [`Key::collect`] could drop anything.
    pub fn has_tombstones(&self, now_ms: u64) -> bool {
        self.incarnations
            .iter()
            .any(|incarnation| incarnation.is_past(now_ms) || incarnation.has_tombstones(now_ms))
    }

    /// Resets the values of members that expired up to the GC epoch `upto`, before their tombstones
    /// are dropped ([`Collection::reset_expired`]). Returns whether peers have to receive the
    /// change.
    pub fn reset_expired(
        &mut self,
        now_ms: u64,
        upto: GcEpoch,
        now: GcEpoch,
        passed_ms: u64,
    ) -> bool {
        let members = self.present_mut(now_ms).flat_map(|it| it.collections.each_mut());
        members.fold(false, |has_changed, members| {
            has_changed | members.reset_expired(upto, now, passed_ms)
        })
    }

    /// Brings back the members that had expired by a clock which was set back since.
    pub fn restore_unexpired(&mut self, now_ms: u64) {
        self.collections_mut().for_each(|members| members.restore_unexpired(now_ms));
    }

    /// Whether the key does not exist for users but still has a deadline in the future.
    pub fn has_unused_deadlines(&self, now_ms: u64) -> bool {
        self.kind(now_ms).is_none()
            && self.present(now_ms).any(|incarnation| incarnation.expires_later(now_ms))
    }

    /// Resets the deadlines of a key that does not exist for users. The deletion of its data must
    /// be causally stable, so that no write is in flight to which the deadlines apply. Peers have
    /// to receive the change.
    pub fn reset_unused_deadlines(&mut self, now_ms: u64) {
        if self.kind(now_ms).is_none() {
            self.present_mut(now_ms).for_each(|incarnation| incarnation.deadline.reset());
        }
    }

    /// Drops tombstones. They must be causally stable, so that nothing can bring back what they
    /// removed (rule R3 in docs/design/replication.md).
    ///
    /// Tombstones of members are dropped, and overlay cells become stable, up to the GC epoch
    /// `upto`. Reset state is dropped only if `whole` is true, which means that the key's latest
    /// reset is causally stable too.
    ///
    /// An expired incarnation is dropped if the tag of its deadline is in `ended`. Until then the
    /// newest one is needed because its deadline is the id of the next incarnation, and older ones
    /// because peers may still consider them live. An incarnation with a deadline in the future
    /// stays even if it is empty: peers have that deadline too, and it applies to whatever they
    /// write. Offers stay until [`Key::drop_old_offers`].
    pub fn collect(&mut self, now_ms: u64, upto: GcEpoch, whole: bool, ended: &[Tag]) {
        self.incarnations.retain(|incarnation| match incarnation.is_past(now_ms) {
            true => !ended.contains(&incarnation.deadline.tag()),
            false if incarnation.is_offer() => true,
            false => incarnation.collect(upto, whole) || incarnation.expires_later(now_ms),
        });
    }

    /// Drops all tombstones from a state of which no peer has received anything yet. Its overlay
    /// cells then apply to whatever string a peer has.
    pub fn drop_tombstones(&mut self, now_ms: u64) {
        self.incarnations
            .retain(|incarnation| !incarnation.is_past(now_ms) && incarnation.drop_tombstones());
    }

    /// Drops all tombstones and expired incarnations at once, on a node that has neither peers nor
    /// a log.
    pub fn collect_all(&mut self, now_ms: u64) {
        let upto = GcEpoch(u32::MAX);
        self.incarnations
            .retain(|incarnation| !incarnation.is_past(now_ms) && incarnation.collect(upto, true));
        self.incarnations.iter_mut().for_each(|incarnation| incarnation.counter.flatten());
    }
}
