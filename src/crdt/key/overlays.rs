//! Writes bits and HyperLogLog registers over the string of a key.

use super::{Deadline, Key};
use crate::hll::Registers;
use crate::{CellKind, Generation, LayeredBase, Raised, RegisterOverlay, Write};

impl Generation {
    /// Whether bits or registers are live.
    pub(super) fn is_overlaid(&self) -> bool {
        self.counter.is_overlaid()
    }

    /// Whether the value must be flattened before bits are written, because it has increments or
    /// visible registers.
    fn blocks_bits(&self) -> bool {
        // Registers are visible only if there are no bits over them.
        let shows_registers = self.counter.registers().is_some() && self.counter.bits().is_none();
        self.counter.is_counted() || shows_registers
    }

    /// Whether the value must be flattened before registers are raised, because it has increments
    /// or bits.
    fn blocks_registers(&self) -> bool {
        self.counter.is_counted() || self.counter.bits().is_some()
    }
}

impl Key {
    /// The visible string as a base with bits over it ([`StringParts::layered`]).
    ///
    /// [`StringParts::layered`]: crate::StringParts::layered
    #[inline]
    pub fn layered(&self, now_ms: u64) -> Option<LayeredBase<'_>> {
        match self.only_string() {
            Some(only) if !only.is_past(now_ms) => LayeredBase::of(&only.counter),
            _ => self.reading(now_ms)?.layered(),
        }
    }

    /// Writes bits over the visible string (SETBIT, BITFIELD). The value of a counter or
    /// HyperLogLog is first written as the base, as by SET.
    ///
    /// A cleared bit is also cleared in older generations that have it set. Otherwise it would
    /// come back when the newest one expires.
    pub fn put_bits(&mut self, write: &Write, bits: impl IntoIterator<Item = (u32, bool)>) {
        self.prepare_for(write, CellKind::Bits);
        let mut bits = bits.into_iter().peekable();
        let Some((newest, older)) = self.split_newest().filter(|_| bits.peek().is_some()) else {
            return;
        };
        let overlay = newest.counter.bits_to_write(write);
        for (position, bit) in bits {
            overlay.put(write, position.into(), bit);
            let is_set = |old: &&mut Generation| {
                !bit && !old.is_past(write.now_ms) && old.counter.shows_bit(position)
            };
            for old in older.iter_mut().filter(is_set) {
                old.counter.bits_to_write(write).put(write, position.into(), bit);
            }
        }
    }

    /// Raises registers over the visible string, which must be a HyperLogLog or missing (PFADD,
    /// PFMERGE). A string with bits over it is first flattened into the base, as by SET.
    pub fn raise_registers(&mut self, write: &Write, raised: impl IntoIterator<Item = (u16, u8)>) {
        let registers = self.registers_to_raise(write);
        for (register, rank) in raised {
            registers.put(write, register.into(), Raised::One(rank));
        }
    }

    /// Like [`Key::raise_registers`], but writes one wide cell for all registers, of which there
    /// must be at least one. All members must know wide cells.
    pub fn raise_together(&mut self, write: &Write, raised: Registers) {
        self.registers_to_raise(write).put_wide(write, raised);
    }

    fn registers_to_raise(&mut self, write: &Write) -> &mut RegisterOverlay {
        self.prepare_for(write, CellKind::Registers).counter.registers_to_raise(write)
    }

    /// Returns the generation that receives cells of this kind, and flattens what would hide them.
    fn prepare_for(&mut self, write: &Write, kind: CellKind) -> &mut Generation {
        if self.takes_cells(kind) && !self.generations[0].is_past(write.now_ms) {
            return &mut self.generations[0];
        }
        self.clear_deadlines_if_missing(write);
        match kind {
            CellKind::Bits => self.flatten_if(write, Generation::blocks_bits),
            CellKind::Registers => self.flatten_if(write, Generation::blocks_registers),
        }
        self.writable(write)
    }

    /// Replaces the value by its visible string, as a SET of that string would, if `blocks` is true
    /// for a generation that has not expired.
    pub(super) fn flatten_if(&mut self, write: &Write, blocks: impl Fn(&Generation) -> bool) {
        if !self.present(write.now_ms).any(blocks) {
            return;
        }
        if let Some(string) = self.string(write.now_ms).map(|string| string.into_bytes()) {
            self.set_string(write, &string, Deadline::Keep);
        }
    }
}
