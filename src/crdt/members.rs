//! Collections whose type is known only at run time.

#[cfg(doc)]
use super::Collection;
use super::canonical::CanonicalForm;
use super::wire::Encoder;
use super::{
    CausalContext, Collections, DeadlineRegister, Due, Fold, FoldSearch, FoldStep, GcCycle, Kind,
    MemberCursor, MemberScan, MembersDelta, Merged, Postponed, RetiredWriters, Tombstones, Write,
};
use headcount_base::{Name, Replica, Stamp, Tag};

/// What [`Members::collect_in_place`] has dropped.
#[derive(Debug)]
pub struct CollectedMembers {
    /// The members whose tombstones were dropped.
    pub removed: Vec<Name>,
    /// Whether a reset vector or reset parts of live members were dropped.
    pub has_resets: bool,
}

/// The operations of a [`Collection`] that do not depend on the type of its values.
///
/// The default methods suit a form without deadlines and tombstones.
pub trait Members {
    fn kind(&self) -> Kind;
    fn len(&self) -> usize;
    /// The stamp at which the key last became this type. Of several live types, the latest is
    /// visible.
    ///
    /// A node drops a limit, including its creation stamp, as soon as all reservations have
    /// expired. So that all nodes agree, limits report no stamp and every other type hides them.
    fn created(&self) -> Stamp;
    fn digest(&self) -> u64;
    fn heap_bytes(&self) -> usize;

    fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The number of live members and tombstones.
    fn known_len(&self) -> usize {
        self.len()
    }

    /// The collection itself, if it has its full form.
    fn as_full(&self) -> Option<&dyn FullMembers> {
        None
    }

    fn next_expiry_ms(&self) -> Option<u64> {
        None
    }

    /// Whether the collection holds tombstones of removed or expired members.
    fn has_member_tombstones(&self) -> bool {
        false
    }

    /// A hash that changes whenever more of the collection is reset, and is 0 if nothing is. It
    /// leaves out the tombstones of members, which [`Members::has_member_tombstones`] reports.
    fn tombstones_hash(&self) -> u64 {
        0
    }

    /// The bytes that a packed collection takes for its tombstones and its reset vector.
    fn packed_reset_bytes(&self) -> usize {
        0
    }

    /// Removes all members for a DEL, as [`FullMembers::reset`] does. Returns `None`, and changes
    /// nothing, if this form cannot do that.
    fn delete_in_place(&mut self, _tombstones: Tombstones) -> Option<()> {
        None
    }

    /// Drops fewer than `max` tombstones as [`FullMembers::collect`] does, from a collection that
    /// has live members and no expired ones. Returns `None` if the full form has to do that, which
    /// may find some reset parts dropped already.
    fn collect_in_place(
        &mut self,
        _due: Due,
        _whole: bool,
        _max: usize,
    ) -> Option<CollectedMembers> {
        None
    }

    /// Prefetches the members with these names, if the collection is large.
    fn load_members(&self, _names: &mut dyn Iterator<Item = &[u8]>) {}

    /// Whether any member is alive at `now_ms`, even if `purge_expired` has not run yet.
    fn has_live_member(&self, _now_ms: u64) -> bool {
        !self.is_empty()
    }

    /// The fingerprint of a key whose only generation holds this collection and nothing else.
    fn fingerprint(&self, id: Tag, deadline: &DeadlineRegister, name: &[u8], now_ms: u64) -> u64 {
        let mut form = CanonicalForm::new();
        if !self.is_empty() && !deadline.is_past(now_ms) {
            let created = self.kind().rules().has_creation_stamp.then(|| self.created());
            form.generation(id, deadline, created);
            form.collection(self.kind(), self.created(), self.digest());
        }
        form.fingerprint(name)
    }

    fn purge_expired(&mut self, now_ms: u64, tombstones: Tombstones) -> usize {
        self.purge_some_expired(now_ms, tombstones, usize::MAX, &mut |_| {})
    }

    /// Removes up to `max` expired members, passes their names to `visit`, and returns their
    /// number.
    fn purge_some_expired(
        &mut self,
        _now_ms: u64,
        _tombstones: Tombstones,
        _max: usize,
        _visit: &mut dyn FnMut(&[u8]),
    ) -> usize {
        0
    }

    fn take_delta(&mut self, me: Replica) -> Collections;
    /// Takes about `max` members of the next delta ([`Collection::take_part`]).
    fn take_part(&mut self, _max: usize) -> Option<Collections> {
        None
    }
    /// Returns a part of the whole state and the next cursor ([`Collection::part_from`]). Returns
    /// `None` for forms that are always read as a whole.
    fn part_from(
        &self,
        _cursor: Option<&MemberCursor>,
        _count: usize,
    ) -> Option<(Collections, MemberCursor)> {
        None
    }
    /// A copy of the whole collection.
    fn to_collections(&self) -> Collections;
    /// The current state of the members that `delta` mentions ([`Collection::part`]).
    fn part(&self, delta: &Collections) -> Collections {
        self.to_collections().part(delta)
    }
    /// Converts the collection into the smallest form that can hold it.
    fn shrink(&mut self) {}

