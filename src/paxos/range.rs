//! Ranges of key slots. A ballot is promised for a whole range.

use headcount_base::{KEY_SLOTS, key_slot};

/// Number of ranges. It is fixed and does not depend on the nodes.
pub const RANGES: usize = 256;

const SLOTS_PER_RANGE: usize = KEY_SLOTS / RANGES;

/// A range of 64 consecutive key slots.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Range(pub u8);

impl Range {
    pub fn of(key: &[u8]) -> Range {
        Range((usize::from(key_slot(key)) / SLOTS_PER_RANGE) as u8)
    }

    pub fn all() -> impl Iterator<Item = Range> {
        (0..=u8::MAX).map(Range)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn neighbouring_slots_share_a_range() {
        assert_eq!(Range::all().count(), RANGES);
        let key = b"exact:orders";
        assert_eq!(usize::from(Range::of(key).0), usize::from(key_slot(key)) / 64);
        assert_eq!(Range::of(b"{consensus}a"), Range::of(b"{consensus}b"));
    }
}
