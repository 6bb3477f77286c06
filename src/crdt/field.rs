//! Hashes: collections whose members, the fields, each carry a counter.

use super::canonical::CanonicalForm;
use super::collection::{Ages, Packer, Unpacker, Value};
use super::packed_field::{self, PackedCells};
use super::wire::{Decoder, Encoder};
use super::{Collection, Counter, DeadlineRegister, Key, LocalContribution, Plain};
use super::{DeliveredWrites, FoldChange, PlainCell, StringParts, Visible, Write};
use headcount_base::codec::Malformed;
use headcount_base::decimal::Decimal;
use headcount_base::{Name, Replica, Stamp, Tag};

/// The maximum length of a value that is packed. No record has room for a longer one, and checking
/// first saves a copy.
const PACKED_BYTES_MAX: usize = 1 << 10;
/// The length from which a new deadline is sent without the value.
const LONG_BYTES: usize = 64;

/// A hash. HSET writes a field, HINCRBY increments it, and HDEL resets what it has observed of it.
pub type Hash = Collection<Field>;

/// The value of a hash field: a [`Counter`], in the smallest form that can hold it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Field(FieldForm);

/// The representations of a field. A counter always has the first form that can hold it, so equal
/// counters compare equal.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
enum FieldForm {
    #[default]
    Nothing,
    /// Only a base, which was written when the counter was created.
    Written {
        tag: Tag,
        string: Name,
    },
    /// Only the increments of one replica, none of which are reset.
    Count {
        replica: Replica,
        cell: PlainCell,
    },
    /// Only a base that is reset.
    Reset {
        tag: Tag,
    },
    Whole(Box<Counter>),
}

impl Field {
    /// Writes the field's value (HSET).
    pub fn write(&mut self, tag: Tag, string: &[u8]) {
        match &mut self.0 {
            FieldForm::Nothing | FieldForm::Written { .. } => {
                self.0 = FieldForm::Written { tag, string: Name::from_slice(string) };
            }
            _ => self.with(|counter| counter.write(tag, string)),
        }
    }

    /// Adds an integer (HINCRBY).
    pub fn add(&mut self, tag: Tag, by: i128) {
        if by == 0 && !self.has_value() {
            // A counter cell without increments is not visible, so adding 0 to a missing field
            // writes `0`.
            return self.with(|counter| counter.write(tag, b"0"));
        }
        match &mut self.0 {
            FieldForm::Count { replica, cell } if *replica == tag.replica => match cell.plus(by) {
                Some(sum) => *cell = sum,
                None => self.with(|counter| counter.add(tag, by)),
            },
            _ => self.with(|counter| counter.add(tag, by)),
        }
    }

    /// As [`Field::add`]. A replica's first increment is merged as if it had created the field
    /// concurrently, so that its count can be sent without those of others.
    pub fn add_apart(&mut self, tag: Tag, by: i128) {
        if self.own(tag.replica) != LocalContribution::default() {
            return self.add(tag, by);
        }
        let mut own = Field::default();
        own.add(tag, by);
        self.merge(&own);
    }

    /// A field that one replica has created by increments.
    pub(crate) fn of_cell(replica: Replica, cell: PlainCell) -> Field {
        Field(FieldForm::Count { replica, cell })
    }

    /// The cell of a field that only this replica has incremented.
    pub(crate) fn only_cell_of(&self, writer: Replica) -> Option<PlainCell> {
        let FieldForm::Count { replica, cell } = self.0 else { return None };
        (replica == writer).then_some(cell)
    }

    /// Adds a decimal (HINCRBYFLOAT).
    pub fn add_decimal(&mut self, tag: Tag, by: &Decimal) {
        self.with(|counter| counter.add_decimal(tag, by));
    }

