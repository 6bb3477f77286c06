//! GEOPOS, GEODIST and GEOHASH.

use super::geohash::Point;
use super::units::parse_unit;
use crate::{Call, CommandError};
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
    reply.bulk(format!("{}.{:04}", scaled / 10_000, scaled % 10_000).as_bytes());
}

/// Writes the longitude and the latitude, exact to 17 decimals.
pub(super) fn reply_place(reply: &mut ReplyWriter<'_>, place: Point) {
    reply.array(2);
    for degrees in [place.longitude, place.latitude] {
        let text = format!("{degrees:.17}");
        reply.long_double(text.trim_end_matches('0').trim_end_matches('.'));
    }
}
