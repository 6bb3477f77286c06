//! The commonest delta of an overlay: some bits or registers that one replica has written.
//!
//! It is taken, encoded, decoded and merged as a short list. Its bytes are those of the
//! [`Overlay`] that it stands for.

use super::wire::{UNSTABLE_BYTES_MIN, decode_cell, encode_cell};
use super::{Overlay, OverlayCells, UnstableCell};
use crate::wire::{Decoder, Encoder};
use crate::{GcCycle, Tombstones};
use headcount_base::codec::Malformed;
use headcount_base::{Replica, Stamp, Tag};
use smallvec::SmallVec;

/// The numbers of stamps in `stable`, `reset_vector` and `stable_reset`, as they are encoded.
const NO_OTHER_STAMPS: [u8; 3] = [0; 3];

/// One or more live cells of one writer, none of which is wide.
#[derive(Clone, Debug, Default)]
pub(crate) struct WrittenCells {
    /// The writer and its latest stamp in the overlay. No cell is later.
    latest: Tag,
    /// The cells, ordered by position.
    cells: SmallVec<WrittenCell, 4>,
}

#[derive(Clone, Copy, Debug)]
struct WrittenCell {
    stamp: Stamp,
    position: u32,
    value: u8,
}

impl WrittenCells {
    pub(crate) fn max_stamp(&self) -> Stamp {
        self.latest.stamp
    }

    /// Appends a cell. Returns `None` if the list cannot hold it.
    #[inline]
    fn push<C: OverlayCells>(&mut self, position: u64, tag: Tag, value: &C::Value) -> Option<()> {
        let (position, value) = (u32::try_from(position).ok()?, C::to_byte(value)?);
        let is_next = self.cells.last().is_none_or(|last| last.position < position);
        (is_next && tag.replica == self.latest.replica && tag.stamp <= self.latest.stamp)
            .then(|| self.cells.push(WrittenCell { stamp: tag.stamp, position, value }))
    }

    fn each<C: OverlayCells>(
        &self,
        gc_cycle: GcCycle,
    ) -> impl Iterator<Item = (C::Key, UnstableCell<C::Value>)> {
        self.cells.iter().map(move |cell| {
            let (writer, value) = (self.latest.replica, Some(C::of_byte(cell.value)));
            let tag = Tag::new(cell.stamp, writer);
            (C::key(cell.position.into(), writer), UnstableCell { tag, value, gc_cycle })
        })
    }

    pub(super) fn to_overlay<C: OverlayCells>(&self) -> Overlay<C> {
        let mut overlay = Overlay::default();
        overlay.seen.raise(self.latest.replica, self.latest.stamp);
        self.each::<C>(GcCycle::default()).for_each(|(key, it)| overlay.add_unstable(key, it));
        overlay
    }

    /// Writes the same as [`Overlay::encode`].
    pub(super) fn encode(&self, out: &mut Encoder) {
        out.varint(1);
        out.tag(self.latest);
        out.out().extend_from_slice(&NO_OTHER_STAMPS);
        out.varint(self.cells.len() as u64);
        let mut last = 0;
        for WrittenCell { stamp, position, value } in &self.cells {
            let tag = Tag::new(*stamp, self.latest.replica);
            encode_cell(out, &mut last, (*position).into(), tag, true);
            out.byte(*value);
        }
    }

    /// Reads an overlay into an empty list. Returns false if it has another shape.
    pub(super) fn read<C: OverlayCells>(
        &mut self,
        from: &mut Decoder<'_>,
    ) -> Result<bool, Malformed> {
        if from.varint()? != 1 {
            return Ok(false);
        }
        self.latest = from.tag()?;
        if from.reader().array::<3>()? != NO_OTHER_STAMPS {
            return Ok(false);
        }
        let (mut position, count) = (0, from.reader().count(UNSTABLE_BYTES_MIN)?);
        self.cells.reserve(count);
        for _ in 0..count {
            let (tag, is_live) = decode_cell::<C>(from, &mut position)?;
            if !is_live
                || position >= C::WIDE_MIN
                || self.push::<C>(position, tag, &C::decode_value(position, from)?).is_none()
            {
                return Ok(false);
            }
        }
        Ok(!self.cells.is_empty())
    }
}

impl<C: OverlayCells> Overlay<C> {
    /// As [`Overlay::take_delta`]. Returns `None`, and takes nothing, if the delta has another
    /// shape.
    pub(super) fn take_written(&mut self, me: Replica) -> Option<WrittenCells> {
        let mut reported = self.seen.tags().filter(|tag| me.reports(tag.replica));
        let latest = reported.next().filter(|tag| !self.reset_vector.includes(*tag))?;
        reported.next().is_none().then_some(())?;
        let keys = self.unsent_changes.only_keys()?;
        let mut written = WrittenCells { latest, cells: SmallVec::with_capacity(keys.len()) };
        for key in keys {
            let cell = self.unstable.get(*key)?;
            // The cell of a peer may have replaced this node's.
            if me.reports(cell.tag.replica) {
                written.push::<C>(C::position(*key), cell.tag, cell.value.as_ref()?)?;
            }
        }
        (!written.cells.is_empty()).then(|| self.unsent_changes = Default::default())?;
        Some(written)
    }

    /// As [`Overlay::merge`], if all cells are later than what this overlay has of their writer.
    /// They then change its digest, and none of its resets. Otherwise returns false, and merges
    /// nothing.
    pub(super) fn merge_written(&mut self, theirs: &WrittenCells, tombstones: Tombstones) -> bool {
        let earliest = theirs.cells.iter().map(|cell| cell.stamp).min().unwrap_or_default();
        let earliest = Tag::new(earliest, theirs.latest.replica);
        if self.stamps().iter().any(|stamps| stamps.includes(earliest)) {
            return false;
        }
        self.seen.raise(theirs.latest.replica, theirs.latest.stamp);
        let (gc_cycle, mut dead) = (tombstones.gc_cycle(), Vec::new());
        for (key, cell) in theirs.each::<C>(gc_cycle) {
            dead.extend(self.merge_unstable(key, &cell, gc_cycle).map(|value| (key, value)));
        }
        self.hide(&dead, false);
        true
    }
}
