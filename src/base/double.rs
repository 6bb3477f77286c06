//! Doubles as Redis parses them (`string2d`) and as it replies them (`d2string`).

use std::fmt::{self, Write};

use rustc_apfloat::{Float, ieee};
use smallvec::SmallVec;

use super::grisu::{self, Decimal};
use super::number::{parse_i64, parse_u64};
use super::strtod::{self, Literal};

/// The string of a double, which is short enough to need no heap.
pub type DoubleText = SmallVec<u8, 32>;

/// Whole numbers up to this magnitude (`LLONG_MAX / 2`) are written as integers.
const MAX_WRITTEN_AS_INTEGER: f64 = (i64::MAX / 2) as f64;

/// Parses a double as Redis parses scores and timeouts: whatever C's `strtod` reads to the end of
/// the string, infinity included, but no NaN, no leading blanks, no overflow, and no underflow to
/// zero.
pub fn parse_f64(text: &[u8]) -> Option<f64> {
    // Most scores and periods are whole numbers. The cast rounds them as `strtod` does.
    if let Some(whole) = parse_u64(text) {
        return Some(whole as f64);
    }
    let literal = strtod::read(text)?;
    let value = match &literal {
        Literal::Infinity { negative: false } => return Some(f64::INFINITY),
        Literal::Infinity { negative: true } => return Some(f64::NEG_INFINITY),
        Literal::Decimal(text) => text.parse().ok()?,
        Literal::Hexadecimal(text) => round_hexadecimal(text)?,
    };
    let underflow = value == 0.0 && !literal.is_zero();
    (value.is_finite() && !underflow).then_some(value)
}

/// Parses a bound of a range of scores, as C's `strtod` reads a C string: blanks may come first, a
/// number out of range is an infinity, and an empty string is 0.
pub fn parse_bound(text: &[u8]) -> Option<f64> {
    if let Some(whole) = parse_u64(text) {
        return Some(whole as f64);
    }
    let text = text.split(|byte| *byte == 0).next()?;
    if text.is_empty() {
        return Some(0.0);
    }
    let is_blank = |byte: &u8| byte.is_ascii_whitespace() || *byte == 0x0b;
    let first = text.iter().position(|byte| !is_blank(byte))?;
    match strtod::read(text.get(first..)?)? {
        Literal::Infinity { negative: false } => Some(f64::INFINITY),
        Literal::Infinity { negative: true } => Some(f64::NEG_INFINITY),
        Literal::Decimal(text) => text.parse().ok(),
        Literal::Hexadecimal(text) => round_hexadecimal(&text),
    }
}

/// Formats a double with up to 17 digits, as C's `%.17g` does. Redis replies so in ZSCAN of large
/// sorted sets.
pub fn format_f64_long(value: f64) -> DoubleText {
    // Both formats write a whole number of up to 17 digits as an integer.
    if !value.is_finite() || value.abs() < 1e17 && is_whole(value) {
        return format_f64(value);
    }
    let mut text = Scientific(DoubleText::new());
    // Writing to memory cannot fail.
    let _ = write!(text, "{:.16e}", value.abs());
    let mark = text.0.iter().position(|byte| *byte == b'e').unwrap_or(text.0.len());
    let (mantissa, exponent) = text.0.split_at(mark);
    let exponent = exponent.get(1..).and_then(parse_i64).unwrap_or(0) as i32;
    let mut digits: DoubleText = mantissa.iter().copied().filter(|byte| *byte != b'.').collect();
    while digits.len() > 1 && digits.last() == Some(&b'0') {
        digits.pop();
    }
    let mut out = DoubleText::new();
    if value < 0.0 {
        out.push(b'-');
    }
    let power = exponent - (digits.len() as i32 - 1);
    let shortest = Shortest { digits, power };
    if !(-4..17).contains(&exponent) {
        shortest.write_scientific(exponent, 2, &mut out);
    } else if power >= 0 {
        out.extend_from_slice_copy(&shortest.digits);
        pad_zeros(&mut out, power);
    } else {
        shortest.write_plain_fraction(&mut out);
    }
    out
}

/// Whether a double within the range of `i64` is an integer. Unlike `fract`, this calls no library.
#[inline]
fn is_whole(value: f64) -> bool {
    value as i64 as f64 == value
}

fn round_hexadecimal(text: &str) -> Option<f64> {
    let rounded: ieee::Double = text.parse().ok()?;
    u64::try_from(rounded.to_bits()).ok().map(f64::from_bits)
}

