//! Combines the replicated state of a string or counter into the value that users see.

use super::{BitOverlay, Counter, RegisterOverlay};
use crate::hll::{self, Registers};
use crate::overlay::PAGE_BYTES;
use headcount_base::Tag;
use headcount_base::decimal::Decimal;
use headcount_base::long_double::LongDouble;
use headcount_base::number::parse_i64;
use smallvec::SmallVec;
use std::borrow::Cow;
use std::ops::{ControlFlow, Range};

/// The length above which a HyperLogLog that is built from registers is dense. This is Redis's
/// default for `hll-sparse-max-bytes`. The directive itself does not apply here, because all nodes
/// must show the same string.
const SPARSE_MAX_BYTES: usize = 3_000;

/// The length of the first piece that [`LayeredBase::read_pieces`] reads.
const FIRST_PIECE_BYTES: usize = 512;
/// The longest piece in which nothing was written.
static ZEROS: [u8; PAGE_BYTES] = [0; PAGE_BYTES];

/// The visible value of a string.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Visible<'a> {
    Integer(i64),
    Bytes(&'a [u8]),
    /// A sum that is not a 64-bit integer, formatted as a decimal number.
    Number(String),
    /// A string built from a base and the bits or registers written over it.
    Composed(Vec<u8>),
}

impl Visible<'_> {
    pub fn into_bytes(self) -> Vec<u8> {
        match self {
            Visible::Integer(value) => value.to_string().into_bytes(),
            Visible::Bytes(string) => string.to_vec(),
            Visible::Number(string) => string.into_bytes(),
            Visible::Composed(string) => string,
        }
    }
}

/// The parts of a string, collected from all its generations that have not expired.
/// [`Self::value`] combines them.
#[derive(Default)]
pub struct StringParts<'a> {
    /// The base that was written last, to which the increments are added.
    base: Option<(Tag, &'a [u8])>,
    /// The sum of the integer increments (INCRBY).
    integer_sum: i128,
    /// The sum of the decimal increments (INCRBYFLOAT).
    decimal_sum: Option<Decimal>,
    /// Whether there are any increments, even if they add up to 0.
    counted: bool,
    /// The bits of each generation, oldest first. Those of a later generation hide those of an
    /// earlier one.
    bits: SmallVec<&'a BitOverlay, 1>,
    registers: SmallVec<&'a RegisterOverlay, 1>,
}

/// A string with bits written over it. Sections of it can be read without building the whole
/// string.
#[derive(Clone, Debug)]
pub struct LayeredBase<'a> {
    base: &'a [u8],
    bits: SmallVec<&'a BitOverlay, 1>,
}

impl<'a> LayeredBase<'a> {
    /// As [`StringParts::layered`], for a single counter.
    #[inline]
    pub(crate) fn of(counter: &'a Counter) -> Option<LayeredBase<'a>> {
        let bits = counter.bits().filter(|_| !counter.is_counted())?;
        let base = counter.base().get().map_or(&[][..], |(_, string)| string);
        Some(LayeredBase { base, bits: [bits].into() })
    }

    pub fn len_bytes(&self) -> usize {
        let bits = self.bits.iter().map(|bits| bits.visible().len_bytes()).max().unwrap_or(0);
        bits.max(self.base.len())
    }

    /// Reads the string from `offset` on. Bytes past its end are zero.
    pub fn read_at(&self, offset: usize, bytes: &mut [u8]) {
        let base = self.base.get(offset..).unwrap_or_default();
        let (below, after) = bytes.split_at_mut(base.len().min(bytes.len()));
        below.copy_from_slice(&base[..below.len()]);
        after.fill(0);
        self.bits.iter().for_each(|bits| bits.visible().write_over(offset, bytes));
    }

    /// The bit at `position`; `None` if the string is shorter.
    pub fn bit(&self, position: u32) -> Option<bool> {
        let at = position as usize / 8;
        let written = self.bits.iter().rev().find_map(|bits| bits.visible().get(position));
        let below = || self.base.get(at).is_some_and(|byte| byte & 0x80 >> (position % 8) != 0);
        written.or_else(|| (at < self.len_bytes()).then(below))
    }

    /// Passes a range of the string to `look` in pieces, each with its offset, until `look` breaks.
    /// A piece is copied only if it combines several layers.
    pub fn read_pieces(
        &self,
        range: Range<usize>,
        mut look: impl FnMut(usize, &[u8]) -> ControlFlow<()>,
    ) {
        // A search often ends early, so the first pieces are short.
        let (mut start, mut len, mut copy) = (range.start, FIRST_PIECE_BYTES, Vec::new());
        while start < range.end {
            if let ([only], true) = (&self.bits[..], self.base.len() <= start) {
                let _ = read_over_zeros(only, start..range.end, look);
                return;
            }
            let end = range.end.min((start / len + 1) * len);
            let piece = self.stored(start..end).unwrap_or_else(|| {
                copy.resize(end - start, 0);
                self.read_at(start, &mut copy);
                &copy
            });
            if look(start, piece).is_break() {
                return;
            }
            (start, len) = (end, PAGE_BYTES.min(len * 8));
        }
    }

    /// A range of the string, if no bits lie over it, and it does not cross the end of the base.
    fn stored(&self, range: Range<usize>) -> Option<&[u8]> {
        if self.bits.iter().any(|bits| bits.visible().touches(range.clone())) {
            return None;
        }
        if self.base.len() <= range.start { ZEROS.get(..range.len()) } else { self.base.get(range) }
    }
}

/// As [`LayeredBase::read_pieces`], where these bits are the only layer. Nothing is copied.
fn read_over_zeros(
    bits: &BitOverlay,
    range: Range<usize>,
    mut look: impl FnMut(usize, &[u8]) -> ControlFlow<()>,
) -> ControlFlow<()> {
    let mut done = range.start;
    for (at, ones) in bits.visible().over_zeros(range.clone()).chain([(range.len(), &[][..])]) {
        let start = range.start + at;
        for gap in (done..start).step_by(PAGE_BYTES) {
            look(gap, &ZEROS[..PAGE_BYTES.min(start - gap)])?;
        }
        if !ones.is_empty() {
            look(start, ones)?;
        }
        done = start + ones.len();
    }
    ControlFlow::Continue(())
}

impl<'a> StringParts<'a> {
    /// Adds the live parts of a counter.
    pub fn include(&mut self, counter: &'a Counter) {
        if let Some((tag, value)) = counter.base().get() {
            self.include_base(tag, value);
        }
        for (_, cell) in counter.cells().filter(|(_, cell)| !cell.is_reset()) {
            self.include_sum(cell.value());
        }
        for (_, cell) in counter.floats().filter(|(_, cell)| !cell.is_reset()) {
            self.include_decimal(&cell.value());
        }
        self.bits.extend(counter.bits());
        self.registers.extend(counter.registers());
    }

