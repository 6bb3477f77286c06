//! Reads a hash, whatever its layout.

use super::Field;
use crate::{MembersView, PackedValue, StringValue, Visible};
use either::{Either, Left, Right};

impl MembersView<'_, Field> {
    /// The value of a field.
    pub fn get(&self, name: &[u8]) -> Option<StringValue<'_>> {
        match self.either() {
            Left(hash) => Some(Visible::of_packed(hash.value(name)?).into()),
            Right(hash) => Visible::of(hash.value(name)?).map(StringValue::from),
        }
    }

    /// All fields with their values.
    pub fn fields(&self) -> impl ExactSizeIterator<Item = (&[u8], StringValue<'_>)> + Clone {
        self.either().map_either(
            |hash| hash.values().map(|(name, field)| (name, Visible::of_packed(field).into())),
            |hash| hash.values().map(|(name, field)| (name, shown(field))),
        )
    }
}

/// The visible value of a field. Every field in a hash has one.
fn shown<'a>(field: Either<PackedValue<'a>, &'a Field>) -> StringValue<'a> {
    Visible::of(field).map_or(StringValue::Borrowed(b""), StringValue::from)
}
