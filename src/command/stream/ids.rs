//! Parses the ids of stream entries.

use crate::CommandError;
use headcount_store::EntryId;
use std::ops::RangeInclusive;

const INVALID: CommandError =
    CommandError::fixed("ERR Invalid stream ID specified as stream command argument");
const INVALID_START: CommandError = CommandError::fixed("ERR invalid start ID for the interval");
const INVALID_END: CommandError = CommandError::fixed("ERR invalid end ID for the interval");

/// The id that XADD asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum NewId {
    /// `*`
    Auto,
    /// `5-*`
    AutoNumber {
        ms: u64,
    },
    Given(EntryId),
}

impl NewId {
    pub(crate) fn parse(text: &[u8]) -> Result<NewId, CommandError> {
        if text == b"*" {
            return Ok(NewId::Auto);
        }
        match text.strip_suffix(b"-*") {
            Some(ms) => Ok(NewId::AutoNumber { ms: parse_number(ms).ok_or(INVALID)? }),
            None => parse_id(text, 0).map(NewId::Given),
        }
    }
}

/// Parses `5-3`, or `5`, to which `number` is added.
pub(super) fn parse_id(text: &[u8], number: u64) -> Result<EntryId, CommandError> {
    EntryId::parse(text, number).ok_or(INVALID)
}

/// Parses an id, or `-` for the lowest and `+` for the highest one.
pub(super) fn parse_bound(text: &[u8], number: u64) -> Result<EntryId, CommandError> {
    match text {
        b"-" => Ok(EntryId::MIN),
        b"+" => Ok(EntryId::MAX),
        text => parse_id(text, number),
    }
}

/// Parses the first and the last id of a range, where `(` excludes an id.
pub(super) fn parse_range(
    first: &[u8],
    last: &[u8],
) -> Result<RangeInclusive<EntryId>, CommandError> {
    let first = match first.strip_prefix(b"(") {
        Some(first) => parse_id(first, 0)?.next().ok_or(INVALID_START)?,
        None => parse_bound(first, 0)?,
    };
    let last = match last.strip_prefix(b"(") {
        Some(last) => parse_id(last, u64::MAX)?.previous().ok_or(INVALID_END)?,
        None => parse_bound(last, u64::MAX)?,
    };
    Ok(first..=last)
}

pub(super) fn parse_ids<'a>(
    texts: impl Iterator<Item = &'a [u8]>,
) -> Result<Vec<EntryId>, CommandError> {
    texts.map(|text| parse_id(text, 0)).collect()
}

fn parse_number(text: &[u8]) -> Option<u64> {
    std::str::from_utf8(text).ok()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    // The expected results are those of Redis 8.8.
    #[test]
    fn ids_are_read_as_in_redis() {
        let id = |ms, seq| EntryId { ms, seq };
        for (text, expected) in [("5-3", id(5, 3)), ("5", id(5, 9)), ("05-+3", id(5, 3))] {
            assert_eq!(parse_id(text.as_bytes(), 9), Ok(expected), "{text}");
        }
        for text in ["", "-", "+", "5-", "-5", "5-3-1", "x", "5-x", " 5", "18446744073709551616"] {
            assert_eq!(parse_id(text.as_bytes(), 0), Err(INVALID), "{text}");
        }
        assert_eq!(NewId::parse(b"*"), Ok(NewId::Auto));
        assert_eq!(NewId::parse(b"7-*"), Ok(NewId::AutoNumber { ms: 7 }));
        assert_eq!(parse_range(b"(1-1", b"(3"), Ok(id(1, 2)..=id(3, u64::MAX - 1)));
        assert_eq!(parse_range(b"-", b"(0-0"), Err(INVALID_END));
    }
}
