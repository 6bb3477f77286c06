//! Sums of doubles that keep their rounding errors.

/// A double and its rounding error, together about 106 bits (Dekker 1971). The addition is
/// AccurateDWPlusDW of Joldes, Muller and Popescu, "Tight and rigorous error bounds for basic
/// building blocks of double-word arithmetic", 2017.
///
/// A sum that leaves the range of doubles becomes an infinity and stays one. It is never NaN.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct DoubleDouble {
    high: f64,
    low: f64,
}

impl DoubleDouble {
    pub(crate) fn of(value: f64) -> DoubleDouble {
        DoubleDouble { high: value, low: 0.0 }
    }

    /// The sum with these two parts, or `None` if no finite sum has them.
    pub(super) fn of_parts(high: f64, low: f64) -> Option<DoubleDouble> {
        let is_sum = high.is_finite() && low.is_finite() && high + low == high;
        is_sum.then_some(DoubleDouble { high, low })
    }

    pub(super) fn parts(self) -> (f64, f64) {
        (self.high, self.low)
    }

    /// The nearest double.
    pub(crate) fn round(self) -> f64 {
        self.high
    }

    pub(crate) fn is_finite(self) -> bool {
        self.high.is_finite()
    }

    pub(crate) fn plus(self, other: DoubleDouble) -> DoubleDouble {
        let (high, error) = two_sum(self.high, other.high);
        if !high.is_finite() {
            return DoubleDouble::of(if self.is_finite() { high } else { self.high });
        }
        let (low, low_error) = two_sum(self.low, other.low);
        let (high, rest) = fast_two_sum(high, error + low);
        DoubleDouble::finite(fast_two_sum(high, low_error + rest))
    }

    pub(crate) fn minus(self, other: DoubleDouble) -> DoubleDouble {
        self.plus(DoubleDouble { high: -other.high, low: -other.low })
    }

    /// A sum from the two results of an addition. At the very end of the range, the rounding error
    /// may overflow although the sum does not.
    fn finite((high, low): (f64, f64)) -> DoubleDouble {
        if !high.is_finite() {
            return DoubleDouble::of(if high.is_nan() { f64::INFINITY } else { high });
        }
        DoubleDouble { high, low: if low.is_finite() { low } else { 0.0 } }
    }
}

/// Compares sums by their bits, so 0 and -0 differ.
impl PartialEq for DoubleDouble {
    fn eq(&self, other: &DoubleDouble) -> bool {
        self.bits() == other.bits()
    }
}

impl Eq for DoubleDouble {}

impl DoubleDouble {
    pub(super) fn bits(self) -> [u64; 2] {
        [self.high.to_bits(), self.low.to_bits()]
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
        let sum = [1e16, 1.0, 1.0, -1e16]
            .into_iter()
            .fold(DoubleDouble::default(), |s, x| s.plus(DoubleDouble::of(x)));
        assert_eq!((sum.round(), 1e16 + 1.0 + 1.0 - 1e16), (2.0, 0.0));
    }

    #[test]
    fn past_the_range_it_is_infinite_and_stays_so() {
        let max = DoubleDouble::of(f64::MAX);
        assert_eq!(max.plus(max).round(), f64::INFINITY);
        let infinite = DoubleDouble::of(f64::NEG_INFINITY);
        assert_eq!(infinite.plus(DoubleDouble::of(f64::INFINITY)).round(), f64::NEG_INFINITY);
    }

    proptest! {
        #[test]
        fn is_never_a_nan(bits: [u64; 4]) {
            let [a, b, c, d] = bits.map(f64::from_bits);
            prop_assume!([a, b, c, d].iter().all(|x| x.is_finite()));
            let sum = DoubleDouble::of(a).plus(DoubleDouble::of(b)).minus(DoubleDouble::of(c)).plus(DoubleDouble::of(d));
            prop_assert!(!sum.round().is_nan());
            prop_assert!(!sum.low.is_nan());
        }

        #[test]
        fn a_difference_added_again_is_exact(a in -1e30..1e30f64, b in -1e9..1e9f64) {
            let difference = DoubleDouble::of(b).minus(DoubleDouble::of(a));
            prop_assert_eq!(DoubleDouble::of(a).plus(difference), DoubleDouble::of(b));
        }
    }
}
