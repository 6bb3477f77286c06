//! Streams in RDB files: nodes with entries, then the groups with their consumers, and since Redis
//! 8.6 the tokens of idempotent entries.
//!
//! The notation is that of `types`. An *id* is two lengths, the milliseconds and the number. An id
//! of 16 bytes is big-endian.
//!
//! - Type 15: n × (string id; listpack: a node); length: entries; id: the last one; n × (group).
//! - Type 19 (7.0): as 15, and before the groups: id of the first entry; highest deleted id;
//!   length: entries ever added. Headcount writes this type.
//! - Type 21 (7.2): as 19, with the time of last activity of each consumer.
//! - Type 26 (Redis 8.6): as 21, then length: seconds for which tokens are kept; length: how many;
//!   n × (string producer; n × (string token; id)); length: entries with tokens; length:
//!   duplicates.
//! - Type 27 (Redis 8.8): as 26, and each group ends with n × (16 bytes: id of an entry that XNACK
//!   has given back).
//!
//! The parts of these types are:
//!
//! - A group: string name; id: the last delivered entry; since type 19 length: entries up to there,
//!   or -1; n × (16 bytes: id of a pending entry; 8 bytes: time of delivery; length: deliveries); n
//!   × (consumer).
//! - A consumer: string name; 8 bytes: when it was last seen; since type 21 8 bytes: when it last
//!   got an entry, or -1; n × (16 bytes: id of a pending entry).
//! - A node: the numbers of present and of deleted entries; the number of field names; these names;
//!   0; the entries.
//! - An entry: flags (1: deleted, 2: it has the field names of the node); the two parts of its id,
//!   less those of the node's id; the values, or with other names their number, and names and
//!   values in turn; the number of these items.

use headcount_base::EntryId;

/// Layouts of streams. Each version extends the previous one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum StreamForm {
    V1,
    V2,
    V3,
    V4,
    V5,
}

/// An element of a stream. The entries come first. What belongs to a group follows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StreamElement<'a> {
    Entry {
        id: EntryId,
        /// Names and values in turn, each as [`put_bytes`](headcount_base::codec::put_bytes) writes
        /// it.
        fields: &'a [u8],
    },
    /// Statistics of all entries that were ever added to the stream.
    Totals {
        last: EntryId,
        max_deleted: EntryId,
        added: u64,
    },
    Group {
        name: &'a [u8],
        /// The last entry that was delivered.
        last: EntryId,
        /// Number of entries up to the last delivered one, if it is known.
        read: Option<u64>,
    },
    Consumer {
        group: &'a [u8],
        name: &'a [u8],
        seen_ms: u64,
        active_ms: Option<u64>,
    },
    /// An entry that waits for acknowledgement. The consumer has no name if it gave the entry back.
    Pending {
        group: &'a [u8],
        consumer: &'a [u8],
        id: EntryId,
        delivered_ms: u64,
        count: u64,
    },
    /// How long, and how many, tokens are kept for each producer. The tokens follow this element.
    TokenLimits {
        duration_s: u64,
        max: u64,
    },
    Token {
        producer: &'a [u8],
        token: &'a [u8],
        id: EntryId,
        expires_at_ms: u64,
    },
    /// The limits again, and what is known after the last token.
    TokenSettings {
        duration_s: u64,
        max: u64,
        /// Number of entries that had tokens, and of those that were not added again.
        added: u64,
        duplicates: u64,
    },
}
