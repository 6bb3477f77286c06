//! Finds the keys of commands, and gives them hash tags.

use headcount_command::registry;
use headcount_command::table::Flags;
use headcount_command::{Args, find_keys};
use headcount_resp::Words;

/// Commands that take keys of any slots, because each group can execute its part.
const SPLIT: &[&str] = &["MGET", "MSET", "DEL", "UNLINK", "EXISTS", "TOUCH"];

/// Returns the name of a command in upper case.
pub fn name(command: &[Vec<u8>]) -> String {
    command.first().map(|name| String::from_utf8_lossy(name).to_uppercase()).unwrap_or_default()
}

pub fn is_split(command: &[Vec<u8>]) -> bool {
    SPLIT.contains(&name(command).as_str())
}

/// Whether a command may change data.
pub fn may_write(command: &[Vec<u8>]) -> bool {
    let words = Words::new(command.iter().map(Vec::as_slice));
    let flags = registry::named(Args::of(&words)).map_or(Flags::NONE, |entry| entry.command.flags);
    flags.has(Flags::WRITE) || flags.has(Flags::MAY_WRITE) || name(command) == "EVAL"
}

/// Returns the indexes of the words that are keys. A command that is unknown or has the wrong
/// number of arguments has none.
pub fn positions(command: &[Vec<u8>]) -> Vec<usize> {
    let words = Words::new(command.iter().map(Vec::as_slice));
    let args = Args::of(&words);
    let Some(entry) = registry::named(args) else { return Vec::new() };
    let arity = entry.command.arity;
    let needed = usize::from(arity.unsigned_abs());
    if command.len() < needed || (arity > 0 && command.len() > needed) {
        return Vec::new();
    }
    let mut positions: Vec<usize> = find_keys(entry, args).iter().map(|key| key.at).collect();
    positions.retain(|at| *at < command.len());
    positions.sort_unstable();
    positions.dedup();
    positions
}

/// Puts a prefix, such as a hash tag, before a word.
pub fn prepend(prefix: &str, word: &mut Vec<u8>) {
    word.splice(..0, prefix.bytes());
}
