//! Hashes: collections whose members, the fields, each carry a counter.

use super::canonical::CanonicalForm;
use super::collection::{Packer, Unpacker, Value};
use super::packed_field;
use super::wire::{Decoder, Encoder};
use super::{Collection, Counter, DeadlineRegister, Key, LocalContribution, MemberDeadline, Plain};
use super::{Delivery, PlainSlot, Reading, Visible, Write};
use headcount_base::codec::Malformed;
use headcount_base::decimal::Decimal;
use headcount_base::{Name, Replica, Stamp, Tag};

/// No record has room for a longer value, so it is not copied into one only to find that out.
const PACKED_BYTES_MAX: usize = 1 << 10;

/// A hash. HSET writes a field, HINCRBY counts on it, and HDEL forgets what it has seen of it.
pub type Hash = Collection<Field>;

/// The value of a hash field: a [`Counter`], in the smallest form that can hold it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Field(Form);

/// Each counter has exactly one form, the first that can hold it, so equal counters compare equal.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
enum Form {
    #[default]
    Nothing,
    /// Only a base, which was written when the counter was created.
    Text {
        tag: Tag,
        text: Name,
    },
    /// Only the counts of one replica, of which nothing is forgotten.
    Count {
        replica: Replica,
        slot: PlainSlot,
    },
    /// Only a base that is forgotten.
    Forgotten {
        tag: Tag,
    },
    Whole(Box<Counter>),
}

impl Field {
    /// Writes a text (HSET).
    pub fn write(&mut self, tag: Tag, text: &[u8]) {
        match &mut self.0 {
            Form::Nothing | Form::Text { .. } => {
                self.0 = Form::Text { tag, text: Name::from_slice(text) };
            }
            _ => self.with(|counter| counter.write(tag, text)),
        }
    }

    /// Counts an integer (HINCRBY).
    pub fn add(&mut self, tag: Tag, by: i128) {
        if by == 0 && !self.has_value() {
            // A slot without counts is not visible, so adding 0 to a missing field writes `0`.
            return self.with(|counter| counter.write(tag, b"0"));
        }
        match &mut self.0 {
            Form::Count { replica, slot } if *replica == tag.replica => match slot.plus(by) {
                Some(sum) => *slot = sum,
                None => self.with(|counter| counter.add(tag, by)),
            },
            _ => self.with(|counter| counter.add(tag, by)),
        }
    }

    /// Counts a decimal (HINCRBYFLOAT).
    pub fn add_decimal(&mut self, tag: Tag, by: &Decimal) {
        self.with(|counter| counter.add_decimal(tag, by));
    }

    /// The visible value, or `None` if nothing is live.
    pub fn visible(&self) -> Option<Visible<'_>> {
        match &self.0 {
            Form::Nothing | Form::Forgotten { .. } => None,
            Form::Text { text, .. } => Some(Visible::Text(text)),
            Form::Count { .. } | Form::Whole(_) => {
                let mut reading = Reading::default();
                self.add_to(&mut reading);
                reading.value()
            }
        }
    }

    /// Adds the field to a [`Reading`] over several incarnations.
    pub fn add_to<'a>(&'a self, reading: &mut Reading<'a>) {
        match &self.0 {
            Form::Nothing | Form::Forgotten { .. } => {}
            Form::Text { tag, text } => reading.include_base(*tag, text),
            Form::Count { slot, .. } => {
                reading.include_sum(i128::from(slot.added) - i128::from(slot.subtracted));
            }
            Form::Whole(counter) => reading.include(counter),
        }
    }

    /// Applies `change` to the field as a [`Counter`].
    fn with(&mut self, change: impl FnOnce(&mut Counter)) {
        let mut counter = match std::mem::take(&mut self.0) {
            Form::Whole(counter) => counter,
            compact => Box::new(Field(compact).to_counter()),
        };
        change(&mut counter);
        self.0 = Form::of(counter);
    }

    /// The field that holds a counter without bits or registers.
    pub(super) fn of_counter(counter: Counter) -> Field {
        Field(Form::of(Box::new(counter)))
    }

    /// The field as a [`Counter`].
    pub fn to_counter(&self) -> Counter {
        match &self.0 {
            Form::Nothing => Counter::default(),
            Form::Forgotten { tag } => Counter::forgotten(*tag),
            Form::Whole(counter) => (**counter).clone(),
            Form::Text { .. } | Form::Count { .. } => {
                self.plain().map(|plain| plain.to_counter()).unwrap_or_default()
            }
        }
    }

    fn plain(&self) -> Option<Plain<'_>> {
        let deadline = DeadlineRegister::default();
        match &self.0 {
            Form::Text { tag, text } => {
                let (replica, created) = (tag.replica, tag.stamp);
                Some(Plain { deadline, replica, created, base: Some(text), counted: None })
            }
            Form::Count { replica, slot } => {
                let (replica, created) = (*replica, slot.opened);
                Some(Plain { deadline, replica, created, base: None, counted: Some(*slot) })
            }
            _ => None,
        }
    }
}

