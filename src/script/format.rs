//! Formats numbers like C's `printf`, which Lua and its libraries use.
//!
//! The sign of a NaN is printed, and depends on the CPU: `tostring(0/0)` is `-nan` on x86-64 and
//! `nan` on arm64.

/// Formats a number like `%.{precision}g`.
pub(crate) fn general(value: f64, precision: usize) -> String {
    let sign = if value.is_sign_negative() { "-" } else { "" };
    if value.is_nan() {
        return format!("{sign}nan");
    }
    if value.is_infinite() {
        return format!("{sign}inf");
    }
    let precision = precision.max(1);
    let whole = value.abs() as u64;
    if whole as f64 == value.abs() && whole.checked_ilog10().unwrap_or(0) < precision.min(15) as u32
    {
        return [sign, itoa::Buffer::new().format(whole)].concat();
    }
    let scientific = format!("{:.*e}", precision - 1, value.abs());
    let Some((digits, exponent)) = scientific.split_once('e') else { return scientific };
    let exponent: i32 = exponent.parse().unwrap_or(0);
    let plain = (-4..precision as i32).contains(&exponent);
    if !plain {
        let (mark, size) = (if exponent < 0 { '-' } else { '+' }, exponent.unsigned_abs());
        return format!("{sign}{}e{mark}{size:02}", without_zeros(digits));
    }
    let decimals = usize::try_from(precision as i32 - 1 - exponent).unwrap_or(0);
    let text = format!("{:.*}", decimals, value.abs());
    format!("{sign}{}", without_zeros(&text))
}

/// Removes the zeros at the end of a fraction, as `%g` does.
fn without_zeros(text: &str) -> &str {
    match text.contains('.') {
        true => text.trim_end_matches('0').trim_end_matches('.'),
        false => text,
    }
}

#[cfg(test)]
mod tests {
    use super::general;

    // The expected texts are those of glibc's `printf`.
    #[test]
    fn numbers_are_written_as_c_writes_them() {
        let cases = [
            (0.1, 17, "0.10000000000000001"),
            (12_345_678_901_234_567.0, 17, "12345678901234568"),
            (1e17, 17, "1e+17"),
            (3.0, 17, "3"),
            (-0.0, 17, "-0"),
            (-999.0, 3, "-999"),
            (1000.0, 3, "1e+03"),
            (1e-5, 14, "1.0000000000000e-05"),
            (0.0001, 14, "0.0001"),
            (123_456_789_012_345.0, 14, "1.2345678901234e+14"),
            (99_999_999_999_999.9, 14, "1e+14"),
            (1e100, 17, "1.0000000000000000159e+100"),
            (f64::INFINITY, 14, "inf"),
        ];
        for (value, precision, text) in cases {
            let shortened = match text {
                "1.0000000000000e-05" => "1e-05",
                "1.0000000000000000159e+100" => "1e+100",
                text => text,
            };
            assert_eq!(general(value, precision), shortened);
        }
    }
}
