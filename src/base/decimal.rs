//! Exact decimal numbers with 17 fractional digits, the precision with which Redis prints the
//! results of INCRBYFLOAT. Their sums are exact, so they do not depend on the order of merges.

use num_bigint::{BigInt, Sign};
use serde::{Deserialize, Serialize};
use smallvec::SmallVec;
use std::cmp::Ordering;
use std::fmt;
use std::ops::{AddAssign, Sub};

/// Digits after the decimal point (`%.17Lf` in Redis).
const PLACES: usize = 17;
/// The number of units that make 1.
const ONE: u64 = 10u64.pow(PLACES as u32);
/// Longest string that is parsed. The largest x87 long double has 4932 digits before the point.
const MAX_TEXT_LEN: usize = 5_000;
/// Any number of this many digits fits into 64 bits.
const U64_DIGITS: usize = 19;

/// A number, stored in units of 10⁻¹⁷.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(from = "Vec<u8>", into = "Vec<u8>")]
pub struct Decimal(Units);

/// Nearly all numbers fit into 128 bits, which takes no allocation.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Units {
    Small(i128),
    /// A number that does not fit into 128 bits.
    Large(BigInt),
}

impl Units {
    fn new(units: BigInt) -> Units {
        i128::try_from(&units).map_or(Units::Large(units), Units::Small)
    }

    fn to_big(&self) -> BigInt {
        match self {
            Units::Small(units) => BigInt::from(*units),
            Units::Large(units) => units.clone(),
        }
    }
}

impl Default for Decimal {
    fn default() -> Decimal {
        Decimal(Units::Small(0))
    }
}

impl Ord for Decimal {
    fn cmp(&self, other: &Decimal) -> Ordering {
        match (&self.0, &other.0) {
            (Units::Small(one), Units::Small(other)) => one.cmp(other),
            (one, other) => one.to_big().cmp(&other.to_big()),
        }
    }
}

impl PartialOrd for Decimal {
    fn partial_cmp(&self, other: &Decimal) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl From<Vec<u8>> for Decimal {
    fn from(bytes: Vec<u8>) -> Decimal {
        Decimal::from_bytes(&bytes)
    }
}

impl From<Decimal> for Vec<u8> {
    fn from(decimal: Decimal) -> Vec<u8> {
        decimal.to_bytes()
    }
}

impl Decimal {
    /// Creates the number `units` × 10⁻¹⁷.
    pub(super) fn from_units(units: i128) -> Decimal {
        Decimal(Units::Small(units))
    }

    /// Parses `[-]digits[.digits]` with at most 17 fractional digits, as Redis prints numbers.
    pub fn parse(text: &[u8]) -> Option<Decimal> {
        if text.len() > MAX_TEXT_LEN {
            return None;
        }
        let (negative, digits) = match text.strip_prefix(b"-") {
            Some(rest) => (true, rest),
            None => (false, text),
        };
        let (whole, fraction) = match digits.iter().position(|&byte| byte == b'.') {
            Some(point) => (&digits[..point], &digits[point + 1..]),
            None => (digits, &[][..]),
        };
        if whole.is_empty() || fraction.len() > PLACES {
            return None;
        }
        let scale = 10u64.pow((PLACES - fraction.len()) as u32);
        let fraction = i128::from(parse_digits(fraction)? * scale);
        if whole.len() <= U64_DIGITS {
            let units = i128::from(parse_digits(whole)?) * i128::from(ONE) + fraction;
            return Some(Decimal::from_units(if negative { -units } else { units }));
        }
        if !whole.iter().all(u8::is_ascii_digit) {
            return None;
        }
        let units = BigInt::parse_bytes(whole, 10)? * ONE + fraction;
        Some(Decimal(Units::new(if negative { -units } else { units })))
    }

    /// The number of units in two's complement, the lowest byte first, in as few bytes as possible.
    pub fn to_bytes(&self) -> Vec<u8> {
        match &self.0 {
            Units::Small(units) => {
                // One bit more than the magnitude has, for the sign.
                let bits = i128::BITS + 1 - (units ^ (units >> (i128::BITS - 1))).leading_zeros();
                units.to_le_bytes()[..bits.div_ceil(8) as usize].to_vec()
            }
            Units::Large(units) => units.to_signed_bytes_le(),
        }
    }

    /// Reads what [`Decimal::to_bytes`] wrote.
    pub fn from_bytes(bytes: &[u8]) -> Decimal {
        const BYTES: usize = size_of::<i128>();
        if bytes.len() > BYTES {
            return Decimal(Units::new(BigInt::from_signed_bytes_le(bytes)));
        }
        let is_negative = bytes.last().is_some_and(|byte| byte >> 7 == 1);
        let mut units = if is_negative { [u8::MAX; BYTES] } else { [0; BYTES] };
        units[..bytes.len()].copy_from_slice(bytes);
        Decimal::from_units(i128::from_le_bytes(units))
    }