impl Form {
    fn of(counter: Box<Counter>) -> Form {
        Form::compact(&counter).unwrap_or(Form::Whole(counter))
    }

    fn compact(counter: &Counter) -> Option<Form> {
        let (created, base) = (counter.created(), counter.base());
        let mut slots = counter.slots();
        if counter.has_floats() || slots.len() > 1 {
            return None;
        }
        match (base.get(), slots.next()) {
            (Some((tag, text)), None) if tag.stamp == created => {
                Some(Form::Text { tag, text: Name::from_slice(text) })
            }
            (None, Some((replica, slot)))
                if base.tag() == Tag::NEVER && slot.opened() == created =>
            {
                Some(Form::Count { replica, slot: slot.plain()? })
            }
            (None, None) if base.tag().stamp == created => match base.tag() == Tag::NEVER {
                true => Some(Form::Nothing),
                false => Some(Form::Forgotten { tag: base.tag() }),
            },
            _ => None,
        }
    }
}

impl Value for Field {
    const COUNTS: bool = true;

    type Index = ();
    type Series = ();

    fn joined(key: &Key, write: &Write) -> Box<Hash> {
        let mut joined = Box::<Hash>::default();
        for hash in key.members::<Field>(write.now_ms) {
            for name in hash.iter() {
                let text = match key.field(write.now_ms, name) {
                    None => Vec::new(),
                    Some(Visible::Text(text)) => text.to_vec(),
                    Some(Visible::Integer(value)) => value.to_string().into_bytes(),
                    Some(Visible::Number(text)) => text.into_bytes(),
                    Some(Visible::Composed(text)) => text,
                };
                let at_ms = hash.deadline_ms(name).flatten();
                joined.change(write, name, MemberDeadline::Set(at_ms), |field| {
                    field.write(write.tag, &text);
                });
            }
        }
        joined
    }

    fn has_value(&self) -> bool {
        match &self.0 {
            Form::Nothing | Form::Forgotten { .. } => false,
            Form::Text { .. } | Form::Count { .. } => true,
            Form::Whole(counter) => counter.has_value(),
        }
    }

    fn is_blank(&self) -> bool {
        self.0 == Form::Nothing
    }

    fn forget(&mut self) {
        match &self.0 {
            Form::Nothing | Form::Forgotten { .. } => {}
            Form::Text { tag, .. } => self.0 = Form::Forgotten { tag: *tag },
            Form::Count { .. } | Form::Whole(_) => self.with(Counter::forget),
        }
    }

    fn merge(&mut self, other: &Field) {
        if self.is_blank() {
            self.clone_from(other);
        } else if self != other {
            self.with(|counter| match &other.0 {
                Form::Whole(theirs) => counter.merge(theirs),
                _ => counter.merge(&other.to_counter()),
            });
        }
    }

    fn collect(&mut self) {
        if !self.has_value() {
            self.0 = Form::Nothing;
        } else if let Form::Whole(_) = self.0 {
            self.with(Counter::collect);
        }
    }

    fn tombstones_hash(&self) -> u64 {
        match &self.0 {
            Form::Nothing | Form::Text { .. } | Form::Count { .. } => 0,
            Form::Forgotten { .. } => self.to_counter().tombstones_hash(),
            Form::Whole(counter) => counter.tombstones_hash(),
        }
    }

    fn only_tombstones(&self) -> Field {
        match &self.0 {
            Form::Nothing | Form::Text { .. } | Form::Count { .. } => Field::default(),
            Form::Forgotten { .. } => self.clone(),
            Form::Whole(counter) => Field(Form::of(Box::new(counter.only_tombstones()))),
        }
    }

    fn digest(&self, seed: u64) -> u64 {
        let mut form = CanonicalForm::new();
        match &self.0 {
            Form::Nothing | Form::Forgotten { .. } => return 0,
            Form::Text { tag, text } => {
                form.counter_created(tag.stamp);
                form.base(*tag, text);
            }
            Form::Count { replica, slot } => {
                form.counter_created(slot.opened);
                form.slot(*replica, &slot.to_slot());
            }
            Form::Whole(counter) if !counter.has_value() => return 0,
            Form::Whole(counter) => form.counter(counter),
        }
        form.hash(seed)
    }

    fn max_stamp(&self) -> Stamp {
        match &self.0 {
            Form::Nothing => Stamp::NEVER,
            Form::Text { tag, .. } | Form::Forgotten { tag } => tag.stamp,
            Form::Count { slot, .. } => slot.opened,
            Form::Whole(counter) => counter.max_stamp(),
        }
    }

