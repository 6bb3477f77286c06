//! Hash fields in packed collections, which are read and incremented in place.

use super::reading::clamp;
use super::{
    Counter, Field, FloatCell, PackedValue, Packer, PlainCell, StringParts, Unpacker, Visible,
};
use either::Either;
use headcount_base::codec::{Reader, put_varint};
use headcount_base::decimal::Decimal;
use headcount_base::number::parse_i64;
use headcount_base::{Stamp, Tag};
use std::ops::Range;

/// The kind of a value that was written with the field's latest dot.
pub(super) const WRITTEN: u8 = 0;
/// The kind of a value that is preceded by the tag of its write.
pub(super) const TAGGED: u8 = 1;
/// The kind of a single counter cell: its tag, then its two sums.
pub(super) const COUNT: u8 = 2;
/// The kind of any other value without reset parts, which [`pack_sum`] writes.
pub(super) const SUM: u8 = 3;

/// The layout of a [`SUM`]: whether it has a base, and the number of integer and float cells.
struct SumLayout {
    has_base: bool,
    cells: u8,
    floats: u8,
}

impl SumLayout {
    const CELLS_MAX: usize = 15;
    const FLOATS_MAX: usize = 7;

    fn of(byte: u8) -> SumLayout {
        SumLayout { has_base: byte & 1 != 0, cells: byte >> 1 & 15, floats: byte >> 5 }
    }

    fn to_byte(&self) -> u8 {
        u8::from(self.has_base) | self.cells << 1 | self.floats << 5
    }
}

/// Packs a counter: its layout and creation stamp, then the base and the cells of all replicas,
/// each with its tag. Returns `None` if anything in it is reset.
pub(super) fn pack_sum(counter: &Counter, out: &mut Packer<'_>) -> Option<u8> {
    let (base, cells, floats) = (counter.base().get(), counter.cells(), counter.floats());
    let is_small = cells.len() <= SumLayout::CELLS_MAX && floats.len() <= SumLayout::FLOATS_MAX;
    if !is_small || counter.has_overlays() || counter.tombstones_hash() != 0 {
        return None;
    }
    let parts = SumLayout {
        has_base: base.is_some(),
        cells: cells.len() as u8,
        floats: floats.len() as u8,
    };
    out.bytes(&[parts.to_byte()]);
    out.stamp(counter.created());
    if let Some((tag, string)) = base {
        out.tag(tag)?;
        out.varint(string.len() as u64);
        out.bytes(string);
    }
    for (replica, cell) in cells {
        let cell = cell.plain()?;
        out.tag(Tag::new(cell.opened, replica))?;
        out.varint(cell.added);
        out.varint(cell.subtracted);
    }
    for (replica, cell) in floats {
        let [(seq, sum), (0, _)] = cell.sums() else { return None };
        let sum = sum.to_bytes();
        out.tag(Tag::new(cell.opened(), replica))?;
        out.varint(seq);
        out.varint(sum.len() as u64);
        out.bytes(&sum);
    }
    Some(SUM)
}

/// Reads what [`pack_sum`] wrote.
pub(super) fn unpack_sum(from: &Unpacker<'_>) -> Counter {
    let mut reader = from.reader();
    let parts = SumLayout::of(reader.byte().unwrap_or_default());
    let created = from.stamp(&mut reader);
    let base = parts.has_base.then(|| {
        let tag = from.tag(&mut reader);
        (tag, reader.bytes().unwrap_or_default())
    });
    let mut counter = Counter::summed(created, base, parts.cells.into());
    for _ in 0..parts.cells {
        let tag = from.tag(&mut reader);
        let cell = cell(&mut reader, tag.stamp);
        counter.put_cell(tag.replica, cell.to_cell());
    }
    for _ in 0..parts.floats {
        let tag = from.tag(&mut reader);
        let seq = reader.varint().unwrap_or_default();
        let sum = Decimal::from_bytes(reader.bytes().unwrap_or_default());
        let cell = FloatCell::of(tag.stamp, [(seq, sum), (0, Decimal::default())]);
        counter.put_float(tag.replica, cell);
    }
    counter
}

