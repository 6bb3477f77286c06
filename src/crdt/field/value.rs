//! Fields as the values of a hash's members.

use super::{Field, FieldForm, Hash};
use crate::canonical::CanonicalForm;
use crate::packed_field::{self};
use crate::wire::{Decoder, Encoder};
use crate::{
    Ages, Collection, Counter, Counting, DeadlineRegister, FoldChange, Key, LocalContribution,
    Mergeable, Packable, Packer, Unpacker, Value, Visible, Write,
};
use headcount_base::codec::Malformed;
use headcount_base::{Name, Replica, Stamp, Tag};

/// The maximum length of a value that is packed. No record has room for a longer one, and checking
/// first saves a copy.
const PACKED_BYTES_MAX: usize = 1 << 10;
/// The length from which a new deadline is sent without the value.
const LONG_BYTES: usize = 64;

impl Field {
    /// Whether no replica has written the value.
    pub(super) fn is_blank(&self) -> bool {
        self.0 == FieldForm::Nothing
    }

    /// The increments of the replica `me` alone.
    pub fn own(&self, me: Replica) -> LocalContribution {
        match &self.0 {
            FieldForm::Count { replica, cell, .. } if *replica == me => {
                cell.to_cell().contribution()
            }
            FieldForm::Whole(counter) => counter.own(me),
            _ => LocalContribution::default(),
        }
    }
}

impl Value for Field {
    type Index = ();
    type Series = ();

    fn joined(key: &Key, write: &Write) -> Box<Hash> {
        Collection::joined(key, write, |name, _, all: &mut Field| {
            let string = key.field(write.now_ms, name).map(Visible::into_bytes);
            all.write(write.tag, &string.unwrap_or_default());
        })
    }
}

impl Mergeable for Field {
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
        } else if let FieldForm::Count { replica, created, cell } = &mut self.0
            && let FieldForm::Count { replica: writer, created: same, cell: theirs } = &other.0
            && (*replica, *created, cell.opened) == (*writer, *same, theirs.opened)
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

    fn digest(&self, seed: u64) -> u64 {
        let mut form = CanonicalForm::new();
        match &self.0 {
            FieldForm::Nothing | FieldForm::Reset { .. } => return 0,
            FieldForm::Written { tag, string } => {
                form.counter_created(tag.stamp);
                form.base(*tag, string);
            }
            FieldForm::Count { replica, created, cell } => {
                form.counter_created(*created);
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
            FieldForm::Count { created, cell, .. } => cell.opened.max(*created),
            FieldForm::Whole(counter) => counter.max_stamp(),
        }
    }

    fn keep_writes_of(&mut self, is_kept: &dyn Fn(Replica) -> bool) {
        *self = Field::of_counter(self.to_counter().writes_of(is_kept));
    }
}

impl Counting for Field {
    const COUNTS: bool = true;

    fn has_value(&self) -> bool {
        match &self.0 {
            FieldForm::Nothing | FieldForm::Reset { .. } => false,
            FieldForm::Written { .. } | FieldForm::Count { .. } => true,
            FieldForm::Whole(counter) => counter.has_value(),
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

    fn ages(&self) -> Option<Ages> {
        let (oldest, created, has_base) = match &self.0 {
            FieldForm::Nothing | FieldForm::Reset { .. } => return None,
            FieldForm::Written { tag, .. } => (tag.stamp, tag.stamp, true),
            FieldForm::Count { created, cell, .. } => (cell.opened, *created, false),
            FieldForm::Whole(counter) => return counter.ages(),
        };
        Some(Ages { oldest, created, has_base })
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

    fn fold_change(&self, change: FoldChange<'_>, other: &Field) -> Option<Field> {
        matches!(self.0, FieldForm::Count { .. } | FieldForm::Whole(_)).then_some(())?;
        self.to_counter().fold_change(change, &other.to_counter()).map(Field::of_counter)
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
}

impl Packable for Field {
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
            (FieldForm::Reset { tag }, None) if tag.stamp != Stamp::NEVER => out.reset_base(*tag),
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
            FieldForm::Count { created, cell, .. } if cell.opened != *created => {
                packed_field::pack_sum(&self.to_counter(), out)
            }
            FieldForm::Count { replica, cell, .. } => {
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
            return Field::of_counter(packed_field::unpack_sum(from));
        }
        let mut reader = from.reader();
        let (kind, mut tag) = (from.value.kind, from.latest);
        if kind != packed_field::WRITTEN {
            tag = from.tag(&mut reader);
        }
        Field(match kind {
            packed_field::COUNT => {
                let cell = packed_field::cell(&mut reader, tag.stamp);
                FieldForm::Count { replica: tag.replica, created: tag.stamp, cell }
            }
            _ => FieldForm::Written { tag, string: Name::from_slice(reader.rest()) },
        })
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
                (None, Some(cell)) if (cell.added, cell.subtracted) != (0, 0) => {
                    FieldForm::Count { replica: plain.replica, created: plain.created, cell }
                }
                _ => FieldForm::of(Box::new(plain.to_counter())),
            }));
        }
        from.roll_back(start.clone());
        if let Ok(Some(tag)) = from.reset_base() {
            return Ok(Field(FieldForm::Reset { tag }));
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