    /// Whether everything in the collection has expired without tombstones, so that peers need no
    /// update.
    fn is_fully_expired(&self) -> bool {
        false
    }

    /// Merges a delta in place, on a node that keeps tombstones. Returns `None`, and changes
    /// nothing, if the delta is of another type or this form cannot do that.
    fn merge_delta(
        &mut self,
        _delta: &MembersDelta<'_>,
        _tombstones: Tombstones,
        _has_peers: bool,
    ) -> Option<Merged> {
        None
    }

    /// Whether [`Key::amend_recreated`](crate::Key::amend_recreated) may have to run before
    /// [`Members::merge_delta`].
    fn may_need_amendment(&self, _delta: &MembersDelta<'_>) -> bool {
        false
    }

    /// Prepares to encode the next delta directly, which is cheaper than [`Members::take_delta`].
    /// Returns false if this form cannot do that.
    fn begin_delta(&mut self, _me: Replica, _has_peers: bool) -> bool {
        false
    }

    /// Encodes the delta that [`Members::begin_delta`] has prepared. The caller has to call
    /// [`Members::finish_delta`] afterwards.
    fn encode_delta(&self, out: &mut Encoder) {
        self.encode_all(out);
    }

    /// Encodes what [`Members::to_collections`] returns.
    fn encode_all(&self, out: &mut Encoder) {
        self.to_collections().each().for_each(|(_, members)| members.encode(out));
    }

    fn finish_delta(&mut self) {}

    /// Whether the next delta would be empty, apart from removals that the log records by name. If
    /// the collection is itself a delta, whether it is empty.
    fn reports_nothing(&self) -> bool {
        false
    }

    /// Drops a member without leaving a tombstone, to replay a removal from the log. If the member
    /// has expired by the time of the replay, its tombstone is dropped: that still has its value.
    fn drop_member(&mut self, name: &[u8]);
    /// Makes the next delta the whole collection, because no peer has received any of it.
    fn mark_all_unsent(&mut self, tombstones: Tombstones);
}

/// The operations of a whole key on its collections, which only the full form supports.
pub trait FullMembers: Members {
    /// Visits the names of the live and the removed members, except for the entries of a stream.
    fn for_each_name<'a>(&'a self, visit: &mut dyn FnMut(&'a [u8]));
    /// Takes a step of a scan, and returns the picked members, if any, without causal context.
    fn scan_known(&self, scan: &mut MemberScan<'_>) -> Option<Collections>;
    fn causal_context(&self) -> CausalContext;
    /// The collection without any member or tombstone, and with another causal context.
    fn head_with(&self, context: &CausalContext) -> Collections;
    /// The state or delta without any member or tombstone, but with its causal context.
    fn only_head(&self) -> Collections;
    /// Looks at about `count` members, from a cursor on.
    fn search_foldable(&self, fold: &Fold, cursor: u64, count: usize) -> FoldSearch;
    /// Takes a step of a fold in a member, and returns whether that has changed it.
    fn fold_member(&mut self, name: &[u8], step: (FoldStep, &Fold), tombstones: Tombstones)
    -> bool;
    /// Drops the retired writers that the causal context does not need.
    fn prune_context(&mut self, retired: &RetiredWriters);
    fn is_blank(&self) -> bool;
    fn has_tombstones(&self) -> bool;
    fn max_stamp(&self) -> Stamp;
    fn reset(&mut self, tombstones: Tombstones);
    /// Does most of the work of [`FullMembers::reset`] at once, if there are many members.
    fn reset_if_large(&mut self, write: &Write);
    /// The id of the table that a large deletion has left, if it can be dropped as a whole.
    fn due_table(&self, due: Due) -> Option<Stamp>;
    fn drop_table(&mut self, id: Stamp);
    /// Whether the next delta may have members that a merge has left to be forwarded.
    fn needs_forwarding(&self) -> bool;
    /// The heap bytes of the tombstones of members.
    fn tombstone_bytes(&self) -> usize;

    /// Ends `due` after about `max` tombstones, which must not be 0, and returns their number.
    fn narrow(&self, due: &mut Due, max: usize) -> usize;

    fn due_names(&self, due: Due) -> Vec<Name>;

    /// Puts the tombstone of a member into another GC cycle.
    fn move_tombstone(&mut self, name: &[u8], gc_cycle: GcCycle);

    /// Drops all state of a member, whether it is live or a tombstone.
    fn drop_known(&mut self, name: &[u8]);

    fn reset_expired(&mut self, due: Due, now: GcCycle, passed_ms: u64) -> Postponed;
    /// Whether an expired or removed member still has a live dot.
    fn has_live_tombstones(&self) -> bool;
    fn restore_unexpired(&mut self, now_ms: u64);
    fn collect(&mut self, due: Due, whole: bool);
    fn encode(&self, out: &mut Encoder);
}
