//! Refuses lines that would be valid, but would mean something else than their author thinks.

use super::linearizable::{needs_escape, needs_quotes, written};
use super::table::{self, Directive, ValueKind};
use super::{Config, ConfigError, Line, invisible_character};

/// Where a line comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LineSource {
    File,
    /// The line was made from a flag, so its quotes are not the author's.
    Flag,
}

/// A word among the arguments of a line.
struct Word<'a> {
    text: &'a [u8],
    /// Whether the author has put this word, and nothing else, in quotes.
    is_quoted: bool,
}

impl Config {
    /// Sets the directive of a line.
    ///
    /// # Errors
    /// Fails if the line is invalid or misleading, and leaves `self` unchanged.
    pub fn apply_line(&mut self, line: &Line<'_>, form: LineSource) -> Result<(), ConfigError> {
        match invisible_character(line.text) {
            None => self.apply_words(line, form),
            // Redis ignores what follows a NUL, so the line has no meaning that both would share.
            Some(note) if line.text.contains(&0) => Err(ConfigError::invalid(note)),
            Some(note) => self
                .apply_words(line, form)
                .map_err(|error| ConfigError::invalid(format!("{error}. {note}"))),
        }
    }

    fn apply_words(&mut self, line: &Line<'_>, form: LineSource) -> Result<(), ConfigError> {
        let words = line.words.as_ref().map_err(Clone::clone)?;
        let [name, arguments @ ..] = words.as_slice() else { return Ok(()) };
        let directive = table::find(name);
        if let Some(directive) = directive {
            let words = words_of(directive, arguments, line, form);
            check_comment(directive, &words)?;
            if directive.splits()
                || matches!(directive.kind, ValueKind::Inert { is_list: true, .. })
            {
                check_one_directive(&words, form)?;
            }
            if directive.name == "linearizable-prefix" {
                check_prefixes(&words, line, form)?;
            }
        }
        // Where Redis refuses the line too, the error has its text.
        self.apply(name, arguments)?;
        if let [first, _, ..] = arguments
            && form == LineSource::Flag
            && first.starts_with(b"--")
        {
            return Err(ConfigError::invalid("the flag has no value: another flag follows it"));
        }
        Ok(())
    }
}

fn words_of<'a>(
    directive: &Directive,
    arguments: &'a [Vec<u8>],
    line: &Line<'_>,
    form: LineSource,
) -> Vec<Word<'a>> {
    let mut words = Vec::new();
    for (argument, is_quoted) in arguments.iter().zip(line.quoted().into_iter().skip(1)) {
        let parts = directive.split(argument);
        let is_quoted = is_quoted && form == LineSource::File && parts.len() == 1;
        words.extend(parts.into_iter().map(|text| Word { text, is_quoted }));
    }
    words
}

/// Refuses a comment after the arguments. It cannot be removed instead, because Redis has values
/// that begin with `#`.
fn check_comment(directive: &Directive, words: &[Word<'_>]) -> Result<(), ConfigError> {
    let is_value = |index: usize, word: &Word<'_>| match directive.name {
        "loadmodule" => true,
        // The hash of a password begins with `#`.
        "user" => word.text.len() > 1,
        "rename-command" => words.len() == 2,
        _ => index == 0 && (words.len() == 1 || word.text.len() > 1),
    };
    let is_comment = |(index, word): (usize, &Word<'_>)| {
        word.text.starts_with(b"#") && !word.is_quoted && !is_value(index, word)
    };
    if words.iter().enumerate().any(is_comment) {
        return Err(ConfigError::invalid(
            "a comment needs a line of its own. A value that begins with # needs quotes in a file, \
             or a flag of its own",
        ));
    }
    Ok(())
}

/// Refuses a list that has swallowed the next directive, because its dashes or a line break were
/// forgotten.
fn check_one_directive(words: &[Word<'_>], form: LineSource) -> Result<(), ConfigError> {
    let mut later = words.iter().enumerate().skip(1).filter(|(_, word)| !word.is_quoted);
    let found = later.find_map(|(at, word)| swallowed(word.text, words.get(at + 1)));
    let Some(name) = found else { return Ok(()) };
    Err(ConfigError::invalid(match form {
        LineSource::Flag => format!(
            "{name} is a directive: write --{name}. If it is a value, repeat the flag before it"
        ),
        LineSource::File => format!(
            "{name} is a directive, and needs a line of its own. If it is a value, put it in quotes"
        ),
    }))
}

/// Returns the name of the directive that a word begins, unless the word may well be a value, such
/// as the prefixes `user` and `timeout`.
fn swallowed(word: &[u8], next: Option<&Word<'_>>) -> Option<&'static str> {
    let mut parts = word.strip_prefix(b"-").unwrap_or(word).splitn(2, |byte| *byte == b'=');
    let name = parts.next()?.iter().map(|byte| if *byte == b'_' { b'-' } else { *byte });
    let directive = table::find(&name.collect::<Vec<u8>>())?;
    let value = parts.next().or(next.map(|word| word.text))?;
    let is_certain = match directive.name {
        "user" => false,
        "bind" | "databases" | "dir" | "hz" | "port" | "save" | "timeout" => {
            value.first().is_none_or(|byte| byte.is_ascii_digit() || b"./".contains(byte))
        }
        _ => true,
    };
    is_certain.then_some(directive.name)
}

/// Refuses prefixes that look like the syntax of another format. Every word is a valid prefix, and
/// with a wrong one the keys would not be linearizable although nothing fails.
fn check_prefixes(
    words: &[Word<'_>],
    line: &Line<'_>,
    form: LineSource,
) -> Result<(), ConfigError> {
    let is_meant = |word: &Word<'_>| match word.text {
        text if needs_escape(text) => String::from_utf8_lossy(line.text).contains(&written(text)),
        // A shell takes a leading `#` for a comment, so the user has put this one in quotes.
        [b'#', rest @ ..] if form == LineSource::Flag => !needs_quotes(rest),
        text => word.is_quoted || !needs_quotes(text),
    };
    match words.iter().find(|word| !is_meant(word)) {
        None => Ok(()),
        Some(word) => Err(ConfigError::invalid(format!(
            "{} does not look like a prefix: prefixes are separated by blanks, and have no \
             wildcards. If it is one, write it as {} in a configuration file",
            super::quote(word.text),
            written(word.text)
        ))),
    }
}
