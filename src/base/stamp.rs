//! Hybrid logical clock stamps (Kulkarni et al., "Logical Physical Clocks", 2014).
//!
//! A stamp has 48 bits of milliseconds since the Unix epoch and a 16-bit count. Stamps never go
//! back, and the stamp of a write exceeds every stamp that the written key holds.

use super::Replica;
use crate::UnixMs;
use serde::{Deserialize, Serialize};

/// A point in hybrid logical time. `Stamp::NEVER` (0) is before every real stamp.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct Stamp(pub u64);

/// Number of low bits that count events within one millisecond.
const COUNT_BITS: u32 = 16;

impl Stamp {
    /// A stamp that is lower than every stamp that a clock issues.
    pub const NEVER: Stamp = Stamp(0);

    /// The first stamp of a millisecond (Unix time).
    #[inline]
    pub const fn at_ms(now_ms: u64) -> Stamp {
        Stamp(now_ms << COUNT_BITS)
    }

    /// The physical part, in milliseconds since the Unix epoch.
    #[inline]
    pub const fn ms(self) -> u64 {
        self.0 >> COUNT_BITS
    }

    /// The first stamp of a point in time.
    pub const fn at(time: UnixMs) -> Stamp {
        Stamp::at_ms(time.get())
    }

    /// The physical part, as a point in time.
    pub const fn time(self) -> UnixMs {
        UnixMs::new(self.ms())
    }

    /// The stamp with this time and count, or `None` if either is out of range.
    #[inline]
    pub const fn new(ms: u64, count: u64) -> Option<Stamp> {
        if ms > u64::MAX >> COUNT_BITS || count >= 1 << COUNT_BITS {
            return None;
        }
        Some(Stamp(ms << COUNT_BITS | count))
    }

    /// The count within the millisecond.
    #[inline]
    pub const fn count(self) -> u64 {
        self.0 & ((1 << COUNT_BITS) - 1)
    }

    /// The next stamp after this one that is not before the millisecond `now_ms`.
    ///
    /// When the count overflows, it carries into the milliseconds: the stamp then runs a little
    /// ahead of the wall clock, so that it does not repeat.
    #[inline]
    pub fn next(self, now_ms: u64) -> Stamp {
        Stamp(self.0.saturating_add(1)).max(Stamp::at_ms(now_ms))
    }
}

/// A stamp in 7 bytes, which leaves room for the tag of an enum. It can hold every stamp of the
/// years 1970 to 2109 with a count below 16,384.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ShortStamp([u8; 7]);

/// Number of bits that count events within one millisecond in a [`ShortStamp`].
const SHORT_COUNT_BITS: u32 = 14;

impl ShortStamp {
    pub const NEVER: ShortStamp = ShortStamp([0; 7]);

    /// Shortens a stamp, if it has a short form.
    pub fn new(stamp: Stamp) -> Option<ShortStamp> {
        let is_short = stamp.ms() < 1 << (56 - SHORT_COUNT_BITS);
        if !is_short || stamp.count() >= 1 << SHORT_COUNT_BITS {
            return None;
        }
        let bits = stamp.ms() << SHORT_COUNT_BITS | stamp.count();
        bits.to_le_bytes().first_chunk().map(|bytes| ShortStamp(*bytes))
    }

    #[inline]
    pub const fn stamp(self) -> Stamp {
        let [a, b, c, d, e, f, g] = self.0;
        let bits = u64::from_le_bytes([a, b, c, d, e, f, g, 0]);
        let count = bits & ((1 << SHORT_COUNT_BITS) - 1);
        Stamp(bits >> SHORT_COUNT_BITS << COUNT_BITS | count)
    }
}

/// A stamp and the replica that issued it. Tags are unique, and ordered by time first, then by
/// replica.
///
/// This order decides which of two concurrent writes is the later one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Tag {
    pub stamp: Stamp,
    pub replica: Replica,
}

impl Tag {
    /// A tag that is lower than every tag that a replica issues.
    pub const NEVER: Tag = Tag { stamp: Stamp::NEVER, replica: Replica::NOBODY };

    #[inline]
    pub const fn new(stamp: Stamp, replica: Replica) -> Tag {
        Tag { stamp, replica }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn next_follows_the_wall_clock_and_never_goes_back() {
        let first = Stamp::at_ms(1_000);
        assert_eq!(first.next(2_000), Stamp::at_ms(2_000));
        let ahead = Stamp::at_ms(5_000);
        assert!(ahead.next(1_000) > ahead, "a clock that went back does not take stamps back");
        assert_eq!(ahead.next(1_000).ms(), 5_000);
    }

    #[test]
    fn a_short_stamp_is_the_same_stamp_or_does_not_exist() {
        let short = |ms, count| Stamp::new(ms, count).and_then(ShortStamp::new);
        for (ms, count) in [(0, 0), (1, 1), (1_800_000_000_000, 16_383), ((1 << 42) - 1, 5)] {
            assert_eq!(short(ms, count).map(ShortStamp::stamp), Stamp::new(ms, count));
        }
        assert_eq!(short(1, 16_384), None);
        assert_eq!(short(1 << 42, 0), None);
    }

    #[test]
    fn tags_order_by_stamp_then_replica() {
        let low = Replica { node: 1, epoch: 9 };
        let high = Replica { node: 2, epoch: 0 };
        assert!(Tag::new(Stamp(5), high) < Tag::new(Stamp(6), low));
        assert!(Tag::new(Stamp(5), low) < Tag::new(Stamp(5), high));
        assert!(Tag::NEVER < Tag::new(Stamp(1), Replica::NOBODY));
    }
}
