//! Splits an inline request, as typed into a terminal, into arguments in the same way as Redis's
//! `sdssplitargs`.

use super::{ProtocolError, Span};

/// Byte that stands for the end of the line. An actual NUL therefore ends the line too.
const END: u8 = 0;

/// Appends the spans of the arguments, relative to the line. Quoted arguments are unescaped in
/// place, which never makes them longer. Fails with [`ProtocolError::UnbalancedQuotes`] if a quote
/// is not closed or a closing quote is not followed by a blank. The line may have been modified
/// then.
pub(super) fn split_args(line: &mut [u8], args: &mut Vec<Span>) -> Result<(), ProtocolError> {
    let mut splitter = Splitter { line, read: 0, write: 0 };
    while splitter.skip_blanks() {
        let start = splitter.read;
        splitter.write = start;
        splitter.argument()?;
        args.push(Span::of(start, splitter.write - start));
    }
    Ok(())
}

/// A line that is being unescaped in place. `read` is the position in the input, and `write` the
/// end of the unescaped part of the current argument.
struct Splitter<'a> {
    line: &'a mut [u8],
    read: usize,
    write: usize,
}

impl Splitter<'_> {
    fn peek(&self, ahead: usize) -> u8 {
        self.line.get(self.read + ahead).copied().unwrap_or(END)
    }

    /// Consumes `taken` bytes of input and appends `byte` to the current argument.
    fn keep(&mut self, byte: u8, taken: usize) {
        if let Some(place) = self.line.get_mut(self.write) {
            *place = byte;
        }
        self.write += 1;
        self.read += taken;
    }

    /// Skips blanks and returns whether an argument follows.
    fn skip_blanks(&mut self) -> bool {
        while is_blank(self.peek(0)) {
            self.read += 1;
        }
        self.peek(0) != END
    }

    /// Reads one argument. An opening quote may occur within it, but a closing quote ends it.
    fn argument(&mut self) -> Result<(), ProtocolError> {
        loop {
            match self.peek(0) {
                // Vertical tabs and form feeds count as blanks only before an argument.
                b' ' | b'\n' | b'\r' | b'\t' | END => return Ok(()),
                quote @ (b'"' | b'\'') => {
                    self.read += 1;
                    return self.quoted(quote);
                }
                byte => self.keep(byte, 1),
            }
        }
    }

    fn quoted(&mut self, quote: u8) -> Result<(), ProtocolError> {
        loop {
            match self.peek(0) {
                END => return Err(ProtocolError::UnbalancedQuotes),
                byte if byte == quote => {
                    self.read += 1;
                    let next = self.peek(0);
                    let closes = next == END || is_blank(next);
                    return if closes { Ok(()) } else { Err(ProtocolError::UnbalancedQuotes) };
                }
                b'\\' => self.escaped(quote),
                byte => self.keep(byte, 1),
            }
        }
    }

    /// Reads a backslash and what it escapes. Between single quotes it can only escape a single
    /// quote.
    fn escaped(&mut self, quote: u8) {
        let next = self.peek(1);
        if quote == b'\'' && next != b'\'' || next == END {
            self.keep(b'\\', 1);
        } else if let (b'x', Some(byte)) = (next, hex_byte(self.peek(2), self.peek(3))) {
            self.keep(byte, 4);
        } else {
            self.keep(unescape(next), 2);
        }
    }
}

/// Returns the same as C's `isspace`.
fn is_blank(byte: u8) -> bool {
    matches!(byte, b' ' | b'\t' | b'\n' | b'\x0b' | b'\x0c' | b'\r')
}

fn hex_byte(high: u8, low: u8) -> Option<u8> {
    let digit = |byte: u8| char::from(byte).to_digit(16);
    u8::try_from(digit(high)? * 16 + digit(low)?).ok()
}

fn unescape(byte: u8) -> u8 {
    match byte {
        b'n' => b'\n',
        b'r' => b'\r',
        b't' => b'\t',
        b'b' => 0x08,
        b'a' => 0x07,
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn split(line: &[u8]) -> Result<Vec<Vec<u8>>, ProtocolError> {
        let (mut line, mut args) = (line.to_vec(), Vec::new());
        split_args(&mut line, &mut args)?;
        Ok(args.iter().map(|span| span.slice(&line).to_vec()).collect())
    }

    /// The expected results are what Redis 7.0.15 replies to `ECHO <argument>` as an inline
    /// request.
    #[test]
    fn splits_as_redis_does() {
        let cases: [(&[u8], &[&[u8]]); 19] = [
            (b"", &[]),
            (b" \t\r\x0b\x0c ", &[]),
            (b"ECHO a", &[b"ECHO", b"a"]),
            (b"  ECHO\ta  ", &[b"ECHO", b"a"]),
            (b"\x0b\x0cECHO a", &[b"ECHO", b"a"]),
            (b"ECHO a\x0bb", &[b"ECHO", b"a\x0bb"]),
            (b"ECHO a\rb", &[b"ECHO", b"a", b"b"]),
            (b"ECHO \"\"", &[b"ECHO", b""]),
            (b"ECHO ''", &[b"ECHO", b""]),
            (b"ECHO \"a\"\x0bb", &[b"ECHO", b"a", b"b"]),
            (b"ECHO a\"b c\"", &[b"ECHO", b"ab c"]),
            (b"ECHO \"a\rb\"", &[b"ECHO", b"a\rb"]),
            (br#"ECHO "\x41\n\r\t\b\a\q\xZZ\"""#, &[b"ECHO", b"A\n\r\t\x08\x07qxZZ\""]),
            (br#"ECHO "\x4""#, &[b"ECHO", b"x4"]),
            (br#"ECHO "\x00\xFf""#, &[b"ECHO", b"\x00\xff"]),
            (br"ECHO 'a\'b\n\\ '", &[b"ECHO", br"a'b\n\\ "]),
            (br"ECHO \x41", &[b"ECHO", br"\x41"]),
            (b"ECHO \xff", &[b"ECHO", b"\xff"]),
            (b"ECHO a\0b", &[b"ECHO", b"a"]),
        ];
        for (line, expected) in cases {
            assert_eq!(split(line).unwrap(), expected, "{}", line.escape_ascii());
        }
    }

    #[test]
    fn quotes_must_close_at_the_end_of_an_argument() {
        let cases: [&[u8]; 9] = [
            b"ECHO \"a",
            b"ECHO 'a",
            b"ECHO \"a\"b",
            b"ECHO 'a'b",
            b"ECHO a\"b c\"'d'",
            b"ECHO \"a\\",
            b"ECHO \"a\\\"",
            b"ECHO 'a\\'",
            b"\"",
        ];
        for line in cases {
            assert_eq!(
                split(line),
                Err(ProtocolError::UnbalancedQuotes),
                "{}",
                line.escape_ascii()
            );
        }
    }
}
