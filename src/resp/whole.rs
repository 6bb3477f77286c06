//! Parses a request in a single pass if it is complete and short, as nearly every request is.
//!
//! Anything else is left to the steps of [`RequestParser`](super::RequestParser): incomplete and
//! inline requests, long arguments, unusual numbers, errors, and limits that may be exceeded.

use super::{Limits, Span};

/// Length of a line ending, whose second byte is not verified, as in Redis.
const CRLF_LEN: usize = 2;

/// Parses the request that begins at `start` and appends its arguments to `spans`. Returns their
/// number and the end of the request, or `None` if the request has to be parsed in steps; `spans`
/// is unchanged then.
#[inline]
pub(super) fn parse(
    buf: &[u8],
    start: usize,
    limits: &Limits,
    spans: &mut Vec<Span>,
) -> Option<(usize, usize)> {
    let (count, line_len) = header(buf, start, b'*')?;
    if count == 0 || count > limits.max_args || !limits.authenticated {
        return None;
    }
    let first = spans.len();
    spans.reserve(count);
    let mut end = start + line_len;
    for _ in 0..count {
        let Some(span) = argument(buf, end, limits) else {
            spans.truncate(first);
            return None;
        };
        end = span.start as usize + span.len as usize + CRLF_LEN;
        spans.push(span);
    }
    Some((count, end))
}

/// Parses the argument whose header begins at `at`.
#[inline]
fn argument(buf: &[u8], at: usize, limits: &Limits) -> Option<Span> {
    let (len, line_len) = header(buf, at, b'$')?;
    let start = at + line_len;
    let is_whole = start + len + CRLF_LEN <= buf.len();
    let fits = len <= limits.max_bulk_len && u32::try_from(start).is_ok();
    (is_whole && fits).then(|| Span::of(start, len))
}

/// Parses a line that consists of `kind` and a number with one to three digits. Returns the number,
/// and the length of the line with its ending.
#[inline]
fn header(buf: &[u8], at: usize, kind: u8) -> Option<(usize, usize)> {
    // No complete argument is shorter than an empty one, `$0\r\n\r\n`.
    let [first, a, b, c, d, _] = *buf.get(at..)?.first_chunk()?;
    let digit = |byte: u8| byte.wrapping_sub(b'0');
    if first != kind || digit(a) > 9 {
        return None;
    }
    let number = usize::from(digit(a));
    if b == b'\r' {
        return Some((number, 4));
    }
    if number == 0 || digit(b) > 9 {
        return None;
    }
    let number = number * 10 + usize::from(digit(b));
    if c == b'\r' {
        return Some((number, 5));
    }
    let is_last = digit(c) <= 9 && d == b'\r';
    is_last.then(|| (number * 10 + usize::from(digit(c)), 6))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::RequestParser;
    use proptest::prelude::*;

    /// Parses `input` in a single pass where that is possible, or only in steps. Returns the
    /// arguments of each request, where the last request ended, and whether there was an error.
    fn all(input: &[u8], limits: &Limits, in_steps: bool) -> (Vec<Vec<Span>>, usize, bool) {
        let (mut buf, mut end, mut spans) = (input.to_vec(), 0, Vec::new());
        let (mut parser, mut requests) = (RequestParser::default(), Vec::new());
        loop {
            let next = match in_steps {
                true => parser.next_in_steps(&mut buf, &mut end, limits, &mut spans),
                false => parser.next(&mut buf, &mut end, limits, &mut spans),
            };
            match next {
                Ok(Some(_)) => requests.push(std::mem::take(&mut spans)),
                Ok(None) => return (requests, end, false),
                Err(_) => return (requests, end, true),
            }
        }
    }

    fn piece() -> impl Strategy<Value = Vec<u8>> {
        let word = prop_oneof![Just(0usize), 0..12usize, 95..105usize, 995..1005usize];
        let good = prop::collection::vec(word, 1..12).prop_map(|lengths| {
            let mut request = format!("*{}\r\n", lengths.len()).into_bytes();
            for len in lengths {
                request.extend_from_slice(format!("${len}\r\n").as_bytes());
                request.resize(request.len() + len, b'x');
                request.extend_from_slice(b"\r\n");
            }
            request
        });
        let odd = prop::sample::select(vec![
            "*0\r\n",
            "*-1\r\n",
            "*01\r\n",
            "*1\r\n$01\r\nx\r\n",
            "*1\r\n:1\r\nx\r\n",
            "PING\r\n",
            "\r\n",
            "*1\rX$4\rYPINGZZ",
            "*1\r\n$4\r\nPI",
            "*2\r\n$1\r\nx\r\n$",
            "*",
            "*12",
        ]);
        prop_oneof![3 => good, 1 => odd.prop_map(|text| text.as_bytes().to_vec())]
    }

    proptest! {
        #[test]
        fn a_single_pass_finds_what_the_steps_find(
            pieces in prop::collection::vec(piece(), 1..8),
            cut in 0..40usize,
            max_args in prop::sample::select(vec![3, 10, 1 << 20]),
            max_bulk_len in prop::sample::select(vec![5, 100, 1 << 20]),
            authenticated in any::<bool>(),
        ) {
            let limits = Limits { max_args, max_bulk_len, authenticated, ..Limits::default() };
            let mut input = pieces.concat();
            input.truncate(input.len().saturating_sub(cut));
            prop_assert_eq!(all(&input, &limits, false), all(&input, &limits, true));
        }
    }
}
