//! All overlays over one string.

use super::{BitOverlay, Bitmap, RegisterOverlay, RegisterRanks, WrittenCells};
use crate::wire::{Decoder, Encoder, flag_if};
use crate::{Due, Register, Tombstones};
use headcount_base::codec::Malformed;
use headcount_base::{Replica, Stamp, Tag};

// Flags in the first byte: which overlays follow.
const BITS: u8 = 1;
const REGISTERS: u8 = 2;

/// The kind of the cells in an overlay.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CellKind {
    Bits,
    Registers,
}

/// Bits and registers. Most keys that have overlays have only one kind.
#[derive(Clone, Debug, Default)]
pub(crate) struct Overlays {
    pub(crate) bits: BitOverlay,
    pub(crate) registers: RegisterOverlay,
    /// The tag of the base that was last put into a delta. It is local to this node and is not
    /// merged.
    sent_base: Tag,
}

impl Overlays {
    fn of(bits: BitOverlay, registers: RegisterOverlay) -> Overlays {
        Overlays { bits, registers, sent_base: Tag::NEVER }
    }

    #[inline]
    pub(crate) fn has_value(&self) -> bool {
        self.bits.has_value() || self.registers.has_value()
    }

    pub(crate) fn is_blank(&self) -> bool {
        self.bits.is_blank() && self.registers.is_blank()
    }

    pub(crate) fn has_unstable(&self) -> bool {
        self.bits.has_unstable() || self.registers.has_unstable()
    }

    pub(crate) fn reset(&mut self, tombstones: Tombstones) {
        self.bits.reset(tombstones);
        self.registers.reset(tombstones);
    }

    pub(crate) fn merge(&mut self, other: &Overlays, tombstones: Tombstones) {
        self.bits.merge(&other.bits, tombstones);
        self.registers.merge(&other.registers, tombstones);
    }

    pub(crate) fn collect(&mut self, due: Due, whole: bool) {
        self.bits.collect(due.of_bits(), whole);
        self.registers.collect(due.of_registers(), whole);
    }

    pub(crate) fn drop_tombstones(&mut self) {
        self.bits.drop_tombstones();
        self.registers.drop_tombstones();
    }

    pub(crate) fn tombstones_hash(&self) -> u64 {
        self.bits.tombstones_hash() ^ self.registers.tombstones_hash().rotate_left(1)
    }

    pub(crate) fn only_tombstones(&self) -> Overlays {
        Overlays::of(self.bits.only_tombstones(), self.registers.only_tombstones())
    }

    #[must_use]
    pub(crate) fn take_delta(&mut self, me: Replica) -> Overlays {
        Overlays::of(self.bits.take_delta(me), self.registers.take_delta(me))
    }

    /// Applies [`Overlay::part`](super::Overlay::part) to bits and registers.
    pub(crate) fn part(&self, delta: &Overlays) -> Overlays {
        Overlays::of(self.bits.part(&delta.bits), self.registers.part(&delta.registers))
    }

    pub(crate) fn mark_all_unsent(&mut self) {
        self.bits.mark_all_unsent();
        self.registers.mark_all_unsent();
    }

    /// Whether the next delta must include everything, the base too.
    pub(crate) fn is_all_unsent(&self) -> bool {
        self.bits.is_all_unsent() || self.registers.is_all_unsent()
    }

    /// Whether the next delta of `me` must include this base. A live base may be long, so only its
    /// writer sends it, and only once. A reset base is short and is always sent.
    pub(crate) fn must_send_base(&mut self, me: Replica, base: &Register) -> bool {
        let is_sent = self.is_base_sent(me, base);
        self.sent_base = base.tag();
        !is_sent
    }

    fn is_base_sent(&self, me: Replica, base: &Register) -> bool {
        base.is_live() && (base.tag() == self.sent_base || !me.reports(base.tag().replica))
    }

    pub(crate) fn max_stamp(&self) -> Stamp {
        self.bits.max_stamp().max(self.registers.max_stamp())
    }

