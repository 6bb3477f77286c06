//! The cursor and options that SCAN, SSCAN, HSCAN and ZSCAN share.

use crate::{Args, CommandError};
use headcount_base::glob;
use headcount_base::number::parse_i64;
use headcount_resp::ReplyWriter;
use headcount_store::Kind;

const INVALID_CURSOR: CommandError = CommandError::fixed("ERR invalid cursor");
const NOT_OF_HASH: CommandError =
    CommandError::fixed("ERR NOVALUES option can only be used in HSCAN");
const NOT_OF_SORTED_SET: CommandError =
    CommandError::fixed("ERR NOSCORES option can only be used in ZSCAN");
const DEFAULT_COUNT: usize = 10;

/// The options `[MATCH pattern] [COUNT count]`, and others that depend on the command. If one is
/// repeated, the last value counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ScanOptions<'a> {
    /// Approximate number of elements to visit in one call; at least 1, without an upper limit.
    pub(crate) count: usize,
    pattern: Option<&'a [u8]>,
    kind: WantedKind,
    /// Whether to return names only (NOVALUES of HSCAN, NOSCORES of ZSCAN).
    pub(crate) names_only: bool,
}

/// The option that a command accepts besides MATCH and COUNT.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Takes {
    Type,
    NoValues,
    NoScores,
    Nothing,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum WantedKind {
    Any,
    Only(Kind),
    /// A type that no key here has, since Redis 7.2 accepts any name as a type.
    Nothing,
}

impl<'a> ScanOptions<'a> {
    /// Parses the options of SCAN from argument `first` on.
    pub(crate) fn of_keys(args: Args<'a>, first: usize) -> Result<ScanOptions<'a>, CommandError> {
        ScanOptions::parse(args, first, Takes::Type)
    }

    /// Parses the options of SSCAN from argument `first` on.
    pub(crate) fn of_members(
        args: Args<'a>,
        first: usize,
    ) -> Result<ScanOptions<'a>, CommandError> {
        ScanOptions::parse(args, first, Takes::Nothing)
    }

