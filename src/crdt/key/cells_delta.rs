//! The short path of SETBIT, BITFIELD and PFADD from one node's key into that of another.
//!
//! It applies to a key whose only generation is a string with live overlay cells, and has no
//! increments. Further cells of that kind change neither its type nor its tombstones.

use super::Key;
use crate::WrittenCells;
use crate::{CellKind, Collections, Counter, DeadlineRegister, Generation, Tombstones};
use headcount_base::{Replica, Stamp, Tag};

/// The delta of a key in which one replica has written some bits or registers.
#[derive(Clone, Debug)]
pub struct CellsDelta {
    pub(crate) id: Tag,
    pub(crate) deadline: DeadlineRegister,
    pub(crate) created: Stamp,
    pub(crate) kind: CellKind,
    pub(crate) cells: WrittenCells,
}

impl CellsDelta {
    pub(super) fn max_stamp(&self) -> Stamp {
        self.id.stamp.max(self.deadline.tag().stamp).max(self.created).max(self.cells.max_stamp())
    }

    pub(super) fn to_key(&self) -> Key {
        Key::single(self.id, self.deadline, Counter::of_cells(self), Collections::default())
    }
}

impl Key {
    /// The key's only generation, if that has no collections.
    #[inline]
    pub fn only_string(&self) -> Option<&Generation> {
        self.only_generation().filter(|only| only.collections.is_empty())
    }

    fn only_string_mut(&mut self) -> Option<&mut Generation> {
        self.only_string()?;
        self.generations.first_mut()
    }

    /// Whether the short path applies to cells of this kind, until the key's deadline.
    #[inline]
    pub fn takes_cells(&self, kind: CellKind) -> bool {
        self.only_string().is_some_and(|only| only.counter.shown_cells() == Some(kind))
    }

    /// As [`Key::take_delta`]. Returns `None`, and takes nothing, if the delta has another shape.
    pub fn take_cells(&mut self, me: Replica) -> Option<CellsDelta> {
        let Generation { id, deadline, counter, .. } = self.only_string_mut()?;
        let (kind, cells) = counter.take_written(me)?;
        Some(CellsDelta { id: *id, deadline: *deadline, created: counter.created(), kind, cells })
    }

    /// As [`Key::merge`], if the cells are new, and the key lasts and was not created again. Such a
    /// merge needs no repairs. Returns the key's deadline, or `None` if nothing was merged.
    pub fn merge_cells(
        &mut self,
        theirs: &CellsDelta,
        tombstones: Tombstones,
        now_ms: u64,
    ) -> Option<DeadlineRegister> {
        self.takes_cells(theirs.kind).then_some(())?;
        let mine = self.only_string_mut().filter(|it| it.id == theirs.id && !it.is_past(now_ms))?;
        let mut deadline = mine.deadline;
        deadline.merge(&theirs.deadline);
        if deadline.is_past(now_ms) || theirs.created > mine.counter.created() {
            return None;
        }
        mine.counter.merge_written(theirs, tombstones).then(|| mine.deadline = deadline)?;
        Some(deadline)
    }
}
