//! Sums of doubles that keep their rounding errors.

/// A double and its rounding error, together about 106 bits (Dekker 1971). The addition is
/// AccurateDWPlusDW of Joldes, Muller and Popescu, "Tight and rigorous error bounds for basic
/// building blocks of double-word arithmetic", 2017.
///
/// A sum that leaves the range of doubles becomes an infinity and stays one. It is never NaN.
#[derive(Clone, Copy, Debug, Default)]
pub struct Sum {
    high: f64,
    low: f64,
}

impl Sum {
    pub fn of(value: f64) -> Sum {
        Sum { high: value, low: 0.0 }
    }

    /// The sum with these two parts, or `None` if no finite sum has them.
    pub(super) fn of_parts(high: f64, low: f64) -> Option<Sum> {
        let is_sum = high.is_finite() && low.is_finite() && high + low == high;
        is_sum.then_some(Sum { high, low })
    }

    pub(super) fn parts(self) -> (f64, f64) {
        (self.high, self.low)
    }

    /// The nearest double.
    pub fn round(self) -> f64 {
        self.high
    }

    pub fn is_finite(self) -> bool {
        self.high.is_finite()
    }

    pub fn plus(self, other: Sum) -> Sum {
        let (high, error) = two_sum(self.high, other.high);
        if !high.is_finite() {
            return Sum::of(if self.is_finite() { high } else { self.high });
        }
        let (low, low_error) = two_sum(self.low, other.low);
        let (high, rest) = fast_two_sum(high, error + low);
        Sum::finite(fast_two_sum(high, low_error + rest))
    }

    pub fn minus(self, other: Sum) -> Sum {
        self.plus(Sum { high: -other.high, low: -other.low })
    }

    /// A sum from the two results of an addition. At the very end of the range, the rounding error
    /// may overflow although the sum does not.
    fn finite((high, low): (f64, f64)) -> Sum {
        if !high.is_finite() {
            return Sum::of(if high.is_nan() { f64::INFINITY } else { high });
        }
        Sum { high, low: if low.is_finite() { low } else { 0.0 } }
    }
}

/// Compares sums by their bits, so 0 and -0 differ.
impl PartialEq for Sum {
    fn eq(&self, other: &Sum) -> bool {
        self.bits() == other.bits()
    }
}

impl Eq for Sum {}

impl Sum {
    pub(super) fn bits(self) -> [u64; 2] {
        [self.high.to_bits(), self.low.to_bits()]
    }

    pub(super) fn of_bits(bits: [u64; 2]) -> Sum {
        let [high, low] = bits.map(f64::from_bits);
        Sum { high, low }
    }
}

/// The rounded sum of two doubles, and its exact rounding error (Knuth).
fn two_sum(a: f64, b: f64) -> (f64, f64) {
    let sum = a + b;
    let of_b = sum - a;
    let of_a = sum - of_b;
    (sum, (a - of_a) + (b - of_b))
}

/// Like [`two_sum`], if the magnitude of `a` is not less than that of `b` (Dekker).
fn fast_two_sum(a: f64, b: f64) -> (f64, f64) {
    let sum = a + b;
    (sum, b - (sum - a))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn keeps_what_rounding_takes_away() {
        let sum =
            [1e16, 1.0, 1.0, -1e16].into_iter().fold(Sum::default(), |s, x| s.plus(Sum::of(x)));
        assert_eq!((sum.round(), 1e16 + 1.0 + 1.0 - 1e16), (2.0, 0.0));
    }

    #[test]
    fn past_the_range_it_is_infinite_and_stays_so() {
        let max = Sum::of(f64::MAX);
        assert_eq!(max.plus(max).round(), f64::INFINITY);
        let infinite = Sum::of(f64::NEG_INFINITY);
        assert_eq!(infinite.plus(Sum::of(f64::INFINITY)).round(), f64::NEG_INFINITY);
    }

    proptest! {
        #[test]
        fn is_never_a_nan(bits: [u64; 4]) {
            let [a, b, c, d] = bits.map(f64::from_bits);
            prop_assume!([a, b, c, d].iter().all(|x| x.is_finite()));
            let sum = Sum::of(a).plus(Sum::of(b)).minus(Sum::of(c)).plus(Sum::of(d));
            prop_assert!(!sum.round().is_nan());
            prop_assert!(!sum.low.is_nan());
        }

        #[test]
        fn a_difference_added_again_is_exact(a in -1e30..1e30f64, b in -1e9..1e9f64) {
            let difference = Sum::of(b).minus(Sum::of(a));
            prop_assert_eq!(Sum::of(a).plus(difference), Sum::of(b));
        }
    }
}
