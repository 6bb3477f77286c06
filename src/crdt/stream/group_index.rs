//! The index of a stream's consumer groups: their decoded progress, their consumers, and the ids of
//! their pending entries.

use super::{EntryId, GroupProgress, PartName, PendingEntry, StreamPart};
use crate::rank_tree::{RankIter, RankTree};
use headcount_base::Name;
use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::atomic::{AtomicU64, Ordering};

/// The consumer groups of a stream by name. A group that was destroyed is listed as long as it has
/// parts, which another node may have written concurrently.
#[derive(Clone, Debug, Default)]
pub(super) struct GroupIndex {
    by_name: BTreeMap<Name, Box<IndexedGroup>>,
    /// The number of groups that exist.
    count: usize,
    /// The sum of [`IndexedGroup::heap_bytes`] of all groups.
    bytes: usize,
}

/// What the parts of one consumer group say.
#[derive(Clone, Debug, Default)]
pub(super) struct IndexedGroup {
    /// Whether the group has its own part.
    pub(super) exists: bool,
    /// The contents of that part, unless they are malformed.
    pub(super) start: Option<GroupProgress>,
    /// The progress parts, ordered by node.
    pub(super) of_nodes: Vec<NodeProgress>,
    pub(super) consumers: BTreeMap<Name, IndexedConsumer>,
    /// The number of consumers that exist.
    pub(super) consumer_count: usize,
    pub(super) pending: PendingIds,
}

/// The progress part of one node.
#[derive(Clone, Debug)]
pub(super) struct NodeProgress {
    pub(super) node: u32,
    /// The contents of the part, unless they are malformed.
    pub(super) progress: Option<GroupProgress>,
}

/// A consumer that has a part, or to which entries are assigned.
#[derive(Debug, Default)]
pub(super) struct IndexedConsumer {
    /// Whether the consumer has a part.
    pub(super) exists: bool,
    pub(super) pending: PendingIds,
    /// The time of the last attempt to read that `Stream::note_poll` has recorded.
    pub(super) polled_ms: AtomicU64,
}

/// The ids of pending entries, in order.
#[derive(Clone, Debug, Default)]
pub(super) struct PendingIds(RankTree<EntryId>);

impl Clone for IndexedConsumer {
    fn clone(&self) -> IndexedConsumer {
        let polled_ms = self.polled_ms.load(Ordering::Relaxed).into();
        IndexedConsumer { exists: self.exists, pending: self.pending.clone(), polled_ms }
    }
}

impl PendingIds {
    pub(super) fn len(&self) -> usize {
        self.0.len()
    }

    pub(super) fn first_and_last(&self) -> Option<[EntryId; 2]> {
        Some([*self.0.get(0)?, *self.0.get(self.len() - 1)?])
    }

    pub(super) fn all(&self) -> RankIter<'_, EntryId> {
        self.0.range(0..self.len())
    }

    pub(super) fn within(&self, ids: RangeInclusive<EntryId>) -> RankIter<'_, EntryId> {
        let start = match *ids.start() {
            EntryId::MIN => 0,
            first => self.0.partition_point(|id| *id < first),
        };
        let end = match *ids.end() {
            EntryId::MAX => self.len(),
            last => self.0.partition_point(|id| *id <= last),
        };
        self.0.range(start..end.max(start))
    }

    fn set(&mut self, id: EntryId, is_in: bool) {
        match is_in {
            true => _ = self.0.insert(id),
            false => _ = self.0.remove(|known| known.cmp(&id)),
        }
    }
}

impl GroupIndex {
    pub(super) fn get(&self, group: &[u8]) -> Option<&IndexedGroup> {
        self.by_name.get(group).map(|group| &**group)
    }

    /// All groups that have parts, in the order of their names.
    pub(super) fn iter(&self) -> impl Iterator<Item = (&[u8], &IndexedGroup)> {
        self.by_name.iter().map(|(name, group)| (&**name, &**group))
    }

    /// The number of groups that exist.
    pub(super) fn count(&self) -> usize {
        self.count
    }

    /// Adds a part of a consumer group if it `is_in` the stream, and otherwise removes it.
    pub(super) fn set(&mut self, group: &[u8], name: PartName<'_>, part: &StreamPart, is_in: bool) {
        edit_entry(&mut self.by_name, group, |known| {
            self.count -= usize::from(known.exists);
            self.bytes -= known.heap_bytes();
            known.set(name, part, is_in);
            self.count += usize::from(known.exists);
            self.bytes += known.heap_bytes();
            known.has_parts()
        });
    }

    pub(super) fn heap_bytes(&self) -> usize {
        self.by_name.len() * size_of::<(Name, usize, IndexedGroup)>() + self.bytes
    }
}

impl IndexedGroup {
    /// The consumers that exist, in the order of their names.
    pub(super) fn consumer_names(&self) -> impl Iterator<Item = &[u8]> {
        self.consumers.iter().filter(|(_, it)| it.exists).map(|(name, _)| &**name)
    }

    /// The memory that the lists of the group take.
    fn heap_bytes(&self) -> usize {
        self.of_nodes.len() * size_of::<NodeProgress>()
            + self.consumers.len() * size_of::<(Name, IndexedConsumer)>()
            // The id of a pending entry is listed by its group and by its consumer.
            + 2 * self.pending.len() * size_of::<EntryId>()
    }

    fn has_parts(&self) -> bool {
        self.exists
            || !self.of_nodes.is_empty()
            || !self.consumers.is_empty()
            || self.pending.len() > 0
    }

    fn set(&mut self, name: PartName<'_>, part: &StreamPart, is_in: bool) {
        let progress = || is_in.then(|| GroupProgress::of_body(part.body()).ok()).flatten();
        match name {
            PartName::Group { .. } => (self.exists, self.start) = (is_in, progress()),
            PartName::Progress { node, .. } => {
                self.of_nodes.retain(|known| known.node != node);
                if is_in {
                    let at = self.of_nodes.partition_point(|known| known.node < node);
                    self.of_nodes.reserve_exact(1);
                    self.of_nodes.insert(at, NodeProgress { node, progress: progress() });
                }
            }
            PartName::Consumer { consumer, .. } => {
                self.edit_consumer(consumer, |known| known.exists = is_in);
            }
            PartName::Pending { id, .. } => {
                self.pending.set(id, is_in);
                if let Some(consumer) = PendingEntry::consumer_in(part.body()) {
                    self.edit_consumer(consumer, |known| known.pending.set(id, is_in));
                }
            }
            _ => {}
        }
    }

    fn edit_consumer(&mut self, name: &[u8], edit: impl FnOnce(&mut IndexedConsumer)) {
        edit_entry(&mut self.consumers, name, |known| {
            self.consumer_count -= usize::from(known.exists);
            edit(known);
            self.consumer_count += usize::from(known.exists);
            known.exists || known.pending.len() > 0
        });
    }
}

/// Changes the value of a name, or a default value. `edit` returns whether the map keeps it.
fn edit_entry<T: Default>(
    map: &mut BTreeMap<Name, T>,
    name: &[u8],
    edit: impl FnOnce(&mut T) -> bool,
) {
    let is_kept = match map.get_mut(name) {
        Some(known) => edit(known),
        None => edit(map.entry(Name::from_slice(name)).or_default()),
    };
    if !is_kept {
        map.remove(name);
    }
}
