//! The most common shapes of a key, which can be read without building a [`Key`].

use super::{Collections, Counter, CounterCell, DeadlineRegister, Key};
use headcount_base::{Replica, Stamp, Tag};

/// The commonest shape of a key: one generation with a string, which a single replica has
/// written, incremented or both, and of which nothing is reset.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Plain<'a> {
    /// The id of the generation.
    pub id: Tag,
    /// The deadline, which any replica may have written.
    pub deadline: DeadlineRegister,
    /// The replica that wrote everything else.
    pub replica: Replica,
    /// The stamp at which the key became a string.
    pub created: Stamp,
    /// The string that was written at `created`, if any.
    pub base: Option<&'a [u8]>,
    pub counted: Option<PlainCell>,
}

/// The compact form of a [`CounterCell`] without reset parts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PlainCell {
    pub opened: Stamp,
    pub added: u64,
    pub subtracted: u64,
}

impl Plain<'_> {
    pub fn to_key(&self) -> Key {
        Key::single(self.id, self.deadline, self.to_counter(), Collections::default())
    }

    /// Converts the key's string into a [`Counter`], without the deadline.
    pub(crate) fn to_counter(self) -> Counter {
        let base = self.base.map(|string| (Tag::new(self.created, self.replica), string));
        let mut counter = Counter::summed(self.created, base, 0);
        self.counted.inspect(|cell| counter.put_cell(self.replica, cell.to_cell()));
        counter
    }

    pub fn max_stamp(&self) -> Stamp {
        let counted = self.counted.map_or(Stamp::NEVER, |counted| counted.opened);
        self.created.max(counted).max(self.deadline.tag().stamp).max(self.id.stamp)
    }
}

impl PlainCell {
    #[inline]
    pub fn to_cell(self) -> CounterCell {
        CounterCell::of_plain(self)
    }

    /// The sum of the increments, which may exceed the 64 bits that users see.
    #[inline]
    pub fn value(self) -> i128 {
        i128::from(self.added) - i128::from(self.subtracted)
    }

    /// The counter cell after adding `by`; `None` if a sum takes more than 64 bits.
    pub(crate) fn plus(self, by: i128) -> Option<PlainCell> {
        let size = u64::try_from(by.unsigned_abs()).ok()?;
        Some(match by > 0 {
            true => PlainCell { added: self.added.checked_add(size)?, ..self },
            false => PlainCell { subtracted: self.subtracted.checked_add(size)?, ..self },
        })
    }
}
