//! Reads a hash, whatever its layout.

use super::Field;
use crate::{MembersView, PackedValue, StringValue, Visible};
use either::{Either, Left, Right};

impl MembersView<'_, Field> {
    /// The value of a field.
    pub fn get(&self, name: &[u8]) -> Option<StringValue<'_>> {
        self.visible(name).map(StringValue::from)
    }

    /// The value of a field, before it is formatted.
    pub fn visible(&self, name: &[u8]) -> Option<Visible<'_>> {
        match self.either() {
            Left(hash) => hash.value(name).map(Visible::of_packed),
            Right(hash) => Visible::of(hash.value(name)?),
        }
    }

    /// As [`MembersView::scan`], with the values of the fields.
    pub fn scan_fields(&self, cursor: u64, count: usize) -> (u64, Vec<(&[u8], StringValue<'_>)>) {
        self.scan_with(cursor, count, |name, field| (name, shown(field)))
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
