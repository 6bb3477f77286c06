//! Incremental parser that leaves requests where they are, in the connection's read buffer.
//!
//! An argument is a [`Span`] of the buffer, so no request needs a copy or an allocation. Parsing an
//! incomplete request resumes where the data ended: no byte is searched twice for the end of a
//! line, and the bytes of arguments are never searched. Lengths sent by the client allocate nothing
//! in advance.
//!
//! Nearly every request is complete and consists of short arguments. [`RequestParser::next`] first
//! tries to parse it in a single pass (module `whole`), which keeps no progress.

use memchr::memchr2;

use super::{Limits, ProtocolError, inline, whole};
use headcount_base::number::parse_i64;

/// Length of a line ending. Like Redis, the parser does not verify the second byte, nor either byte
/// after an argument.
const CRLF_LEN: usize = 2;

/// Maximum number of digits that [`RequestParser::short_header`] accepts.
const MAX_SHORT_DIGITS: usize = 9;

/// Number of spans for which the parser keeps its memory between requests.
const MAX_IDLE_SPANS: usize = 1024;

/// Position of an argument in the buffer.
///
/// A span is half the size of a `Range<usize>`, because buffers are shorter than 4 GiB.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Span {
    pub start: u32,
    pub len: u32,
}

impl Span {
    /// Creates a span. Both values fit into 32 bits, because [`RequestParser::next`] refuses larger
    /// buffers.
    pub(super) fn of(start: usize, len: usize) -> Span {
        Span { start: start as u32, len: len as u32 }
    }

    fn moved(self, by: usize) -> Span {
        Span::of(self.start as usize + by, self.len as usize)
    }

    /// Returns the argument's bytes, or an empty slice if `buf` is too short to be the parsed
    /// buffer.
    pub fn slice(self, buf: &[u8]) -> &[u8] {
        let start = self.start as usize;
        buf.get(start..start + self.len as usize).unwrap_or_default()
    }
}

/// A complete request, with the number of spans that were added for it. There is at least one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Request {
    pub arg_count: usize,
}

/// Parser of one connection. It keeps its progress within an incomplete request.
#[derive(Debug, Default)]
pub struct RequestParser {
    /// Position of the next line or argument. All positions are relative to the start of the
    /// request, so that the caller may move the data within the buffer.
    position: usize,
    /// Position up to which the line at `position` is known to contain no line ending.
    scanned: usize,
    /// Number of arguments still to be parsed, or 0 while that is unknown.
    args_left: usize,
    /// Length of the argument at `position`, once it is known.
    bulk_len: Option<usize>,
    /// Arguments of the incomplete request that were parsed so far.
    args: Vec<Span>,
    bytes_wanted: usize,
    #[cfg(test)]
    bytes_scanned: usize,
}

/// A line that precedes an argument or a whole request: a type byte and a number.
struct RequestHeader {
    kind: u8,
    /// The number, or `None` if the line does not contain a canonical integer.
    number: Option<i64>,
    /// Position after the line ending.
    end: usize,
}

impl RequestParser {
    /// Parses the next request, which begins at `*consumed`, and appends its arguments to `spans`,
    /// which several requests of a pipeline may share. Empty requests are skipped. Returns `None`
    /// if more data is needed; `*consumed` is then the start of the incomplete request.
    ///
    /// Until the request is complete, the caller may only append to the buffer and drop bytes
    /// before `*consumed`. Arguments of inline requests are unescaped in place.
    ///
    /// # Errors
    /// Fails if the request violates the protocol. The parser cannot be used after that.
    #[inline]
    pub fn next(
        &mut self,
        buf: &mut [u8],
        consumed: &mut usize,
        limits: &Limits,
        spans: &mut Vec<Span>,
    ) -> Result<Option<Request>, ProtocolError> {
        // Only the start of a request is tried, so each byte is looked at twice at most.
        if self.scanned == 0
            && self.position == 0
            && let Some((arg_count, end)) = whole::parse(buf, *consumed, limits, spans)
        {
            self.bytes_wanted = 0;
            *consumed = end;
            return Ok(Some(Request { arg_count }));
        }
        self.next_in_steps(buf, consumed, limits, spans)
    }

