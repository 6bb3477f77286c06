//! The decimal digits of a double by Grisu2 (Loitsch, "Printing Floating-Point Numbers Quickly and
//! Accurately with Integers", 2010), which Redis and Valkey use.
//!
//! Every number between the midpoints to a double's neighbours reads back as that double. The
//! algorithm scales this interval by a power of ten into 64-bit fixed-point numbers, narrows it by
//! their rounding error, and takes the shortest decimal in it. For about one double in a thousand
//! that is not the decimal which Rust prints, and clients that compare strings would notice.

/// The scales are every eighth power of ten from this one on. Others would round differently.
const FIRST_POWER: i32 = -348;
const POWER_STEP: i32 = 8;
/// A fraction with more bits would overflow when it is multiplied by ten.
const FRACTION_BITS_MAX: i32 = 60;

static SCALES: [Scale; 87] = {
    let mut scales = [Scale::of(0); 87];
    let mut index = 0;
    while index < scales.len() {
        scales[index] = Scale::of(FIRST_POWER + POWER_STEP * index as i32);
        index += 1;
    }
    scales
};

/// Ten to the `power`, rounded to `significand` times two to the `exponent`.
#[derive(Clone, Copy)]
struct Scale {
    power: i32,
    significand: u64,
    exponent: i32,
}

impl Scale {
    /// Computes with 128 bits, so that the errors of the steps do not reach the upper 64.
    const fn of(power: i32) -> Scale {
        let (mut wide, mut exponent, mut steps) = (1_u128 << 127, -63, power.abs());
        while steps > 0 {
            (wide, exponent) =
                if power > 0 { ((wide >> 4) * 10, exponent + 4) } else { (wide / 10, exponent) };
            exponent -= wide.leading_zeros() as i32;
            wide <<= wide.leading_zeros();
            steps -= 1;
        }
        Scale { power, significand: round_to_upper_half(wide), exponent }
    }
}

const fn round_to_upper_half(wide: u128) -> u64 {
    ((wide + (1 << 63)) >> 64) as u64
}

/// The number `digits` times ten to the `power`.
pub(crate) struct Decimal {
    pub(crate) digits: u64,
    pub(crate) power: i32,
}

/// The scaled numbers that read back as a double, in fixed point.
struct Interval {
    low: u64,
    /// The double itself.
    exact: u64,
    high: u64,
    fraction_bits: i32,
    /// The power of ten that undoes the scaling.
    power: i32,
}

impl Interval {
    fn around(value: f64) -> Interval {
        const IMPLICIT_BIT: u64 = 1 << 52;
        let stored = value.to_bits() % IMPLICIT_BIT;
        let (significand, exponent) = match (value.to_bits() / IMPLICIT_BIT) as i32 {
            0 => (stored, -1074),
            biased => (IMPLICIT_BIT + stored, biased - 1075),
        };
        let shift = significand.leading_zeros() as i32;
        let (exact, above) = (significand << shift, 1 << (shift - 1));
        // Below a power of two, doubles are twice as dense.
        let below = if stored == 0 { above / 2 } else { above };
        let fraction_bits = |scale: &Scale| shift - exponent - scale.exponent - 64;
        let scale = &SCALES[SCALES.partition_point(|it| fraction_bits(it) > FRACTION_BITS_MAX)];
        let scaled = |it: u64| round_to_upper_half(u128::from(it) * u128::from(scale.significand));
        Interval {
            low: scaled(exact - below) + 1,
            exact: scaled(exact),
            high: scaled(exact + above) - 1,
            fraction_bits: fraction_bits(scale),
            power: -scale.power,
        }
    }
}

/// Returns a decimal that reads back as `value`, which must be positive and finite.
pub(crate) fn decimal(value: f64) -> Decimal {
    let Interval { low, exact, high, fraction_bits, mut power } = Interval::around(value);
    // The search begins with the whole part of `high`. `unit` is the value of the last digit, and
    // the distances are measured downwards from `high`.
    let (mut digits, mut unit) = (high >> fraction_bits, 1_u128 << fraction_bits);
    let mut to_digits = u128::from(high) & (unit - 1);
    let (mut to_exact, mut to_low) = (u128::from(high - exact), u128::from(high - low));
    while to_digits + u128::from(digits % 10) * unit <= to_low {
        to_digits += u128::from(digits % 10) * unit;
        (digits, unit, power) = (digits / 10, unit * 10, power + 1);
    }
    let mut is_too_low = to_digits > to_low;
    while is_too_low {
        digits = digits * 10 + ((to_digits * 10) >> fraction_bits) as u64;
        to_digits = (to_digits * 10) & (unit - 1);
        (to_exact, to_low, power) = (to_exact * 10, to_low * 10, power - 1);
        is_too_low = to_digits >= to_low;
    }
    // Of the decimals of this length, the one nearest to the double is taken.
    while to_digits + unit <= to_low && 2 * to_digits + unit < 2 * to_exact {
        (digits, to_digits) = (digits - 1, to_digits + unit);
    }
    Decimal { digits, power }
}