    /// The visible value, or `None` if nothing is live.
    pub(crate) fn visible(&self) -> Option<Visible<'_>> {
        match &self.0 {
            FieldForm::Nothing | FieldForm::Reset { .. } => None,
            FieldForm::Written { string, .. } => Some(Visible::Bytes(string)),
            FieldForm::Count { .. } | FieldForm::Whole(_) => {
                let mut reading = StringParts::default();
                self.add_to(&mut reading);
                reading.value()
            }
        }
    }

    /// Adds the field to the [`StringParts`] that are collected from several incarnations.
    pub(crate) fn add_to<'a>(&'a self, reading: &mut StringParts<'a>) {
        match &self.0 {
            FieldForm::Nothing | FieldForm::Reset { .. } => {}
            FieldForm::Written { tag, string } => reading.include_base(*tag, string),
            FieldForm::Count { cell, .. } => reading.include_sum(cell.value()),
            FieldForm::Whole(counter) => reading.include(counter),
        }
    }

    /// Applies `change` to the field as a [`Counter`].
    fn with(&mut self, change: impl FnOnce(&mut Counter)) {
        let mut counter = match std::mem::take(&mut self.0) {
            FieldForm::Whole(counter) => counter,
            compact => Box::new(Field(compact).to_counter()),
        };
        change(&mut counter);
        self.0 = FieldForm::of(counter);
    }

    /// Converts a counter, which must have no overlays, into a field.
    pub(super) fn of_counter(counter: Counter) -> Field {
        Field(FieldForm::of(Box::new(counter)))
    }

    /// Converts the field into a [`Counter`].
    pub fn to_counter(&self) -> Counter {
        match &self.0 {
            FieldForm::Nothing => Counter::default(),
            FieldForm::Reset { tag } => Counter::with_reset_base(*tag),
            FieldForm::Whole(counter) => (**counter).clone(),
            FieldForm::Written { .. } | FieldForm::Count { .. } => {
                self.plain().map(|plain| plain.to_counter()).unwrap_or_default()
            }
        }
    }

    fn plain(&self) -> Option<Plain<'_>> {
        let (id, deadline) = (Tag::NEVER, DeadlineRegister::default());
        match &self.0 {
            FieldForm::Written { tag, string } => {
                let (replica, created) = (tag.replica, tag.stamp);
                Some(Plain { id, deadline, replica, created, base: Some(string), counted: None })
            }
            FieldForm::Count { replica, cell } => {
                let (replica, created) = (*replica, cell.opened);
                Some(Plain { id, deadline, replica, created, base: None, counted: Some(*cell) })
            }
            _ => None,
        }
    }
}

impl FieldForm {
    fn of(counter: Box<Counter>) -> FieldForm {
        FieldForm::compact(&counter).unwrap_or(FieldForm::Whole(counter))
    }

    fn compact(counter: &Counter) -> Option<FieldForm> {
        let (created, base) = (counter.created(), counter.base());
        let mut cells = counter.cells();
        if counter.has_floats() || cells.len() > 1 {
            return None;
        }
        match (base.get(), cells.next()) {
            (Some((tag, string)), None) if tag.stamp == created => {
                Some(FieldForm::Written { tag, string: Name::from_slice(string) })
            }
            (None, Some((replica, cell)))
                if base.tag() == Tag::NEVER && cell.opened() == created =>
            {
                Some(FieldForm::Count { replica, cell: cell.plain()? })
            }
            (None, None) if base.tag().stamp == created => match base.tag() == Tag::NEVER {
                true => Some(FieldForm::Nothing),
                false => Some(FieldForm::Reset { tag: base.tag() }),
            },
            _ => None,
        }
    }
}

impl Value for Field {
    const COUNTS: bool = true;
    const STAMPS_DEADLINES: bool = true;

    type Index = ();
    type Series = ();

    fn joined(key: &Key, write: &Write) -> Box<Hash> {
        Collection::joined(key, write, |name, _, all: &mut Field| {
            let string = key.field(write.now_ms, name).map(Visible::into_bytes);
            all.write(write.tag, &string.unwrap_or_default());
        })
    }

    fn has_value(&self) -> bool {
        match &self.0 {
            FieldForm::Nothing | FieldForm::Reset { .. } => false,
            FieldForm::Written { .. } | FieldForm::Count { .. } => true,
            FieldForm::Whole(counter) => counter.has_value(),
        }
    }

    fn is_blank(&self) -> bool {
        self.0 == FieldForm::Nothing
    }

    fn reset(&mut self) {
        match &self.0 {
            FieldForm::Nothing | FieldForm::Reset { .. } => {}
            FieldForm::Written { tag, .. } => self.0 = FieldForm::Reset { tag: *tag },
            FieldForm::Count { .. } | FieldForm::Whole(_) => self.with(Counter::reset),
        }
    }

    fn merge(&mut self, other: &Field) {
        if self.is_blank() {
            self.clone_from(other);
        } else if let FieldForm::Count { replica, cell } = &mut self.0
            && let FieldForm::Count { replica: writer, cell: theirs } = &other.0
            && (*replica, cell.opened) == (*writer, theirs.opened)
        {
            cell.added = cell.added.max(theirs.added);
            cell.subtracted = cell.subtracted.max(theirs.subtracted);
        } else if self != other {
            self.with(|counter| match &other.0 {
                FieldForm::Whole(theirs) => counter.merge(theirs),
                _ => counter.merge(&other.to_counter()),
            });
        }
    }

