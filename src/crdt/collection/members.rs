//! The implementation of [`Members`] and [`FullMembers`] for the full form of a collection.

use super::layout::table::MemberRef;
use super::tracking::{DeltaTracking, hash_of_resets};
use super::wire::encode_member;
use super::{CausalContext, Collection, Index, MemberScan, Series, Structured, Tombstone, Value};
use crate::wire::Encoder;
use crate::{
    Collections, Due, Fold, FoldSearch, FoldStep, FullMembers, GcCycle, Kind, Members, Postponed,
    RetiredWriters, Tombstones, Write,
};
use headcount_base::{Name, Replica, Stamp};

impl<V: Value> Members for Collection<V> {
    fn kind(&self) -> Kind {
        V::KIND
    }

    fn len(&self) -> usize {
        Collection::len(self)
    }

    fn known_len(&self) -> usize {
        self.len() + self.tombstones.len()
    }

    fn as_full(&self) -> Option<&dyn FullMembers> {
        Some(self)
    }

    fn created(&self) -> Stamp {
        if V::LEAVES_TOMBSTONES { self.created } else { Stamp::NEVER }
    }

    fn digest(&self) -> u64 {
        Collection::digest(self)
    }

    /// The heap bytes of the collection. The size of long names and values is estimated from a
    /// sample of the first members.
    fn heap_bytes(&self) -> usize {
        size_of::<Collection<V>>()
            + self.members.heap_bytes()
            + self.tombstones.heap_bytes()
            + self.expiry_queue.heap_bytes()
            + self.series.heap_bytes()
            + self.index.heap_bytes()
            + self.tracking.as_ref().map_or(0, |tracking| tracking.heap_bytes())
    }

    fn next_expiry_ms(&self) -> Option<u64> {
        Collection::next_expiry_ms(self)
    }

    fn has_member_tombstones(&self) -> bool {
        !self.tombstones.is_empty()
    }

    fn tombstones_hash(&self) -> u64 {
        let reset_digest = self.tracking.as_ref().map_or(0, |tracking| tracking.reset_digest);
        hash_of_resets(reset_digest, self.is_empty(), self.reset_vector.tags())
    }

    /// The call takes O(n) at worst.
    fn has_live_member(&self, now_ms: u64) -> bool {
        let is_live = |at_ms: Option<u64>| at_ms.is_none_or(|at_ms| at_ms > now_ms);
        !self.series.is_empty() || self.members.iter().any(|member| is_live(member.deadline_ms()))
    }

    fn purge_some_expired(
        &mut self,
        now_ms: u64,
        tombstones: Tombstones,
        max: usize,
        visit: &mut dyn FnMut(&[u8]),
    ) -> usize {
        match max {
            usize::MAX => self.purge_all(now_ms, tombstones, visit),
            max => self.purge_one_by_one(now_ms, tombstones, max, visit),
        }
    }

    fn take_delta(&mut self, me: Replica) -> Collections {
        Box::new(Collection::take_delta(self, me)).into()
    }

    fn to_collections(&self) -> Collections {
        Box::new(self.clone()).into()
    }

    /// Whether the collection is a delta that contains no update.
    fn reports_nothing(&self) -> bool {
        let is_idle = |tracking: &DeltaTracking| {
            let dot_range =
                tracking.dot_range.filter(|dot_range| dot_range.since == dot_range.upto);
            dot_range.is_some()
        };
        self.is_blank() && self.tracking.as_deref().is_some_and(is_idle)
    }

    fn drop_member(&mut self, name: &[u8]) {
        self.take_member(&self.locate(name), name);
        self.tombstones.remove(name);
    }

    fn mark_all_unsent(&mut self, tombstones: Tombstones) {
        self.track(tombstones);
        self.tracking.iter_mut().for_each(|tracking| tracking.note_all());
    }
}

impl<V: Value> FullMembers for Collection<V> {
    fn for_each_name<'a>(&'a self, visit: &mut dyn FnMut(&'a [u8])) {
        let live = self.members.iter().map(MemberRef::name);
        live.chain(self.tombstones.names()).for_each(visit);
    }

