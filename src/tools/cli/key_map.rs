//! The options `--db-map`, `--pattern` and `--prefix`, which `import`, `follow` and `compare`
//! share.

use super::values;
use clap::Args;
use headcount_base::glob;
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fmt;
use std::os::unix::ffi::OsStringExt;

/// Which keys of a source are copied, and where they go.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct KeyMap {
    /// Maps databases of the source to databases of the target. All others keep their numbers.
    pub(crate) databases: BTreeMap<u64, u64>,
    /// Pattern of the names that are copied, or `None` for all.
    pub(crate) pattern: Option<Vec<u8>>,
    /// Prefix that is added to each name in the target.
    pub(crate) prefix: Vec<u8>,
}

impl KeyMap {
    /// Returns the target's database for a database of the source.
    pub(crate) fn database(&self, source: u64) -> u64 {
        self.databases.get(&source).copied().unwrap_or(source)
    }

    /// Returns the source's database for a database of the target, if any maps to it.
    pub(crate) fn source_database(&self, target: u64) -> Option<u64> {
        let mapped = self.databases.iter().find(|(_, mapped)| **mapped == target);
        let is_free = !self.databases.contains_key(&target);
        mapped.map(|(source, _)| *source).or(is_free.then_some(target))
    }

    /// Whether a key of the source is copied.
    pub(crate) fn takes(&self, name: &[u8]) -> bool {
        self.pattern.as_ref().is_none_or(|pattern| glob::matches(pattern, name, false))
    }

    /// Returns the name that a key has in the target.
    pub(crate) fn name<'n>(&self, source: &'n [u8]) -> Cow<'n, [u8]> {
        match self.prefix.as_slice() {
            [] => source.into(),
            prefix => [prefix, source].concat().into(),
        }
    }

    /// Returns the name that a key of the target has in the source, if it is copied from there.
    pub(crate) fn source_name<'n>(&self, target: &'n [u8]) -> Option<&'n [u8]> {
        target.strip_prefix(self.prefix.as_slice()).filter(|name| self.takes(name))
    }
}

/// Formats the options, each after a space.
impl fmt::Display for KeyMap {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (from, to) in &self.databases {
            write!(f, " --db-map {from}:{to}")?;
        }
        if let Some(pattern) = &self.pattern {
            write!(f, " --pattern {}", pattern.escape_ascii())?;
        }
        match self.prefix.as_slice() {
            [] => Ok(()),
            prefix => write!(f, " --prefix {}", prefix.escape_ascii()),
        }
    }
}

#[derive(Args)]
#[command(next_help_heading = "Selection of keys")]
pub(super) struct KeyMapArgs {
    /// Take only the keys that match, as in SCAN
    #[arg(long)]
    pattern: Vec<OsString>,
    /// In Headcount, the names of the keys begin with this prefix
    #[arg(long)]
    prefix: Option<OsString>,
    /// Database FROM of Redis is database TO of Headcount. May be repeated
    #[arg(long, value_name = "FROM:TO", value_parser = values::database_pair)]
    db_map: Vec<(u64, u64)>,
}

impl KeyMapArgs {
    /// Returns the map, or a message if options contradict each other.
    pub(crate) fn check(mut self) -> Result<KeyMap, String> {
        if self.pattern.iter().any(|pattern| pattern.is_empty()) {
            return Err("--pattern needs a value".to_owned());
        }
        // Of other options the last value wins, but two patterns would be meant as their union.
        let pattern = self.pattern.pop();
        if self.pattern.iter().any(|earlier| Some(earlier) != pattern.as_ref()) {
            return Err("--pattern is repeated with another value".to_owned());
        }
        let mut databases = BTreeMap::new();
        for (from, to) in self.db_map {
            if databases.insert(from, to).is_some_and(|earlier| earlier != to) {
                return Err(format!("--db-map names database {from} twice"));
            }
        }
        let prefix = self.prefix.unwrap_or_default().into_vec();
        Ok(KeyMap { databases, pattern: pattern.map(OsString::into_vec), prefix })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_and_databases_are_found_in_both_directions() {
        let (pattern, prefix) = (Some(b"page:*".to_vec()), b"old:".to_vec());
        let map = KeyMap { databases: BTreeMap::from([(0, 3)]), pattern, prefix };
        assert_eq!(map.to_string(), " --db-map 0:3 --pattern page:* --prefix old:");
        assert_eq!((map.database(0), map.database(1)), (3, 1));
        let sources = [0, 1, 3].map(|target| map.source_database(target));
        assert_eq!(sources, [None, Some(1), Some(0)]);
        assert!(map.takes(b"page:1") && !map.takes(b"user:1"));
        assert_eq!(&*map.name(b"page:1"), b"old:page:1");
        assert_eq!(map.source_name(b"old:page:1"), Some(&b"page:1"[..]));
        assert_eq!(map.source_name(b"old:user:1"), None);
        assert_eq!(map.source_name(b"page:1"), None);
    }
}