    fn collect(&mut self) {
        if !self.has_value() {
            self.0 = FieldForm::Nothing;
        } else if let FieldForm::Whole(_) = self.0 {
            self.with(Counter::collect);
        }
    }

    fn tombstones_hash(&self) -> u64 {
        match &self.0 {
            FieldForm::Nothing | FieldForm::Written { .. } | FieldForm::Count { .. } => 0,
            FieldForm::Reset { .. } => self.to_counter().tombstones_hash(),
            FieldForm::Whole(counter) => counter.tombstones_hash(),
        }
    }

    fn only_tombstones(&self) -> Field {
        match &self.0 {
            FieldForm::Nothing | FieldForm::Written { .. } | FieldForm::Count { .. } => {
                Field::default()
            }
            FieldForm::Reset { .. } => self.clone(),
            FieldForm::Whole(counter) => Field::of_counter(counter.only_tombstones()),
        }
    }

    fn digest(&self, seed: u64) -> u64 {
        let mut form = CanonicalForm::new();
        match &self.0 {
            FieldForm::Nothing | FieldForm::Reset { .. } => return 0,
            FieldForm::Written { tag, string } => {
                form.counter_created(tag.stamp);
                form.base(*tag, string);
            }
            FieldForm::Count { replica, cell } => {
                form.counter_created(cell.opened);
                form.cell(*replica, &cell.to_cell());
            }
            FieldForm::Whole(counter) if !counter.has_value() => return 0,
            FieldForm::Whole(counter) => form.counter(counter),
        }
        form.hash(seed)
    }

    fn max_stamp(&self) -> Stamp {
        match &self.0 {
            FieldForm::Nothing => Stamp::NEVER,
            FieldForm::Written { tag, .. } | FieldForm::Reset { tag } => tag.stamp,
            FieldForm::Count { cell, .. } => cell.opened,
            FieldForm::Whole(counter) => counter.max_stamp(),
        }
    }

    fn ages(&self) -> Option<Ages> {
        let (oldest, has_base) = match &self.0 {
            FieldForm::Nothing | FieldForm::Reset { .. } => return None,
            FieldForm::Written { tag, .. } => (tag.stamp, true),
            FieldForm::Count { cell, .. } => (cell.opened, false),
            FieldForm::Whole(counter) => return counter.ages(),
        };
        Some(Ages { oldest, created: oldest, has_base })
    }

    fn clearing_write(&self) -> Option<Tag> {
        match &self.0 {
            FieldForm::Written { tag, .. } => Some(*tag),
            FieldForm::Whole(counter) => counter.base().get().map(|(tag, _)| tag),
            _ => None,
        }
    }

    fn long_write(&self) -> Option<Tag> {
        match &self.0 {
            FieldForm::Written { tag, string } if string.len() >= LONG_BYTES => Some(*tag),
            _ => None,
        }
    }

    fn restored(&self, theirs: &Field, after: Stamp) -> Field {
        Field::of_counter(self.to_counter().restored(&theirs.to_counter(), after))
    }

    fn unrestored(&self, theirs: &Field, upto: Stamp) -> Field {
        Field::of_counter(self.to_counter().unrestored(&theirs.to_counter(), upto))
    }

    fn is_folded(&self) -> bool {
        match &self.0 {
            FieldForm::Count { replica, .. } => replica.is_for_folds(),
            FieldForm::Whole(counter) => counter.is_folded(),
            _ => false,
        }
    }

    fn has_commit(&self) -> bool {
        matches!(&self.0, FieldForm::Whole(counter) if counter.has_commit())
    }

    fn fold_change(&self, change: FoldChange<'_>, other: &Field) -> Option<Field> {
        matches!(self.0, FieldForm::Count { .. } | FieldForm::Whole(_)).then_some(())?;
        self.to_counter().fold_change(change, &other.to_counter()).map(Field::of_counter)
    }

    fn for_each_writer(&self, visit: &mut dyn FnMut(Replica)) {
        match &self.0 {
            FieldForm::Count { replica, .. } => visit(*replica),
            FieldForm::Whole(counter) => {
                counter.cells().for_each(|(replica, _)| visit(replica));
                counter.floats().for_each(|(replica, _)| visit(replica));
            }
            _ => {}
        }
    }

    fn own(&self, me: Replica) -> LocalContribution {
        match &self.0 {
            FieldForm::Count { replica, cell } if *replica == me => cell.to_cell().contribution(),
            FieldForm::Whole(counter) => counter.own(me),
            _ => LocalContribution::default(),
        }
    }

