//! The stamp and the replicas to which the records of a collection refer.

use headcount_base::{Replica, Stamp};
use smallvec::SmallVec;

/// The number of replicas up to which a linear search is fast.
const UNORDERED_MAX: usize = 16;

/// The parts of the collection's header that its records refer to.
#[derive(Clone, Debug, Default)]
pub(crate) struct PackedHeader {
    /// The stamp to which the stamps in the records are relative.
    pub(crate) base: Stamp,
    pub(crate) replicas: SmallVec<Replica, 4>,
    /// The indexes in the order of their replicas, if a table has many.
    pub(crate) order: Option<Box<[u16]>>,
}

impl PackedHeader {
    #[inline]
    pub(crate) fn replica(&self, index: u16) -> Replica {
        self.replicas.get(usize::from(index)).copied().unwrap_or_default()
    }

    /// Returns the index of a replica, and adds the replica if it is new. Returns `None` if there
    /// are too many.
    pub(crate) fn index_for(&mut self, replica: Replica) -> Option<u16> {
        let known = self.index_of(replica);
        if known.is_some() || self.replicas.len() == usize::from(u16::MAX) {
            return known;
        }
        let index = self.replicas.len() as u16;
        self.replicas.push(replica);
        if self.replicas.len() > UNORDERED_MAX {
            let mut order = self.order.take().map(Vec::from).unwrap_or_default();
            for new in order.len() as u16..=index {
                order
                    .insert(order.partition_point(|it| self.replica(*it) < self.replica(new)), new);
            }
            self.order = Some(order.into());
        }
        Some(index)
    }

    #[inline]
    pub(crate) fn index_of(&self, replica: Replica) -> Option<u16> {
        match &self.order {
            None => self.replicas.iter().position(|it| *it == replica).map(|index| index as u16),
            Some(order) => self.search(order, replica),
        }
    }

    #[inline(never)]
    fn search(&self, order: &[u16], replica: Replica) -> Option<u16> {
        order.binary_search_by_key(&replica, |index| self.replica(*index)).ok().map(|at| order[at])
    }
}
