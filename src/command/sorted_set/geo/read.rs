//! GEOPOS, GEODIST and GEOHASH.

use super::geohash::Point;
use super::units::parse_unit;
use crate::{Call, CommandError};
use headcount_base::double::DoubleText;
use headcount_resp::ReplyWriter;

/// Replies with one value for each of the members, or null for a member that does not exist.
fn reply_each(
    call: &mut Call<'_, '_>,
    missing: fn(&mut ReplyWriter<'_>),
    write: fn(&mut ReplyWriter<'_>, Point),
) -> Result<(), CommandError> {
    let set = call.keys.sorted(call.key(1))?;
    let members = call.args.from(2);
    call.reply.array(members.len());
    for member in members.iter() {
        match set.as_ref().and_then(|set| set.score(member)) {
            Some(score) => write(&mut call.reply, Point::of_score(score)),
            None => missing(&mut call.reply),
        }
    }
    Ok(())
}

pub(super) fn geopos(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    reply_each(call, |reply| reply.null_array(), reply_place)
}

pub(super) fn geohash(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    reply_each(call, |reply| reply.null(), |reply, place| reply.bulk(&place.text()))
}

pub(super) fn geodist(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let unit_m = match call.args.len() {
        4 => 1.0,
        5 => parse_unit(&call.args[4])?,
        _ => return Err(CommandError::SYNTAX),
    };
    let set = call.keys.sorted(call.key(1))?;
    let place = |index: usize| {
        let score = set.as_ref()?.score(&call.args[index])?;
        Some(Point::of_score(score))
    };
    match place(2).zip(place(3)) {
        Some((one, other)) => reply_distance(&mut call.reply, one.distance_m(other) / unit_m),
        None => call.reply.null(),
    }
    Ok(())
}

/// Writes a distance with four decimals.
pub(super) fn reply_distance(reply: &mut ReplyWriter<'_>, distance: f64) {
    let scaled = (distance * 10_000.0).round_ties_even() as u64;
    reply.bulk(&with_point(scaled, 4));
}

/// Writes the longitude and the latitude, exact to 17 decimals.
pub(super) fn reply_place(reply: &mut ReplyWriter<'_>, place: Point) {
    reply.array(2);
    for degrees in [place.longitude, place.latitude] {
        let text = format_degrees(degrees);
        reply.long_double(str::from_utf8(&text).unwrap_or_default());
    }
}

/// Formats up to 180 degrees as `%.17f` does, without zeros at the end of the fraction.
fn format_degrees(degrees: f64) -> DoubleText {
    const DECIMALS: usize = 17;
    const FRACTION_BITS: u64 = 52;
    let bits = degrees.abs().to_bits();
    let mantissa = bits % (1 << FRACTION_BITS) + (1 << FRACTION_BITS);
    // The exact number is `scaled` divided by 2 to the `shift`. With a shift of 127 it rounds to 0.
    let scaled = u128::from(mantissa) * 10u128.pow(DECIMALS as u32);
    let shift = (1023 + FRACTION_BITS).saturating_sub(bits >> FRACTION_BITS).clamp(1, 127);
    let rounded = (scaled + (1 << (shift - 1)) - 1 + (scaled >> shift & 1)) >> shift;
    let mut text = with_point(rounded as u64, DECIMALS);
    while text.pop_if(|last| *last == b'0').is_some() {}
    text.pop_if(|last| *last == b'.');
    if degrees.is_sign_negative() {
        text.insert(0, b'-');
    }
    text
}

/// Formats a number whose last digits are its `decimals`.
fn with_point(scaled: u64, decimals: usize) -> DoubleText {
    let mut buffer = itoa::Buffer::new();
    let (digits, mut text) = (buffer.format(scaled).as_bytes(), DoubleText::new());
    (digits.len()..=decimals).for_each(|_| text.push(b'0'));
    text.extend_from_slice_copy(digits);
    text.insert(text.len() - decimals, b'.');
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn check(degrees: f64) {
        let expected = format!("{degrees:.17}");
        let expected = expected.trim_end_matches('0').trim_end_matches('.');
        assert_eq!(str::from_utf8(&format_degrees(degrees)), Ok(expected));
    }

    #[test]
    fn edges_and_ties_are_rounded_exactly() {
        let tie = 0.5f64.powi(18);
        [0.0, -0.0, 180.0, -180.0, 10.0, 1e-300, tie, 3.0 * tie].into_iter().for_each(check);
    }

    proptest! {
        #[test]
        fn degrees_are_rounded_exactly(degrees in -180.0..180.0f64, halvings in 0..70) {
            check(degrees * 0.5f64.powi(halvings));
        }
    }
}
