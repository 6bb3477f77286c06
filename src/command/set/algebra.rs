//! SUNION, SINTER and SDIFF, and their STORE variants.

use super::reply_count;
use crate::shared::stored_deadlines::{self, KeptBy};
use crate::{Args, Call, CommandError};
use foldhash::{HashSet, HashSetExt};
use headcount_base::Name;
use headcount_store::{AccessError, AnySet, EventClasses, KeyRef, Keys, SetView};

/// The source sets in the order of the arguments; `None` is a missing key.
pub(super) type Sources<'v> = [Option<SetView<'v>>];

/// Computes the members of the result, without duplicates.
type Operation = for<'v> fn(&'v Sources<'_>) -> Vec<&'v [u8]>;

pub(super) fn show(call: &mut Call<'_, '_>, operation: Operation) -> Result<(), CommandError> {
    let sources = sources(call.keys, call.session.db, call.args.from(1))?;
    let members = operation(&sources);
    call.reply.set(members.len());
    for member in members {
        call.reply.bulk(member);
    }
    Ok(())
}

/// Stores the result. The destination may have any type and may be one of the sources, since it is
/// replaced only after the result is computed.
pub(super) fn store(
    call: &mut Call<'_, '_>,
    event: &'static str,
    kept_by: KeptBy,
    operation: Operation,
) -> Result<(), CommandError> {
    let destination = call.key(1);
    let sources = sources(call.keys, call.session.db, call.args.from(2))?;
    let members: Vec<Name> = operation(&sources).into_iter().map(Name::from_slice).collect();
    let names = members.iter().map(|name| &**name);
    let sources: Vec<_> = sources.into_iter().map(|set| set.map(AnySet::Set)).collect();
    let deadlines = stored_deadlines::of(names.clone(), &sources, kept_by);
    drop(sources);
    call.keys.notify_missed(true);
    let was_there = call.keys.replace_set_until(destination, names.zip(deadlines.iter()));
    match members.is_empty() {
        true => call.keys.notify_deleted(was_there, destination),
        false => call.keys.notify(EventClasses::SET, event, destination),
    }
    reply_count(call, members.len());
    Ok(())
}

/// Opens all sources, so that a wrong type is an error even after a missing key.
pub(super) fn sources<'v>(
    keys: &'v Keys<'_>,
    db: u16,
    names: Args<'_>,
) -> Result<Vec<Option<SetView<'v>>>, AccessError> {
    names.iter().map(|name| keys.set(KeyRef::new(db, name))).collect()
}

pub(super) fn union<'v>(sources: &'v Sources<'_>) -> Vec<&'v [u8]> {
    first_of_union(sources, usize::MAX).collect()
}

/// Iterates over up to `limit` members of the union.
pub(super) fn first_of_union<'v>(
    sources: &'v Sources<'_>,
    limit: usize,
) -> impl Iterator<Item = &'v [u8]> {
    let lens = sources.iter().flatten().map(|set| set.len());
    // The sets may be equal, so no more than twice the largest is reserved.
    let expected = lens.clone().sum::<usize>().min(2 * lens.max().unwrap_or(0));
    let mut seen = HashSet::with_capacity(expected.min(limit));
    let all = sources.iter().flatten().flat_map(|set| set.iter());
    all.filter(move |member| seen.insert(*member)).take(limit)
}

/// Iterates over the smallest set and checks each member against the others, smaller ones first.
pub(super) fn intersection<'v>(sources: &'v Sources<'_>) -> impl Iterator<Item = &'v [u8]> {
    let all: Option<Vec<&SetView<'_>>> = sources.iter().map(Option::as_ref).collect();
    let mut sets = all.unwrap_or_default();
    sets.sort_by_key(|set| set.len());
    let others = sets.split_off(sets.len().min(1));
    let smallest = sets.into_iter().flat_map(|set| set.iter());
    smallest.filter(move |member| others.iter().all(|set| set.contains(member)))
}

pub(super) fn difference<'v>(sources: &'v Sources<'_>) -> Vec<&'v [u8]> {
    only_in_first(sources).collect()
}

/// Iterates over the members of the first set that no other has.
pub(super) fn only_in_first<'v>(sources: &'v Sources<'_>) -> impl Iterator<Item = &'v [u8]> {
    let first = sources.first().and_then(Option::as_ref);
    let first_len = first.map_or(0, |set| set.len());
    let mut others: Vec<&SetView<'_>> = sources.iter().skip(1).flatten().collect();
    let others_len: usize = others.iter().map(|set| set.len()).sum();
    // If there are many small sets, one combined set avoids looking up each member in all of them.
    let mut taken: HashSet<&[u8]> = HashSet::new();
    if first_len.saturating_mul(others.len()) > first_len + others_len {
        taken.extend(others.drain(..).flat_map(|set| set.iter()));
    }
    let members = first.into_iter().flat_map(|set| set.iter());
    members.filter(move |it| !taken.contains(it) && !others.iter().any(|set| set.contains(it)))
}
