//! Keeps the old names of a fence beyond its end, so that the next fence can use them again.
//!
//! A restart or a join ends a fence, but tells the absent members nothing. So the names stay right
//! until some node exchanges data with an absent member. Each node answers for its own contacts: it
//! gives up its record of the fence before it has one. It also does so if a member is removed that
//! may have had such a contact, because nobody can ask that member any more.
//!
//! - Fences nest. While a second node is away, the others build a fence without both. When that
//!   node is back, the first fence continues, and what only the second fence has held is collected.
//! - Names belong to one assignment of the slots. After a request for a move, all groups note their
//!   names again, under the same id.
//! - A *newcomer* has started without members in this boot, and has met neither an absent member
//!   nor one that was removed since. It gets the names from a node of its group.
//! - The names are logged again after a snapshot has begun, because the snapshot replaces the log.

use super::name_pages::{ArrivedNames, page_of};
use crate::wire::{FenceRecord, FenceReport, NamesId, NamesPage};
use headcount_base::NodeId;
use headcount_store::OldNames;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The fences since which this node has had no contact with their absent members.
#[derive(Debug)]
pub(crate) struct StoredFences {
    /// The oldest comes first. Each later one has more absent members.
    fences: Vec<StoredFence>,
    /// All nodes with which this one has ever exchanged data; `None` if it cannot name them, or
    /// one of them is removed.
    met: Option<BTreeSet<NodeId>>,
}

#[derive(Debug)]
struct StoredFence {
    record: FenceRecord,
    /// `None` after a crash that came before all names were in the log.
    names: Option<Arc<OldNames>>,
    /// The number of lists of names that are in the journal.
    logged: usize,
}

/// The state of a node that has never met another one.
impl Default for StoredFences {
    fn default() -> StoredFences {
        StoredFences { fences: Vec::new(), met: Some(BTreeSet::new()) }
    }
}

impl StoredFences {
    /// The state of a member that has started with these `records` and `pages` in its log.
    pub(crate) fn loaded(
        records: Vec<FenceRecord>,
        mut pages: BTreeMap<NamesId, ArrivedNames>,
    ) -> StoredFences {
        let load = |record: FenceRecord| {
            let names = pages.remove(&record.id).and_then(ArrivedNames::finish);
            StoredFence { record, names, logged: OldNames::LISTS }
        };
        StoredFences { fences: records.into_iter().map(load).collect(), met: None }
    }

    pub(crate) fn records(&self) -> impl Iterator<Item = &FenceRecord> {
        self.fences.iter().map(|fence| &fence.record)
    }

    pub(crate) fn names(&self, id: NamesId) -> Option<&Arc<OldNames>> {
        self.fences.iter().find(|fence| fence.record.id == id)?.names.as_ref()
    }

    pub(crate) fn heap_bytes(&self) -> usize {
        self.fences.iter().flat_map(|fence| &fence.names).map(|names| names.heap_bytes()).sum()
    }

    /// Whether a contact with this node would end a stored fence.
    pub(crate) fn lacks(&self, node: NodeId) -> bool {
        self.records().any(|record| record.absent.contains(&node))
    }

    /// What this node tells its peers. `others` are the other members.
    pub(crate) fn report(&self, others: impl Iterator<Item = NodeId>) -> FenceReport {
        let is_unmet = |node: &NodeId| self.met.as_ref().is_some_and(|met| !met.contains(node));
        let never_met = others.filter(is_unmet).collect();
        FenceReport { stored: self.records().cloned().collect(), never_met }
    }

    /// Adds the fence that has just been built, in place of an earlier one of the same side.
    pub(crate) fn store(&mut self, record: FenceRecord, names: Arc<OldNames>) {
        if self.names(record.id).is_none() {
            self.fences.retain(|fence| fence.record.absent != record.absent);
            self.fences.push(StoredFence { record, names: Some(names), logged: 0 });
        }
    }

    /// Records that data is about to be exchanged with a node.
    pub(crate) fn note_contact(&mut self, node: NodeId) {
        self.fences.retain(|fence| !fence.record.absent.contains(&node));
        self.met.iter_mut().for_each(|met| _ = met.insert(node));
    }

    /// Records that an incarnation of a node is no member any more. Its `last` report has been true
    /// until its end.
    pub(crate) fn note_removed(&mut self, node: NodeId, last: &FenceReport) {
        self.fences.retain_mut(|StoredFence { record, .. }| {
            let was_absent = record.absent.contains(&node);
            record.absent.retain(|it| *it != node);
            let has_kept = last.stored.iter().any(|it| it.id.fence == record.id.fence);
            !record.absent.is_empty()
                && (was_absent || has_kept || last.is_newcomer(&record.absent))
        });
        self.met.take_if(|met| met.contains(&node));
    }

    /// Gives up all fences, because this node may have data that any member knows.
    pub(crate) fn clear(&mut self) {
        (self.fences, self.met) = (Vec::new(), None);
    }

    /// Takes the next page of names that the journal lacks.
    pub(crate) fn take_unlogged(&mut self) -> Option<NamesPage> {
        self.fences.iter_mut().filter(|it| it.logged < OldNames::LISTS).find_map(|fence| {
            let page = page_of(fence.names.as_ref()?, fence.record.id, fence.logged);
            fence.logged += page.lists.len();
            Some(page)
        })
    }

    /// Has all names logged again, because a snapshot replaces the log so far.
    pub(crate) fn log_again(&mut self) {
        self.fences.iter_mut().for_each(|fence| fence.logged = 0);
    }
}
