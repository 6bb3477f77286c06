//! Parses places and distances.

use super::geohash::Point;
use crate::{Args, CommandError};
use headcount_base::double::parse_f64;

const UNKNOWN_UNIT: CommandError =
    CommandError::fixed("ERR unsupported unit provided. please use M, KM, FT, MI");

/// Parses a longitude and a latitude, which are the first two arguments.
pub(super) fn parse_point(args: Args<'_>) -> Result<Point, CommandError> {
    let degrees = |at| args.get(at).and_then(parse_f64).ok_or(CommandError::NOT_FLOAT);
    let point = Point { longitude: degrees(0)?, latitude: degrees(1)? };
    match point.is_covered() {
        true => Ok(point),
        false => Err(CommandError::text(format!(
            "ERR invalid longitude,latitude pair {:.6},{:.6}",
            point.longitude, point.latitude
        ))),
    }
}

/// Parses a unit of length, and returns it in meters.
pub(super) fn parse_unit(text: &[u8]) -> Result<f64, CommandError> {
    let units = [("m", 1.0), ("km", 1000.0), ("ft", 0.3048), ("mi", 1609.34)];
    let known = units.into_iter().find(|(name, _)| text.eq_ignore_ascii_case(name.as_bytes()));
    known.map(|(_, unit_m)| unit_m).ok_or(UNKNOWN_UNIT)
}

/// Parses a length such as a radius, which `name` calls in the error.
pub(super) fn parse_length(text: Option<&[u8]>, name: &str) -> Result<f64, CommandError> {
    let length = text.and_then(parse_f64);
    length.ok_or_else(|| CommandError::text(format!("ERR need numeric {name}")))
}
