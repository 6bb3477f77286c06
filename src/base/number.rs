//! Integers as Redis parses them: in canonical decimal form only.
//!
//! A string is an integer only if writing that integer gives the same string back. So `+1`, `01`, `
//! 1` and `-0` are not integers (`string2ll` in Redis).

/// Number of digits of `u64::MAX`.
const MAX_DIGITS: usize = 20;

/// Parses a canonical signed integer. Returns `None` for anything else, and on overflow.
pub fn parse_i64(text: &[u8]) -> Option<i64> {
    match text.strip_prefix(b"-") {
        None => i64::try_from(parse_u64(text)?).ok(),
        Some(b"0") => None,
        Some(digits) => 0i64.checked_sub_unsigned(parse_u64(digits)?),
    }
}

/// Parses a canonical unsigned integer. Returns `None` for anything else, and on overflow.
pub fn parse_u64(text: &[u8]) -> Option<u64> {
    match text {
        [] => None,
        [b'0', rest @ ..] => rest.is_empty().then_some(0),
        _ if text.len() > MAX_DIGITS => None,
        // Only the last digit can overflow.
        [first @ .., last] => {
            let tens = first.iter().try_fold(0, |value, byte| Some(value * 10 + digit(*byte)?))?;
            tens.checked_mul(10)?.checked_add(digit(*last)?)
        }
    }
}

fn digit(byte: u8) -> Option<u64> {
    byte.is_ascii_digit().then(|| u64::from(byte - b'0'))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Expected results are those of `SET k <text>` and `INCR k` on Redis 7.0.15.
    #[test]
    fn reads_what_redis_increments() {
        let accepted = ["0", "1", "-1", "10", "9223372036854775807", "-9223372036854775808"];
        for text in accepted {
            assert_eq!(parse_i64(text.as_bytes()), text.parse().ok(), "{text}");
        }
        let refused = [
            "",
            "-",
            "+1",
            "01",
            "00",
            "-0",
            "-01",
            " 1",
            "1 ",
            "1\n",
            "1.0",
            "1e3",
            "0x1",
            "--1",
            "9223372036854775808",
            "-9223372036854775809",
            "18446744073709551616",
            "1\0",
            "100000000000000000000000",
            "٣",
            "/",
            ":",
        ];
        for text in refused {
            assert_eq!(parse_i64(text.as_bytes()), None, "{text}");
        }
    }

    #[test]
    fn unsigned_ends_where_64_bits_end() {
        assert_eq!(parse_u64(b"18446744073709551615"), Some(u64::MAX));
        assert_eq!(parse_u64(b"18446744073709551616"), None);
        assert_eq!(parse_u64(b"-1"), None);
    }

    proptest! {
        #[test]
        fn every_integer_reads_back(value: i64, unsigned: u64) {
            prop_assert_eq!(parse_i64(value.to_string().as_bytes()), Some(value));
            prop_assert_eq!(parse_u64(unsigned.to_string().as_bytes()), Some(unsigned));
        }

        #[test]
        fn what_reads_is_canonical(text in "[-+0-9 ]{0,21}") {
            if let Some(value) = parse_i64(text.as_bytes()) {
                prop_assert_eq!(value.to_string(), text);
            }
        }
    }
}