    /// Adds a base. The one with the latest tag wins.
    pub(crate) fn include_base(&mut self, tag: Tag, value: &'a [u8]) {
        if self.base.is_none_or(|(latest, _)| tag > latest) {
            self.base = Some((tag, value));
        }
    }

    /// Adds the integer increments of one replica.
    pub(crate) fn include_sum(&mut self, sum: i128) {
        self.counted = true;
        self.integer_sum = self.integer_sum.saturating_add(sum);
    }

    /// Adds the decimal increments of one replica.
    pub(crate) fn include_decimal(&mut self, sum: &Decimal) {
        self.counted = true;
        *self.decimal_sum.get_or_insert_default() += sum;
    }

    /// Combines the parts into the visible value. Returns `None` if nothing is live.
    ///
    /// A base without increments is returned as it was written. A base that is not a number hides
    /// the increments. Integers beyond 64 bits, which merges can produce, are clamped.
    ///
    /// Registers are visible if there are no increments and no bits, and the base is a HyperLogLog
    /// or missing. Bits lie over whatever else is visible.
    #[must_use]
    pub fn value(mut self) -> Option<Visible<'a>> {
        let bits = std::mem::take(&mut self.bits);
        if bits.is_empty() {
            return self.value_without_bits();
        }
        self.registers.clear();
        let mut string = self.value_without_bits().map(Visible::into_bytes).unwrap_or_default();
        let len = bits.iter().map(|bits| bits.visible().len_bytes()).max().unwrap_or(0);
        string.resize(len.max(string.len()), 0);
        bits.iter().for_each(|bits| bits.visible().write_over(0, &mut string));
        Some(Visible::Composed(string))
    }

