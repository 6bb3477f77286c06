//! SORT and SORT_RO.

mod lookup;
mod order;

use crate::shared::sort_options::{self, By, SortOptions};
use crate::table::class::{ClassRule, read_unless_any};
use crate::table::{Command, Flags, KeyPositions, KeySpec, Reach, Route};
use crate::{Call, CommandError, ResolvedRequest, registry, request::permission};
use headcount_base::{hash_tag, key_slot};
use headcount_store::{EventClasses, KeyRef, Kind};
use std::ops::Range;

pub(crate) const SORT: Command = Command {
    name: "sort",
    class: ClassRule::DECISION.unless(|it, _| read_unless_any(it.from(2), &["store"])),
    arity: -2,
    flags: Flags::WRITE.or(Flags::DENYOOM).or(Flags::MOVABLEKEYS),
    keys: &[
        KeySpec::first(&["RO", "access"]),
        KeySpec { place: KeyPositions::Unknown, access: &["RO", "access"] },
        KeySpec { place: KeyPositions::StoreOption, access: &["OW", "update"] },
    ],
    reach: Reach::Patterns,
    since: "1.0.0",
    summary: "Orders a list, set or sorted set by its elements or by other keys, and replies with \
              the result or stores it.",
    complexity: "O(N+M*log(M)) for N elements, of which M are in the result; O(N) without sorting",
    syntax: "key [BY pattern] [LIMIT offset count] [GET pattern [GET pattern ...]] [ASC | DESC] [ALPHA] [STORE destination]",
    categories: &["set", "sortedset", "list", "dangerous"],
    run: sort,
    ..Command::routed(Route::ByKey)
};

pub(crate) const SORT_RO: Command = Command {
    name: "sort_ro",
    flags: Flags::READONLY.or(Flags::MOVABLEKEYS),
    keys: &[
        KeySpec::first(&["RO", "access"]),
        KeySpec { place: KeyPositions::Unknown, access: &["RO", "access"] },
    ],
    since: "7.0.0",
    summary: "SORT without the option STORE, for callers that may only read.",
    syntax: "key [BY pattern] [LIMIT offset count] [GET pattern [GET pattern ...]] [ASC | DESC] [ALPHA]",
    run: sort_ro,
    ..SORT
};

const BY_DENIED: CommandError =
    CommandError::fixed("ERR BY option of SORT denied due to insufficient ACL permissions.");
const GET_DENIED: CommandError =
    CommandError::fixed("ERR GET option of SORT denied due to insufficient ACL permissions.");
fn sort(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let options = sort_options::parse(call.args, true)?;
    run(call, &options)
}

fn sort_ro(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let options = sort_options::parse(call.args, false)?;
    run(call, &options)
}

/// Patterns can refer to any key, so the user must be allowed to read all keys.
fn permit(call: &Call<'_, '_>, options: &SortOptions<'_>) -> Result<(), CommandError> {
    let has_pattern = matches!(options.by, By::Pattern(_));
    let entry = registry::find(&call.args[0]).filter(|_| has_pattern || !options.gets.is_empty());
    let may = |entry| {
        let request = ResolvedRequest::new(entry, call.args);
        permission::may_read_any_key(&call.session.account, &request)
    };
    match entry.is_none_or(may) {
        true => Ok(()),
        false if has_pattern => Err(BY_DENIED),
        false => Err(GET_DENIED),
    }
}

/// With several groups, a node has only those keys for certain that are in the slot of the sorted
/// key. So patterns need its hash tag, as in Redis Cluster.
fn check_slots(call: &Call<'_, '_>, options: &SortOptions<'_>) -> Result<(), CommandError> {
    let Some(cluster) = &call.node.cluster else { return Ok(()) };
    let slot = key_slot(&call.args[1]);
    let may_leave_slot = |pattern: &[u8]| {
        let Some(star) = pattern.iter().position(|byte| *byte == b'*') else { return false };
        hash_tag(&pattern[..star]).is_none_or(|_| key_slot(pattern) != slot)
    };
    let option = match options.by {
        By::Pattern(pattern) if may_leave_slot(pattern) => "BY",
        _ if options.gets.iter().any(|pattern| may_leave_slot(pattern)) => "GET",
        _ => return Ok(()),
    };
    cluster.cross_slot.count(SORT.name);
    match cluster.slot_table.is_partial() {
        false => Ok(()),
        true => Err(CommandError::text(format!(
            "ERR {option} option of SORT denied in Cluster mode when keys formed by the pattern may \
             be in different slots."
        ))),
    }
}