    pub fn is_zero(&self) -> bool {
        self.0 == Units::Small(0)
    }
}

/// Parses up to 19 digits. An empty slice is 0.
fn parse_digits(digits: &[u8]) -> Option<u64> {
    let push =
        |value: u64, byte: &u8| byte.is_ascii_digit().then(|| value * 10 + u64::from(byte - b'0'));
    digits.iter().try_fold(0, push)
}

impl From<i128> for Decimal {
    fn from(whole: i128) -> Decimal {
        match whole.checked_mul(i128::from(ONE)) {
            Some(units) => Decimal::from_units(units),
            None => Decimal::from(BigInt::from(whole)),
        }
    }
}

impl From<BigInt> for Decimal {
    fn from(whole: BigInt) -> Decimal {
        Decimal(Units::new(whole * ONE))
    }
}

impl AddAssign<&Decimal> for Decimal {
    fn add_assign(&mut self, other: &Decimal) {
        if let (Units::Small(one), Units::Small(other)) = (&self.0, &other.0)
            && let Some(sum) = one.checked_add(*other)
        {
            return self.0 = Units::Small(sum);
        }
        self.0 = Units::new(self.0.to_big() + other.0.to_big());
    }
}

impl Sub<&Decimal> for &Decimal {
    type Output = Decimal;
    fn sub(self, other: &Decimal) -> Decimal {
        if let (Units::Small(one), Units::Small(other)) = (&self.0, &other.0)
            && let Some(difference) = one.checked_sub(*other)
        {
            return Decimal::from_units(difference);
        }
        Decimal(Units::new(self.0.to_big() - other.0.to_big()))
    }
}

/// Formats the number as Redis prints the result of INCRBYFLOAT: no exponent, no trailing zeros.
impl fmt::Display for Decimal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0 {
            Units::Small(units) => {
                let magnitude = units.unsigned_abs();
                let whole = magnitude / u128::from(ONE);
                let fraction = (magnitude - whole * u128::from(ONE)) as u64;
                match i64::try_from(whole) {
                    Ok(whole) if fraction == 0 => {
                        let integer = if *units < 0 { -whole } else { whole };
                        f.write_str(itoa::Buffer::new().format(integer))
                    }
                    _ => write_parts(f, *units < 0, itoa::Buffer::new().format(whole), fraction),
                }
            }
            Units::Large(units) => {
                let (magnitude, is_negative) = (units.magnitude(), units.sign() == Sign::Minus);
                let fraction = u64::try_from(magnitude % ONE).unwrap_or_default();
                write_parts(f, is_negative, &(magnitude / ONE).to_string(), fraction)
            }
        }
    }
}

/// Writes a sign, the digits before the point, and the 17 digits after it.
fn write_parts(
    f: &mut fmt::Formatter<'_>,
    is_negative: bool,
    whole: &str,
    fraction: u64,
) -> fmt::Result {
    // One call makes `to_string` allocate once.
    let mut text: SmallVec<u8, 64> = SmallVec::new();
    text.extend(is_negative.then_some(b'-'));
    text.extend_from_slice_copy(whole.as_bytes());
    if fraction > 0 {
        let mut buffer = itoa::Buffer::new();
        let digits = buffer.format(fraction);
        text.push(b'.');
        text.resize(text.len() + PLACES - digits.len(), b'0');
        text.extend_from_slice_copy(digits.trim_end_matches('0').as_bytes());
    }
    f.write_str(str::from_utf8(&text).map_err(|_| fmt::Error)?)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn text_survives_a_round_trip() {
        for text in
            ["0", "1", "-1", "10.6", "-0.5", "1234.59999999999999998", "0.00000000000000001"]
        {
            assert_eq!(Decimal::parse(text.as_bytes()).unwrap().to_string(), text);
        }
        assert_eq!(Decimal::parse(b"3.0").unwrap().to_string(), "3");
    }

    #[test]
    fn what_redis_would_not_print_is_refused() {
        for text in ["", "-", ".5", "1e3", "1.2.3", "0.000000000000000001", "+1", "1 "] {
            assert_eq!(Decimal::parse(text.as_bytes()), None, "{text:?}");
        }
    }

    #[test]
    fn sums_are_exact() {
        let mut sum = Decimal::default();
        for _ in 0..10 {
            sum += &Decimal::parse(b"0.1").unwrap();
        }
        assert_eq!(sum, Decimal::from(1));
        assert_eq!((&sum - &Decimal::parse(b"0.3").unwrap()).to_string(), "0.7");
    }

    #[test]
    fn numbers_of_any_size_are_exact() {
        let large = "1701411834604692317316873037158841057281234567890.5";
        let small = "1701411834604692317316.87303715884105727";
        for text in [large, small, "-1701411834604692317316.87303715884105728"] {
            let number = Decimal::parse(text.as_bytes()).unwrap();
            assert_eq!(number.to_string(), text);
            assert_eq!(Decimal::from_bytes(&number.to_bytes()), number);
        }
        let mut sum = Decimal::parse(small.as_bytes()).unwrap();
        let unit = Decimal::parse(b"0.00000000000000001").unwrap();
        sum += &unit;
        assert_eq!(sum.to_string(), "1701411834604692317316.87303715884105728");
        assert!(sum > Decimal::from(1) && Decimal::from(i128::MIN) < sum);
        assert_eq!((&sum - &unit).to_string(), small, "a number that fits again is as small");
        assert_eq!(&sum - &unit, Decimal::parse(small.as_bytes()).unwrap());
    }

    proptest! {
        /// The encoding must not change, because files and peers hold these bytes.
        #[test]
        fn bytes_are_the_shortest_twos_complement(units: i128, shift in 0..128u32) {
            let units = units >> shift;
            let bytes = BigInt::from(units).to_signed_bytes_le();
            prop_assert_eq!(Decimal::from_units(units).to_bytes(), bytes.clone());
            prop_assert_eq!(Decimal::from_bytes(&bytes), Decimal::from_units(units));
        }
    }
}
