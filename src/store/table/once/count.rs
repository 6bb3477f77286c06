//! An increment, and its place in a counter cell.

use headcount_base::codec::{Malformed, Reader, put_bytes, put_signed, put_varint, put_varint_128};
use headcount_base::decimal::Decimal;
use headcount_base::{Name, Stamp};
use headcount_crdt::{Amount, Kind};

/// The tags of the encodings of an [`Increment`].
const STRING: u8 = 0;
const FIELD: u8 = 1;
const SCORE: u8 = 2;
const FRACTION: u8 = 3;
const FIELD_FRACTION: u8 = 4;
const SHORT_STRING: u8 = 5;
const SHORT_FIELD: u8 = 6;

/// What a command has added, and to what.
#[derive(Clone, Debug, PartialEq)]
pub enum Increment {
    /// An increment of a string (INCRBY).
    String(i64),
    /// An increment of a hash field (HINCRBY).
    Field(Name, i64),
    /// An increment of a member's score (ZINCRBY).
    Score(Name, f64),
    /// What INCRBYFLOAT has added to its float cell.
    Fraction(Decimal),
    /// What HINCRBYFLOAT has added to its float cell.
    FieldFraction(Name, Decimal),
}

/// The part of a key that has a number: its string, a field or a score.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Part {
    /// The name of the member; empty for a string.
    pub(crate) member: Name,
    pub(crate) kind: Kind,
}

/// An increment, its key, and its position in the counter cell of the replica that applied it.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Count {
    pub(crate) db: u16,
    pub(crate) key: Name,
    pub(crate) amount: Increment,
    /// When the writer's counter cell was opened; `Stamp::NEVER` if it has none.
    pub(crate) opened: Stamp,
    /// The total of the counter cell after the increment or, for scores and fractions, its number
    /// of increments. A deletion resets a cell up to such a position.
    pub(crate) position: u128,
}

impl Increment {
    pub(crate) fn part(&self) -> Part {
        let (kind, member) = match self {
            Increment::String(_) | Increment::Fraction(_) => (Kind::String, Name::default()),
            Increment::Field(name, _) | Increment::FieldFraction(name, _) => {
                (Kind::Hash, name.clone())
            }
            Increment::Score(name, _) => (Kind::SortedSet, name.clone()),
        };
        Part { member, kind }
    }

    pub(super) fn to_amount(&self) -> Amount {
        match self {
            Increment::String(by) | Increment::Field(_, by) => Amount::Integer(*by),
            Increment::Score(_, by) => Amount::Score(*by),
            Increment::Fraction(by) | Increment::FieldFraction(_, by) => {
                Amount::Fraction(by.clone())
            }
        }
    }

    /// Encodes the increment in its stored format.
    fn put(&self, out: &mut Vec<u8>) {
        let mut put_fixed = |tag, by: [u8; 8]| out.extend([tag].into_iter().chain(by));
        match self {
            Increment::String(by) => put_fixed(STRING, by.to_le_bytes()),
            Increment::Field(_, by) => put_fixed(FIELD, by.to_le_bytes()),
            Increment::Score(_, by) => put_fixed(SCORE, by.to_le_bytes()),
            Increment::Fraction(by) | Increment::FieldFraction(_, by) => {
                out.push(if self.member().is_some() { FIELD_FRACTION } else { FRACTION });
                put_bytes(out, &by.to_bytes());
            }
        }
        self.member().into_iter().for_each(|name| put_bytes(out, name));
    }

    /// Encodes the increment in as few bytes as possible.
    pub(super) fn put_short(&self, out: &mut Vec<u8>) {
        let (Increment::String(by) | Increment::Field(_, by)) = self else { return self.put(out) };
        out.push(if self.member().is_some() { SHORT_FIELD } else { SHORT_STRING });
        put_signed(out, *by);
        self.member().into_iter().for_each(|name| put_bytes(out, name));
    }

    fn member(&self) -> Option<&Name> {
        match self {
            Increment::String(_) | Increment::Fraction(_) => None,
            Increment::Field(name, _)
            | Increment::Score(name, _)
            | Increment::FieldFraction(name, _) => Some(name),
        }
    }

    pub(super) fn read(reader: &mut Reader<'_>) -> Result<Increment, Malformed> {
        let name = |reader: &mut Reader<'_>| reader.bytes().map(Name::from_slice);
        Ok(match reader.byte()? {
            STRING => Increment::String(i64::from_le_bytes(reader.array()?)),
            SHORT_STRING => Increment::String(reader.signed()?),
            FRACTION => Increment::Fraction(Decimal::from_bytes(reader.bytes()?)),
            FIELD => {
                let by = i64::from_le_bytes(reader.array()?);
                Increment::Field(name(reader)?, by)
            }
            SHORT_FIELD => {
                let by = reader.signed()?;
                Increment::Field(name(reader)?, by)
            }
            SCORE => {
                let by = f64::from_le_bytes(reader.array()?);
                Increment::Score(name(reader)?, by)
            }
            FIELD_FRACTION => {
                let by = Decimal::from_bytes(reader.bytes()?);
                Increment::FieldFraction(name(reader)?, by)
            }
            _ => return Err(Malformed("an unknown kind of amount")),
        })
    }
}

impl Count {
    /// Whether a counter cell holds the increment, so that it can be cancelled.
    pub(crate) fn has_cell(&self) -> bool {
        self.opened != Stamp::NEVER
    }

    pub(crate) fn put(&self, out: &mut Vec<u8>) {
        put_varint(out, self.db.into());
        put_bytes(out, &self.key);
        self.amount.put(out);
        put_varint(out, self.opened.0);
        put_varint_128(out, self.position);
    }

    pub(crate) fn read(reader: &mut Reader<'_>) -> Result<Count, Malformed> {
        Ok(Count {
            db: reader.varint()? as u16,
            key: Name::from_slice(reader.bytes()?),
            amount: Increment::read(reader)?,
            opened: Stamp(reader.varint()?),
            position: reader.varint_128()?,
        })
    }
}
