//! Decides by its name where the commands on a key run (`local-prefix`, `primary-prefix`).

use super::prefixes::Prefixes;

/// Where the commands on a key run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyLevel {
    /// All commands run on the client's node.
    Local,
    /// Counts and reads run on the client's node, and all other commands on the primary.
    ByClass,
    /// All commands run on the primary.
    Primary,
}

/// The levels of all keys. The longest prefix that matches a key decides, and `primary` wins a tie.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct KeyLevels {
    pub local: Prefixes,
    pub primary: Prefixes,
}

impl KeyLevels {
    /// Returns the level of a key. A key without a prefix is [`KeyLevel::ByClass`].
    #[inline]
    pub fn of(&self, key: &[u8]) -> KeyLevel {
        if self.local.is_empty() && self.primary.is_empty() {
            return KeyLevel::ByClass;
        }
        self.by_prefixes(key)
    }

    fn by_prefixes(&self, key: &[u8]) -> KeyLevel {
        let length = |prefixes: &Prefixes| prefixes.longest_of(key).map(<[u8]>::len);
        match (self.local.matches(key), self.primary.matches(key)) {
            (false, false) => KeyLevel::ByClass,
            (true, false) => KeyLevel::Local,
            (true, true) if length(&self.local) > length(&self.primary) => KeyLevel::Local,
            (_, true) => KeyLevel::Primary,
        }
    }

    /// Whether any key has this level.
    pub fn has(&self, level: KeyLevel) -> bool {
        match level {
            KeyLevel::Local => self.local.iter().any(|prefix| self.of(prefix) == KeyLevel::Local),
            KeyLevel::ByClass => self.of(b"") == KeyLevel::ByClass,
            KeyLevel::Primary => !self.primary.is_empty(),
        }
    }

    /// Whether any command on any key runs on the primary.
    pub fn need_primary(&self) -> bool {
        self.has(KeyLevel::Primary) || self.has(KeyLevel::ByClass)
    }

    /// Returns these levels with `local-prefix *` added, so that keys without a prefix are local.
    pub fn with_local_default(&self) -> KeyLevels {
        KeyLevels { local: self.local.with_all(), primary: self.primary.clone() }
    }
}

#[cfg(test)]
mod tests {
    use super::KeyLevel::{ByClass, Local, Primary};
    use super::*;

    fn levels(local: &[&[u8]], primary: &[&[u8]]) -> KeyLevels {
        let mut levels = KeyLevels::default();
        levels.local.add(local).and(levels.primary.add(primary)).expect("prefixes");
        levels
    }

    #[test]
    fn the_longest_prefix_decides() {
        let levels = levels(&[b"a:", b"b:c:", b"d:"], &[b"a:b:", b"b:", b"d:"]);
        let keys = ["a:1", "a:b:1", "b:1", "b:c:1", "d:1", "e:1", ""];
        let expected = [Local, Primary, Primary, Local, Primary, ByClass, ByClass];
        assert_eq!(keys.map(|key| levels.of(key.as_bytes())), expected);
    }

    #[test]
    fn a_level_exists_only_if_some_key_has_it() {
        let existing = |levels: KeyLevels| [Local, ByClass, Primary].map(|it| levels.has(it));
        assert_eq!(existing(levels(&[], &[])), [false, true, false]);
        assert_eq!(existing(levels(&[b"*"], &[b"q:"])), [true, false, true]);
        assert_eq!(existing(levels(&[b"*"], &[b"*"])), [false, false, true]);
        assert_eq!(existing(levels(&[], &[]).with_local_default()), [true, false, false]);
    }
}
