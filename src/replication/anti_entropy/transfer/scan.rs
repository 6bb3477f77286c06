//! Scans the items of a transfer in bounded steps: once for the sketch, and once for the pages.

use super::sketch::{Sketch, item_id};
use crate::anti_entropy::answer::AnswerDraft;
use crate::settings::PageSize;
use crate::wire::transfer::{ScanProgress, SketchShape, Subject};
use headcount_base::{Name, UnixMs};
use headcount_crdt::{CausalContext, MemberCursor, MemberScan, MemberVisitor};
use headcount_store::{CollectionId, Extent, Keyspace, SlotSet};
use std::sync::Arc;

/// This node's side of a subject.
#[derive(Debug)]
pub(super) enum Items {
    Keys {
        db: u16,
        slots: SlotSet,
    },
    /// Collections, each with the dots that it had seen before the first scan.
    Members(Vec<(CollectionId, CausalContext)>),
}

/// Where a scan continues.
#[derive(Clone, Debug, Default)]
pub(super) struct PageCursor {
    pub(crate) progress: ScanProgress,
    /// The next shard or collection.
    at: usize,
    member: MemberCursor,
    /// The keys to send of the shards before `at`, and how many of them were sent.
    found: (Arc<[Name]>, usize),
}

/// The value of [`PageCursor::at`] after the last shard.
const NO_SHARD: usize = usize::MAX;

impl Items {
    /// Returns the items of a subject, in all key slots; `None` for tombstones.
    pub(super) fn of(subject: &Subject, keyspace: &Keyspace) -> Option<(Items, Extent)> {
        match subject {
            Subject::Keys { db } => {
                let items = Items::Keys { db: *db, slots: SlotSet::default().others() };
                Some((items, keyspace.states().extent_of_database(*db)))
            }
            Subject::Tombstones => None,
            Subject::Members(collections) => {
                let mut all = Extent::default();
                let described = collections.iter().map(CollectionId::from).map(|id| {
                    let (Extent { items, bytes }, context) =
                        keyspace.states().describe_collection(&id);
                    all = Extent { items: all.items + items, bytes: all.bytes + bytes };
                    (id, context)
                });
                Some((Items::Members(described.collect()), all))
            }
        }
    }

    /// Leaves out the keys that are not in these runs of slots.
    pub(super) fn restrict(&mut self, runs: &[(u16, u16)]) {
        if let Items::Keys { slots, .. } = self {
            *slots = runs.iter().map(|(first, last)| *first..=*last).collect();
        }
    }

    /// Adds the next items that may differ to a page. Without a sketch, all may.
    pub(super) fn fill(
        &self,
        page: &mut AnswerDraft<'_>,
        sketch: Option<&Sketch>,
        cursor: &mut PageCursor,
    ) {
        let (keyspace, mut budget) = (page.known.keyspace, page.known.page.budget());
        let is_equal = sketch.is_some_and(Sketch::is_equal);
        let may_differ =
            |scope, name: &[u8]| sketch.is_none_or(|it| it.may_differ(item_id(scope, name)));
        let PageCursor { progress, at, member, found: (found, sent) } = cursor;
        match self {
            Items::Keys { .. } if is_equal => progress.is_done = true,
            Items::Keys { db, slots } => {
                if *sent == found.len() {
                    let mut names = Vec::new();
                    let mut visit = |name: &[u8], _| match may_differ(0, name) {
                        true => names.push(Name::from_slice(name)),
                        false => progress.items += 1,
                    };
                    let (limit, now_ms) = (budget.members, page.known.now_ms);
                    let next = keyspace.digests().walk(
                        *db,
                        slots,
                        *at as u64,
                        limit,
                        now_ms.get(),
                        &mut visit,
                    );
                    (*at, *found, *sent) =
                        (next.map_or(NO_SHARD, |it| it as usize), names.into(), 0);
                }
                while let Some(name) = found.get(*sent).filter(|_| !page.is_full()) {
                    page.add_whole(*db, name);
                    (*sent, progress.items) = (*sent + 1, progress.items + 1);
                }
                progress.is_done = *at == NO_SHARD && *sent == found.len();
            }
            Items::Members(collections) => {
                while let Some((id, context)) = collections.get(*at).filter(|_| !budget.is_spent())
                {
                    if !is_equal {
                        let picks = |name: &[u8]| may_differ(*at, name);
                        let visitor = MemberVisitor::Picks(&picks);
                        let scan = MemberScan { cursor: member, budget: &mut budget, visitor };
                        page.add_members(id, keyspace.states().scan_collection(id, scan));
                    }
                    if is_equal || *member == MemberCursor::End {
                        page.add_members(id, keyspace.states().end_of_collection(id, context));
                        budget.spend(0, id.name.len() + size_of::<CollectionId>());
                        (*at, *member) = (*at + 1, MemberCursor::Start);
                    }
                }
                progress.items += (page.known.page.budget().members - budget.members) as u64;
                progress.is_done = *at == collections.len();
            }
        }
    }
}

