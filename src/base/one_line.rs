//! Text that must stay on one line, whatever a client or a peer has put into it.

use std::fmt::{self, Write};

/// Writes text with control characters escaped as in a Rust literal (`\n`, `\u{1b}`), so that
/// nobody can forge a line of the log or of INFO, or send commands to a terminal.
pub struct OneLine<W>(pub W);

impl<W: Write> Write for OneLine<W> {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        // The control characters beyond ASCII begin with the byte 0xc2.
        // A loop without an early exit is vectorised.
        let may_be_control = |byte: u8| (byte < 0x20) | (byte == 0x7f) | (byte == 0xc2);
        if !text.bytes().fold(false, |found, byte| found | may_be_control(byte)) {
            return self.0.write_str(text);
        }
        for piece in text.split_inclusive(char::is_control) {
            let control = piece.chars().next_back().filter(|last| last.is_control());
            let plain = control.map_or(piece, |control| &piece[..piece.len() - control.len_utf8()]);
            self.0.write_str(plain)?;
            if let Some(control) = control {
                write!(self.0, "{}", control.escape_default())?;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_characters_are_escaped_and_all_else_stays() {
        let mut text = String::new();
        write!(OneLine(&mut text), "a\r\n\tb\u{1b}[2J\u{85}\0 é \\ \"").expect("a string");
        assert_eq!(text, r#"a\r\n\tb\u{1b}[2J\u{85}\u{0} é \ ""#);
    }
}