    /// Returns the base and the bits over it, from which sections can be read without building the
    /// whole string. Returns `None` if there are no bits, or if there are increments too.
    pub fn layered(self) -> Option<LayeredBase<'a>> {
        if self.counted || self.bits.is_empty() {
            return None;
        }
        Some(LayeredBase { base: self.base.map_or(&[][..], |(_, string)| string), bits: self.bits })
    }

    /// The rank of one register, if registers are visible and the base is missing or a dense
    /// HyperLogLog. A sparse base gives `None`, because validating it takes reading all of it.
    pub fn rank(&self, register: u16) -> Option<u8> {
        let below = match self.base {
            None => 0,
            Some((_, string)) if hll::form(string) == Ok(hll::HllEncoding::Dense) => {
                hll::rank(string, register).ok()?
            }
            Some(_) => return None,
        };
        let ranks = self.registers.iter().map(|it| it.visible().registers().get(register));
        ranks.max().map(|rank| rank.max(below)).filter(|_| !self.hides_registers())
    }

    /// Whether there are increments or registers that the value does not show.
    pub(crate) fn hides_counts(&self) -> bool {
        let is_text = |(_, base)| matches!(ParsedBase::parse(base), ParsedBase::NotANumber);
        self.counted && (self.base.is_some_and(is_text) || !self.bits.is_empty())
            || !self.registers.is_empty() && self.registers().is_none()
    }

    /// The value, if it has increments or registers, and shows them.
    pub(crate) fn counted_value(self) -> Option<Vec<u8>> {
        let shows_counts = (self.counted || !self.registers.is_empty()) && !self.hides_counts();
        shows_counts.then(|| self.value())?.map(Visible::into_bytes)
    }

    /// Whether increments or bits hide the registers.
    fn hides_registers(&self) -> bool {
        self.counted || !self.bits.is_empty()
    }

    /// The registers, if they are visible and the base is missing or a HyperLogLog.
    pub fn registers(&self) -> Option<Cow<'a, Registers>> {
        let mut layers = self.registers.iter().map(|&overlay| overlay.visible().registers());
        let mut all = Cow::Borrowed(layers.next().filter(|_| !self.hides_registers())?);
        if let Some((_, string)) = self.base {
            let mut below = Registers::of_string(string).ok()?;
            below.join(&all);
            all = Cow::Owned(below);
        }
        layers.for_each(|layer| all.to_mut().join(layer));
        Some(all)
    }

    /// The value without the bits that lie over it.
    fn value_without_bits(self) -> Option<Visible<'a>> {
        let Some((_, string)) = self.base else {
            if self.counted {
                return Some(self.sum(ParsedBase::Integer(0)));
            }
            return self.hll(None);
        };
        if !self.counted {
            let seen = match parse_i64(string) {
                Some(value) => Visible::Integer(value),
                None => Visible::Bytes(string),
            };
            return self.hll(Some(string)).or(Some(seen));
        }
        match ParsedBase::parse(string) {
            ParsedBase::NotANumber => Some(Visible::Bytes(string)),
            base => Some(self.sum(base)),
        }
    }

    /// Builds the HyperLogLog from the registers and the base. Returns `None` if there are no
    /// registers, or if the base is not a HyperLogLog.
    fn hll(&self, base: Option<&[u8]>) -> Option<Visible<'a>> {
        let registers = self.registers()?;
        let is_dense = base.is_some_and(|string| hll::form(string) == Ok(hll::HllEncoding::Dense));
        let sparse_max_bytes = if is_dense { 0 } else { SPARSE_MAX_BYTES };
        let mut made = registers.to_text(sparse_max_bytes);
        hll::keep_unused(&mut made, base.unwrap_or_default());
        Some(Visible::Composed(made))
    }

    /// Parses a base as a number to which increments can be added.
    pub fn number_of(string: &[u8]) -> Option<Decimal> {
        ParsedBase::parse(string).into_decimal()
    }

    /// Returns the number that must be added to the visible value to make it `to`, or `None` if the
    /// value is not a number.
    ///
    /// The flag matters if that number is 0: it is true if the value can stay as it is. It is false
    /// if a missing value must still be created, or if a string such as `3.0` must still become `3`
    /// (`to_formatted`).
    pub fn difference_to(
        visible: Option<&Visible<'_>>,
        to: &Decimal,
        to_formatted: &[u8],
    ) -> Option<(Decimal, bool)> {
        let (from, is_shown) = match visible {
            None => (Decimal::default(), false),
            Some(Visible::Integer(value)) => (Decimal::from(i128::from(*value)), true),
            Some(Visible::Number(string)) => (Decimal::parse(string.as_bytes())?, true),
            Some(Visible::Bytes(string)) => {
                (StringParts::number_of(string)?, *string == to_formatted)
            }
            Some(Visible::Composed(string)) => {
                (StringParts::number_of(string)?, *string == to_formatted)
            }
        };
        Some((to - &from, is_shown))
    }

    fn sum(self, base: ParsedBase) -> Visible<'a> {
        if let (ParsedBase::Integer(base), None) = (&base, &self.decimal_sum) {
            return Visible::Integer(clamp(self.integer_sum.saturating_add(i128::from(*base))));
        }
        let mut sum = base.into_decimal().unwrap_or_default();
        self.decimal_sum.inspect(|fraction| sum += fraction);
        sum += &Decimal::from(self.integer_sum);
        let string = sum.to_string();
        match parse_i64(string.as_bytes()) {
            Some(value) => Visible::Integer(value),
            None => Visible::Number(string),
        }
    }
}

/// A base, parsed as a number if it is one.
enum ParsedBase {
    Integer(i64),
    Decimal(Decimal),
    NotANumber,
}

impl ParsedBase {
    fn into_decimal(self) -> Option<Decimal> {
        match self {
            ParsedBase::Integer(value) => Some(Decimal::from(i128::from(value))),
            ParsedBase::Decimal(value) => Some(value),
            ParsedBase::NotANumber => None,
        }
    }

    fn parse(string: &[u8]) -> ParsedBase {
        if let Some(value) = parse_i64(string) {
            return ParsedBase::Integer(value);
        }
        let number = LongDouble::parse(string).filter(|number| number.is_finite());
        match number.and_then(|number| Decimal::parse(number.to_redis_string().as_bytes())) {
            Some(decimal) => ParsedBase::Decimal(decimal),
            None => ParsedBase::NotANumber,
        }
    }
}

pub(super) fn clamp(sum: i128) -> i64 {
    i64::try_from(sum).unwrap_or(if sum < 0 { i64::MIN } else { i64::MAX })
}