    /// Parses any request; see [`RequestParser::next`].
    pub(super) fn next_in_steps(
        &mut self,
        buf: &mut [u8],
        consumed: &mut usize,
        limits: &Limits,
        spans: &mut Vec<Span>,
    ) -> Result<Option<Request>, ProtocolError> {
        self.bytes_wanted = 0;
        if u32::try_from(buf.len()).is_err() {
            return Err(ProtocolError::InvalidBulkLength);
        }
        while let Some(request) = buf.get_mut(*consumed..)
            && self.request(request, limits)?
        {
            let start = std::mem::replace(consumed, *consumed + self.position);
            let arg_count = self.hand_over(start, spans);
            if arg_count > 0 {
                return Ok(Some(Request { arg_count }));
            }
        }
        Ok(None)
    }

    /// Returns how many bytes are missing from an incomplete argument according to the client. The
    /// caller has to limit what it reserves for them.
    pub fn bytes_wanted(&self) -> usize {
        self.bytes_wanted
    }

    /// Returns the length of the part of an incomplete request that is parsed already.
    pub fn parsed_bytes(&self) -> usize {
        self.position
    }

    /// Continues to parse the current request. Returns whether it is complete, in which case it
    /// ends at `position`.
    fn request(&mut self, request: &mut [u8], limits: &Limits) -> Result<bool, ProtocolError> {
        match request {
            [] => Ok(false),
            [b'*', ..] => self.multibulk(request, limits),
            _ => self.inline(request, limits),
        }
    }

    /// Moves the arguments of the complete request to `spans`, resets the parser and returns the
    /// number of arguments.
    fn hand_over(&mut self, start: usize, spans: &mut Vec<Span>) -> usize {
        let arg_count = self.args.len();
        spans.extend(self.args.drain(..).map(|span| span.moved(start)));
        self.args.shrink_to(MAX_IDLE_SPANS);
        (self.position, self.scanned) = (0, 0);
        arg_count
    }

    /// Continues to parse an array of bulk strings and returns whether it is complete.
    fn multibulk(&mut self, request: &[u8], limits: &Limits) -> Result<bool, ProtocolError> {
        if self.args_left == 0 {
            let too_long = ProtocolError::TooBigMultibulkCount;
            let Some(header) = self.header(request, limits, too_long)? else {
                return Ok(false);
            };
            self.args_left = multibulk_len(&header, limits)?;
            self.position = header.end;
        }
        while self.args_left > 0 {
            if !self.argument(request, limits)? {
                return Ok(false);
            }
            self.args_left -= 1;
        }
        Ok(true)
    }

    /// Continues to parse a bulk string and returns whether it is complete.
    fn argument(&mut self, request: &[u8], limits: &Limits) -> Result<bool, ProtocolError> {
        let len = match self.bulk_len {
            Some(len) => len,
            None => {
                let too_long = ProtocolError::TooBigBulkCount;
                let Some(header) = self.header(request, limits, too_long)? else {
                    return Ok(false);
                };
                self.position = header.end;
                *self.bulk_len.insert(bulk_len(&header, limits)?)
            }
        };
        let end = self.position.saturating_add(len).saturating_add(CRLF_LEN);
        if request.len() < end {
            self.bytes_wanted = end - request.len();
            return Ok(false);
        }
        self.args.push(Span::of(self.position, len));
        self.position = end;
        self.bulk_len = None;
        Ok(true)
    }

    /// Parses an inline request and returns whether it is complete.
    fn inline(&mut self, request: &mut [u8], limits: &Limits) -> Result<bool, ProtocolError> {
        let too_long = ProtocolError::TooBigInline;
        let Some(newline) = self.line_end(request, b'\n', limits, too_long)? else {
            return Ok(false);
        };
        let line = request.get_mut(..newline).unwrap_or_default();
        inline::split_args(line, &mut self.args)?;
        self.position = newline + 1;
        Ok(true)
    }

