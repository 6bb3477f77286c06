//! Configuration of linearizable keys: their prefixes, the voters, the quorums and the timeouts.

use super::cluster::{add_addresses, lines_of};
use super::kind::CustomSyntax;
use super::line::quote;
use super::settings::Config;

/// Settings of linearizable keys.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Linearizable {
    /// Prefixes of the names of linearizable keys. Without a prefix there are no such keys.
    pub prefixes: Vec<Vec<u8>>,
    /// Addresses of the voters' cluster-ports, as `host:port`.
    pub voters: Vec<String>,
    /// Number of voters that must answer a ballot or a read, or 0 for a majority.
    pub read_quorum: u16,
    /// Number of voters that must store a write before it is acknowledged, or 0 for a majority.
    pub write_quorum: u16,
    pub timeout_ms: u32,
    /// Duration of a read lease in milliseconds. With 0, every read asks a quorum.
    pub lease_ms: u32,
    pub tokens_max: u32,
    pub token_retention_s: u32,
}

impl Default for Linearizable {
    fn default() -> Linearizable {
        Linearizable {
            prefixes: Vec::new(),
            voters: Vec::new(),
            read_quorum: 0,
            write_quorum: 0,
            timeout_ms: 5000,
            lease_ms: 700,
            tokens_max: 1000,
            token_retention_s: 600,
        }
    }
}

/// The directive for the prefixes of linearizable keys. A line may name one or several prefixes,
/// which cannot contain blanks.
pub(super) const PREFIX: CustomSyntax = CustomSyntax {
    syntax: "prefix …",
    show: |config| shown(config).join(" "),
    lines: |config| match config.linearizable.prefixes.as_slice() {
        [] => vec!["\"\"".to_owned()],
        prefixes => prefixes.iter().map(|prefix| written(prefix)).collect(),
    },
    set: add_prefixes,
    reset: |_| {},
};

pub(super) fn shown(config: &Config) -> Vec<String> {
    let prefixes = config.linearizable.prefixes.iter();
    prefixes.map(|prefix| String::from_utf8_lossy(prefix).into_owned()).collect()
}

/// Whether a word is more likely a comment, a separator, a pattern, a variable, a flag or the
/// configuration file than a prefix.
pub(super) fn needs_quotes(prefix: &[u8]) -> bool {
    let starts: [&[u8]; 6] = [b"-", b"=", b"[", b"//", b"${", b"$("];
    prefix.iter().any(|byte| b"#,;*'\\".contains(byte))
        || starts.iter().any(|start| prefix.starts_with(start))
        || prefix.ends_with(b".conf")
}

/// Whether a word looks like a pattern or a list, which people put in quotes without meaning it
/// literally.
pub(super) fn needs_escape(prefix: &[u8]) -> bool {
    prefix.ends_with(b"*") || prefix.ends_with(b",") || prefix.windows(2).any(|pair| pair == b":,")
}

/// Formats a prefix so that a configuration file accepts it.
pub(super) fn written(prefix: &[u8]) -> String {
    if needs_escape(prefix) {
        return quote(prefix).replace('*', "\\x2a").replace(',', "\\x2c");
    }
    if needs_quotes(prefix) { quote(prefix) } else { String::from_utf8_lossy(prefix).into_owned() }
}

fn add_prefixes(config: &mut Config, arguments: &[&[u8]]) -> Result<(), &'static str> {
    let mut prefixes = config.linearizable.prefixes.clone();
    for argument in arguments {
        if argument.is_empty() {
            prefixes.clear();
            continue;
        }
        if !argument.iter().all(|byte| byte.is_ascii_graphic() && *byte != b'"') {
            return Err("argument must be printable ASCII without blanks and quotes");
        }
        if !prefixes.iter().any(|known| known == argument) {
            prefixes.push(argument.to_vec());
        }
    }
    config.linearizable.prefixes = prefixes;
    Ok(())
}

pub(super) const VOTERS: CustomSyntax = CustomSyntax {
    syntax: "host:port …",
    show: |config| config.linearizable.voters.join(" "),
    lines: |config| lines_of(&config.linearizable.voters),
    set: |config, arguments| add_addresses(&mut config.linearizable.voters, arguments),
    reset: |_| {},
};