fn run(call: &mut Call<'_, '_>, options: &SortOptions<'_>) -> Result<(), CommandError> {
    if sort_options::has_patterns(call.args) {
        // A flush deletes a key early only if a command names it.
        call.keys.databases().finish_flush();
    }
    permit(call, options)?;
    check_slots(call, options)?;
    let rows = rows(call, options)?;
    // As in Redis, missing keys cause `keymiss` events here, although SORT may write.
    call.keys.notify_missed(true);
    let Some(destination) = options.store else {
        call.reply.array(rows.len());
        for text in &rows {
            match text {
                Some(text) => call.reply.bulk(text),
                None => call.reply.null(),
            }
        }
        return Ok(());
    };
    let destination = KeyRef::new(call.session.db, destination);
    let strings = rows.iter().map(|text| text.as_deref().unwrap_or_default());
    let was_there = call.keys.replace_list(destination, strings);
    match rows.is_empty() {
        true => call.keys.notify_deleted(was_there, destination),
        false => call.keys.notify(EventClasses::LIST, "sortstore", destination),
    }
    call.reply.integer(i64::try_from(rows.len()).unwrap_or(i64::MAX));
    Ok(())
}

/// Returns the strings to reply with: for each element, the results of all GET patterns. A string
/// is `None` if the key that a pattern refers to does not exist.
fn rows(
    call: &mut Call<'_, '_>,
    options: &SortOptions<'_>,
) -> Result<Vec<Option<Vec<u8>>>, CommandError> {
    let key = call.key(1);
    // A scope of the whole keyspace has not removed expired members yet.
    if call.keys.are_exclusive() {
        call.keys.purge_expired(key);
    }
    let kind = call.keys.kind(key)?;
    let (is_set, in_script) = (kind == Some(Kind::Set), call.session.execution.in_script);
    // Each node stores a set in an order of its own, which must influence neither what STORE writes
    // nor what a script does. So the members are sorted although BY asks for no order.
    let alone = SortOptions { by: By::Element, alpha: true, ..options.clone() };
    let options = match options.by {
        By::Nothing if is_set && (options.store.is_some() || in_script) => &alone,
        _ => options,
    };
    let chosen = match options.by {
        By::Nothing => {
            // A BY pattern without `*` keeps the stored order. DESC reverses it, except for sets.
            let is_reversed = options.descending && !is_set;
            let mut chosen = elements(call, kind, |len| match places(options, len) {
                places if is_reversed => len - places.end..len - places.start,
                places => places,
            })?;
            if is_reversed {
                chosen.reverse();
            }
            chosen
        }
        _ => {
            let elements = elements(call, kind, |len| 0..len)?;
            let places = places(options, elements.len());
            order::sorted(call, elements, options)?.drain(places).collect()
        }
    };
    if options.gets.is_empty() {
        return Ok(chosen.into_iter().map(Some).collect());
    }
    let db = call.session.db;
    let mut found = Vec::new();
    for element in chosen {
        for pattern in &options.gets {
            found.push(lookup::lookup(call.keys, db, pattern, &element)?);
        }
    }
    Ok(found)
}

/// Returns some of the elements, in stored order. `places` selects a range, given the number of all
/// elements.
fn elements(
    call: &mut Call<'_, '_>,
    kind: Option<Kind>,
    places: impl Fn(usize) -> Range<usize>,
) -> Result<Vec<Vec<u8>>, CommandError> {
    let key = call.key(1);
    Ok(match kind {
        None => Vec::new(),
        Some(Kind::List) => {
            let list = call.keys.list(key)?;
            let strings = list.iter().flat_map(|list| list.range(places(list.len())));
            strings.map(<[u8]>::to_vec).collect()
        }
        Some(Kind::Set) => {
            let set = call.keys.set(key)?;
            let members = set.iter().flat_map(|set| {
                let places = places(set.len());
                set.iter().skip(places.start).take(places.len())
            });
            members.map(<[u8]>::to_vec).collect()
        }
        Some(Kind::SortedSet) => {
            let set = call.keys.sorted(key)?;
            let members = set.iter().flat_map(|set| set.range(places(set.len())));
            members.map(|(member, _)| member.to_vec()).collect()
        }
        Some(_) => return Err(CommandError::WRONG_TYPE),
    })
}

/// Returns the range of elements that LIMIT selects.
fn places(options: &SortOptions<'_>, len: usize) -> Range<usize> {
    let start = usize::try_from(options.offset.max(0)).unwrap_or(usize::MAX).min(len);
    let count = usize::try_from(options.count).unwrap_or(usize::MAX);
    start..start.saturating_add(count).min(len)
}
