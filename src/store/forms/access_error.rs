//! Errors of accesses to keys.

/// The reason why an access failed. A failed access changes nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AccessError {
    /// The key holds another type. (`WRONGTYPE …`)
    WrongType,
    /// The string is not an integer. (`ERR value is not an integer or out of range`)
    NotInteger,
    /// The string is not a number. (`ERR value is not a valid float`)
    NotFloat,
    /// The sum leaves the 64-bit range. (`ERR increment or decrement would overflow`)
    Overflow,
    /// Shared access is not enough. Commands return this error to the dispatcher, which locks the
    /// shards exclusively and runs the command again.
    NeedsExclusive,
}