/// Adds a packed field to the [`StringParts`] that are collected from several generations.
pub(super) fn add_to<'a>(from: &Unpacker<'a>, reading: &mut StringParts<'a>) {
    let mut reader = from.reader();
    match from.value.kind {
        WRITTEN => reading.include_base(from.latest, reader.rest()),
        TAGGED => {
            let tag = from.tag(&mut reader);
            reading.include_base(tag, reader.rest());
        }
        SUM => _ = add_sum_to(reader, reading, |reader| from.tag(reader)),
        _ => {
            from.tag(&mut reader);
            reading.include_sum(cell(&mut reader, Stamp::NEVER).value());
        }
    }
}

/// Adds a packed [`SUM`] to the parts of a string. `read_tag` reads each tag in it.
fn add_sum_to<'a>(
    mut reader: Reader<'a>,
    reading: &mut StringParts<'a>,
    read_tag: impl Fn(&mut Reader<'a>) -> Tag,
) -> Option<()> {
    let parts = SumLayout::of(reader.byte().ok()?);
    PackedValue::skip_stamp(&mut reader);
    if parts.has_base {
        let tag = read_tag(&mut reader);
        reading.include_base(tag, reader.bytes().ok()?);
    }
    for _ in 0..parts.cells {
        read_tag(&mut reader);
        reading.include_sum(cell(&mut reader, Stamp::NEVER).value());
    }
    for _ in 0..parts.floats {
        read_tag(&mut reader);
        reader.varint().ok()?;
        reading.include_decimal(&Decimal::from_bytes(reader.bytes().ok()?));
    }
    Some(())
}

fn visible_sum(bytes: &[u8]) -> Option<Visible<'_>> {
    let mut reading = StringParts::default();
    // There is only one base, so its tag does not matter.
    add_sum_to(Reader::new(bytes), &mut reading, |reader| {
        PackedValue::skip_tag(reader);
        Tag::NEVER
    })?;
    reading.value()
}

/// Reads the two sums of a counter cell.
#[inline]
pub(super) fn cell(reader: &mut Reader<'_>, opened: Stamp) -> PlainCell {
    let mut sum = || reader.varint().unwrap_or_default();
    PlainCell { opened, added: sum(), subtracted: sum() }
}

/// Reads the cells of a packed field that has nothing but integer cells. Each item is the index of
/// a replica, and its cell.
pub(crate) struct PackedCells<'a> {
    bytes: usize,
    reader: Reader<'a>,
    base: Stamp,
    /// The stamp at which the field was created.
    pub(crate) created: Stamp,
    /// The number of cells that have not been read.
    pub(crate) left: u8,
}

impl<'a> PackedCells<'a> {
    /// Returns `None` for any other field. Its stamps are relative to `base`.
    #[inline(always)]
    pub(crate) fn of(field: PackedValue<'a>, base: Stamp) -> Option<PackedCells<'a>> {
        let (bytes, mut reader) = (field.bytes.len(), Reader::new(field.bytes));
        let (left, created) = match field.kind {
            COUNT => {
                let mut tag = reader.clone();
                tag.varint().ok()?;
                (1, PackedValue::read_stamp(&mut tag, base))
            }
            SUM => match SumLayout::of(reader.byte().ok()?) {
                SumLayout { has_base: false, cells, floats: 0 } => {
                    (cells, PackedValue::read_stamp(&mut reader, base))
                }
                _ => return None,
            },
            _ => return None,
        };
        Some(PackedCells { bytes, reader, base, created, left })
    }

    /// The cell of the replica with the index `by`, and where its two sums are in the field.
    #[inline(always)]
    pub(crate) fn cell_of(&mut self, by: u16) -> Option<(PlainCell, Range<usize>)> {
        loop {
            self.left = self.left.checked_sub(1)?;
            if self.reader.varint().ok()? == by.into() {
                let opened = PackedValue::read_stamp(&mut self.reader, self.base);
                let start = self.bytes - self.reader.rest().len();
                let cell = cell(&mut self.reader, opened);
                return Some((cell, start..self.bytes - self.reader.rest().len()));
            }
            PackedValue::skip_stamp(&mut self.reader);
            self.reader.skip_varints(2);
        }
    }
}

impl Iterator for PackedCells<'_> {
    type Item = (u16, PlainCell);

