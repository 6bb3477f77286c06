//! The four ways in which the members of a collection come and go, and what follows from each.

use super::Value;
use super::layout::packed::MEMBERS_MAX;

/// How the members of a type are named, and how they end. A type chooses one in
/// [`Value::STRUCTURE`].
#[derive(Clone, Copy, Debug)]
pub enum Structure {
    /// Clients name the members, remove any of them, and change their deadlines: sets, hashes and
    /// sorted sets.
    Map,
    /// The names are positions (`position.rs`), and members mostly leave at the ends: lists.
    Sequence,
    /// Members are appended, read in their order, and soon removed from the front: streams.
    Stream,
    /// Each member has a deadline, which no later write brings forward: limits.
    Reservations,
}

/// What follows from [`Value::STRUCTURE`]. No type implements this itself.
pub(crate) trait Structured: Value {
    /// Whether the collection is a map. Its members have the same records in both forms.
    const IS_MAP: bool = matches!(Self::STRUCTURE, Structure::Map);

    /// Whether clients can change the deadlines of members, so that dots say when they were set.
    const STAMPS_DEADLINES: bool = Self::IS_MAP;

    /// Whether an expired member is kept as a tombstone until all peers have confirmed it. That is
    /// unnecessary if no earlier state of the member can have a later deadline.
    const LEAVES_TOMBSTONES: bool = !matches!(Self::STRUCTURE, Structure::Reservations);

    /// Whether users see the members in the order of their names. Packed collections then keep that
    /// order.
    const IS_SEQUENCE: bool = matches!(Self::STRUCTURE, Structure::Sequence);

    /// Whether the collection is a stream.
    const IS_STREAM: bool = matches!(Self::STRUCTURE, Structure::Stream);

    /// Whether members are mostly removed in the order in which they were added, so that a bound
    /// can replace their tombstones (`bound.rs`).
    const IS_QUEUE: bool = Self::IS_SEQUENCE || Self::IS_STREAM;

    /// Whether readers must not pass over members that have not arrived yet, so that the collection
    /// records the causal gaps which merges leave (`gaps.rs`).
    const RECORDS_GAPS: bool = Self::IS_STREAM;

    /// Whether nearly all members are removed soon. A node without peers then keeps no tombstones
    /// even of members with deadlines, and its log records each removal instead.
    const LOGS_REMOVALS: bool = Self::IS_STREAM;

    /// Whether a packed member may take more than 254 bytes, which makes lookups by name slow.
    /// Sequences are read by index, and the window of a busy limit has 65 buckets of four bytes.
    const PACKS_LONG_MEMBERS: bool =
        matches!(Self::STRUCTURE, Structure::Sequence | Structure::Reservations);

    /// The maximum number of members in a packed collection. A write to a full one unpacks it. Most
    /// commands read the ends of a stream, which the full form finds faster, and from 32 members on
    /// that form takes little more memory.
    const PACKED_MAX: usize = if Self::IS_STREAM { 32 } else { MEMBERS_MAX };
}

impl<V: Value> Structured for V {}
