//! The options `--db-map`, `--pattern` and `--prefix`, which `import`, `follow` and `compare`
//! share.

use headcount_base::glob;
use headcount_base::number::parse_u64;
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;

/// Which keys of a source are copied, and where they go.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct KeyMap {
    /// Maps databases of the source to databases of the target. All others keep their numbers.
    pub databases: BTreeMap<u64, u64>,
    /// Pattern of the names that are copied, or `None` for all.
    pub pattern: Option<Vec<u8>>,
    /// Prefix that the names get.
    pub prefix: Vec<u8>,
}

impl KeyMap {
    /// Parses an option and its value. Returns `false` if it is another option.
    ///
    /// # Errors
    /// Returns an error message if the value is invalid.
    pub(super) fn take(&mut self, option: &[u8], value: &[u8]) -> Result<bool, String> {
        match option {
            b"--db-map" => {
                let (from, to) = pair(value).ok_or("--db-map takes two numbers, as in 0:3")?;
                if self.databases.insert(from, to).is_some_and(|earlier| earlier != to) {
                    return Err(format!("--db-map names database {from} twice"));
                }
            }
            b"--pattern" => self.pattern = Some(value.to_vec()),
            b"--prefix" => self.prefix = value.to_vec(),
            _ => return Ok(false),
        }
        Ok(true)
    }

    /// Returns the target's database for one of the source.
    pub fn database(&self, source: u64) -> u64 {
        self.databases.get(&source).copied().unwrap_or(source)
    }

    /// Returns the source's database for one of the target, if there is one.
    pub fn source_database(&self, target: u64) -> Option<u64> {
        let mapped = self.databases.iter().find(|(_, mapped)| **mapped == target);
        let is_free = !self.databases.contains_key(&target);
        mapped.map(|(source, _)| *source).or(is_free.then_some(target))
    }

    /// Whether all keys are copied under their own names.
    pub fn keeps_names(&self) -> bool {
        self.pattern.is_none() && self.prefix.is_empty()
    }

    /// Whether a key of the source is copied.
    pub fn takes(&self, name: &[u8]) -> bool {
        self.pattern.as_ref().is_none_or(|pattern| glob::matches(pattern, name, false))
    }

    /// Returns the name that a key has in the target.
    pub fn name<'n>(&self, source: &'n [u8]) -> Cow<'n, [u8]> {
        match self.prefix.as_slice() {
            [] => source.into(),
            prefix => [prefix, source].concat().into(),
        }
    }

    /// Returns the name that a key of the target has in the source, if it is copied from there.
    pub fn source_name<'n>(&self, target: &'n [u8]) -> Option<&'n [u8]> {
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

/// Parses two numbers with a colon between them.
fn pair(value: &[u8]) -> Option<(u64, u64)> {
    let colon = value.iter().position(|byte| *byte == b':')?;
    let (from, to) = value.split_at(colon);
    Some((parse_u64(from)?, parse_u64(to.get(1..)?)?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_and_databases_are_found_in_both_directions() {
        let mut map = KeyMap::default();
        for (option, value) in [("--db-map", "0:3"), ("--pattern", "page:*"), ("--prefix", "old:")]
        {
            assert_eq!(map.take(option.as_bytes(), value.as_bytes()), Ok(true));
        }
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
