//! The requests of a pipeline. They are parsed in place, as spans of the input buffer, so that
//! nothing is copied or allocated per request.

use headcount_command::Args;
use headcount_resp::{Limits, ProtocolError, RequestParser, Span};

/// Number of spans whose memory is kept between batches.
const KEPT_SPANS: usize = 16 * 1024;

/// The parsed requests of one buffer. While requests are left, the buffer may only change in one
/// way: the caller removes its first [`Requests::done_bytes`] bytes and then calls
/// [`Requests::remove_done`].
#[derive(Default)]
pub(crate) struct Requests {
    /// The arguments of all requests, one after the other.
    spans: Vec<Span>,
    bounds: Vec<Bounds>,
    /// Index of the first request that was not taken.
    next: usize,
    /// Length of the part of the buffer that was parsed into complete requests.
    parsed_bytes: usize,
    /// The protocol error after the last request, if any.
    error: Option<ProtocolError>,
}

/// The ends of a request within `spans` and within the buffer.
#[derive(Clone, Copy)]
struct Bounds {
    spans: usize,
    bytes: usize,
}

impl Requests {
    /// Parses the complete requests that follow in `buffer`, until `max` requests are held.
    pub(crate) fn parse(
        &mut self,
        parser: &mut RequestParser,
        buffer: &mut [u8],
        limits: &Limits,
        max: usize,
    ) {
        while self.bounds.len() < max {
            match parser.next(buffer, &mut self.parsed_bytes, limits, &mut self.spans) {
                Ok(Some(_)) => {
                    self.bounds.push(Bounds { spans: self.spans.len(), bytes: self.parsed_bytes });
                }
                Ok(None) => break,
                Err(error) => {
                    self.error = Some(error);
                    break;
                }
            }
        }
    }