    fn own(&self, me: Replica) -> LocalContribution {
        match &self.0 {
            Form::Count { replica, slot } if *replica == me => {
                let (added, subtracted) = (slot.added.into(), slot.subtracted.into());
                LocalContribution {
                    opened: slot.opened,
                    added,
                    subtracted,
                    ..LocalContribution::default()
                }
            }
            Form::Whole(counter) => counter.own(me),
            _ => LocalContribution::default(),
        }
    }

    fn undelivered(&self, delivered: &Delivery<'_>, theirs: Option<&Field>) -> Field {
        let theirs = theirs.map(Field::to_counter).unwrap_or_default();
        Field::of_counter(self.to_counter().undelivered(delivered, &theirs))
    }

    fn written_by(&self, node: u32) -> Field {
        match &self.0 {
            Form::Whole(counter) => Field(Form::of(Box::new(counter.written_by(node)))),
            Form::Text { tag, .. } | Form::Forgotten { tag } if tag.replica.node == node => {
                self.clone()
            }
            Form::Count { replica, .. } if replica.node == node => self.clone(),
            _ => Field::default(),
        }
    }

    fn exceeds(&self, me: Replica, known: Option<&Field>) -> bool {
        match &self.0 {
            Form::Nothing | Form::Text { .. } | Form::Forgotten { .. } => false,
            Form::Count { replica, .. } if *replica != me => false,
            Form::Count { .. } | Form::Whole(_) => {
                let known = known.map(Field::to_counter);
                self.to_counter().exceeds(me, known.as_ref())
            }
        }
    }

    fn heap_bytes(&self) -> usize {
        match &self.0 {
            Form::Text { text, .. } => text.heap_bytes(),
            Form::Whole(counter) => size_of::<Counter>() + counter.heap_bytes(),
            _ => 0,
        }
    }

    fn encode(&self, out: &mut Encoder) {
        match (&self.0, self.plain()) {
            (_, Some(plain)) => out.plain_counter(&plain),
            (Form::Whole(counter), None) => counter.encode(out),
            _ => self.to_counter().encode(out),
        }
    }

    fn pack(&self, out: &mut Packer<'_>) -> Option<u8> {
        match &self.0 {
            Form::Text { text, .. } if text.len() > PACKED_BYTES_MAX => None,
            Form::Text { tag, text } if *tag == out.latest() => {
                out.bytes(text);
                Some(packed_field::TEXT)
            }
            Form::Text { tag, text } => {
                out.tag(*tag)?;
                out.bytes(text);
                Some(packed_field::TAGGED_TEXT)
            }
            Form::Count { replica, slot } => {
                out.tag(Tag::new(slot.opened, *replica))?;
                out.varint(slot.added);
                out.varint(slot.subtracted);
                Some(packed_field::COUNT)
            }
            Form::Nothing | Form::Forgotten { .. } => None,
            Form::Whole(counter) => packed_field::pack_sum(counter, out),
        }
    }

    fn unpack(from: &Unpacker<'_>) -> Field {
        if from.kind() == packed_field::SUM {
            return Field(Form::Whole(Box::new(packed_field::unpack_sum(from))));
        }
        let mut reader = from.reader();
        let (kind, mut tag) = (from.kind(), from.latest());
        if kind != packed_field::TEXT {
            tag = from.tag(&mut reader);
        }
        Field(match kind {
            packed_field::COUNT => {
                let slot = packed_field::slot(&mut reader, tag.stamp);
                Form::Count { replica: tag.replica, slot }
            }
            _ => Form::Text { tag, text: Name::from_slice(reader.rest()) },
        })
    }

    fn decode(from: &mut Decoder<'_>) -> Result<Field, Malformed> {
        let start = from.checkpoint();
        // If the bytes are malformed, `Counter::decode` fails too, and says why.
        if let Ok(Some(plain)) = from.plain_counter(DeadlineRegister::default()) {
            return Ok(Field(match (plain.base, plain.counted) {
                (Some(text), None) => Form::Text {
                    tag: Tag::new(plain.created, plain.replica),
                    text: Name::from_slice(text),
                },
                _ => Form::of(Box::new(plain.to_counter())),
            }));
        }
        from.roll_back(start);
        let counter = Counter::decode(from)?;
        if counter.has_overlays() {
            return Err(Malformed("a field with bits"));
        }
        Ok(Field(Form::of(Box::new(counter))))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A hash with a million fields holds a million values of this type.
    #[test]
    fn a_field_takes_no_more_than_its_text_and_its_tag() {
        assert!(size_of::<Field>() <= 48);
    }
}
