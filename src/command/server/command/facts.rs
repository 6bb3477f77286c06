//! Facts about commands that only COMMAND DOCS and COMMAND INFO tell; `facts.txt` has and explains
//! them.

use std::collections::HashMap;
use std::sync::LazyLock;

/// Maps the first two words of a line to the rest of all such lines.
type Facts = HashMap<(&'static str, &'static str), Vec<(&'static str, &'static str)>>;

static FACTS: LazyLock<Facts> = LazyLock::new(|| {
    let mut facts = Facts::default();
    let lines = include_str!("facts.txt").lines();
    for line in lines.filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let mut words = line.splitn(4, ' ');
        let mut next = || words.next().unwrap_or_default();
        let (scope, kind, subject, value) = (next(), next(), next(), next());
        facts.entry((scope, kind)).or_default().push((subject, value));
    }
    facts
});

/// Returns the subjects and values of all facts of a kind about a command.
pub fn all(command: &str, kind: &str) -> Vec<(&'static str, &'static str)> {
    let facts: &HashMap<(&str, &str), _> = &FACTS;
    facts.get(&(command, kind)).cloned().unwrap_or_default()
}

/// Returns the value of a fact in the first of these scopes that has it: commands, tokens, or `*`.
pub(crate) fn find(scopes: &[&str], kind: &str, subject: &str) -> Option<&'static str> {
    let facts: &HashMap<(&str, &str), Vec<_>> = &FACTS;
    let found = scopes.iter().filter_map(|scope| facts.get(&(*scope, kind))).flatten();
    found.copied().find(|(known, _)| *known == subject).map(|(_, value)| value)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::registry;

    #[test]
    fn every_fact_is_about_a_command_or_a_token() {
        for (scope, kind) in FACTS.keys() {
            let is_token = scope.chars().all(|char| char.is_ascii_uppercase());
            let is_command = || registry::find_full(scope.as_bytes()).is_some();
            assert!(*scope == "*" || is_token || is_command(), "{scope} {kind}");
        }
    }
}
