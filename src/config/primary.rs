//! The directive `primary-prefix`: the keys whose commands run on the primary of their group.

use super::kind::CustomSyntax;
use super::linearizable::needs_quotes;
use super::settings::Config;

/// The word that stands for all keys.
const ALL: &str = "*";

pub(super) const PRIMARY_PREFIX: CustomSyntax = CustomSyntax {
    syntax: "prefix …",
    show: |config| words(config).join(" "),
    lines: |config| match config.one_address.primary_prefixes.as_slice() {
        [] => vec!["\"\"".to_owned()],
        _ => words(config),
    },
    set: add_prefixes,
    reset: |config| config.one_address.primary_prefixes.clear(),
};

impl Config {
    /// Whether any commands run on the primary of a group, if the node is in a cluster.
    #[inline]
    pub fn needs_primary(&self) -> bool {
        self.one_address.single_server_view || !self.one_address.primary_prefixes.is_empty()
    }

    /// Whether a key begins with a `primary-prefix`.
    #[inline]
    pub fn is_on_primary(&self, key: &[u8]) -> bool {
        // Most keys differ in the first byte, so a loop is faster than a call of `memcmp`.
        let begins = |prefix: &Vec<u8>| {
            prefix.len() <= key.len() && prefix.iter().zip(key).all(|(ours, its)| ours == its)
        };
        self.one_address.primary_prefixes.iter().any(begins)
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
    let mut prefixes = config.one_address.primary_prefixes.clone();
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
    // Nodes compare their prefixes, and the order has no meaning.
    prefixes.sort_unstable();
    prefixes.dedup();
    config.one_address.primary_prefixes = prefixes;
    Ok(())
}