    pub(crate) fn max_tag(&self) -> Tag {
        self.bits.max_tag().max(self.registers.max_tag())
    }

    /// The heap bytes, including the struct itself.
    pub(crate) fn heap_bytes(&self) -> usize {
        self.bits.heap_bytes() + self.registers.heap_bytes() + size_of::<Tag>()
    }

    pub(crate) fn encode(&self, out: &mut Encoder) {
        let has_bits = !self.bits.is_unused();
        let has_registers = !self.registers.is_unused();
        out.byte(flag_if(has_bits, BITS) | flag_if(has_registers, REGISTERS));
        if has_bits {
            self.bits.encode(out);
        }
        if has_registers {
            self.registers.encode(out);
        }
    }

    pub(crate) fn decode(from: &mut Decoder<'_>) -> Result<Overlays, Malformed> {
        let flags = from.byte()?;
        if flags & !(BITS | REGISTERS) != 0 {
            return Err(Malformed("an unknown kind of overlay"));
        }
        let mut overlays = Overlays::default();
        if flags & BITS != 0 {
            overlays.bits = BitOverlay::decode(from)?;
        }
        if flags & REGISTERS != 0 {
            overlays.registers = RegisterOverlay::decode(from)?;
        }
        Ok(overlays)
    }
}

/// Overlays that have only [`WrittenCells`] of one kind.
impl Overlays {
    pub(crate) fn of_written(kind: CellKind, cells: &WrittenCells) -> Overlays {
        match kind {
            CellKind::Bits => Overlays::of(cells.to_overlay(), RegisterOverlay::default()),
            CellKind::Registers => Overlays::of(BitOverlay::default(), cells.to_overlay()),
        }
    }

    /// As [`Overlays::take_delta`], if the delta has this shape and needs no base.
    pub(crate) fn take_written(
        &mut self,
        me: Replica,
        base: &Register,
    ) -> Option<(CellKind, WrittenCells)> {
        (self.is_base_sent(me, base) || *base == Register::default()).then_some(())?;
        let written = if self.registers.is_unused() && self.registers.unsent_changes.is_empty() {
            (CellKind::Bits, self.bits.take_written(me)?)
        } else if self.bits.is_unused() && self.bits.unsent_changes.is_empty() {
            (CellKind::Registers, self.registers.take_written(me)?)
        } else {
            return None;
        };
        self.sent_base = base.tag();
        Some(written)
    }

    /// Applies [`Overlay::merge_written`](super::Overlay::merge_written) to the bits or registers.
    pub(crate) fn merge_written(
        &mut self,
        kind: CellKind,
        theirs: &WrittenCells,
        tombstones: Tombstones,
    ) -> bool {
        match kind {
            CellKind::Bits => self.bits.merge_written(theirs, tombstones),
            CellKind::Registers => self.registers.merge_written(theirs, tombstones),
        }
    }

    pub(crate) fn encode_written(kind: CellKind, cells: &WrittenCells, out: &mut Encoder) {
        out.byte(if kind == CellKind::Bits { BITS } else { REGISTERS });
        cells.encode(out);
    }

    /// Reads overlays into an empty list. Returns `None` if they have another shape.
    pub(crate) fn read_written(
        cells: &mut WrittenCells,
        from: &mut Decoder<'_>,
    ) -> Result<Option<CellKind>, Malformed> {
        Ok(match from.byte()? {
            BITS => cells.read::<Bitmap>(from)?.then_some(CellKind::Bits),
            REGISTERS => cells.read::<RegisterRanks>(from)?.then_some(CellKind::Registers),
            _ => None,
        })
    }
}

/// Compares the replicated state, and ignores which changes have been sent.
impl PartialEq for Overlays {
    fn eq(&self, other: &Overlays) -> bool {
        self.bits == other.bits && self.registers == other.registers
    }
}

impl Eq for Overlays {}
