//! Computes unions, intersections and differences of sorted sets.

use super::options::{Aggregate, AlgebraOptions, nan_to_zero};
use crate::Args;
use foldhash::{HashMap, HashMapExt};
use headcount_store::{AccessError, AnySet, KeyRef, Keys};

/// A source of an operation; `None` is a missing key.
pub(crate) type Source<'v> = Option<AnySet<'v>>;

/// Opens all sources, so that a wrong type is an error even after a missing key.
pub(super) fn sources<'v>(
    keys: &'v Keys<'_>,
    db: u16,
    names: Args<'_>,
) -> Result<Vec<Source<'v>>, AccessError> {
    names.iter().map(|name| keys.any_set(KeyRef::new(db, name))).collect()
}

/// Returns the existing sources with their weights, smallest first. This is the order in which
/// Redis adds up scores, and the rounding of sums depends on it.
fn by_len<'v>(sources: &'v [Source<'_>], options: &AlgebraOptions) -> Vec<(&'v AnySet<'v>, f64)> {
    let there = sources.iter().enumerate();
    let there = there.filter_map(|(at, source)| Some((source.as_ref()?, options.weight(at))));
    let mut there: Vec<_> = there.collect();
    there.sort_by_key(|(source, _)| source.len());
    there
}

pub(crate) fn union<'v>(
    sources: &'v [Source<'_>],
    options: &AlgebraOptions,
) -> Vec<(&'v [u8], f64)> {
    let sources = by_len(sources, options);
    let largest = sources.last().map_or(0, |(source, _)| source.len());
    let mut scores: HashMap<&[u8], f64> = HashMap::with_capacity(largest);
    for (source, weight) in sources {
        for (name, score) in source.iter() {
            let score = nan_to_zero(options.aggregate.weighted(score, weight));
            let together = scores.entry(name);
            together
                .and_modify(|sum| *sum = options.aggregate.combine(*sum, score))
                .or_insert(score);
        }
    }
    scores.into_iter().collect()
}

/// Iterates over the smallest set and checks each member against the others, smaller ones first.
pub(crate) fn intersection<'v>(
    sources: &'v [Source<'_>],
    options: &AlgebraOptions,
) -> Vec<(&'v [u8], f64)> {
    common(sources, options).collect()
}

/// Counts the members that all sources have in common, up to `limit`.
pub(super) fn intersection_len(sources: &[Source<'_>], limit: usize) -> usize {
    common(sources, &AlgebraOptions::default()).take(limit).count()
}

fn common<'v>(
    sources: &'v [Source<'_>],
    options: &AlgebraOptions,
) -> impl Iterator<Item = (&'v [u8], f64)> + use<'v> {
    let any_missing = sources.iter().any(Option::is_none);
    let mut sources = if any_missing { Vec::new() } else { by_len(sources, options) };
    let others = sources.split_off(sources.len().min(1));
    let aggregate: Aggregate = options.aggregate;
    sources
        .into_iter()
        .flat_map(|(source, weight)| source.iter().map(move |m| (m, weight)))
        .filter_map(move |((name, score), weight)| {
            let mut sum = nan_to_zero(aggregate.weighted(score, weight));
            for (other, weight) in &others {
                let score = aggregate.weighted(other.score(name)?, *weight);
                sum = aggregate.combine(sum, score);
            }
            Some((name, sum))
        })
}

pub(crate) fn difference<'v>(
    sources: &'v [Source<'_>],
    _: &AlgebraOptions,
) -> Vec<(&'v [u8], f64)> {
    let Some((Some(first), others)) = sources.split_first() else { return Vec::new() };
    let others: Vec<&AnySet<'_>> = others.iter().flatten().collect();
    let others_len: usize = others.iter().map(|source| source.len()).sum();
    // If there are many small sets, one combined set avoids looking up each member in all of them.
    if first.len().saturating_mul(others.len()) > first.len() + others_len {
        let taken: HashMap<&[u8], f64> = others.iter().flat_map(|source| source.iter()).collect();
        return first.iter().filter(|(name, _)| !taken.contains_key(name)).collect();
    }
    let is_taken = |name: &[u8]| others.iter().any(|source| source.score(name).is_some());
    first.iter().filter(|(name, _)| !is_taken(name)).collect()
}