    /// Parses the options of HSCAN, which include NOVALUES, from argument `first` on.
    pub(crate) fn of_fields(args: Args<'a>, first: usize) -> Result<ScanOptions<'a>, CommandError> {
        ScanOptions::parse(args, first, Takes::NoValues)
    }

    /// Parses the options of ZSCAN, which include NOSCORES, from argument `first` on.
    pub(crate) fn of_scores(args: Args<'a>, first: usize) -> Result<ScanOptions<'a>, CommandError> {
        ScanOptions::parse(args, first, Takes::NoScores)
    }

    fn parse(args: Args<'a>, first: usize, takes: Takes) -> Result<Self, CommandError> {
        let mut options = ScanOptions {
            count: DEFAULT_COUNT,
            pattern: None,
            kind: WantedKind::Any,
            names_only: false,
        };
        let mut rest = args.from(first).iter();
        while let Some(option) = rest.next() {
            let names_only = match option {
                _ if option.eq_ignore_ascii_case(b"novalues") => {
                    Some((Takes::NoValues, NOT_OF_HASH))
                }
                _ if option.eq_ignore_ascii_case(b"noscores") => {
                    Some((Takes::NoScores, NOT_OF_SORTED_SET))
                }
                _ => None,
            };
            if let Some((command, error)) = names_only {
                if takes != command {
                    return Err(error);
                }
                options.names_only = true;
                continue;
            }
            let value = rest.next().ok_or(CommandError::SYNTAX)?;
            if option.eq_ignore_ascii_case(b"count") {
                options.count = parse_count(value)?;
            } else if option.eq_ignore_ascii_case(b"match") {
                options.pattern = Some(value);
            } else if takes == Takes::Type && option.eq_ignore_ascii_case(b"type") {
                options.kind = WantedKind::named(value);
            } else {
                return Err(CommandError::SYNTAX);
            }
        }
        Ok(options)
    }

    /// Whether a key or member matches the MATCH pattern.
    pub(crate) fn wants_name(&self, name: &[u8]) -> bool {
        self.pattern.is_none_or(|pattern| pattern == b"*" || glob::matches(pattern, name, false))
    }

    /// Whether a key matches the MATCH pattern and the TYPE.
    pub(crate) fn wants_key(&self, name: &[u8], kind: Kind) -> bool {
        let kind_fits = match self.kind {
            WantedKind::Any => true,
            WantedKind::Only(wanted) => wanted == kind,
            WantedKind::Nothing => false,
        };
        kind_fits && self.wants_name(name)
    }
}

impl WantedKind {
    fn named(name: &[u8]) -> WantedKind {
        Kind::named(name).map_or(WantedKind::Nothing, WantedKind::Only)
    }
}

fn parse_count(text: &[u8]) -> Result<usize, CommandError> {
    let count = parse_i64(text).ok_or(CommandError::NOT_INTEGER)?;
    if count < 1 {
        return Err(CommandError::SYNTAX);
    }
    Ok(usize::try_from(count).unwrap_or(usize::MAX))
}

/// Replies with a page of a scan: the next cursor, and the names.
pub(crate) fn reply_page<N: AsRef<[u8]>>(reply: &mut ReplyWriter<'_>, next: u64, names: &[N]) {
    reply_page_head(reply, next, names.len());
    names.iter().for_each(|name| reply.bulk(name.as_ref()));
}

/// Begins a page of a scan, whose `len` strings have to follow.
pub(crate) fn reply_page_head(reply: &mut ReplyWriter<'_>, next: u64, len: usize) {
    reply.array(2);
    reply.bulk(itoa::Buffer::new().format(next).as_bytes());
    reply.array(len);
}

/// Parses a cursor like Redis 7.2, which uses C's `strtoul`: a sign and leading zeros are accepted,
/// negative numbers wrap around at 2^64, and an empty string is 0. Fails with `ERR invalid cursor`.
pub(crate) fn parse_cursor(text: &[u8]) -> Result<u64, CommandError> {
    let (negative, digits) = match text {
        [] => return Ok(0),
        [b'-', digits @ ..] => (true, digits),
        [b'+', digits @ ..] => (false, digits),
        digits => (false, digits),
    };
    let value = parse_digits(digits).ok_or(INVALID_CURSOR)?;
    Ok(if negative { value.wrapping_neg() } else { value })
}

fn parse_digits(digits: &[u8]) -> Option<u64> {
    if digits.is_empty() {
        return None;
    }
    digits.iter().try_fold(0u64, |value, byte| {
        let digit = char::from(*byte).to_digit(10)?;
        value.checked_mul(10)?.checked_add(u64::from(digit))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use headcount_resp::Span;

    fn parse(words: &[&str], type_allowed: bool) -> Result<(usize, bool, bool), CommandError> {
        let mut buffer = Vec::new();
        let mut spans = Vec::new();
        for word in words {
            spans.push(Span { start: buffer.len() as u32, len: word.len() as u32 });
            buffer.extend_from_slice(word.as_bytes());
        }
        let takes = if type_allowed { Takes::Type } else { Takes::Nothing };
        let options = ScanOptions::parse(Args::new(&buffer, &spans), 0, takes)?;
        let (text, set) = (Kind::String, Kind::Set);
        Ok((options.count, options.wants_key(b"abc", text), options.wants_key(b"abc", set)))
    }

    /// The expected results are those of `SCAN <text>` in Redis 7.0.15.
    #[test]
    fn cursors_are_read_as_redis_does() {
        let accepted: [(&[u8], u64); 6] = [
            (b"", 0),
            (b"0", 0),
            (b"01", 1),
            (b"+5", 5),
            (b"-1", u64::MAX),
            (b"18446744073709551615", u64::MAX),
        ];
        for (text, cursor) in accepted {
            assert_eq!(parse_cursor(text), Ok(cursor), "{text:?}");
        }
        for text in [" 3", "3 ", "1x", "-", "+", "--1", "0x1", "18446744073709551616"] {
            assert_eq!(parse_cursor(text.as_bytes()), Err(INVALID_CURSOR), "{text}");
        }
    }

    #[test]
    fn options_come_in_any_order_and_case() {
        assert_eq!(parse(&[], true), Ok((10, true, true)));
        assert_eq!(parse(&["Count", "3", "mAtch", "*"], false), Ok((3, true, true)));
        assert_eq!(parse(&["TYPE", "SET", "COUNT", "1"], true), Ok((1, false, true)));
        assert_eq!(parse(&["type", "string"], true), Ok((10, true, false)));
        assert_eq!(parse(&["type", "list"], true), Ok((10, false, false)));
        assert_eq!(parse(&["count", "1", "count", "2"], true), Ok((2, true, true)));
    }

    /// The expected errors are those of `SCAN 0 …` and `SSCAN s 0 …` in Redis 7.0.15.
    #[test]
    fn wrong_options_are_refused_as_in_redis() {
        let syntax: [&[&str]; 7] = [
            &["count"],
            &["match"],
            &["type"],
            &["foo", "bar"],
            &["count", "0"],
            &["count", "-1"],
            &["count", "5", "foo"],
        ];
        for words in syntax {
            assert_eq!(parse(words, true), Err(CommandError::SYNTAX), "{words:?}");
        }
        for number in ["x", "", "1.5", "99999999999999999999"] {
            assert_eq!(parse(&["count", number], true), Err(CommandError::NOT_INTEGER), "{number}");
        }
        assert_eq!(parse(&["type", "set"], false), Err(CommandError::SYNTAX));
    }
}
