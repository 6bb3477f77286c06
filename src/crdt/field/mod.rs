//! Hashes: collections whose members, the fields, each carry a counter.
//!
//! Each change of a field's counter gives the field a new dot, so a gap in the dot ranges reveals
//! missing counts, too. DEL resets field by field. With a single stamp for all fields, an increment
//! that the DEL had not seen would bring back all that its writer had counted before.

mod value;
mod view;

use super::{
    Collection, Counter, Counting, DeadlineRegister, LocalContribution, Mergeable, Plain,
    PlainCell, StringParts, Visible,
};
use headcount_base::decimal::Decimal;
use headcount_base::{Name, Replica, Stamp, Tag};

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
        created: Stamp,
        cell: PlainCell,
    },
    /// Only a base that is reset.
    Reset {
        tag: Tag,
    },
    Whole(Box<Counter>),
}

/// The increments of one replica in a field, and the stamp at which the field was created.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LoneCount {
    pub(crate) created: Stamp,
    pub(crate) cell: PlainCell,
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
            FieldForm::Count { replica, cell, .. } if *replica == tag.replica => {
                match cell.plus(by) {
                    Some(sum) => *cell = sum,
                    None => self.with(|counter| counter.add(tag, by)),
                }
            }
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

    /// A field with only the increments of one replica.
    pub(crate) fn of_count(replica: Replica, LoneCount { created, cell }: LoneCount) -> Field {
        Field(FieldForm::Count { replica, created, cell })
    }

    /// The count of a field that only this replica has incremented.
    pub(crate) fn only_count_of(&self, writer: Replica) -> Option<LoneCount> {
        let FieldForm::Count { replica, created, cell } = self.0 else { return None };
        (replica == writer).then_some(LoneCount { created, cell })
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

    /// Adds the field to the [`StringParts`] that are collected from several generations.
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
        Field(FieldForm::compact(&counter).unwrap_or_else(|| FieldForm::Whole(Box::new(counter))))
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

    /// The number of counter cells and float cells.
    pub fn cell_count(&self) -> usize {
        match &self.0 {
            FieldForm::Whole(counter) => counter.cell_count(),
            form => usize::from(matches!(form, FieldForm::Count { .. })),
        }
    }

    fn plain(&self) -> Option<Plain<'_>> {
        let (id, deadline) = (Tag::NEVER, DeadlineRegister::default());
        match &self.0 {
            FieldForm::Written { tag, string } => {
                let (replica, created) = (tag.replica, tag.stamp);
                Some(Plain { id, deadline, replica, created, base: Some(string), counted: None })
            }
            FieldForm::Count { replica, created, cell } => {
                let (replica, created) = (*replica, *created);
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
            (None, Some((replica, cell))) if base.tag() == Tag::NEVER => {
                Some(FieldForm::Count { replica, created, cell: cell.plain()? })
            }
            (None, None) if base.tag().stamp == created => match base.tag() == Tag::NEVER {
                true => Some(FieldForm::Nothing),
                false => Some(FieldForm::Reset { tag: base.tag() }),
            },
            _ => None,
        }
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
