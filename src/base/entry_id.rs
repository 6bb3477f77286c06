//! The ids of stream entries.

use std::fmt;

/// The id of an entry: a time in milliseconds, and a number that tells entries of one millisecond
/// apart.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct EntryId {
    pub ms: u64,
    pub seq: u64,
}

impl EntryId {
    /// An id that is lower than that of every entry.
    pub const MIN: EntryId = EntryId { ms: 0, seq: 0 };
    pub const MAX: EntryId = EntryId { ms: u64::MAX, seq: u64::MAX };

    /// The length of [`EntryId::to_bytes`].
    pub const BYTES: usize = 16;

    /// Parses `5-3`, or `5`, which gets the number `seq`.
    pub fn parse(text: &[u8], seq: u64) -> Option<EntryId> {
        let number = |text: &[u8]| std::str::from_utf8(text).ok()?.parse().ok();
        let (ms, seq) = match text.iter().position(|byte| *byte == b'-') {
            Some(at) => (&text[..at], number(&text[at + 1..])),
            None => (text, Some(seq)),
        };
        number(ms).zip(seq).map(|(ms, seq)| EntryId { ms, seq })
    }

    /// The next higher id, or `None` if this is the highest.
    #[inline]
    pub fn next(self) -> Option<EntryId> {
        match self.seq.checked_add(1) {
            Some(seq) => Some(EntryId { seq, ..self }),
            None => Some(EntryId { ms: self.ms.checked_add(1)?, seq: 0 }),
        }
    }

    /// The next lower id, or `None` if this is the lowest.
    #[inline]
    pub fn previous(self) -> Option<EntryId> {
        match self.seq.checked_sub(1) {
            Some(seq) => Some(EntryId { seq, ..self }),
            None => Some(EntryId { ms: self.ms.checked_sub(1)?, seq: u64::MAX }),
        }
    }

    /// The lowest number from `next` on that has a node's id in its lower half.
    #[inline]
    pub fn number_of_node(node: u32, next: u64) -> Option<u64> {
        let same = next >> 32 << 32 | u64::from(node);
        if same >= next { Some(same) } else { same.checked_add(1 << 32) }
    }

    /// The id as bytes that sort like the ids.
    #[inline]
    pub fn to_bytes(self) -> [u8; EntryId::BYTES] {
        (u128::from(self.ms) << 64 | u128::from(self.seq)).to_be_bytes()
    }

    /// Reads what [`EntryId::to_bytes`] has written, of which missing bytes count as 0.
    #[inline]
    pub fn of_bytes(bytes: &[u8]) -> EntryId {
        let number = u128::from_be_bytes(bytes.first_chunk().copied().unwrap_or_default());
        EntryId { ms: (number >> 64) as u64, seq: number as u64 }
    }
}

impl fmt::Display for EntryId {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}-{}", self.ms, self.seq)
    }
}
