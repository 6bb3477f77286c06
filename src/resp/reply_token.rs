//! Splits encoded replies into tokens. All code that reads replies builds on this tokenizer.
//!
//! An aggregate is a token for its header, followed by the tokens of its elements. The tokenizer
//! therefore neither recurses nor allocates. The crate `redis-protocol` does both for each
//! aggregate, so that a few kB of `*1\r\n` overflow the stack. It also decodes an incomplete reply
//! again from its start, and loses the order of maps and sets and the digits of doubles.

use headcount_base::number::parse_i64;

/// A value of RESP2 or RESP3 that is not an aggregate, or the header of an aggregate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReplyToken<'a> {
    Simple(&'a [u8]),
    /// A simple or bulk error, which begins with its code.
    Error(&'a [u8]),
    Integer(i64),
    Bulk(&'a [u8]),
    /// The null bulk string of RESP2.
    NullBulk,
    /// The null array of RESP2.
    NullArray,
    /// The null of RESP3.
    Null,
    Boolean(bool),
    /// A double as it is written, which may not be a valid number.
    Double(&'a [u8]),
    BigNumber(&'a [u8]),
    Verbatim {
        format: &'a [u8; 3],
        text: &'a [u8],
    },
    /// The header of an array with this many elements.
    Array(usize),
    /// The header of a set with this many elements.
    Set(usize),
    /// The header of a push message with this many elements.
    Push(usize),
    /// The header of a map with this many pairs.
    Map(usize),
    /// The header of this many pairs of attributes, which precede the value that they describe.
    Attributes(usize),
    /// Bytes that are not RESP.
    Invalid,
}

/// The part of a token that has not arrived yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MissingPart {
    /// The end of the token's first line is missing.
    LineEnd,
    /// This many bytes of a string are missing, according to its header.
    Bytes(usize),
}

impl<'a> ReplyToken<'a> {
    /// Returns the token at the start of `bytes`, and the bytes after it. Fails if `bytes` end
    /// within the token.
    // Inlining lets each caller drop the work for the values that it ignores.
    #[inline(always)]
    pub fn split(bytes: &'a [u8]) -> Result<(ReplyToken<'a>, &'a [u8]), MissingPart> {
        let (line, rest) = split_line(bytes).ok_or(MissingPart::LineEnd)?;
        let Some((&kind, text)) = line.split_first() else { return Ok((Self::Invalid, rest)) };
        let len = || usize::try_from(parse_i64(text)?).ok();
        let token = match kind {
            b':' => parse_i64(text).map(Self::Integer),
            b'+' => Some(Self::Simple(text)),
            b'-' => Some(Self::Error(text)),
            b'$' | b'=' | b'!' => match len() {
                Some(len) => return Self::split_string(kind, len, rest),
                None => (line == b"$-1").then_some(Self::NullBulk),
            },
            b'*' => len().map(Self::Array).or_else(|| (text == b"-1").then_some(Self::NullArray)),
            b'~' => len().map(Self::Set),
            b'>' => len().map(Self::Push),
            b'%' => len().map(Self::Map),
            b'|' => len().map(Self::Attributes),
            b'_' => text.is_empty().then_some(Self::Null),
            b'#' => matches!(text, b"t" | b"f").then_some(Self::Boolean(text == b"t")),
            b',' => Some(Self::Double(text)),
            b'(' => Some(Self::BigNumber(text)),
            _ => None,
        };
        Ok((token.unwrap_or(Self::Invalid), rest))
    }

    /// Splits off the string of `len` bytes that follows a header of this kind.
    #[inline(always)]
    fn split_string(
        kind: u8,
        len: usize,
        bytes: &'a [u8],
    ) -> Result<(ReplyToken<'a>, &'a [u8]), MissingPart> {
        let end = len.saturating_add(2);
        let Some((body, rest)) = bytes.split_at_checked(end) else {
            return Err(MissingPart::Bytes(end - bytes.len()));
        };
        // Without the check of the line ending, a wrong length would shift all further tokens.
        let token = match (kind, body.strip_suffix(b"\r\n")) {
            (b'$', Some(string)) => Self::Bulk(string),
            (b'!', Some(text)) => Self::Error(text),
            (_, Some(verbatim)) => match verbatim.split_first_chunk() {
                Some((format, [_colon, text @ ..])) => Self::Verbatim { format, text },
                _ => Self::Invalid,
            },
            (_, None) => Self::Invalid,
        };
        Ok((token, rest))
    }

    /// Returns the number of values that follow this token as its elements. A pair counts twice.
    #[inline]
    pub fn element_count(self) -> usize {
        match self {
            Self::Array(len) | Self::Set(len) | Self::Push(len) => len,
            Self::Map(pairs) | Self::Attributes(pairs) => pairs.saturating_mul(2),
            _ => 0,
        }
    }
}

/// Returns the bytes before the first CRLF, and those after it.
#[inline(always)]
fn split_line(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    // Lines other than errors are short, so a loop is faster than a call of `memchr`.
    let start = if bytes.first() == Some(&b'-') { memchr::memchr(b'\r', bytes)? } else { 0 };
    let end = start + bytes[start..].windows(2).position(|pair| pair == b"\r\n")?;
    Some((&bytes[..end], &bytes[end + 2..]))
}

#[cfg(test)]
mod tests {
    use super::ReplyToken::*;
    use super::*;

    #[test]
    fn a_token_is_returned_once_it_is_complete() {
        for (encoded, token) in [
            ("+a\nb\r\n", Simple(b"a\nb")),
            ("!5\r\nERR x\r\n", Error(b"ERR x")),
            ("-ERR a\rb\r\n", Error(b"ERR a\rb")),
            (":-7\r\n", Integer(-7)),
            ("$4\r\na\r\nb\r\n", Bulk(b"a\r\nb")),
            ("$-1\r\n", NullBulk),
            ("*-1\r\n", NullArray),
            (",1e+20\r\n", Double(b"1e+20")),
            ("=5\r\nmkd:a\r\n", Verbatim { format: b"mkd", text: b"a" }),
            ("%2\r\n", Map(2)),
            ("\r\n", Invalid),
            ("$-2\r\n", Invalid),
            ("~-1\r\n", Invalid),
            ("$1\r\nabc", Invalid),
            ("=3\r\ntxt\r\n", Invalid),
        ] {
            let bytes = [encoded.as_bytes(), b"+"].concat();
            assert_eq!(ReplyToken::split(&bytes), Ok((token, &b"+"[..])), "{encoded:?}");
            for end in 0..encoded.len() {
                match ReplyToken::split(&bytes[..end]).expect_err(encoded) {
                    MissingPart::Bytes(count) => assert_eq!(end + count, encoded.len()),
                    MissingPart::LineEnd => {}
                }
            }
        }
    }
}
