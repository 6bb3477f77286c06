//! Directives that select keys by the prefixes of their names.

use super::linearizable::needs_quotes;
use std::ops::Deref;

/// The word that selects all keys.
const ALL: &str = "*";

/// Defines the syntax of a directive that is stored in a [`Prefixes`] field of `Config`. `$check`
/// may refuse the arguments.
macro_rules! prefixes {
    ($($field:ident).+ $(, $check:ident)?) => {
        CustomSyntax {
            syntax: "prefix …",
            show: |config| config.$($field).+.words().join(" "),
            lines: |config| match *config.$($field).+ {
                [] => vec!["\"\"".to_owned()],
                _ => config.$($field).+.words(),
            },
            set: |config, arguments| {
                $($check(arguments)?;)?
                config.$($field).+.add(arguments)
            },
            reset: |config| config.$($field).+ = Default::default(),
        }
    };
}
pub(super) use prefixes;

/// The prefixes in sorted order. `*` is stored as the empty prefix.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Prefixes {
    sorted: Vec<Vec<u8>>,
    /// A bit for each byte with which a matching key can begin. It rules out most keys at once.
    first_bytes: [u64; 4],
}

impl Prefixes {
    fn new(mut sorted: Vec<Vec<u8>>) -> Prefixes {
        // Nodes compare their prefixes, and the order has no meaning.
        sorted.sort_unstable();
        sorted.dedup();
        let mut first_bytes = [0; 4];
        for prefix in &sorted {
            match prefix.first() {
                Some(byte) => first_bytes[usize::from(byte / 64)] |= 1 << (byte % 64),
                None => first_bytes = [u64::MAX; 4],
            }
        }
        Prefixes { sorted, first_bytes }
    }

    /// Whether a key begins with one of the prefixes.
    #[inline]
    pub fn matches(&self, key: &[u8]) -> bool {
        let may_match =
            |byte: &u8| self.first_bytes[usize::from(byte / 64)] >> (byte % 64) & 1 != 0;
        // Most keys differ early, so a loop is faster than a call of `memcmp`.
        let begins = |prefix: &Vec<u8>| {
            prefix.len() <= key.len() && prefix.iter().zip(key).all(|(ours, its)| ours == its)
        };
        key.first().is_none_or(may_match) && self.sorted.iter().any(begins)
    }

    /// The longest prefix with which a key begins.
    pub fn longest_of(&self, key: &[u8]) -> Option<&[u8]> {
        self.sorted.iter().map(Vec::as_slice).rfind(|prefix| key.starts_with(prefix))
    }

    /// Returns these prefixes and `*`.
    pub(super) fn with_all(&self) -> Prefixes {
        Prefixes::new([&self.sorted[..], &[Vec::new()]].concat())
    }

    pub(super) fn words(&self) -> Vec<String> {
        let word = |prefix: &Vec<u8>| match prefix.as_slice() {
            [] => ALL.to_owned(),
            prefix => String::from_utf8_lossy(prefix).into_owned(),
        };
        self.iter().map(word).collect()
    }

    /// Adds the prefixes of one line. A pattern or list is refused, because it would match no key
    /// although nothing fails.
    pub(super) fn add(&mut self, arguments: &[&[u8]]) -> Result<(), &'static str> {
        let mut prefixes = self.to_vec();
        for argument in arguments {
            match *argument {
                [] => prefixes.clear(),
                all if all == ALL.as_bytes() => prefixes.push(Vec::new()),
                word if !word.iter().all(|byte| byte.is_ascii_graphic() && *byte != b'"') => {
                    return Err("argument must be printable ASCII without blanks and quotes");
                }
                word if needs_quotes(word) => {
                    return Err(
                        "argument must be * or a prefix. Prefixes are separated by blanks, \
                            not by commas, and have no wildcards",
                    );
                }
                prefix => prefixes.push(prefix.to_vec()),
            }
        }
        *self = Prefixes::new(prefixes);
        Ok(())
    }
}

impl Deref for Prefixes {
    type Target = [Vec<u8>];

    fn deref(&self) -> &[Vec<u8>] {
        &self.sorted
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_matches_exactly_if_it_begins_with_a_prefix() {
        let keys = (0..=u8::MAX).flat_map(|byte| [vec![], vec![byte], vec![byte, b':', b'1']]);
        for words in [&[][..], &[""], &["", "q:"], &["!", "?:", "@", "q:", "qq", "~:1"]] {
            let prefixes = Prefixes::new(words.iter().map(|&word| word.into()).collect());
            for key in keys.clone() {
                let expected = words.iter().any(|word| key.starts_with(word.as_bytes()));
                assert_eq!(prefixes.matches(&key), expected, "{words:?} {key:?}");
            }
        }
    }
}
