//! The names of the keys in which events and history are recorded (docs/design/recording.md).
//!
//! A derived key is in the hash slot of its source, and no two sources share one. After the prefix
//! of its kind comes one of three forms:
//!
//! | source | form |
//! |---|---|
//! | `x`, without a hash tag | `{x}` |
//! | `{x}:7`, with a hash tag | `{x}:7` |
//! | `{x}`, only a hash tag | `hc:{x}`, which is free because keys below `hc:` are never recorded |
//!
//! Keys that share a hash tag do not share a stream of events. Applications would have to rename
//! their keys for that, and permissions could not tell the events of these keys apart.

use crate::hash_tag;
use smallvec::SmallVec;

/// All derived keys begin with this prefix.
pub const RESERVED: &[u8] = b"hc:";
/// A feed is named by this prefix and an `events-prefix`.
pub const FEED: &[u8] = b"hc:feed:";
/// A key that is in the way of a derived key gets this prefix.
pub const DISPLACED: &[u8] = b"hc:displaced:";

/// The kinds of keys that are derived from one recorded key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Derived {
    /// The stream of joins and leaves.
    Events,
    /// The hash with the last event of each member.
    Seen,
    /// The hash of sums and peaks.
    History,
    /// The stream of the events that have yet to reach a feed in another node group.
    Outbox,
}

impl Derived {
    const ALL: [Derived; 4] = [Derived::Events, Derived::Seen, Derived::History, Derived::Outbox];

    const fn prefix(self) -> &'static [u8] {
        match self {
            Derived::Events => b"hc:events:",
            Derived::Seen => b"hc:seen:",
            Derived::History => b"hc:history:",
            Derived::Outbox => b"hc:outbox:",
        }
    }

    /// The name of this kind of key for a source that [`is_recordable`].
    pub fn name(self, source: &[u8]) -> Vec<u8> {
        self.parts(source).concat()
    }

    /// As [`Derived::name`], without an allocation for a name of the usual length.
    #[inline]
    pub fn short_name(self, source: &[u8]) -> SmallVec<u8, 64> {
        let mut name = SmallVec::new();
        self.parts(source).into_iter().for_each(|part| name.extend_from_slice_copy(part));
        name
    }

    #[inline]
    fn parts(self, source: &[u8]) -> [&[u8]; 4] {
        match hash_tag(source) {
            None => [self.prefix(), b"{", source, b"}"],
            Some(_) if only_tag(source).is_some() => [self.prefix(), RESERVED, source, b""],
            Some(_) => [self.prefix(), b"", source, b""],
        }
    }

    /// Whether a name begins like those of this kind.
    #[inline]
    pub fn may_name(self, name: &[u8]) -> bool {
        name.starts_with(self.prefix())
    }

    /// The source of a derived key of this kind; `None` for any other name.
    pub fn source(self, name: &[u8]) -> Option<&[u8]> {
        let form = name.strip_prefix(self.prefix())?;
        // Nearly all sources have no braces, and need no search for a hash tag.
        if let [b'{', source @ .., b'}'] = form
            && !source.iter().any(|byte| matches!(byte, b'{' | b'}'))
        {
            return Some(source).filter(|it| !matches!(it, [] | [b'h', b'c', b':', ..]));
        }
        let source = match form.strip_prefix(RESERVED) {
            Some(source) => only_tag(source).and(Some(source)),
            None => only_tag(form).or_else(|| hash_tag(form).and(Some(form))),
        };
        source.filter(|source| is_recordable(source))
    }

    /// The kind and the source of a derived key; `None` for any other name.
    pub fn parse(name: &[u8]) -> Option<(Derived, &[u8])> {
        Derived::ALL.into_iter().find_map(|kind| Some((kind, kind.source(name)?)))
    }
}

/// Whether keys can be derived from this one. A name without a hash tag has to become one, so it
/// can neither be empty nor contain `}`.
#[inline]
pub fn is_recordable(name: &[u8]) -> bool {
    !matches!(name, [] | [b'h', b'c', b':', ..])
        && (!name.contains(&b'}') || hash_tag(name).is_some())
}

/// The hash tag of a name that consists of nothing else.
fn only_tag(name: &[u8]) -> Option<&[u8]> {
    hash_tag(name).filter(|tag| tag.len() + 2 == name.len())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::key_slot;

    /// All names of up to six parts.
    fn names() -> Vec<Vec<u8>> {
        let longer = |names: &Vec<String>| {
            let extend = |name| ["{", "}", "x", "hc:"].map(|part| format!("{name}{part}"));
            Some(names.iter().flat_map(extend).collect())
        };
        let lengths = std::iter::successors(Some(vec![String::new()]), longer);
        lengths.take(7).flatten().map(String::into_bytes).collect()
    }

    #[test]
    fn a_derived_key_has_one_source_and_is_in_its_slot() {
        for source in names().into_iter().filter(|name| is_recordable(name)) {
            for kind in Derived::ALL {
                let name = kind.name(&source);
                assert_eq!(Derived::parse(&name), Some((kind, &source[..])));
                assert_eq!(key_slot(&name), key_slot(&source));
            }
        }
    }

    #[test]
    fn no_other_name_has_a_source() {
        for name in names().into_iter().map(|form| [Derived::Seen.prefix(), &form].concat()) {
            assert!(Derived::parse(&name).is_none_or(|(kind, source)| kind.name(source) == name));
        }
    }
}
