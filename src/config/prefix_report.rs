//! What the log and `headcount status` say about prefixes. Almost any word is a valid prefix, and
//! nothing fails with a wrong one, so operators have to see them.

use super::{Config, linearizable, table};

/// Words that people give to a directive which they take for a switch, or that templates leave.
const SWITCHES: &[&str] =
    &["yes", "no", "true", "false", "on", "off", "0", "1", "all", "none", "null", "<nil>"];

impl Config {
    /// The directives that select keys by prefixes and are set, each with its prefixes.
    pub fn prefixes(&self) -> impl Iterator<Item = (&'static str, Vec<String>)> {
        let all = [
            ("local-prefix", self.one_address.levels.local.words()),
            ("primary-prefix", self.one_address.levels.primary.words()),
            ("linearizable-prefix", linearizable::shown(self)),
            ("events-prefix", self.recording.events.words()),
            ("history-prefix", self.recording.history.words()),
        ];
        all.into_iter().filter(|(_, prefixes)| !prefixes.is_empty())
    }

    /// Describes the prefixes that look like mistakes. They are not refused, because keys may
    /// begin so.
    pub fn doubtful_prefixes(&self) -> Vec<String> {
        let mut doubts = Vec::new();
        for (name, prefixes) in self.prefixes() {
            doubts.extend(prefixes.iter().filter_map(|prefix| {
                Some(format!("{name} has '{prefix}', which looks like {}", resemblance(prefix)?))
            }));
        }
        doubts
    }
}

/// What a word is more likely to be than a prefix.
fn resemblance(word: &str) -> Option<&'static str> {
    if SWITCHES.iter().any(|switch| switch.eq_ignore_ascii_case(word)) {
        Some("a switch")
    } else if word.contains(['?', '[']) || word.starts_with(['^', '~']) || word.ends_with('%') {
        Some("a pattern")
    } else if word.starts_with('$') || word.contains("${") || word.contains("{{") {
        Some("a variable")
    } else {
        // Many applications have keys that begin with `user`.
        table::find(word.as_bytes()).filter(|it| it.name != "user").map(|_| "a directive")
    }
}
