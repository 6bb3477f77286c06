//! Counters that consist only of increments, which are merged without building a [`Key`].

use super::{Collections, Counter, DeadlineRegister, Key, PlainCell, Register};
use headcount_base::{Replica, Stamp, Tag};
use smallvec::SmallVec;

/// The cells of a counter, ordered by replica. Most groups have only a few nodes.
pub type PlainCells = SmallVec<(Replica, PlainCell), 3>;

/// A counter with one generation that was never set or reset, and whose cells each have an
/// increment.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Count {
    /// The id of the generation.
    pub id: Tag,
    pub deadline: DeadlineRegister,
    /// The stamp at which the key became a string.
    pub created: Stamp,
    pub cells: PlainCells,
}

impl Count {
    /// The count of a generation with this counter; `None` if that holds anything else.
    pub fn of(id: Tag, deadline: DeadlineRegister, counter: &Counter) -> Option<Count> {
        let has_base = *counter.base() != Register::default();
        if has_base || counter.has_floats() || counter.has_overlays() || counter.cells().len() == 0
        {
            return None;
        }
        let cells = counter.cells().map(|(replica, cell)| Some((replica, cell.plain()?)));
        Some(Count {
            id,
            deadline,
            created: counter.created(),
            cells: cells.collect::<Option<_>>()?,
        })
    }

    pub fn to_key(&self) -> Key {
        let cells = self.cells.iter().map(|(replica, cell)| (*replica, cell.to_cell()));
        let counter = Counter::merged(self.created, cells);
        Key::single(self.id, self.deadline, counter, Collections::default())
    }

    pub(crate) fn max_stamp(&self) -> Stamp {
        let cells = self.cells.iter().map(|(_, cell)| cell.opened);
        cells.fold(self.created.max(self.deadline.tag().stamp).max(self.id.stamp), Stamp::max)
    }

    /// Leaves out the cells of all other replicas, if this one has a cell. Returns whether it has.
    #[inline]
    pub fn keep_only(&mut self, replica: Replica) -> bool {
        let Some(own) = self.cells.iter().position(|(by, _)| *by == replica) else { return false };
        self.cells.swap(0, own);
        self.cells.truncate(1);
        true
    }

    /// Leaves out the cells of all but the `active` replicas, if there are several. This is for a
    /// delta in which this node has only incremented after the stamp `since`. A key with a deadline
    /// stays whole, because it may have expired on a peer.
    pub fn omit_inactive(&mut self, active: &[Replica], since: Stamp) {
        let inactive = self.cells.iter().filter(|(by, _)| !active.contains(by)).count();
        if (2..self.cells.len()).contains(&inactive) && self.deadline.is_clear_since(since) {
            self.cells.retain(|(by, _)| active.contains(by));
        }
    }

    /// Merges another state of the same generation. Returns whether anything has changed.
    pub fn merge(&mut self, other: &Count) -> bool {
        let before = (self.deadline, self.created);
        self.deadline.merge(&other.deadline);
        self.created = self.created.max(other.created);
        let (mut has_changed, mut at) = (before != (self.deadline, self.created), 0);
        for (replica, theirs) in &other.cells {
            while self.cells.get(at).is_some_and(|(known, _)| known < replica) {
                at += 1;
            }
            match self.cells.get_mut(at).filter(|(known, _)| known == replica) {
                Some((_, mine)) if mine == theirs => {}
                Some((_, mine)) => {
                    let mut merged = mine.to_cell();
                    merged.merge(&theirs.to_cell());
                    let merged = merged.plain().unwrap_or(*mine);
                    has_changed |= std::mem::replace(mine, merged) != merged;
                }
                None => {
                    self.cells.insert(at, (*replica, *theirs));
                    has_changed = true;
                }
            }
        }
        has_changed
    }
}