    /// Number of requests that were not taken.
    pub(crate) fn len(&self) -> usize {
        self.bounds.len() - self.next
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The protocol error after the last request, if any.
    pub(crate) fn error(&self) -> Option<ProtocolError> {
        self.error
    }

    /// Returns the next request without taking it; see [`Requests::take`].
    pub(crate) fn peek<'a>(&'a self, buffer: &'a [u8]) -> Option<Args<'a>> {
        (!self.is_empty()).then(|| self.args(buffer, self.next))
    }

    /// Takes the next `count` requests, after they were executed.
    pub(crate) fn take(&mut self, count: usize) {
        self.next = (self.next + count).min(self.bounds.len());
    }

    /// All requests that were not taken.
    pub(crate) fn iter<'a>(&'a self, buffer: &'a [u8]) -> impl ExactSizeIterator<Item = Args<'a>> {
        let mut start = self.first_span(self.next);
        self.bounds[self.next..].iter().map(move |bounds| {
            let spans = std::mem::replace(&mut start, bounds.spans)..bounds.spans;
            Args::new(buffer, &self.spans[spans])
        })
    }

    /// Length of the part of the buffer that is no longer needed.
    pub(crate) fn done_bytes(&self) -> usize {
        if self.is_empty() {
            self.parsed_bytes
        } else {
            self.next.checked_sub(1).map_or(0, |last| self.bounds[last].bytes)
        }
    }

    /// Removes the requests that were taken. Before this call, the caller removes their
    /// [`Requests::done_bytes`] bytes from the start of the buffer.
    pub(crate) fn remove_done(&mut self) {
        if self.is_empty() {
            self.spans.clear();
            self.spans.shrink_to(KEPT_SPANS);
            self.bounds.clear();
            (self.next, self.parsed_bytes) = (0, 0);
            return;
        }
        let (bytes, spans) = (self.done_bytes(), self.first_span(self.next));
        self.spans.drain(..spans);
        self.bounds.drain(..self.next);
        self.next = 0;
        self.parsed_bytes -= bytes;
        for span in &mut self.spans {
            span.start -= bytes as u32;
        }
        for bounds in &mut self.bounds {
            bounds.bytes -= bytes;
            bounds.spans -= spans;
        }
    }

    /// Puts an encoded request before all others in `buffer`. The caller has called
    /// [`Requests::remove_done`] since it last took a request.
    pub(crate) fn prepend(&mut self, buffer: &mut Vec<u8>, mut request: Vec<u8>) {
        let limits = Limits { max_bulk_len: usize::MAX, authenticated: true, ..Limits::default() };
        let mut all = Requests { error: self.error, ..Requests::default() };
        all.parse(&mut RequestParser::default(), &mut request, &limits, 1);
        let (bytes, spans) = (request.len(), all.spans.len());
        let moved = |span: &Span| Span { start: span.start + bytes as u32, ..*span };
        all.spans.extend(self.spans.iter().map(moved));
        let moved = |old: &Bounds| Bounds { spans: old.spans + spans, bytes: old.bytes + bytes };
        all.bounds.extend(self.bounds.iter().map(moved));
        all.parsed_bytes += self.parsed_bytes;
        buffer.splice(..0, request);
        *self = all;
    }

    fn args<'a>(&'a self, buffer: &'a [u8], at: usize) -> Args<'a> {
        let spans = self.first_span(at)..self.bounds[at].spans;
        Args::new(buffer, &self.spans[spans])
    }

    fn first_span(&self, at: usize) -> usize {
        at.checked_sub(1).map_or(0, |before| self.bounds[before].spans)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn words(requests: &Requests, buffer: &[u8]) -> Vec<String> {
        let line = |args: Args<'_>| {
            let words: Vec<&[u8]> = args.iter().collect();
            String::from_utf8(words.join(&b' ')).unwrap()
        };
        requests.iter(buffer).map(line).collect()
    }

    #[test]
    fn what_was_not_taken_survives_a_move_of_the_buffer() {
        // The quoted word is unescaped in place, so it must not be parsed a second time.
        let mut buffer =
            b"set a 1\r\n\r\n*2\r\n$3\r\nget\r\n$1\r\na\r\nset b \"\\x5cn\"\r\n*1\r\n$4\r\npi"
                .to_vec();
        let (mut parser, mut requests) = (RequestParser::default(), Requests::default());
        let limits = Limits::default();
        requests.parse(&mut parser, &mut buffer, &limits, 100);
        assert_eq!(words(&requests, &buffer), ["set a 1", "get a", "set b \\n"]);

        requests.take(1);
        buffer.drain(..requests.done_bytes());
        requests.remove_done();
        assert_eq!(words(&requests, &buffer), ["get a", "set b \\n"]);

        requests.take(1);
        requests.take(1);
        buffer.drain(..requests.done_bytes());
        requests.remove_done();
        assert_eq!(buffer, b"*1\r\n$4\r\npi");

        buffer.extend_from_slice(b"ng\r\n*1\r\n+\r\n");
        requests.parse(&mut parser, &mut buffer, &limits, 100);
        assert_eq!(words(&requests, &buffer), ["ping"]);
        assert!(requests.error().is_some());
    }

    #[test]
    fn a_prepended_request_comes_before_parsed_and_incomplete_ones() {
        let mut buffer = b"get \"\\x61\"\r\n*2\r\n$3\r\nget\r\n$1\r\n".to_vec();
        let (mut parser, mut requests) = (RequestParser::default(), Requests::default());
        requests.parse(&mut parser, &mut buffer, &Limits::default(), 100);
        requests.prepend(&mut buffer, b"*1\r\n$4\r\nping\r\n".to_vec());
        buffer.extend_from_slice(b"b\r\n");
        requests.parse(&mut parser, &mut buffer, &Limits::default(), 100);
        assert_eq!(words(&requests, &buffer), ["ping", "get a", "get b"]);
    }

    #[test]
    fn no_more_than_asked_for_is_parsed() {
        let mut buffer = b"ping\r\nping\r\nping\r\n".to_vec();
        let (mut parser, mut requests) = (RequestParser::default(), Requests::default());
        requests.parse(&mut parser, &mut buffer, &Limits::default(), 2);
        assert_eq!(requests.len(), 2);
        requests.take(1);
        requests.take(1);
        assert_eq!(requests.done_bytes(), 12);
    }
}
