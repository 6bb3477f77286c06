//! The key and channel patterns that a selector allows.

use headcount_base::glob;

/// Allows either everything or what matches one of the listed patterns.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AllowedPatterns<P> {
    All,
    Listed(Vec<P>),
}

impl<P> AllowedPatterns<P> {
    pub const NONE: AllowedPatterns<P> = AllowedPatterns::Listed(Vec::new());

    pub fn is_all(&self) -> bool {
        matches!(self, AllowedPatterns::All)
    }

    /// Returns the listed patterns, or none if everything is allowed.
    pub fn listed(&self) -> &[P] {
        match self {
            AllowedPatterns::All => &[],
            AllowedPatterns::Listed(patterns) => patterns,
        }
    }
}

/// How a command accesses a key, or which access a rule allows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct AccessMode {
    pub read: bool,
    pub write: bool,
}

impl AccessMode {
    pub const BOTH: AccessMode = AccessMode { read: true, write: true };
    pub const READ: AccessMode = AccessMode { read: true, write: false };

    /// Whether this access includes all of `needed`.
    pub fn covers(self, needed: AccessMode) -> bool {
        (self.read || !needed.read) && (self.write || !needed.write)
    }
}

/// A glob pattern for key names, and the access that it allows to them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyPattern {
    pub pattern: Vec<u8>,
    pub access: AccessMode,
}

impl AllowedPatterns<KeyPattern> {
    /// Whether the patterns allow this access to `key`.
    pub fn allow(&self, key: &[u8], needed: AccessMode) -> bool {
        let fits = |listed: &KeyPattern| {
            listed.access.covers(needed) && glob::matches(&listed.pattern, key, false)
        };
        self.is_all() || self.listed().iter().any(fits)
    }

    /// Whether the patterns allow this access to every key.
    pub fn allow_any(&self, needed: AccessMode) -> bool {
        let fits = |listed: &KeyPattern| listed.access.covers(needed) && listed.pattern == b"*";
        self.is_all() || self.listed().iter().any(fits)
    }
}

impl AllowedPatterns<Vec<u8>> {
    /// Whether the patterns allow a channel. A pattern of channels is allowed only if a rule
    /// contains the identical pattern, as in Redis.
    pub fn allow(&self, channel: &[u8], is_pattern: bool) -> bool {
        let fits = |listed: &Vec<u8>| match is_pattern {
            true => listed == channel,
            false => glob::matches(listed, channel, false),
        };
        self.is_all() || self.listed().iter().any(fits)
    }
}
