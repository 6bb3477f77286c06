//! Reads one reply from a byte stream, within limits that protect against a hostile server.
//!
//! Aggregates are assembled on a stack of their own, so nesting does not use the thread's stack.

use headcount_resp::{MissingPart, ReplyToken};
use std::io::ErrorKind::{self, UnexpectedEof};
use std::io::{self, BufRead, Read, Take};

/// Maximum nesting depth of a reply. The deepest one, that of COMMAND DOCS, has 8 levels.
const DEPTH_MAX: usize = 32;
/// Maximum length of an encoded reply. The longest string has 512 MiB.
const BYTES_MAX: u64 = 513 << 20;
/// Length of the shortest value, the null of RESP3.
const SHORTEST_VALUE_BYTES: u64 = "_\r\n".len() as u64;

/// A reply or push message. Order and duplicates are preserved.
#[derive(Clone, Debug, PartialEq)]
pub enum Reply {
    /// A simple string, such as `+OK`.
    Simple(Vec<u8>),
    /// An error with its code, without the leading `-`.
    Error(Vec<u8>),
    Integer(i64),
    Bulk(Vec<u8>),
    /// The null bulk string of RESP2 or the null of RESP3.
    Null,
    /// The null array of RESP2.
    NullArray,
    Array(Vec<Reply>),
    Map(Vec<(Reply, Reply)>),
    Set(Vec<Reply>),
    /// A message that is not the reply to a command.
    Push(Vec<Reply>),
    Double(f64),
    Boolean(bool),
    BigNumber(Vec<u8>),
    /// A verbatim string without its format prefix.
    Verbatim(Vec<u8>),
}

/// Reads one reply.
///
/// # Errors
/// Returns `InvalidData` if the reply is not valid RESP, is too long or nests too deeply, after
/// which the connection cannot be used. Returns `UnexpectedEof` if the stream ends within the
/// reply, and any error of the stream.
pub fn read_reply(input: &mut impl BufRead) -> io::Result<Reply> {
    read_within(input, BYTES_MAX)
}

/// Reads one reply whose encoding has at most `bytes_max` bytes.
fn read_within(input: &mut impl BufRead, bytes_max: u64) -> io::Result<Reply> {
    let (mut input, mut encoded) = (input.take(bytes_max), Vec::new());
    let mut open: Vec<OpenAggregate> = Vec::new();
    loop {
        let mut done = match read_part(&mut input, &mut encoded)? {
            Part::Scalar(reply) if open.is_empty() => return Ok(reply),
            Part::Scalar(reply) => Some(reply),
            Part::Header(_) if open.len() == DEPTH_MAX => {
                return Err(invalid(format!("a reply nests deeper than {DEPTH_MAX} levels")));
            }
            Part::Header(aggregate)
                if aggregate.len as u64 > input.limit() / SHORTEST_VALUE_BYTES =>
            {
                return Err(too_long());
            }
            Part::Header(aggregate) => {
                open.push(aggregate);
                None
            }
        };
        // A complete value may complete the aggregate that contains it, and so on.
        while let Some(innermost) = open.last_mut() {
            innermost.elements.extend(done.take());
            if innermost.elements.len() < innermost.len {
                break;
            }
            done = open.pop().and_then(|aggregate| (aggregate.finish)(aggregate.elements));
        }
        if let Some(reply) = done {
            return Ok(reply);
        }
    }
}

/// A decoded token.
enum Part {
    Scalar(Reply),
    Header(OpenAggregate),
}

impl Part {
    fn of(token: ReplyToken<'_>) -> Option<Part> {
        OpenAggregate::of(token).map(Part::Header).or_else(|| scalar(token).map(Part::Scalar))
    }
}

/// Reads and decodes the next token. It is copied to `encoded` only if it is not wholly buffered.
fn read_part(input: &mut Take<impl BufRead>, encoded: &mut Vec<u8>) -> io::Result<Part> {
    let buffered = match input.fill_buf() {
        Err(error) if error.kind() == ErrorKind::Interrupted => &[],
        buffered => buffered?,
    };
    if let Ok((token, rest)) = ReplyToken::split(buffered)
        && let Some(part) = Part::of(token)
    {
        let bytes = buffered.len() - rest.len();
        input.consume(bytes);
        return Ok(part);
    }
    let part = Part::of(read_token(input, encoded)?);
    part.ok_or_else(|| invalid(format!("not a reply: {}", encoded.escape_ascii())))
}

