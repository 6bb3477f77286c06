//! Deadlines of the generations of a key.

use headcount_base::{Stamp, Tag};

/// How much later than an offer a key or member may be stamped as created, and still adopt it.
/// Clocks differ by less, so a later one cannot be the one that the EXPIRE was meant for.
pub(crate) const REACH_MS: u64 = 2_000;
/// How soon after the creation of a key a deadline is taken to be meant for it.
pub(crate) const SAME_REQUEST_MS: u64 = 100;

/// A last-writer-wins register of a key's expiry time. EXPIRE, PERSIST and SET write it. A write
/// that creates a deleted key again resets the deadline that it has observed.
///
/// A reset deadline is the same as none: of two states with the same tag, the one without a
/// deadline wins.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DeadlineRegister {
    tag: Tag,
    at_ms: Option<u64>,
}

impl DeadlineRegister {
    /// Creates a register that was written once.
    pub fn written(tag: Tag, at_ms: Option<u64>) -> DeadlineRegister {
        DeadlineRegister { tag, at_ms }
    }

    /// Whether there is no deadline, and none was cleared after this stamp.
    #[inline]
    pub fn is_clear_since(&self, stamp: Stamp) -> bool {
        self.at_ms().is_none() && self.tag().stamp <= stamp
    }

    /// The deadline in Unix milliseconds, if there is one.
    pub fn at_ms(&self) -> Option<u64> {
        self.at_ms
    }

    /// The tag of the latest write.
    pub fn tag(&self) -> Tag {
        self.tag
    }

    /// Whether the deadline is at or before `now_ms`.
    #[inline]
    pub fn is_past(&self, now_ms: u64) -> bool {
        self.at_ms.is_some_and(|at_ms| at_ms <= now_ms)
    }

    /// Whether the deadline was set before `stamp`, and had passed by then.
    #[inline]
    pub fn had_passed_at(&self, stamp: Stamp) -> bool {
        self.is_past(stamp.ms()) && stamp > self.tag.stamp
    }

    /// Whether this is one of the deadlines with these sorted tags. Several generations can share
    /// a tag, and it stays in those whose deadline was reset.
    #[inline]
    pub fn is_among(&self, tags: &[Tag]) -> bool {
        self.at_ms.is_some() && tags.binary_search(&self.tag).is_ok()
    }

    /// Sets the deadline, or removes it.
    pub fn write(&mut self, tag: Tag, at_ms: Option<u64>) {
        self.tag = tag;
        self.at_ms = at_ms;
    }

    /// Resets the deadline that this node has seen.
    pub fn reset(&mut self) {
        self.at_ms = None;
    }

    /// Merges another state. The later write wins. At equal tags, a reset in either state wins.
    pub fn merge(&mut self, other: &DeadlineRegister) {
        if other.tag > self.tag {
            *self = *other;
        } else if other.tag == self.tag && other.at_ms.is_none() {
            self.at_ms = None;
        }
    }
}
