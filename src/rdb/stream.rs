//! Streams in RDB files: nodes with entries, then the groups with their consumers, and since Redis
//! 8.6 the tokens of idempotent entries.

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
