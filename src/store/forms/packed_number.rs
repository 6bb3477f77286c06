//! A number that INCRBYFLOAT has incremented: its formatted value, and the cells of all replicas.
//!
//! This replica's cell is stored apart from the encoded cells of the others, so that it can be
//! incremented without decoding them.

use super::access_error::AccessError;
use super::entry::Entry;
use super::form::{Form, FormContext};
use super::state::State;
use headcount_base::codec::{Reader, put_bytes};
use headcount_base::decimal::Decimal;
use headcount_base::{Replica, SlimBytes, Stamp, prefetch};
use headcount_crdt::StringValue;
use headcount_crdt::{Counter, LocalFloat, StringParts, Visible};
use smallvec::SmallVec;

/// Number of bytes that this replica's cell takes if its increments are small.
const OWN_BYTES: usize = 32;
/// Number of bytes that the two length prefixes usually take.
const LENGTHS_BYTES: usize = 2;

/// The formatted value, this replica's float cell, and the encoded rest of the counter, in one
/// allocation.
#[derive(Debug)]
pub(crate) struct PackedNumber(SlimBytes);

impl PackedNumber {
    /// Packs a counter with float increments. Returns `None` if its value is not a number, or if it
    /// has tombstones.
    pub(crate) fn of(counter: &Counter, me: Replica) -> Option<PackedNumber> {
        if !counter.has_floats() || counter.has_overlays() || counter.has_tombstones() {
            return None;
        }
        let mut reading = StringParts::default();
        reading.include(counter);
        let string = match reading.value()? {
            Visible::Integer(value) => value.to_string(),
            Visible::Number(string) => string,
            Visible::Bytes(_) | Visible::Composed(_) => return None,
        };
        let mut rest = counter.clone();
        let own = rest.take_float(me).unwrap_or_default();
        PackedNumber::new(string.as_bytes(), &own, &rest.to_bytes())
    }

    fn new(string: &[u8], own: &LocalFloat, rest: &[u8]) -> Option<PackedNumber> {
        let mut cell = SmallVec::<u8, OWN_BYTES>::new();
        if own.opened != Stamp::NEVER {
            cell.extend_from_slice_copy(&own.opened.0.to_le_bytes());
            cell.extend_from_slice_copy(&own.seq.to_le_bytes());
            cell.extend_from_slice_copy(&own.sum.to_bytes());
        }
        let mut bytes = Vec::with_capacity(string.len() + cell.len() + rest.len() + LENGTHS_BYTES);
        put_bytes(&mut bytes, string);
        put_bytes(&mut bytes, &cell);
        bytes.extend_from_slice(rest);
        (bytes.len() <= SlimBytes::MAX_LEN).then(|| PackedNumber(SlimBytes::new(bytes.into())))
    }

    /// Increments the number so that it becomes `to`. Returns false, and changes nothing, if this
    /// replica has no cell in it yet.
    pub(crate) fn move_to(&mut self, to: &Decimal, formatted: &str) -> bool {
        let (string, mut own, rest) = self.parts();
        let Some(from) = Decimal::parse(string).filter(|_| own.opened != Stamp::NEVER) else {
            return false;
        };
        if from != *to {
            own.seq += 1;
            own.sum += &(to - &from);
        }
        let moved = PackedNumber::new(formatted.as_bytes(), &own, rest);
        moved.map(|moved| *self = moved).is_some()
    }

    /// The formatted value, this replica's float cell (empty if it has none), and the encoded rest
    /// of the counter.
    fn parts(&self) -> (&[u8], LocalFloat, &[u8]) {
        let (string, cell, rest) = self.encoded();
        let mut cell = Reader::new(cell);
        let mut number = || cell.array().map_or(0, u64::from_le_bytes);
        let (opened, seq) = (Stamp(number()), number());
        (string, LocalFloat { opened, seq, sum: Decimal::from_bytes(cell.rest()) }, rest)
    }

    fn encoded(&self) -> (&[u8], &[u8], &[u8]) {
        let mut reader = Reader::new(&self.0);
        let mut next = || reader.bytes().unwrap_or_default();
        let (string, cell) = (next(), next());
        (string, cell, reader.rest())
    }

    /// The stamp of the SET on which the increments are based, if that SET made the key a string.
    pub(crate) fn base_stamp(&self) -> Option<Stamp> {
        Counter::base_stamp_in(self.encoded().2).ok().flatten()
    }
}

impl Entry {
    /// Increments a packed number so that it becomes `to`. Returns false, and changes nothing, if
    /// that needs the whole key.
    pub(crate) fn move_packed_number(
        &mut self,
        to: &Decimal,
        formatted: &str,
        now_ms: u64,
    ) -> bool {
        let is_past = self.is_past(now_ms);
        match self.state.in_place() {
            Some(State::Short { number, .. }) if !is_past => number.move_to(formatted).is_some(),
            Some(State::Packed(number)) if !is_past => number.move_to(to, formatted),
            _ => false,
        }
    }
}

impl Form for PackedNumber {
    fn string(&self, _now_ms: u64) -> Result<Option<StringValue<'_>>, AccessError> {
        Ok(Some(StringValue::Borrowed(self.encoded().0)))
    }

    /// Decoding cannot fail, because [`PackedNumber::of`] has written the bytes.
    fn to_counter(&self, context: &FormContext) -> Counter {
        let (_, own, rest) = self.parts();
        let mut counter = Counter::from_bytes(rest).unwrap_or_default();
        if own.opened != Stamp::NEVER {
            counter.put_float_of(context.me, own);
        }
        counter
    }

    fn load(&self) {
        prefetch(&*self.0);
    }

    fn heap_bytes(&self) -> usize {
        self.0.len()
    }
}