/// Reads the next token into `encoded`. Memory is allocated only for bytes that have arrived.
fn read_token<'e>(
    input: &mut Take<impl BufRead>,
    encoded: &'e mut Vec<u8>,
) -> io::Result<ReplyToken<'e>> {
    encoded.clear();
    while !encoded.ends_with(b"\r\n") {
        if input.read_until(b'\n', encoded)? == 0 {
            return Err(if input.limit() == 0 { too_long() } else { UnexpectedEof.into() });
        }
    }
    if let Err(MissingPart::Bytes(count)) = ReplyToken::split(encoded) {
        if count as u64 > input.limit() {
            return Err(too_long());
        }
        input.by_ref().take(count as u64).read_to_end(encoded)?;
    }
    ReplyToken::split(encoded).map(|(token, _)| token).map_err(|_| UnexpectedEof.into())
}

/// An aggregate whose elements are still being read.
struct OpenAggregate {
    /// Number of elements that the header announces.
    len: usize,
    elements: Vec<Reply>,
    /// Builds the reply from all elements. Attributes are skipped, and yield `None`.
    finish: fn(Vec<Reply>) -> Option<Reply>,
}

impl OpenAggregate {
    /// Returns the aggregate that a header begins, or `None` for any other token.
    fn of(header: ReplyToken<'_>) -> Option<OpenAggregate> {
        let finish: fn(Vec<Reply>) -> Option<Reply> = match header {
            ReplyToken::Array(_) => |elements| Some(Reply::Array(elements)),
            ReplyToken::Set(_) => |elements| Some(Reply::Set(elements)),
            ReplyToken::Push(_) => |elements| Some(Reply::Push(elements)),
            ReplyToken::Map(_) => |elements| Some(Reply::Map(pairs(elements))),
            ReplyToken::Attributes(_) => |_| None,
            _ => return None,
        };
        Some(OpenAggregate { len: header.element_count(), elements: Vec::new(), finish })
    }
}

fn pairs(elements: Vec<Reply>) -> Vec<(Reply, Reply)> {
    let mut elements = elements.into_iter();
    std::iter::from_fn(|| elements.next().zip(elements.next())).collect()
}

/// Decodes a token that is not a header. Returns `None` if the token is invalid.
fn scalar(token: ReplyToken<'_>) -> Option<Reply> {
    Some(match token {
        ReplyToken::Simple(text) => Reply::Simple(text.to_vec()),
        ReplyToken::Error(text) => error(text.to_vec()),
        ReplyToken::Integer(number) => Reply::Integer(number),
        ReplyToken::Bulk(bytes) => Reply::Bulk(bytes.to_vec()),
        ReplyToken::Null | ReplyToken::NullBulk => Reply::Null,
        ReplyToken::NullArray => Reply::NullArray,
        ReplyToken::Boolean(value) => Reply::Boolean(value),
        ReplyToken::Double(text) => Reply::Double(std::str::from_utf8(text).ok()?.parse().ok()?),
        ReplyToken::BigNumber(digits) => Reply::BigNumber(digits.to_vec()),
        ReplyToken::Verbatim { text, .. } => Reply::Verbatim(text.to_vec()),
        _ => return None,
    })
}

/// Escapes control characters, because errors are shown on terminals, which would interpret them.
fn error(text: Vec<u8>) -> Reply {
    let shown = String::from_utf8_lossy(&text);
    if !shown.contains(char::is_control) {
        return Reply::Error(text);
    }
    let escaped = shown.chars().map(|letter| match letter.is_control() {
        true => letter.escape_default().to_string(),
        false => letter.to_string(),
    });
    Reply::Error(escaped.collect::<String>().into_bytes())
}

fn invalid(reason: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, reason)
}

