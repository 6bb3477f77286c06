//! Colours on a terminal.

use std::io::{self, IsTerminal};

/// The emphasis or colour of a piece of output.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Tone {
    Plain,
    Strong,
    Soft,
    Good,
    Doubtful,
    Bad,
}

/// Whether texts are coloured.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Style {
    has_colours: bool,
}

impl Style {
    /// Uses colours if standard output is a terminal, unless the variable `NO_COLOR` is set.
    pub(crate) fn of_stdout() -> Style {
        let is_unwanted = std::env::var_os("NO_COLOR").is_some_and(|value| !value.is_empty());
        let is_dumb = std::env::var_os("TERM").is_some_and(|name| name == "dumb");
        Style { has_colours: io::stdout().is_terminal() && !is_unwanted && !is_dumb }
    }

    /// Returns a text in a tone. Control characters are replaced, because texts come from other
    /// machines, and the terminal must not interpret them.
    pub(crate) fn paint(self, tone: Tone, text: &str) -> String {
        let text = text.replace(char::is_control, "\u{fffd}");
        let code = match tone {
            Tone::Strong => "1",
            Tone::Soft => "2",
            Tone::Good => "32",
            Tone::Doubtful => "1;33",
            Tone::Bad => "1;31",
            Tone::Plain => return text,
        };
        if self.has_colours { format!("\x1b[{code}m{text}\x1b[0m") } else { text }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_colours_reach_the_terminal() {
        assert_eq!(Style::default().paint(Tone::Bad, "a\x1b[2Jb"), "a\u{fffd}[2Jb");
        assert_eq!(Style { has_colours: true }.paint(Tone::Good, "up"), "\x1b[32mup\x1b[0m");
    }
}
