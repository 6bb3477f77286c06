//! A small map keyed by replica.

use headcount_base::codec::Malformed;
use headcount_base::{Replica, Stamp, Tag};

/// A map with room for more values than this frees the room of those that are removed.
const CAPACITY_KEPT_MAX: usize = 4;

/// A map keyed by replica. It is a sorted vector, because few keys are written by more than a
/// handful of replicas.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplicaMap<T> {
    entries: Vec<(Replica, T)>,
}

impl<T> Default for ReplicaMap<T> {
    fn default() -> Self {
        ReplicaMap { entries: Vec::new() }
    }
}

impl<T> ReplicaMap<T> {
    #[inline]
    pub(crate) fn of_one(entry: (Replica, T)) -> ReplicaMap<T> {
        ReplicaMap { entries: vec![entry] }
    }

    /// Prefetches the entries.
    #[inline]
    pub(crate) fn load(&self) {
        headcount_base::prefetch(&*self.entries);
    }

    pub(crate) fn get(&self, replica: Replica) -> Option<&T> {
        self.find(replica).ok().map(|at| &self.entries[at].1)
    }

    pub(crate) fn get_mut(&mut self, replica: Replica) -> Option<&mut T> {
        self.find(replica).ok().map(|at| &mut self.entries[at].1)
    }

    /// Returns the value of a replica. If there is none, the result of `new` is inserted first.
    pub(crate) fn get_or_insert_with(
        &mut self,
        replica: Replica,
        new: impl FnOnce() -> T,
    ) -> &mut T {
        let at = match self.find(replica) {
            Ok(at) => at,
            Err(at) => {
                self.insert(at, replica, new());
                at
            }
        };
        &mut self.entries[at].1
    }

    /// Makes room for this many further values.
    pub(crate) fn reserve(&mut self, more: usize) {
        self.entries.reserve_exact(more);
    }

    /// Appends the value of a replica that sorts after all others. Fails if it does not.
    pub(crate) fn push(&mut self, replica: Replica, value: T) -> Result<(), Malformed> {
        if self.entries.last().is_some_and(|(last, _)| *last >= replica) {
            return Err(Malformed("replicas out of order"));
        }
        self.insert(self.entries.len(), replica, value);
        Ok(())
    }

    pub(crate) fn iter(&self) -> impl ExactSizeIterator<Item = (Replica, &T)> + Clone {
        self.entries.iter().map(|(replica, value)| (*replica, value))
    }

    pub(crate) fn values_mut(&mut self) -> impl Iterator<Item = &mut T> {
        self.entries.iter_mut().map(|(_, value)| value)
    }

    pub(crate) fn retain(&mut self, mut keep: impl FnMut(Replica, &T) -> bool) {
        self.entries.retain(|(replica, value)| keep(*replica, value));
        if self.entries.capacity() > CAPACITY_KEPT_MAX {
            self.entries.shrink_to_fit();
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// Whether any replica is one of [`Replica::for_fold`].
    #[inline]
    pub(crate) fn has_folds(&self) -> bool {
        self.entries.first().is_some_and(|(replica, _)| replica.is_for_folds())
    }

    pub(crate) fn len(&self) -> usize {
        self.entries.len()
    }

    /// Heap memory of the map in bytes, without that of its values.
    pub(crate) fn heap_bytes(&self) -> usize {
        self.entries.capacity() * size_of::<(Replica, T)>()
    }

    /// Merges another map. Where both have a value, `merge` combines them.
    pub(crate) fn merge_with(&mut self, other: &ReplicaMap<T>, merge: impl Fn(&mut T, &T))
    where
        T: Clone,
    {
        for (replica, theirs) in other.iter() {
            match self.find(replica) {
                Ok(at) => merge(&mut self.entries[at].1, theirs),
                Err(at) => self.insert(at, replica, theirs.clone()),
            }
        }
    }

    /// Inserts a value. The capacity grows by one at a time, because there may be millions of maps,
    /// most of which never get a second value.
    fn insert(&mut self, at: usize, replica: Replica, value: T) {
        self.entries.reserve_exact(1);
        self.entries.insert(at, (replica, value));
    }

    fn find(&self, replica: Replica) -> Result<usize, usize> {
        self.entries.binary_search_by_key(&replica, |(replica, _)| *replica)
    }
}

impl<T> FromIterator<(Replica, T)> for ReplicaMap<T> {
    /// Of several values for one replica, the first is kept.
    fn from_iter<I: IntoIterator<Item = (Replica, T)>>(entries: I) -> Self {
        let mut map = ReplicaMap::default();
        entries
            .into_iter()
            .for_each(|(replica, value)| _ = map.get_or_insert_with(replica, || value));
        map
    }
}

/// A map of stamps is a version vector.
impl ReplicaMap<Stamp> {
    pub(crate) fn raise(&mut self, replica: Replica, upto: Stamp) {
        let known = self.get_or_insert_with(replica, || Stamp::NEVER);
        *known = upto.max(*known);
    }

    pub(crate) fn join(&mut self, other: &ReplicaMap<Stamp>) {
        self.merge_with(other, |mine, theirs| *mine = (*mine).max(*theirs));
    }

    pub(crate) fn includes(&self, tag: Tag) -> bool {
        self.get(tag.replica).is_some_and(|upto| *upto >= tag.stamp)
    }

    /// Whether the vector includes all stamps of `other`.
    pub(crate) fn covers(&self, other: &ReplicaMap<Stamp>) -> bool {
        other.tags().all(|tag| self.includes(tag))
    }

    pub(crate) fn tags(&self) -> impl ExactSizeIterator<Item = Tag> {
        self.entries.iter().map(|(replica, stamp)| Tag::new(*stamp, *replica))
    }

    pub(crate) fn max_stamp(&self) -> Stamp {
        self.entries.iter().map(|(_, stamp)| *stamp).max().unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_large_map_frees_the_room_of_removed_values() {
        let map = |len| (0..len).map(|node| (Replica { node, epoch: 1 }, 0)).collect();
        let [mut large, small]: [ReplicaMap<u64>; 2] = [30, 3].map(map);
        large.retain(|replica, _| replica.node < 3);
        assert_eq!(large.heap_bytes(), small.heap_bytes());
    }
}