fn too_long() -> io::Error {
    invalid("a reply is longer than the client accepts")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(bytes: &[u8]) -> io::Result<Reply> {
        read_within(&mut &bytes[..], 1_000)
    }

    fn bulk(text: &str) -> Reply {
        Reply::Bulk(text.into())
    }

    #[test]
    fn every_type_of_both_protocols_is_read() {
        let cases: &[(&str, Reply)] = &[
            ("+OK\r\n", Reply::Simple("OK".into())),
            ("-ERR no\r\n", Reply::Error("ERR no".into())),
            ("-ERR \u{1b}[2Jé\r\n", Reply::Error("ERR \\u{1b}[2Jé".into())),
            (":-7\r\n", Reply::Integer(-7)),
            ("$3\r\na\rb\r\n", bulk("a\rb")),
            ("$0\r\n\r\n", bulk("")),
            ("$-1\r\n", Reply::Null),
            ("*-1\r\n", Reply::NullArray),
            ("*0\r\n", Reply::Array(vec![])),
            ("_\r\n", Reply::Null),
            ("#t\r\n", Reply::Boolean(true)),
            (",1.5\r\n", Reply::Double(1.5)),
            (",inf\r\n", Reply::Double(f64::INFINITY)),
            ("(123456789012345678901\r\n", Reply::BigNumber("123456789012345678901".into())),
            ("=7\r\ntxt:abc\r\n", Reply::Verbatim("abc".into())),
            ("!5\r\nERR x\r\n", Reply::Error("ERR x".into())),
            ("~2\r\n:1\r\n:1\r\n", Reply::Set(vec![Reply::Integer(1), Reply::Integer(1)])),
            (">1\r\n+x\r\n", Reply::Push(vec![Reply::Simple("x".into())])),
            (
                "%1\r\n+k\r\n*0\r\n",
                Reply::Map(vec![(Reply::Simple("k".into()), Reply::Array(vec![]))]),
            ),
            ("|1\r\n+ttl\r\n:3\r\n:9\r\n", Reply::Integer(9)),
        ];
        for (wire, expected) in cases {
            assert_eq!(&read(wire.as_bytes()).expect(wire), expected, "{wire:?}");
        }
    }

    #[test]
    fn nested_aggregates_keep_their_order() {
        let reply = read(b"*3\r\n%2\r\n$1\r\nb\r\n~1\r\n%0\r\n$1\r\na\r\n:2\r\n*1\r\n*0\r\n:5\r\n");
        let map = Reply::Map(vec![
            (bulk("b"), Reply::Set(vec![Reply::Map(vec![])])),
            (bulk("a"), Reply::Integer(2)),
        ]);
        let expected = vec![map, Reply::Array(vec![Reply::Array(vec![])]), Reply::Integer(5)];
        assert_eq!(reply.expect("nested"), Reply::Array(expected));
    }

    #[test]
    fn nesting_is_bounded_before_the_stack_is() {
        let error = read(&b"*1\r\n".repeat(100_000)).expect_err("too deep");
        assert_eq!(error.kind(), ErrorKind::InvalidData);
        assert!(
            read(format!("{}:1\r\n", "*1\r\n".repeat(DEPTH_MAX)).as_bytes()).is_ok(),
            "the limit itself is allowed"
        );
    }

    #[test]
    fn an_announced_length_is_not_believed() {
        for wire in
            ["$9223372036854775807\r\n", "$999\r\n", "*400\r\n:1\r\n", "%9223372036854775807\r\n"]
        {
            assert_eq!(
                read(wire.as_bytes()).expect_err(wire).kind(),
                ErrorKind::InvalidData,
                "{wire}"
            );
        }
    }

    #[test]
    fn garbage_and_ends_are_errors() {
        for wire in
            ["hello\r\n", "\r\n", ":x\r\n", "$x\r\n", "#y\r\n", "=2\r\nab\r\n", "$2\r\nabcd"]
        {
            assert_eq!(
                read(wire.as_bytes()).expect_err(wire).kind(),
                ErrorKind::InvalidData,
                "{wire}"
            );
        }
        for wire in ["", "+OK", "+OK\n", "$5\r\nab", "*2\r\n:1\r\n"] {
            assert_eq!(
                read(wire.as_bytes()).expect_err(wire).kind(),
                ErrorKind::UnexpectedEof,
                "{wire}"
            );
        }
    }
}
