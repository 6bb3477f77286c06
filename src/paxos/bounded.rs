//! Addition within bounds, for the integers and the floats of INCREX.

use headcount_base::long_double::LongDouble;
use headcount_base::number::parse_i64;

/// A number type in which INCREX can count.
pub trait Amount: Copy + PartialOrd {
    fn from_integer(value: i64) -> Self;

    /// The lowest and the highest number that a key can hold.
    fn limits() -> (Self, Self);

    /// Parses a number, which may be infinite.
    fn parse(text: &[u8]) -> Option<Self>;

    fn is_finite(self) -> bool;

    /// The sum, or `None` if it overflows.
    fn checked_add(self, other: Self) -> Option<Self>;

    /// The difference, or `None` if it overflows.
    fn checked_sub(self, other: Self) -> Option<Self>;
}

/// The lowest and the highest allowed value, inclusive.
#[derive(Clone, Copy, Debug)]
pub struct SumBounds<A> {
    pub lower: A,
    pub upper: A,
}

/// The result of [`add_within`].
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum BoundedSum<A> {
    /// The new value, and the increment that was applied to reach it.
    To { value: A, applied: A },
    /// The sum is out of bounds, and saturation was not requested.
    Refused,
}

/// Adds `by` to `current`. With `saturate`, a sum out of bounds becomes the bound that it violates.
///
/// The current value may be out of bounds itself. An increment may then bring it back, and
/// saturation may move it against the sign of `by`. Returns `None` if the applied increment would
/// overflow.
pub fn add_within<A: Amount>(
    current: A,
    by: A,
    bounds: SumBounds<A>,
    saturate: bool,
) -> Option<BoundedSum<A>> {
    let sum = current.checked_add(by);
    let value = match sum {
        Some(sum) if sum > bounds.upper => bounds.upper,
        Some(sum) if sum < bounds.lower => bounds.lower,
        Some(sum) => return Some(BoundedSum::To { value: sum, applied: by }),
        None if by > A::from_integer(0) => bounds.upper,
        None => bounds.lower,
    };
    if !saturate {
        return Some(BoundedSum::Refused);
    }
    value.checked_sub(current).map(|applied| BoundedSum::To { value, applied })
}

impl Amount for i64 {
    fn from_integer(value: i64) -> i64 {
        value
    }

    fn limits() -> (i64, i64) {
        (i64::MIN, i64::MAX)
    }

    fn parse(text: &[u8]) -> Option<i64> {
        parse_i64(text)
    }

    fn is_finite(self) -> bool {
        true
    }

    fn checked_add(self, other: i64) -> Option<i64> {
        i64::checked_add(self, other)
    }

    fn checked_sub(self, other: i64) -> Option<i64> {
        i64::checked_sub(self, other)
    }
}

impl Amount for LongDouble {
    fn from_integer(value: i64) -> LongDouble {
        LongDouble::from_i64(value)
    }

    fn limits() -> (LongDouble, LongDouble) {
        (-LongDouble::largest(), LongDouble::largest())
    }

    fn parse(text: &[u8]) -> Option<LongDouble> {
        LongDouble::parse(text)
    }

    fn is_finite(self) -> bool {
        LongDouble::is_finite(self)
    }

    fn checked_add(self, other: LongDouble) -> Option<LongDouble> {
        Some(self + other).filter(|sum| sum.is_finite())
    }