    fn scan_known(&self, scan: &mut MemberScan<'_>) -> Option<Collections> {
        let part = Collection::scan_known(self, scan);
        (part.known_len() > 0).then(|| Box::new(part).into())
    }

    fn only_head(&self) -> Collections {
        Box::new(Collection { tracking: self.tracking.clone(), ..self.without_members() }).into()
    }

    fn causal_context(&self) -> CausalContext {
        Collection::causal_context(self)
    }

    fn head_with(&self, context: &CausalContext) -> Collections {
        Box::new(Collection::head_with(self, context)).into()
    }

    fn search_foldable(&self, fold: &Fold, cursor: u64, count: usize) -> FoldSearch {
        Collection::search_foldable(self, fold, cursor, count)
    }

    fn fold_member(
        &mut self,
        name: &[u8],
        step: (FoldStep, &Fold),
        tombstones: Tombstones,
    ) -> bool {
        Collection::fold_member(self, name, step, tombstones)
    }

    fn prune_context(&mut self, retired: &RetiredWriters) {
        Collection::prune_context(self, retired);
    }

    fn is_blank(&self) -> bool {
        Collection::is_blank(self)
    }

    fn has_tombstones(&self) -> bool {
        Collection::has_tombstones(self)
    }

    /// The latest stamp in the collection. The call reads all members, so it suits only states that
    /// are rarely written.
    fn max_stamp(&self) -> Stamp {
        let dots = self.known().map(|(_, member)| member.max_stamp());
        let seen = self.tracking.iter().map(|tracking| tracking.seen.max_stamp());
        dots.chain(seen).fold(self.created.max(self.reset_vector.max_stamp()), Stamp::max)
    }

    fn reset(&mut self, tombstones: Tombstones) {
        Collection::reset(self, tombstones);
    }

    fn reset_if_large(&mut self, write: &Write) {
        Collection::reset_if_large(self, write);
    }

    fn needs_forwarding(&self) -> bool {
        Collection::needs_forwarding(self)
    }

    fn tombstone_bytes(&self) -> usize {
        self.tombstones.heap_bytes()
    }

    fn narrow(&self, due: &mut Due, max: usize) -> usize {
        let positions = (1..=max).zip(self.tombstones.due(*due).map(|it| it.position));
        let (count, last) = positions.last().unwrap_or_default();
        if count == max {
            due.last = last;
        }
        count
    }

    fn due_table(&self, due: Due) -> Option<Stamp> {
        self.tombstones.due_table(due)
    }

    fn drop_table(&mut self, id: Stamp) {
        self.tombstones.drop_table(id);
    }

    fn due_names(&self, due: Due) -> Vec<Name> {
        self.tombstones.due(due).map(|record| Name::from_slice(record.name())).collect()
    }

    fn move_tombstone(&mut self, name: &[u8], gc_cycle: GcCycle) {
        if let Some(tombstone) = self.tombstones.get(name) {
            self.tombstones.insert(name, &Tombstone { gc_cycle, ..tombstone });
        }
    }

    fn drop_known(&mut self, name: &[u8]) {
        if self.tombstones.remove(name).is_none() {
            self.drop_member(name);
        }
    }

    fn reset_expired(&mut self, due: Due, now: GcCycle, passed_ms: u64) -> Postponed {
        Collection::reset_expired(self, due, now, passed_ms)
    }

    fn has_live_tombstones(&self) -> bool {
        self.tombstones.may_have_writes()
            && self.tombstones.encoded().any(|it| it.decode().has_write())
    }

    fn restore_unexpired(&mut self, now_ms: u64) {
        Collection::restore_unexpired(self, now_ms);
    }

    fn collect(&mut self, due: Due, whole: bool) {
        Collection::collect(self, due, whole);
    }

    fn encode(&self, out: &mut Encoder) {
        self.head().encode(out);
        self.known().for_each(|(name, member)| encode_member(out, &name, &member));
    }
}
