//! Properties that hold for any bytes that a client may send. Tests and the fuzz target share them.

use headcount_resp::{Limits, ProtocolError, RequestParser};

/// The parser's limits. They are small, so that short inputs reach them.
const LIMITS: Limits =
    Limits { max_bulk_len: 40, max_args: 20, max_inline_len: 48, authenticated: true };

/// The requests that were parsed from a client's bytes, and the error that ended them.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Parsed {
    pub requests: Vec<Vec<Vec<u8>>>,
    pub error: Option<ProtocolError>,
}

/// Parses bytes that arrive in pieces of the given lengths, which are repeated. Without lengths
/// they arrive in one piece.
///
/// # Panics
///
/// Panics if the parser goes back, passes the end of the buffer, or returns another number of spans
/// than it reports.
pub fn parse_in_pieces(input: &[u8], piece_lens: &[u8], limits: &Limits) -> Parsed {
    let mut connection = Connection::default();
    let mut lens = piece_lens.iter().map(|len| usize::from(*len).max(1)).cycle();
    let mut rest = input;
    while !rest.is_empty() && connection.parsed.error.is_none() {
        let (piece, after) = rest.split_at(lens.next().unwrap_or(rest.len()).min(rest.len()));
        connection.receive(piece, limits);
        rest = after;
    }
    connection.parsed
}

/// Checks that the result does not depend on the pieces in which the input arrives.
///
/// # Panics
///
/// Panics if it does.
pub fn pieces_make_no_difference(input: &[u8], piece_lens: &[u8]) {
    let whole = parse_in_pieces(input, &[], &LIMITS);
    assert_eq!(parse_in_pieces(input, piece_lens, &LIMITS), whole, "in pieces of {piece_lens:?}");
    assert_eq!(parse_in_pieces(input, &[1], &LIMITS), whole, "byte by byte");
}

/// A connection's read buffer, as in the server.
#[derive(Default)]
struct Connection {
    buf: Vec<u8>,
    consumed: usize,
    parser: RequestParser,
    parsed: Parsed,
}

impl Connection {
    fn receive(&mut self, piece: &[u8], limits: &Limits) {
        // In about half of the cases, consumed bytes stay in front of the incomplete request.
        if self.consumed.is_multiple_of(2) {
            self.buf.drain(..self.consumed);
            self.consumed = 0;
        }
        self.buf.extend_from_slice(piece);
        while self.parse_one(limits) {}
    }

    fn parse_one(&mut self, limits: &Limits) -> bool {
        let (before, mut spans) = (self.consumed, Vec::new());
        let next = self.parser.next(&mut self.buf, &mut self.consumed, limits, &mut spans);
        assert!((before..=self.buf.len()).contains(&self.consumed));
        match next {
            Ok(None) => assert!(spans.is_empty()),
            Err(error) => self.parsed.error = Some(error),
            Ok(Some(request)) => {
                assert!(self.consumed > before, "a request takes bytes");
                assert_eq!(request.arg_count, spans.len());
                let arg = |span: &headcount_resp::Span| {
                    assert!((span.start + span.len) as usize <= self.consumed);
                    span.slice(&self.buf).to_vec()
                };
                self.parsed.requests.push(spans.iter().map(arg).collect());
            }
        }
        matches!(next, Ok(Some(_)))
    }
}