    #[inline]
    fn next(&mut self) -> Option<Self::Item> {
        self.left = self.left.checked_sub(1)?;
        let index = self.reader.varint().ok()? as u16;
        let opened = PackedValue::read_stamp(&mut self.reader, self.base);
        Some((index, cell(&mut self.reader, opened)))
    }
}

impl<'a> Visible<'a> {
    /// The visible value of a field, packed or not.
    pub fn of(field: Either<PackedValue<'a>, &'a Field>) -> Option<Visible<'a>> {
        field.either(|packed| Some(Visible::of_packed(packed)), Field::visible)
    }

    pub fn of_packed(field: PackedValue<'a>) -> Visible<'a> {
        match field.kind {
            WRITTEN => Visible::Bytes(field.bytes),
            TAGGED => Visible::Bytes(field.after_tag().rest()),
            SUM => visible_sum(field.bytes).unwrap_or(Visible::Integer(0)),
            _ => Visible::Integer(clamp(cell(&mut field.after_tag(), Stamp::NEVER).value())),
        }
    }
}

/// An increment of the cell of one replica in a packed integer.
pub(crate) struct Increment<'a> {
    field: PackedValue<'a>,
    sums: Range<usize>,
    cell: PlainCell,
    /// The value of the field after the increment.
    pub(crate) sum: i64,
}

impl<'a> Increment<'a> {
    /// Adds `by` to the cell of the replica with the index `me`. Returns `None` if the field is no
    /// integer, has no such cell, or would be out of range.
    #[inline]
    pub(crate) fn of(field: PackedValue<'a>, me: u8, by: i64) -> Option<Increment<'a>> {
        let mut reader = Reader::new(field.bytes);
        let (mut value, cells) = match field.kind {
            COUNT => (0, 1),
            SUM => integer_base(&mut reader)?,
            _ => return None,
        };
        let (mut own, at) = (None, |reader: &Reader<'_>| field.bytes.len() - reader.rest().len());
        for _ in 0..cells {
            let is_own = reader.byte().ok()? == me;
            PackedValue::skip_stamp(&mut reader);
            let sums_at = at(&reader);
            let cell = cell(&mut reader, Stamp::NEVER);
            value += cell.value();
            if is_own {
                own = Some((sums_at..at(&reader), cell));
            }
        }
        let ((sums, cell), sum) = (own?, i64::try_from(value).ok()?.checked_add(by)?);
        Some(Increment { field, sums, cell: cell.plus(by.into())?, sum })
    }

    /// Appends the field after the increment, and returns its kind.
    #[inline]
    pub(crate) fn append(&self, out: &mut Vec<u8>) -> u8 {
        out.extend_from_slice(&self.field.bytes[..self.sums.start]);
        put_varint(out, self.cell.added);
        put_varint(out, self.cell.subtracted);
        out.extend_from_slice(&self.field.bytes[self.sums.end..]);
        self.field.kind
    }
}

/// Reads a [`SUM`] up to its cells. Returns its base, which is 0 if it has none, and the number of
/// cells. Returns `None` unless the value is an integer.
fn integer_base(reader: &mut Reader<'_>) -> Option<(i128, u8)> {
    let parts = Some(SumLayout::of(reader.byte().ok()?)).filter(|parts| parts.floats == 0)?;
    PackedValue::skip_stamp(reader);
    if !parts.has_base {
        return Some((0, parts.cells));
    }
    PackedValue::skip_tag(reader);
    Some((parse_i64(reader.bytes().ok()?)?.into(), parts.cells))
}
