//! Finds out which entries the consumer groups of a stream still need.

use super::{Delivered, EntryId, Stream};
use crate::ReplicaMap;
use headcount_base::Name;

/// The entries that every consumer group has read.
#[derive(Clone, Debug)]
pub(super) struct ReadByAll {
    delivered: Delivered,
    /// The lowest of the last ids that the groups have read.
    last: EntryId,
}

impl ReadByAll {
    /// The state of a stream without groups.
    fn everything() -> ReadByAll {
        let delivered = Delivered { floor: EntryId::MAX, writers: ReplicaMap::default() };
        ReadByAll { delivered, last: EntryId::MAX }
    }

    /// Intersects the entries with those that another group has read.
    fn and(self, group: &Delivered) -> ReadByAll {
        let floor = self.delivered.floor.min(group.floor);
        let mut delivered = Delivered { floor, writers: ReplicaMap::default() };
        for (writer, _) in self.delivered.writers.iter().chain(group.writers.iter()) {
            delivered.raise(writer, self.delivered.upto(writer).min(group.upto(writer)));
        }
        ReadByAll { delivered, last: self.last.min(group.last()) }
    }
}

impl Stream {
    fn read_by_all(&self) -> &ReadByAll {
        self.index().read_by_all(|| {
            let groups = self.groups();
            groups.fold(ReadByAll::everything(), |all, group| all.and(&group.progress.delivered))
        })
    }

    /// The highest id that all consumer groups have reached.
    pub fn last_read_by_all(&self) -> EntryId {
        self.read_by_all().last
    }

    /// Whether some consumer group has not read or not acknowledged an entry. As in Redis, that
    /// does not depend on whether the entry exists.
    pub fn is_needed(&self, id: EntryId) -> bool {
        let ReadByAll { delivered, last } = self.read_by_all();
        let upto = self.entries().find(id).map_or(*last, |it| delivered.upto(it.tag().replica));
        upto < id || self.groups_with_pending(id).next().is_some()
    }

    /// The groups in which an entry waits for acknowledgement.
    pub fn groups_with_pending(&self, id: EntryId) -> impl Iterator<Item = &Name> {
        let references = self.index().pending().references(|| {
            self.all_pending().map(|(group, id)| (id, Name::from_slice(group))).collect()
        });
        let of_id = references.range((id, Name::default())..).take_while(move |it| it.0 == id);
        // A pending entry outlives its group if another node has destroyed the group concurrently.
        of_id.map(|(_, group)| group).filter(|group| self.has_group(group))
    }
}
