//! The directive `primary-prefix`: the keys whose commands run on the primary of their group.

use super::kind::CustomSyntax;
use super::linearizable::needs_quotes;
use super::settings::Config;
use std::ops::Deref;

/// The word that stands for all keys.
const ALL: &str = "*";

pub(super) const PRIMARY_PREFIX: CustomSyntax = CustomSyntax {
    syntax: "prefix …",
    show: |config| words(config).join(" "),
    lines: |config| match *config.one_address.primary_prefixes {
        [] => vec!["\"\"".to_owned()],
        _ => words(config),
    },
    set: add_prefixes,
    reset: |config| config.one_address.primary_prefixes = PrimaryPrefixes::default(),
};

/// The prefixes in sorted order. `*` is stored as the empty prefix.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PrimaryPrefixes {
    sorted: Vec<Vec<u8>>,
    /// A bit for each byte with which a matching key can begin. It rules out most keys at once.
    first_bytes: [u64; 4],
}

impl PrimaryPrefixes {
    fn new(mut sorted: Vec<Vec<u8>>) -> PrimaryPrefixes {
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
        PrimaryPrefixes { sorted, first_bytes }
    }

    #[inline]
    fn matches(&self, key: &[u8]) -> bool {
        let may_match =
            |byte: &u8| self.first_bytes[usize::from(byte / 64)] >> (byte % 64) & 1 != 0;
        // Most keys differ early, so a loop is faster than a call of `memcmp`.
        let begins = |prefix: &Vec<u8>| {
            prefix.len() <= key.len() && prefix.iter().zip(key).all(|(ours, its)| ours == its)
        };
        key.first().is_none_or(may_match) && self.sorted.iter().any(begins)
    }
}

impl Deref for PrimaryPrefixes {
    type Target = [Vec<u8>];

    fn deref(&self) -> &[Vec<u8>] {
        &self.sorted
    }
}

impl Config {
    /// Whether any commands run on the primary of a group, if the node is in a cluster.
    #[inline]
    pub fn needs_primary(&self) -> bool {
        self.one_address.single_server_view || !self.one_address.primary_prefixes.is_empty()
    }

    /// Whether a key begins with a `primary-prefix`.
    #[inline]
    pub fn is_on_primary(&self, key: &[u8]) -> bool {
        self.one_address.primary_prefixes.matches(key)
    }
}

fn words(config: &Config) -> Vec<String> {
    let word = |prefix: &Vec<u8>| match prefix.as_slice() {
        [] => ALL.to_owned(),
        prefix => String::from_utf8_lossy(prefix).into_owned(),
    };
    config.one_address.primary_prefixes.iter().map(word).collect()
}

/// Adds the prefixes of one line. A pattern or list is refused, because it would match no key
/// although nothing fails.
fn add_prefixes(config: &mut Config, arguments: &[&[u8]]) -> Result<(), &'static str> {
    let mut prefixes = config.one_address.primary_prefixes.to_vec();
    for argument in arguments {
        match *argument {
            [] => prefixes.clear(),
            all if all == ALL.as_bytes() => prefixes.push(Vec::new()),
            word if !word.iter().all(|byte| byte.is_ascii_graphic() && *byte != b'"') => {
                return Err("argument must be printable ASCII without blanks and quotes");
            }
            word if needs_quotes(word) => {
                return Err("argument must be * or a prefix. Prefixes are separated by blanks, \
                            not by commas, and have no wildcards");
            }
            prefix => prefixes.push(prefix.to_vec()),
        }
    }
    config.one_address.primary_prefixes = PrimaryPrefixes::new(prefixes);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_matches_exactly_if_it_begins_with_a_prefix() {
        let keys = (0..=u8::MAX).flat_map(|byte| [vec![], vec![byte], vec![byte, b':', b'1']]);
        for words in [&[][..], &[""], &["", "q:"], &["!", "?:", "@", "q:", "qq", "~:1"]] {
            let prefixes = PrimaryPrefixes::new(words.iter().map(|&word| word.into()).collect());
            for key in keys.clone() {
                let expected = words.iter().any(|word| key.starts_with(word.as_bytes()));
                assert_eq!(prefixes.matches(&key), expected, "{words:?} {key:?}");
            }
        }
    }
}