    fn undelivered(&self, delivered: &DeliveredWrites<'_>, theirs: Option<&Field>) -> Field {
        let theirs = theirs.map(Field::to_counter).unwrap_or_default();
        Field::of_counter(self.to_counter().undelivered(delivered, &theirs))
    }

    fn written_by(&self, node: u32) -> Field {
        Field::of_counter(self.to_counter().written_by(node))
    }

    fn exceeds(&self, me: Replica, known: Option<&Field>) -> bool {
        match &self.0 {
            FieldForm::Nothing | FieldForm::Written { .. } | FieldForm::Reset { .. } => false,
            FieldForm::Count { replica, .. } if *replica != me => false,
            FieldForm::Count { .. } | FieldForm::Whole(_) => {
                let known = known.map(Field::to_counter);
                self.to_counter().exceeds(me, known.as_ref())
            }
        }
    }

    fn heap_bytes(&self) -> usize {
        match &self.0 {
            FieldForm::Written { string, .. } => string.heap_bytes(),
            FieldForm::Whole(counter) => size_of::<Counter>() + counter.heap_bytes(),
            _ => 0,
        }
    }

    fn encode(&self, out: &mut Encoder) {
        match (&self.0, self.plain()) {
            (_, Some(plain)) => out.plain_counter(&plain),
            (FieldForm::Whole(counter), None) => counter.encode(out),
            _ => self.to_counter().encode(out),
        }
    }

    fn pack(&self, out: &mut Packer<'_>) -> Option<u8> {
        match &self.0 {
            FieldForm::Written { string, .. } if string.len() > PACKED_BYTES_MAX => None,
            FieldForm::Written { tag, string } if *tag == out.latest => {
                out.bytes(string);
                Some(packed_field::WRITTEN)
            }
            FieldForm::Written { tag, string } => {
                out.tag(*tag)?;
                out.bytes(string);
                Some(packed_field::TAGGED)
            }
            FieldForm::Count { replica, cell } => {
                out.tag(Tag::new(cell.opened, *replica))?;
                out.varint(cell.added);
                out.varint(cell.subtracted);
                Some(packed_field::COUNT)
            }
            FieldForm::Nothing | FieldForm::Reset { .. } => None,
            FieldForm::Whole(counter) => packed_field::pack_sum(counter, out),
        }
    }

    fn unpack(from: &Unpacker<'_>) -> Field {
        if from.value.kind == packed_field::SUM {
            return Field(FieldForm::Whole(Box::new(packed_field::unpack_sum(from))));
        }
        let mut reader = from.reader();
        let (kind, mut tag) = (from.value.kind, from.latest);
        if kind != packed_field::WRITTEN {
            tag = from.tag(&mut reader);
        }
        Field(match kind {
            packed_field::COUNT => {
                let cell = packed_field::cell(&mut reader, tag.stamp);
                FieldForm::Count { replica: tag.replica, cell }
            }
            _ => FieldForm::Written { tag, string: Name::from_slice(reader.rest()) },
        })
    }

    fn unpack_own(from: &Unpacker<'_>, me: Replica) -> LocalContribution {
        let Some(mut cells) = PackedCells::of(from.value, from.base()) else {
            return Field::unpack(from).own(me);
        };
        let own = cells.find(|(index, ..)| from.replica(*index) == me);
        own.map(|(_, cell, _)| cell.to_cell().contribution()).unwrap_or_default()
    }

    fn decode(from: &mut Decoder<'_>) -> Result<Field, Malformed> {
        let start = from.checkpoint();
        // If the bytes are malformed, `Counter::decode` fails too, and says why.
        if let Ok(Some(plain)) = from.plain_counter(Tag::NEVER, DeadlineRegister::default()) {
            return Ok(Field(match (plain.base, plain.counted) {
                (Some(string), None) => FieldForm::Written {
                    tag: Tag::new(plain.created, plain.replica),
                    string: Name::from_slice(string),
                },
                (None, Some(cell))
                    if cell.opened == plain.created && (cell.added, cell.subtracted) != (0, 0) =>
                {
                    FieldForm::Count { replica: plain.replica, cell }
                }
                _ => FieldForm::of(Box::new(plain.to_counter())),
            }));
        }
        from.roll_back(start);
        let counter = Counter::decode(from)?;
        if counter.has_overlays() {
            return Err(Malformed("a field with bits"));
        }
        if counter.base().is_update() {
            return Err(Malformed("a field with an origin"));
        }
        Ok(Field::of_counter(counter))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A hash with a million fields holds a million values of this type.
    #[test]
    fn a_field_takes_no_more_than_its_value_and_its_tag() {
        assert!(size_of::<Field>() <= 48);
    }
}
