//! Writes replies in RESP2 or RESP3, depending on the connection.

use headcount_base::double::format_f64;

/// Line ending of the protocol.
const CRLF: &[u8] = b"\r\n";

/// Maximum length of a header: the type, an `i64` and the line ending.
const MAX_HEADER_LEN: usize = 1 + 20 + CRLF.len();

/// Number of bytes of a value that are copied by one call; see [`ReplyWriter::bulk`].
const COPIED_AT_ONCE: usize = 2048;

/// Protocol version of a connection. It is RESP2 until the client sends `HELLO 3`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Protocol {
    #[default]
    Resp2,
    Resp3,
}

/// Appends replies to a connection's output buffer.
///
/// Types that RESP2 lacks are written as Redis does: maps as arrays of twice the length, sets and
/// pushes as arrays, doubles, big numbers and verbatim strings as bulk strings, and booleans as
/// integers. After the header of an aggregate, the caller has to write as many replies as the
/// header states.
///
/// The writer allocates memory only when the output buffer has to grow.
#[derive(Debug)]
pub struct ReplyWriter<'a> {
    out: &'a mut Vec<u8>,
    protocol: Protocol,
}

/// An aggregate whose length is not known yet. [`ReplyWriter::end_deferred`] completes it.
#[derive(Debug)]
#[must_use = "an aggregate without a length is no reply"]
pub struct Deferred {
    start: usize,
    aggregate: Aggregate,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Aggregate {
    Array,
    Map,
    Set,
    Push,
    Attribute,
}

impl<'a> ReplyWriter<'a> {
    pub fn new(out: &'a mut Vec<u8>, protocol: Protocol) -> ReplyWriter<'a> {
        ReplyWriter { out, protocol }
    }

    pub fn protocol(&self) -> Protocol {
        self.protocol
    }

    /// Changes the protocol version for all further replies, as HELLO and RESET do.
    pub fn set_protocol(&mut self, protocol: Protocol) {
        self.protocol = protocol;
    }

    /// Returns the length of the output, which is the position of the next reply.
    pub fn len(&self) -> usize {
        self.out.len()
    }

    pub fn is_empty(&self) -> bool {
        self.out.is_empty()
    }

    #[inline]
    pub fn ok(&mut self) {
        self.out.extend_from_slice(b"+OK\r\n");
    }

    /// Writes a simple string, which is for short texts of the server itself.
    pub fn simple(&mut self, text: &str) {
        self.line(b'+', text.as_bytes());
    }

    /// Writes an error. The text begins with the error code, as in `ERR no such key`.
    pub fn error(&mut self, text: &str) {
        self.error_bytes(text.as_bytes());
    }

    /// Writes an error that quotes a client's input, which may not be UTF-8.
    pub fn error_bytes(&mut self, text: &[u8]) {
        self.line(b'-', text);
    }

    /// Appends a reply that is already encoded.
    pub fn raw(&mut self, reply: &[u8]) {
        self.out.extend_from_slice(reply);
    }

    #[inline]
    pub fn integer(&mut self, value: i64) {
        self.header(b':', value);
    }

    /// Writes a bulk string, which may contain any bytes.
    #[inline]
    pub fn bulk(&mut self, bytes: &[u8]) {
        self.begin_bulk(bytes.len());
        self.bulk_piece(bytes);
        self.end_bulk();
    }

    /// Begins a bulk string. Pieces of `len` bytes in all and [`Self::end_bulk`] have to follow.
    #[inline(always)]
    pub fn begin_bulk(&mut self, len: usize) {
        self.out.reserve(MAX_HEADER_LEN + len + CRLF.len());
        self.length(b'$', len);
    }

    /// Writes the next bytes of a bulk string.
    #[inline(always)]
    pub fn bulk_piece(&mut self, bytes: &[u8]) {
        match bytes.len() {
            ..=COPIED_AT_ONCE => self.out.extend_from_slice(bytes),
            _ => self.copy_in_pieces(bytes),
        }
    }

    /// Ends a bulk string.
    #[inline(always)]
    pub fn end_bulk(&mut self) {
        self.out.extend_from_slice(CRLF);
    }

    fn copy_in_pieces(&mut self, bytes: &[u8]) {
        // Pieces of this size are copied by vector instructions. For longer ones, glibc uses
        // `rep movsb`, which takes ten times as long on AMD's Zen processors if the target is a few
        // bytes further into its page than the source. That is the rule here: large values begin
        // with a page, and the buffer with a header.
        bytes.chunks(COPIED_AT_ONCE).for_each(|piece| self.out.extend_from_slice(piece));
    }

    /// Writes an integer as a bulk string, as GET does for a counter.
    pub fn bulk_integer(&mut self, value: i64) {
        self.bulk(itoa::Buffer::new().format(value).as_bytes());
    }

    pub fn null(&mut self) {
        self.out.extend_from_slice(match self.protocol {
            Protocol::Resp2 => b"$-1\r\n",
            Protocol::Resp3 => b"_\r\n",
        });
    }

    /// Writes a null array, the reply of an aborted EXEC.
    pub fn null_array(&mut self) {
        self.out.extend_from_slice(match self.protocol {
            Protocol::Resp2 => b"*-1\r\n",
            Protocol::Resp3 => b"_\r\n",
        });
    }

    /// Begins an array of `len` replies.
    #[inline]
    pub fn array(&mut self, len: usize) {
        self.aggregate(Aggregate::Array, len);
    }

    /// Writes a request: an array of bulk strings.
    pub fn request(&mut self, words: &[&[u8]]) {
        self.array(words.len());
        words.iter().for_each(|word| self.bulk(word));
    }

    pub fn empty_array(&mut self) {
        self.array(0);
    }

    /// Begins a map of `len` pairs of replies.
    pub fn map(&mut self, len: usize) {
        self.aggregate(Aggregate::Map, len);
    }

    /// Begins a set of `len` replies.
    pub fn set(&mut self, len: usize) {
        self.aggregate(Aggregate::Set, len);
    }

    /// Begins a push message of `len` replies. A push is not the reply to a request.
    pub fn push(&mut self, len: usize) {
        self.aggregate(Aggregate::Push, len);
    }

    /// Appends replies that are already encoded in the protocol version of this writer.
    pub fn written(&mut self, bytes: &[u8]) {
        self.out.extend_from_slice(bytes);
    }

    /// Begins `len` pairs of attributes for the next reply. RESP2 has no attributes, so the caller
    /// must omit them there.
    pub fn attribute(&mut self, len: usize) {
        self.aggregate(Aggregate::Attribute, len);
    }

    /// Writes a double in the format of Redis 7.2.
    pub fn double(&mut self, value: f64) {
        let text = format_f64(value);
        self.typed(b',', &text);
    }

    /// Writes a long double as text, which is more precise than an `f64`.
    pub fn long_double(&mut self, text: &str) {
        self.typed(b',', text.as_bytes());
    }

    pub fn boolean(&mut self, value: bool) {
        match self.protocol {
            Protocol::Resp2 => self.integer(i64::from(value)),
            Protocol::Resp3 => {
                self.out.extend_from_slice(if value { b"#t\r\n" } else { b"#f\r\n" })
            }
        }
    }

    /// Writes an integer of any size, given in decimal digits.
    pub fn big_number(&mut self, digits: &str) {
        self.typed(b'(', digits.as_bytes());
    }

    /// Writes a verbatim string. `format` has three letters, such as `txt` or `mkd`.
    pub fn verbatim(&mut self, format: &[u8; 3], text: &[u8]) {
        if self.protocol == Protocol::Resp2 {
            return self.bulk(text);
        }
        self.length(b'=', format.len() + 1 + text.len());
        for part in [&format[..], b":", text, CRLF] {
            self.out.extend_from_slice(part);
        }
    }

    /// Begins an array whose length is not known yet.
    pub fn begin_deferred_array(&mut self) -> Deferred {
        self.begin_deferred(Aggregate::Array)
    }

    /// Begins a map whose length is not known yet.
    pub fn begin_deferred_map(&mut self) -> Deferred {
        self.begin_deferred(Aggregate::Map)
    }

    /// Begins a set whose length is not known yet.
    pub fn begin_deferred_set(&mut self) -> Deferred {
        self.begin_deferred(Aggregate::Set)
    }

    /// Completes the last deferred aggregate, which consists of `len` replies (pairs for a map).
    ///
    /// The header is inserted by moving the replies. The output must not have been truncated to
    /// before the start of the aggregate in the meantime.
    pub fn end_deferred(&mut self, deferred: Deferred, len: usize) {
        let end = self.out.len();
        self.aggregate(deferred.aggregate, len);
        let header_len = self.out.len() - end;
        if let Some(written) = self.out.get_mut(deferred.start..) {
            written.rotate_right(header_len);
        }
    }

    fn begin_deferred(&mut self, aggregate: Aggregate) -> Deferred {
        Deferred { start: self.out.len(), aggregate }
    }

    #[inline]
    fn aggregate(&mut self, aggregate: Aggregate, len: usize) {
        match (self.protocol, aggregate) {
            (Protocol::Resp2, Aggregate::Map | Aggregate::Attribute) => {
                self.length(b'*', len.saturating_mul(2))
            }
            (Protocol::Resp2, _) | (_, Aggregate::Array) => self.length(b'*', len),
            (Protocol::Resp3, Aggregate::Map) => self.length(b'%', len),
            (Protocol::Resp3, Aggregate::Set) => self.length(b'~', len),
            (Protocol::Resp3, Aggregate::Push) => self.length(b'>', len),
            (Protocol::Resp3, Aggregate::Attribute) => self.length(b'|', len),
        }
    }

    /// Writes a line of a type that RESP2 lacks, or a bulk string in RESP2.
    fn typed(&mut self, kind: u8, text: &[u8]) {
        match self.protocol {
            Protocol::Resp2 => self.bulk(text),
            Protocol::Resp3 => self.line(kind, text),
        }
    }

    /// Writes a line of text. Line breaks in the text are replaced by spaces.
    fn line(&mut self, kind: u8, text: &[u8]) {
        self.out.push(kind);
        let ends_line = |byte: u8| byte == b'\r' || byte == b'\n';
        self.out.extend(text.iter().map(|byte| if ends_line(*byte) { b' ' } else { *byte }));
        self.out.extend_from_slice(CRLF);
    }

    #[inline]
    fn length(&mut self, kind: u8, len: usize) {
        // The conversion cannot fail, because no slice is longer than `isize::MAX`.
        self.header(kind, i64::try_from(len).unwrap_or(i64::MAX));
    }

    #[inline]
    fn header(&mut self, kind: u8, value: i64) {
        match u8::try_from(value) {
            Ok(digit @ 0..=9) => self.out.extend_from_slice(&[kind, b'0' + digit, b'\r', b'\n']),
            Ok(pair @ 10..=99) => {
                let line = [kind, b'0' + pair / 10, b'0' + pair % 10, b'\r', b'\n'];
                self.out.extend_from_slice(&line);
            }
            _ => self.long_header(kind, value),
        }
    }

    fn long_header(&mut self, kind: u8, value: i64) {
        // The line is built from its end. Bytes beyond that are copied as well, since a copy of
        // constant length takes less time.
        let (mut at, mut left) = (MAX_HEADER_LEN - CRLF.len(), value.unsigned_abs());
        let mut line = [b'\r'; 2 * MAX_HEADER_LEN];
        line[at + 1] = b'\n';
        while left >= 10 {
            at -= 2;
            let pair = (left % 100) as u8;
            (line[at], line[at + 1]) = (b'0' + pair / 10, b'0' + pair % 10);
            left /= 100;
        }
        if left > 0 || value == 0 {
            at -= 1;
            line[at] = b'0' + left as u8;
        }
        if value < 0 {
            at -= 1;
            line[at] = b'-';
        }
        at -= 1;
        line[at] = kind;
        let end = self.out.len() + MAX_HEADER_LEN - at;
        if let Some(copied) = line[at..].first_chunk::<MAX_HEADER_LEN>() {
            self.out.extend_from_slice(copied);
            self.out.truncate(end);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn written(protocol: Protocol, write: impl Fn(&mut ReplyWriter)) -> String {
        let mut out = Vec::new();
        write(&mut ReplyWriter::new(&mut out, protocol));
        String::from_utf8(out).expect("the tests write text")
    }

    fn both(write: impl Fn(&mut ReplyWriter)) -> [String; 2] {
        [written(Protocol::Resp2, &write), written(Protocol::Resp3, &write)]
    }

    /// The expected replies are those of `DEBUG PROTOCOL <type>` in Redis 7.0.15 after HELLO 2 and
    /// HELLO 3.
    #[test]
    fn types_look_as_in_redis() {
        let double = both(|reply| reply.double(3.25));
        assert_eq!(double, ["$4\r\n3.25\r\n", ",3.25\r\n"]);
        let long_double = both(|reply| reply.long_double("1234.59999999999999998"));
        let text = "1234.59999999999999998\r\n";
        assert_eq!(long_double, [format!("$22\r\n{text}"), format!(",{text}")]);
        assert_eq!(both(|reply| reply.null()), ["$-1\r\n", "_\r\n"]);
        assert_eq!(both(|reply| reply.null_array()), ["*-1\r\n", "_\r\n"]);
        assert_eq!(both(|reply| reply.boolean(true)), [":1\r\n", "#t\r\n"]);
        assert_eq!(both(|reply| reply.boolean(false)), [":0\r\n", "#f\r\n"]);
        assert_eq!(both(|reply| reply.set(3)), ["*3\r\n", "~3\r\n"]);
        assert_eq!(both(|reply| reply.map(3)), ["*6\r\n", "%3\r\n"]);
        assert_eq!(both(|reply| reply.push(2)), ["*2\r\n", ">2\r\n"]);
        let verbatim = both(|reply| reply.verbatim(b"txt", b"This is a verbatim\nstring"));
        let text = "This is a verbatim\nstring\r\n";
        assert_eq!(verbatim, [format!("$25\r\n{text}"), format!("=29\r\ntxt:{text}")]);
        let number = "1234567999999999999999999999999999999";
        let big = both(|reply| reply.big_number(number));
        assert_eq!(big, [format!("$37\r\n{number}\r\n"), format!("({number}\r\n")]);
    }

    #[test]
    fn integers_and_lengths_of_every_size() {
        for value in [0, 1, 9, 10, 99, 100, -1, 255, 256, i64::MAX, i64::MIN] {
            assert_eq!(
                both(|reply| reply.integer(value)),
                [(); 2].map(|()| format!(":{value}\r\n"))
            );
        }
        assert_eq!(written(Protocol::Resp2, |reply| reply.bulk_integer(-12)), "$3\r\n-12\r\n");
        assert_eq!(written(Protocol::Resp2, |reply| reply.bulk(b"")), "$0\r\n\r\n");
        assert_eq!(written(Protocol::Resp2, |reply| reply.empty_array()), "*0\r\n");
    }

    #[test]
    fn a_line_stays_one_line() {
        let error = written(Protocol::Resp2, |reply| reply.error("ERR got '\r\n'"));
        assert_eq!(error, "-ERR got '  '\r\n");
        assert_eq!(written(Protocol::Resp3, |reply| reply.simple("a\nb")), "+a b\r\n");
    }

    #[test]
    fn deferred_headers_go_in_front() {
        let [resp2, resp3] = both(|reply| {
            reply.ok();
            let outer = reply.begin_deferred_map();
            let mut pairs = 0;
            for key in ["a", "b"] {
                reply.bulk(key.as_bytes());
                let inner = reply.begin_deferred_set();
                (0..12).for_each(|member| reply.integer(member));
                reply.end_deferred(inner, 12);
                pairs += 1;
            }
            reply.end_deferred(outer, pairs);
            let empty = reply.begin_deferred_array();
            reply.end_deferred(empty, 0);
        });
        let members: String = (0..12).map(|member| format!(":{member}\r\n")).collect();
        let map = |map: &str, set: &str| {
            format!("+OK\r\n{map}$1\r\na\r\n{set}{members}$1\r\nb\r\n{set}{members}*0\r\n")
        };
        assert_eq!(resp2, map("*4\r\n", "*12\r\n"));
        assert_eq!(resp3, map("%2\r\n", "~12\r\n"));
    }
}
