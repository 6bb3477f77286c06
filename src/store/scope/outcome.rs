//! Whether an operation has changed what users see.

/// The result of an operation on an entry, which tells whether users see a change.
pub(crate) trait ChangeOutcome {
    fn has_changed(&self) -> bool;

    /// Whether only values have changed, so that the entry needs no accounting.
    fn is_of_values(&self) -> bool {
        false
    }
}

/// The result of a caller's edit, and whether the edit has changed anything.
pub(crate) struct Edited<R> {
    pub(crate) result: R,
    pub(crate) changed: bool,
    /// Whether the edit has only incremented fields that existed.
    pub(crate) has_only_counted: bool,
}

impl<R> ChangeOutcome for Edited<R> {
    fn has_changed(&self) -> bool {
        self.changed
    }
}

/// An operation without a result always counts as a change.
impl ChangeOutcome for () {
    fn has_changed(&self) -> bool {
        true
    }
}

/// An operation returns true if it has changed something.
impl ChangeOutcome for bool {
    fn has_changed(&self) -> bool {
        *self
    }
}

/// An increment, which returns the new value, always counts as a change.
impl ChangeOutcome for i64 {
    fn has_changed(&self) -> bool {
        true
    }
}

/// An edit of a string, which returns the new length, always counts as a change.
impl ChangeOutcome for usize {
    fn has_changed(&self) -> bool {
        true
    }
}

impl<T: ChangeOutcome> ChangeOutcome for Option<T> {
    fn has_changed(&self) -> bool {
        self.as_ref().is_some_and(T::has_changed)
    }
}

impl<T: ChangeOutcome, E> ChangeOutcome for Result<T, E> {
    fn has_changed(&self) -> bool {
        self.as_ref().is_ok_and(T::has_changed)
    }
}