/// A sketch, and how far the scan for it has come.
#[derive(Debug)]
pub(super) struct Sketching {
    pub(super) sketch: Sketch,
    cursor: PageCursor,
    /// The ids and digests that were read and are not in the sketch yet. A shard is read as a
    /// whole, and can have the items of several steps.
    unadded: Vec<(u64, u64)>,
}

impl Sketching {
    pub(super) fn new(shape: SketchShape) -> Sketching {
        Sketching { sketch: Sketch::new(shape), cursor: PageCursor::default(), unadded: Vec::new() }
    }

    pub(super) fn progress(&self) -> ScanProgress {
        let ScanProgress { items, is_done } = self.cursor.progress;
        ScanProgress { items, is_done: is_done && self.unadded.is_empty() }
    }

    /// Adds the next items to the sketch, if any are left.
    pub(super) fn step(
        &mut self,
        items: &Items,
        keyspace: &Keyspace,
        page: PageSize,
        now_ms: UnixMs,
    ) {
        if !self.sketch.allocate() {
            return;
        }
        if self.unadded.is_empty() {
            self.read(items, keyspace, page, now_ms);
        }
        // A read usually ends a little beyond its budget.
        let left = self.unadded.len().saturating_sub(2 * page.budget().members);
        self.sketch.add_all(&self.unadded[left..]);
        self.cursor.progress.items += (self.unadded.len() - left) as u64;
        self.unadded.truncate(left);
    }

    fn read(&mut self, items: &Items, keyspace: &Keyspace, page: PageSize, now_ms: UnixMs) {
        let PageCursor { progress: ScanProgress { is_done, .. }, at, member, .. } =
            &mut self.cursor;
        let mut budget = page.budget();
        let mut add =
            |scope, name: &[u8], digest| self.unadded.push((item_id(scope, name), digest));
        match items {
            Items::Keys { db, slots } => {
                let visit = &mut |name: &[u8], fingerprint| add(0, name, fingerprint);
                let next = keyspace.digests().walk(
                    *db,
                    slots,
                    *at as u64,
                    budget.members,
                    now_ms.get(),
                    visit,
                );
                (*at, *is_done) = (next.map_or(NO_SHARD, |it| it as usize), next.is_none());
            }
            Items::Members(collections) => {
                while let Some((id, _)) = collections.get(*at).filter(|_| !budget.is_spent()) {
                    let mut add_member = |name: &[u8], digest| add(*at, name, digest);
                    let visitor = MemberVisitor::Digests(&mut add_member);
                    keyspace.states().scan_collection(
                        id,
                        MemberScan { cursor: member, budget: &mut budget, visitor },
                    );
                    if *member == MemberCursor::End {
                        (*at, *member) = (*at + 1, MemberCursor::Start);
                    }
                }
                *is_done = *at == collections.len();
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use headcount_base::Replica;
    use headcount_crdt::Deadline;
    use headcount_store::{ChangeHistory, DrainExtent, DrainTarget, KeyRef, Mode};

    #[test]
    fn a_large_shard_is_sketched_in_several_steps() {
        let store = Keyspace::new(1, Replica { node: 1, epoch: 1 }, ChangeHistory::Replicated, 0);
        for name in (0..10_000_u32).map(u32::to_le_bytes) {
            let key = KeyRef::new(0, &name);
            store.open(key, Mode::Exclusive, 9).set_string(key, b"v", Deadline::Clear);
        }
        store.drain(DrainTarget::Peers { now_ms: 9 }, DrainExtent::Whole, &mut |_| ());
        let (items, extent) = Items::of(&Subject::Keys { db: 0 }, &store).expect("keys");
        let mut sketching = Sketching::new(SketchShape::for_subject(extent, 0));
        for _ in 0..10_000 {
            let before = sketching.progress().items;
            sketching.step(&items, &store, PageSize(64), UnixMs::new(9));
            let ScanProgress { items: added, is_done } = sketching.progress();
            assert!(added - before <= 8, "from {before} to {added}");
            assert!(!is_done || added == 10_000, "{added}");
        }
        assert!(sketching.progress().is_done);
    }
}