    fn checked_sub(self, other: LongDouble) -> Option<LongDouble> {
        Some(self - other).filter(|difference| difference.is_finite())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const MIN: i64 = i64::MIN;
    const MAX: i64 = i64::MAX;

    /// The result of `INCREX k BYINT by LBOUND lower UBOUND upper SATURATE`, as (value, applied
    /// increment).
    fn saturating(current: i64, by: i64, lower: i64, upper: i64) -> Option<(i64, i64)> {
        match add_within(current, by, SumBounds { lower, upper }, true)? {
            BoundedSum::To { value, applied } => Some((value, applied)),
            BoundedSum::Refused => unreachable!("saturating never refuses"),
        }
    }

    /// The cases are those of Redis 8.8's own tests.
    #[test]
    fn saturates_as_redis() {
        assert_eq!(saturating(98, 5, MIN, 100), Some((100, 2)));
        assert_eq!(saturating(50, 5, MIN, 30), Some((30, -20)));
        assert_eq!(saturating(10, -5, 20, MAX), Some((20, 10)));
        assert_eq!(saturating(50, -25, MIN, 30), Some((25, -25)));
        assert_eq!(saturating(0, 1, MIN, 0), Some((0, 0)));
        assert_eq!(saturating(MAX, 1, MIN, MAX), Some((MAX, 0)));
        assert_eq!(saturating(MIN, MIN, MIN, MAX), Some((MIN, 0)));
        assert_eq!(saturating(9_223_372_036_854_775_800, 1, MIN, MIN), None);
    }

    #[test]
    fn refuses_what_is_out_of_bounds() {
        for (current, by, lower, upper) in [(98, 5, 0, 100), (2, -3, 0, 100), (MAX, 1, MIN, MAX)] {
            let step = add_within(current, by, SumBounds { lower, upper }, false);
            assert_eq!(step, Some(BoundedSum::Refused), "{current} {by}");
        }
    }

    /// Adds long doubles, given and returned as Redis formats them. Returns `Some(None)` if the sum
    /// is refused, and `None` where Redis answers `applied increment would be Infinity`.
    fn floats(
        [current, by, lower, upper]: [&str; 4],
        saturate: bool,
    ) -> Option<Option<(String, String)>> {
        let parse = |text: &str| LongDouble::parse(text.as_bytes()).expect("a number");
        let bounds = SumBounds { lower: parse(lower), upper: parse(upper) };
        match add_within(parse(current), parse(by), bounds, saturate)? {
            BoundedSum::To { value, applied } => {
                Some(Some((value.to_redis_string(), applied.to_redis_string())))
            }
            BoundedSum::Refused => Some(None),
        }
    }

    #[test]
    fn floats_have_limits_too() {
        let to = |value: &str, applied: &str| Some(Some((value.to_owned(), applied.to_owned())));
        let (least, greatest) = ("-1.18973149535723176502e+4932", "1.18973149535723176502e+4932");
        let limits = LongDouble::limits();
        assert_eq!(LongDouble::parse(least.as_bytes()), Some(limits.0));
        assert_eq!(LongDouble::parse(greatest.as_bytes()), Some(limits.1));

        assert_eq!(floats(["9.5", "1", "0", "10"], true), to("10", "0.5"));
        assert_eq!(floats(["9.5", "1", "0", "10"], false), Some(None));
        assert_eq!(floats(["9.5", "0.5", "0", "10"], false), to("10", "0.5"));
        assert_eq!(floats(["5", "-7.25", "0", "inf"], true), to("0", "-5"));
        assert_eq!(floats([greatest, greatest, least, greatest], false), Some(None));
        let highest = limits.1.to_redis_string();
        assert_eq!(floats([greatest, greatest, least, greatest], true), to(&highest, "0"));
        assert_eq!(floats([greatest, "1", least, least], true), None);
        assert_eq!(floats([greatest, greatest, least, "inf"], true), None);
    }

    proptest! {
        /// In 128 bits nothing overflows, so the expected value is a plain clamp.
        #[test]
        fn is_a_clamp(current: i64, by: i64, a: i64, b: i64, saturate: bool) {
            let (lower, upper) = (a.min(b), a.max(b));
            let wide = i128::from(current) + i128::from(by);
            let value = wide.clamp(lower.into(), upper.into());
            let expected = if value != wide && !saturate {
                Some(BoundedSum::Refused)
            } else {
                let applied = i64::try_from(value - i128::from(current)).ok();
                applied.map(|applied| BoundedSum::To { value: value as i64, applied })
            };
            prop_assert_eq!(add_within(current, by, SumBounds { lower, upper }, saturate), expected);
        }
    }
}
