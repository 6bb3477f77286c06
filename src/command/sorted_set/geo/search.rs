//! GEOSEARCH, GEORADIUS and their variants.

use super::area::SearchArea;
use super::geohash::Point;
use super::query::{Form, GeoQuery, Order, StoreTarget};
use super::read::{reply_distance, reply_place};
use crate::shared::stored_deadlines::KeptBy;
use crate::sorted_set::events::{self, StoredMembers};
use crate::sorted_set::reply::reply_count;
use crate::{Call, CommandError};
use headcount_base::Name;
use headcount_store::{AnySet, SortedView};

/// A member within the area.
struct Found<'s> {
    name: &'s [u8],
    score: f64,
    distance_m: f64,
    /// Position in the order of the search, which decides between equal distances.
    position: usize,
}

pub(super) fn search(call: &mut Call<'_, '_>, form: Form) -> Result<(), CommandError> {
    let set = call.keys.sorted(call.key(form.source()))?;
    let query = GeoQuery::parse(call.args, form, set.as_ref())?;
    let found = match (&set, query.area()) {
        (Some(set), Some(area)) => (find(set, &area, &query), area.unit_m),
        _ => (Vec::new(), 1.0),
    };
    let (found, unit_m) = found;
    if let Some(StoreTarget { key, distances }) = query.destination {
        let score = |found: &Found<'_>| match distances {
            true => found.distance_m / unit_m,
            false => found.score,
        };
        let scores =
            found.iter().map(|found| (Name::from_slice(found.name), score(found))).collect();
        let members = StoredMembers::new(scores, &[set.map(AnySet::Sorted)], KeptBy::First);
        let event = if form.source() == 2 { "geosearchstore" } else { "georadiusstore" };
        let count = events::store(call.keys, event, call.key(key), &members);
        reply_count(call, count);
        return Ok(());
    }
    let parts = [query.with_distance, query.with_hash, query.with_place];
    let parts = parts.into_iter().filter(|is_wanted| *is_wanted).count();
    call.reply.array(found.len());
    for Found { name, score, distance_m, .. } in found {
        if parts > 0 {
            call.reply.array(1 + parts);
        }
        call.reply.bulk(name);
        if query.with_distance {
            reply_distance(&mut call.reply, distance_m / unit_m);
        }
        if query.with_hash {
            call.reply.integer(score as i64);
        }
        if query.with_place {
            reply_place(&mut call.reply, Point::of_score(score));
        }
    }
    Ok(())
}

/// Returns the members within the area, as many and in the order that the query demands.
fn find<'s>(set: &'s SortedView<'s>, area: &SearchArea, query: &GeoQuery) -> Vec<Found<'s>> {
    let max = query.count.unwrap_or(usize::MAX);
    let in_cells = area.cells().flat_map(|cell| {
        let (min, end) = cell.scores();
        let rank = |bound| set.partition_point(|score, _| score < bound);
        set.range(rank(min)..rank(end))
    });
    let found = in_cells.enumerate().filter_map(|(position, (name, score))| {
        let distance_m = area.distance_m(Point::of_score(score))?;
        Some(Found { name, score, distance_m, position })
    });
    let mut found: Vec<_> = found.take(if query.any { max } else { usize::MAX }).collect();
    let Some(order) = query.order else { return found };
    let compare = |one: &Found<'_>, other: &Found<'_>| {
        let nearest = one.distance_m.total_cmp(&other.distance_m);
        let by_distance = if order == Order::Nearest { nearest } else { nearest.reverse() };
        by_distance.then(one.position.cmp(&other.position))
    };
    if max < found.len() {
        found.select_nth_unstable_by(max, compare);
        found.truncate(max);
    }
    found.sort_unstable_by(compare);
    found
}
