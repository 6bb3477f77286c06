//! The key and channel patterns that a selector allows.

use headcount_base::glob;

/// Allows either everything or what matches one of the listed patterns.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum AllowedPatterns<P> {
    All,
    Listed(Vec<P>),
}

impl<P> AllowedPatterns<P> {
    pub(crate) const NONE: AllowedPatterns<P> = AllowedPatterns::Listed(Vec::new());

    pub(crate) fn is_all(&self) -> bool {
        matches!(self, AllowedPatterns::All)
    }

    /// Returns the listed patterns, or none if everything is allowed.
    pub(crate) fn listed(&self) -> &[P] {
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
    pub(crate) const BOTH: AccessMode = AccessMode { read: true, write: true };
    pub const READ: AccessMode = AccessMode { read: true, write: false };

    /// Whether this access includes all of `needed`.
    pub(crate) fn covers(self, needed: AccessMode) -> bool {
        (self.read || !needed.read) && (self.write || !needed.write)
    }
}

/// A glob pattern for key names, and the access that it allows to them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct KeyPattern {
    pub(crate) pattern: Vec<u8>,
    pub(crate) access: AccessMode,
}

impl AllowedPatterns<KeyPattern> {
    /// Whether the patterns allow this access to `key`.
    pub(crate) fn allow(&self, key: &[u8], needed: AccessMode) -> bool {
        let fits = |listed: &KeyPattern| {
            listed.access.covers(needed) && glob::matches(&listed.pattern, key, false)
        };
        self.is_all() || self.listed().iter().any(fits)
    }

    /// Whether one pattern allows this access to every key that begins with `prefix`. It does if it
    /// matches the prefix and ends with a wildcard. A `*` after `[` or `\` may be none.
    pub(crate) fn allow_below(&self, prefix: &[u8], needed: AccessMode) -> bool {
        let fits = |KeyPattern { pattern, access }: &KeyPattern| {
            let is_open = pattern.ends_with(b"*") && !pattern.iter().any(|it| b"[\\".contains(it));
            access.covers(needed)
                && is_open
                && (pattern == b"*" || glob::matches(pattern, prefix, false))
        };
        self.is_all() || self.listed().iter().any(fits)
    }

    /// Whether the patterns allow this access to every key.
    pub(crate) fn allow_any(&self, needed: AccessMode) -> bool {
        let fits = |listed: &KeyPattern| listed.access.covers(needed) && listed.pattern == b"*";
        self.is_all() || self.listed().iter().any(fits)
    }
}

impl AllowedPatterns<Vec<u8>> {
    /// Whether the patterns allow a channel. A pattern of channels is allowed only if a rule
    /// contains the identical pattern, as in Redis.
    pub(crate) fn allow(&self, channel: &[u8], is_pattern: bool) -> bool {
        let fits = |listed: &Vec<u8>| match is_pattern {
            true => listed == channel,
            false => glob::matches(listed, channel, false),
        };
        self.is_all() || self.listed().iter().any(fits)
    }
}