/// Formats a double as Redis 7.2 replies it: whole numbers as integers, others in the shortest form
/// that Grisu2 finds, with an exponent where the plain form would be long.
pub fn format_f64(value: f64) -> DoubleText {
    if value.is_nan() {
        DoubleText::from(b"nan")
    } else if value.is_infinite() {
        DoubleText::from(if value > 0.0 { &b"inf"[..] } else { b"-inf" })
    } else if value == 0.0 {
        DoubleText::from(if value.is_sign_negative() { &b"-0"[..] } else { b"0" })
    } else if value.abs() <= MAX_WRITTEN_AS_INTEGER && is_whole(value) {
        DoubleText::from(itoa::Buffer::new().format(value as i64).as_bytes())
    } else {
        let mut text = DoubleText::new();
        if value < 0.0 {
            text.push(b'-');
        }
        Shortest::of(value.abs()).write(&mut text);
        text
    }
}

/// A decimal that reads back as a given double: its digits as one integer, times ten to the
/// `power`.
struct Shortest {
    digits: DoubleText,
    power: i32,
}

impl Shortest {
    fn of(value: f64) -> Shortest {
        let Decimal { digits, power } = grisu::decimal(value);
        Shortest { digits: itoa::Buffer::new().format(digits).as_bytes().into(), power }
    }

    /// Writes the number with the point where Redis's fpconv places it.
    fn write(&self, out: &mut DoubleText) {
        let count = self.digits.len() as i32;
        let exponent = self.power + count - 1;
        if self.power >= 0 && exponent < count + 7 {
            out.extend_from_slice_copy(&self.digits);
            pad_zeros(out, self.power);
        } else if self.power < 0 && (self.power > -7 || exponent.abs() < 4) {
            self.write_plain_fraction(out);
        } else {
            self.write_scientific(exponent, 1, out);
        }
    }

    fn write_plain_fraction(&self, out: &mut DoubleText) {
        let whole_digits = self.digits.len() as i32 + self.power;
        let (whole, fraction) = self.digits.split_at(whole_digits.max(0) as usize);
        out.extend_from_slice_copy(if whole.is_empty() { b"0" } else { whole });
        out.push(b'.');
        pad_zeros(out, -whole_digits);
        out.extend_from_slice_copy(fraction);
    }

    /// Writes the number with an exponent of at least `exponent_digits` digits.
    fn write_scientific(&self, exponent: i32, exponent_digits: usize, out: &mut DoubleText) {
        let (lead, rest) = self.digits.split_at(1);
        out.extend_from_slice_copy(lead);
        if !rest.is_empty() {
            out.push(b'.');
            out.extend_from_slice_copy(rest);
        }
        out.extend_from_slice_copy(if exponent < 0 { b"e-" } else { b"e+" });
        let mut buffer = itoa::Buffer::new();
        let exponent = buffer.format(exponent.unsigned_abs());
        pad_zeros(out, exponent_digits as i32 - exponent.len() as i32);
        out.extend_from_slice_copy(exponent.as_bytes());
    }
}

fn pad_zeros(out: &mut DoubleText, count: i32) {
    out.extend((0..count).map(|_| b'0'));
}

/// Receives the output of `{:e}`.
struct Scientific(DoubleText);