    /// Parses the header at `position`, or returns `None` if it is incomplete.
    fn header(
        &mut self,
        request: &[u8],
        limits: &Limits,
        too_long: ProtocolError,
    ) -> Result<Option<RequestHeader>, ProtocolError> {
        if self.scanned <= self.position
            && let Some(header) = self.short_header(request)
        {
            return Ok(Some(header));
        }
        let Some(line_end) = self.line_end(request, b'\r', limits, too_long)? else {
            return Ok(None);
        };
        let end = line_end + CRLF_LEN;
        let (Some([kind, ..]), true) = (request.get(self.position..), end <= request.len()) else {
            return Ok(None);
        };
        let number = request.get(self.position + 1..line_end).and_then(parse_i64);
        Ok(Some(RequestHeader { kind: *kind, number, end }))
    }

    /// Parses a short and complete header in a single pass. Returns `None` for any other, which
    /// [`RequestParser::header`] then handles.
    fn short_header(&mut self, request: &[u8]) -> Option<RequestHeader> {
        let [kind, digits @ ..] = request.get(self.position..)? else {
            return None;
        };
        let mut number = 0;
        for (count, byte) in digits.iter().enumerate().take(MAX_SHORT_DIGITS + 1) {
            self.note_scanned(1);
            let digit = byte.wrapping_sub(b'0');
            if digit < 10 {
                number = number * 10 + i64::from(digit);
                continue;
            }
            let canonical = count == 1 || digits.first() != Some(&b'0');
            let end = self.position + 1 + count + CRLF_LEN;
            let whole = *byte == b'\r' && count > 0 && end <= request.len();
            return (whole && canonical).then_some(RequestHeader {
                kind: *kind,
                number: Some(number),
                end,
            });
        }
        None
    }

    /// Finds the end of the line at `position`, resuming the previous search. Like in Redis, a NUL
    /// hides everything after it, so a line that contains one never ends and is refused once it is
    /// too long.
    fn line_end(
        &mut self,
        request: &[u8],
        terminator: u8,
        limits: &Limits,
        too_long: ProtocolError,
    ) -> Result<Option<usize>, ProtocolError> {
        let from = self.scanned.max(self.position);
        let last = self.position.saturating_add(limits.max_inline_len);
        let unscanned = request.get(from..request.len().min(last.saturating_add(1)));
        let unscanned = unscanned.unwrap_or_default();
        let found = memchr2(terminator, 0, unscanned);
        let searched = found.unwrap_or(unscanned.len());
        self.note_scanned(searched);
        self.scanned = from + searched;
        if found.is_some() && request.get(self.scanned) == Some(&terminator) {
            return Ok(Some(self.scanned));
        }
        if request.len() > last { Err(too_long) } else { Ok(None) }
    }

    /// Counts the searched bytes, so that tests can verify that parsing takes linear time.
    #[cfg(test)]
    fn note_scanned(&mut self, count: usize) {
        self.bytes_scanned += count;
    }

    #[cfg(not(test))]
    #[inline]
    fn note_scanned(&mut self, _count: usize) {}
}

fn multibulk_len(header: &RequestHeader, limits: &Limits) -> Result<usize, ProtocolError> {
    let announced = header.number.ok_or(ProtocolError::InvalidMultibulkLength)?;
    // Redis treats a negative number of arguments as an empty request.
    let len = usize::try_from(announced.max(0)).unwrap_or(usize::MAX);
    if len > limits.max_args {
        Err(ProtocolError::InvalidMultibulkLength)
    } else if len > Limits::MAX_UNAUTHENTICATED_ARGS && !limits.authenticated {
        Err(ProtocolError::UnauthenticatedMultibulkLength)
    } else {
        Ok(len)
    }
}

fn bulk_len(header: &RequestHeader, limits: &Limits) -> Result<usize, ProtocolError> {
    if header.kind != b'$' {
        return Err(ProtocolError::ExpectedBulk { got: header.kind });
    }
    let announced = header.number.and_then(|number| usize::try_from(number).ok());
    match announced {
        None => Err(ProtocolError::InvalidBulkLength),
        Some(len) if len > limits.max_bulk_len => Err(ProtocolError::InvalidBulkLength),
        Some(len) if len > Limits::MAX_UNAUTHENTICATED_BULK_LEN && !limits.authenticated => {
            Err(ProtocolError::UnauthenticatedBulkLength)
        }
        Some(len) => Ok(len),
    }
}

#[cfg(test)]
mod tests;
