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

    /// Forgets the values of members that expired up to the GC epoch `upto`, before their
    /// tombstones are dropped ([`Collection::forget_expired`]). Returns whether peers have to
    /// receive the change.
    pub fn forget_expired(&mut self, now_ms: u64, upto: GcEpoch, now: GcEpoch) -> bool {
        let present =
            self.incarnations.iter_mut().filter(|incarnation| !incarnation.is_past(now_ms));
        let members = present.flat_map(|incarnation| incarnation.collections.each_mut());
        members.fold(false, |forgot, members| forgot | members.forget_expired(upto, now))
    }

    /// Whether users do not see the key, and a deadline of it is still to come.
    pub fn has_unused_deadlines(&self, now_ms: u64) -> bool {
        self.kind(now_ms).is_none()
            && self.incarnations.iter().any(|incarnation| incarnation.expires_later(now_ms))
    }

    /// Forgets such deadlines. Sound only once the removal of the key's data is causally stable, so
    /// that no write is left that they have to end. Peers have to receive the change.
    pub fn forget_unused_deadlines(&mut self, now_ms: u64) {
        self.clear_deadlines_if_missing(now_ms);
    }

    /// Drops tombstones. Sound only once they are causally stable, so that nothing can bring back
    /// what they removed (see "Causal stability" in docs/design/replication.md).
    ///
    /// Tombstones of members are dropped, and fresh cells become plain, up to the GC epoch `upto`.
    /// Forgotten state is dropped if the `whole` key is confirmed, because nothing in it died
    /// later.
    ///
    /// An expired incarnation is dropped if the tag of its deadline is in `ended`. Until then the
    /// newest one is needed because its deadline names the next incarnation, and older ones because
    /// peers may still believe them to be live. An incarnation whose deadline is still to come
    /// stays even if it is empty: peers have that deadline too, and it ends whatever they write to
    /// the incarnation.
    pub fn collect(&mut self, now_ms: u64, upto: GcEpoch, whole: bool, ended: &[Tag]) {
        self.incarnations.retain(|incarnation| match incarnation.is_past(now_ms) {
            true => !ended.contains(&incarnation.deadline.tag()),
            false => incarnation.collect(upto, whole) || incarnation.expires_later(now_ms),
        });
    }

    /// Drops all tombstones from a state of which no peer has received anything yet. Cells in the
    /// state then apply to whatever text a peer has.
    pub fn drop_tombstones(&mut self, now_ms: u64) {
        self.incarnations
            .retain(|incarnation| !incarnation.is_past(now_ms) && incarnation.drop_tombstones());
    }

    /// Drops everything dead at once, for a node that has neither peers nor a log.
    pub fn collect_all(&mut self, now_ms: u64) {
        let upto = GcEpoch(u32::MAX);
        self.incarnations
            .retain(|incarnation| !incarnation.is_past(now_ms) && incarnation.collect(upto, true));
        self.incarnations.iter_mut().for_each(|incarnation| incarnation.counter.flatten());
    }
}