impl Write for Scientific {
    fn write_str(&mut self, part: &str) -> fmt::Result {
        self.0.extend_from_slice_copy(part.as_bytes());
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn formatted(value: f64) -> String {
        String::from_utf8_lossy(&format_f64(value)).into_owned()
    }

    /// Expected results are those of `ZADD z <text> m` and `ZSCORE z m` on Redis 7.0.15.
    #[test]
    fn reads_what_redis_takes_for_a_score() {
        let accepted = [
            ("0", 0.0),
            ("9007199254740993", 9_007_199_254_740_992.0),
            ("9007199254740995", 9_007_199_254_740_996.0),
            ("0x10", 16.0),
            ("0x1p3", 8.0),
            ("0x.8", 0.5),
            ("0X1.8P-3", 0.1875),
            (".5", 0.5),
            ("5.", 5.0),
            ("1e5", 1e5),
            ("1E5", 1e5),
            ("+5", 5.0),
            ("-5", -5.0),
            ("0e99999999999", 0.0),
            ("inf", f64::INFINITY),
            ("-inf", f64::NEG_INFINITY),
            ("INFINITY", f64::INFINITY),
            ("0x0p99999999999999", 0.0),
            ("5e-324", 5e-324),
            ("0x1p-1074", 5e-324),
        ];
        for (text, value) in accepted {
            assert_eq!(parse_f64(text.as_bytes()), Some(value), "{text}");
        }
        assert!(parse_f64(b"-0").is_some_and(|zero| zero == 0.0 && zero.is_sign_negative()));
        let out_of_range = [
            "1e400",
            "1e-400",
            "1e99999999999999999999999",
            "1e-99999999999999999999",
            "0x1p-16445",
        ];
        for text in strtod::MALFORMED.iter().chain(&out_of_range) {
            assert_eq!(parse_f64(text.as_bytes()), None, "{text}");
        }
    }

    /// Covers the layout rules of `fpconv_dtoa` in Redis 7.2's `deps/fpconv`, and of `double2ll`,
    /// which runs before it.
    #[test]
    fn writes_as_fpconv_does() {
        let cases = [
            (0.0, "0"),
            (-0.0, "-0"),
            (3.0, "3"),
            (-3.0, "-3"),
            (0.1, "0.1"),
            (1e17, "100000000000000000"),
            (4611686018427387904.0, "4611686018427387904"),
            (1e19, "1e+19"),
            (1e20, "1e+20"),
            (1.2345e19, "1.2345e+19"),
            (1.2345678901234e19, "12345678901234000000"),
            (1e-6, "0.000001"),
            (1e-7, "1e-7"),
            (1.5e-6, "1.5e-6"),
            (1.5e-5, "0.000015"),
            (1.5e-7, "1.5e-7"),
            (0.00012345, "1.2345e-4"),
            (0.0012345, "0.0012345"),
            (123.456789012, "123.456789012"),
            (12345.123456789, "1.2345123456789e+4"),
            (f64::MAX, "1.7976931348623157e+308"),
            (f64::INFINITY, "inf"),
            (f64::NEG_INFINITY, "-inf"),
            (f64::NAN, "nan"),
            (5e-324, "5e-324"),
            (-0.25, "-0.25"),
            (1.0 / 3.0, "0.3333333333333333"),
            (-2.5e-10, "-2.5e-10"),
        ];
        for (value, text) in cases {
            assert_eq!(formatted(value), text);
        }
    }

    /// Expected strings are those of `ZADD z <value> m` and `ZSCAN z 0` on Redis 7.0.15 with
    /// `zset-max-listpack-entries 0`.
    #[test]
    fn writes_as_printf_does() {
        let cases = [
            (0.1, "0.10000000000000001"),
            (-2.5, "-2.5"),
            (3.0, "3"),
            (1e16, "10000000000000000"),
            (1e17, "1e+17"),
            (123456789012345680.0, "1.2345678901234568e+17"),
            (0.0001, "0.0001"),
            (0.00001, "1.0000000000000001e-05"),
            (5e-324, "4.9406564584124654e-324"),
            (f64::INFINITY, "inf"),
            (-0.0, "-0"),
        ];
        for (value, text) in cases {
            let written = format_f64_long(value);
            assert_eq!(std::str::from_utf8(&written), Ok(text));
        }
    }

    /// Expected results are those of `ZCOUNT z <text> inf` on Redis 7.0.15.
    #[test]
    fn reads_bounds_as_strtod_does() {
        let cases: [(&[u8], Option<f64>); 11] = [
            (b"", Some(0.0)),
            (b" 5", Some(5.0)),
            (b"\t\x0b-1e3", Some(-1000.0)),
            (b"5\0x", Some(5.0)),
            (b"1e999", Some(f64::INFINITY)),
            (b"-inf", Some(f64::NEG_INFINITY)),
            (b"0x10", Some(16.0)),
            (b" ", None),
            (b"5 ", None),
            (b"nan", None),
            (b"(1", None),
        ];
        for (text, value) in cases {
            assert_eq!(parse_bound(text), value, "{}", text.escape_ascii());
        }
    }

    proptest! {
        #[test]
        fn what_is_written_reads_back(bits: u64) {
            let value = f64::from_bits(bits);
            prop_assume!(!value.is_nan());
            let text = format_f64(value);
            prop_assert!(!text.spilled());
            prop_assert_eq!(parse_f64(&text), Some(value));
        }
    }
}
