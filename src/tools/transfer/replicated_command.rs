//! Runs a command of a replication stream or an append-only file on a copy of the source's data.
//!
//! Such a command is not always one that a client may send, so some are translated. And the copy
//! lacks the keys of types that Headcount does not have. Redis forwards only what has succeeded,
//! so a command that fails here has done something there, which the caller has to report.
//!
//! The copy does not know the deadline of a key that it lacks. If `SET … KEEPTTL` replaces such a
//! key, the string has no deadline. The copy also lacks the zero bytes that a BITFIELD adds
//! although all its writes fail, as a replica of Redis does.

use super::absolute_expiry::with_absolute_deadline;
use super::open_order;
use crate::cli::KeyMap;
use crate::remote::{RemoteError, call, scan_all};
use headcount_base::key_slot;
use headcount_base::number::parse_u64;
use headcount_command::LocalClient;
use headcount_command::{Args, LATEST_MEMBER_DEADLINE_MS, find_keys, registry};
use headcount_resp::Words;
use headcount_store::KeyRef;
use std::ops::RangeInclusive;

const UNKNOWN: &str = "unknown command";
/// Redis does not replicate a BITFIELD whose writes all fail, although it creates the key.
const LACKING: &str = "its key has a type that Headcount lacks, or was never replicated";

/// Runs a command as its source has, by calling `run` with each command that it translates to. A
/// relative deadline counts from `now_ms`. Fails if the command cannot be applied. The keys that it
/// has replaced in the source are deleted then, so that they do not keep their old values.
/// Also fails, after running the command, if its result may differ from that in the source.
pub(crate) fn run_replicated(
    copy: &mut LocalClient,
    args: Args<'_>,
    now_ms: u64,
    mut run: impl FnMut(&mut LocalClient, Args<'_>) -> Result<(), String>,
) -> Result<(), String> {
    let name = String::from_utf8_lossy(args.get(0).unwrap_or_default()).to_ascii_lowercase();
    // RESTORE-ASKING is how a node of a Redis Cluster takes over a key.
    let name = name.strip_suffix("-asking").unwrap_or(&name);
    if let Some(slots) = dropped_slots(name, args) {
        let names = key_names(copy, copy.db().into()).map_err(|error| error.to_string())?;
        let is_dropped = |name: &&Vec<u8>| {
            let slot = key_slot(name).into();
            slots.iter().any(|range| range.contains(&slot))
        };
        let mut dropped = names.iter().filter(is_dropped);
        return dropped.try_for_each(|name| run(copy, Args::of(&words(&[b"DEL", name]))));
    }
    // The nodes of a Redis Cluster tell their replicas how a move of slots proceeds.
    if name == "cluster" && is(args, 1, "syncslots") {
        return Ok(());
    }
    let absolute = with_absolute_deadline(name, args, now_ms);
    let args = absolute.as_ref().map_or(args, Args::of);
    let plain = without_option(name, args);
    let args = plain.as_ref().map_or(args, Args::of);
    let capped = with_storable_deadline(name, args);
    let args = capped.as_ref().map_or(args, Args::of);
    let is_repeatable = open_order::check(copy, name, args);
    let result = match registry::named(args) {
        None => Err(UNKNOWN.to_owned()),
        Some(_) if lacks_first_key(name, args, copy) => Err(LACKING.to_owned()),
        Some(_) => run(copy, args),
    };
    if result.is_err() {
        let selected = copy.db().to_string();
        for (db, key) in replaced_keys(args, copy.db()) {
            run(copy, Args::of(&words(&[b"SELECT", db.to_string().as_bytes()])))?;
            run(copy, Args::of(&words(&[b"DEL", key])))?;
            run(copy, Args::of(&words(&[b"SELECT", selected.as_bytes()])))?;
        }
    }
    result.and(is_repeatable)
}

/// Whether a command may change a key that is copied. Any argument of an unknown command may be a
/// key.
pub(crate) fn concerns(map: &KeyMap, args: Args<'_>) -> bool {
    match registry::named(args).map(|entry| find_keys(entry, args)) {
        Some(keys) if keys.is_empty() => true,
        Some(keys) => keys.iter().filter_map(|key| args.get(key.at)).any(|key| map.takes(key)),
        None => args.len() < 2 || args.from(1).iter().any(|word| map.takes(word)),
    }
}

/// Returns the database to which COPY writes, if the command names one.
pub(crate) fn copy_database(args: Args<'_>) -> Option<u16> {
    // If the option is repeated, the last one counts.
    let option = (3..args.len()).rfind(|at| is(args, *at, "db"))?;
    u16::try_from(parse_u64(args.get(option + 1)?)?).ok()
}

/// Returns the names of all keys of a database. The selected database stays the same.
pub(crate) fn key_names(copy: &mut LocalClient, db: u64) -> Result<Vec<Vec<u8>>, RemoteError> {
    let selected = copy.db();
    let select =
        |copy: &mut LocalClient, db: u64| call(copy, &[b"SELECT", db.to_string().as_bytes()]);
    select(copy, db)?;
    let names = scan_all(copy, b"*")?;
    select(copy, selected.into())?;
    Ok(names)
}

/// Runs a command on the copy, and returns its error reply if there is one.
pub(crate) fn run_on(copy: &mut LocalClient, args: Args<'_>) -> Result<(), String> {
    copy.execute(args);
    copy.take_error().map_or(Ok(()), Err)
}

fn words(words: &[&[u8]]) -> Words {
    Words::new(words.iter().copied())
}

fn is(args: Args<'_>, at: usize, word: &str) -> bool {
    args.get(at).is_some_and(|given| given.eq_ignore_ascii_case(word.as_bytes()))
}

/// Returns the slots whose keys a node of a Redis Cluster deletes after they have migrated.
fn dropped_slots(name: &str, args: Args<'_>) -> Option<Vec<RangeInclusive<u64>>> {
    let slot = |at| parse_u64(args.get(at)?);
    match name {
        "trimslots" if is(args, 1, "ranges") => {
            (3..args.len()).step_by(2).map(|at| Some(slot(at)?..=slot(at + 1)?)).collect()
        }
        "cluster" if is(args, 1, "flushslot") => slot(2).map(|only| vec![only..=only; 1]),
        _ => None,
    }
}

/// Returns the command without an option that must not have an effect here, if it has one.
fn without_option(name: &str, args: Args<'_>) -> Option<Words> {
    let left_out = match name {
        "xadd" | "xtrim" => exact_limits(args),
        "hsetex" => overridden_deadlines(args, 2),
        // The condition XX was met, perhaps by a key that the copy lacks.
        "set" => conditions_on_existence(args, 3),
        "msetex" => {
            let pairs = usize::try_from(parse_u64(args.get(1)?)?).ok()?;
            let options = pairs.checked_mul(2)?.checked_add(2)?;
            [conditions_on_existence(args, options), overridden_deadlines(args, options)].concat()
        }
        _ => return None,
    };
    let kept = args.iter().enumerate().filter(|(at, _)| !left_out.contains(at));
    (!left_out.is_empty()).then(|| Words::new(kept.map(|(_, word)| word)))
}

/// Returns the command with the latest deadline that a field can have here, if it has a later one.
/// Valkey accepts those, and programs use them for "never".
fn with_storable_deadline(name: &str, args: Args<'_>) -> Option<Words> {
    let mut options = (2..args.len()).take_while(|at| !is(args, *at, "fields"));
    let at = match name {
        "hpexpireat" => 2,
        "hsetex" | "hgetex" => options.find(|at| is(args, *at, "pxat"))? + 1,
        _ => return None,
    };
    parse_u64(args.get(at)?).filter(|at_ms| *at_ms > LATEST_MEMBER_DEADLINE_MS)?;
    let (latest, mut all) =
        (LATEST_MEMBER_DEADLINE_MS.to_string(), args.iter().collect::<Vec<_>>());
    all[at] = latest.as_bytes();
    Some(words(&all))
}

/// Returns the indexes of XX among the options of SET or MSETEX, which begin at `at`.
fn conditions_on_existence(args: Args<'_>, mut at: usize) -> Vec<usize> {
    let mut indexes = Vec::new();
    while at < args.len() {
        indexes.extend(is(args, at, "xx").then_some(at));
        let has_value = ["ifeq", "ifne", "ifdeq", "ifdne"].iter().any(|word| is(args, at, word));
        at += 1 + usize::from(has_value);
    }
    indexes
}

/// Returns the indexes of all expiry options except the last, from `first` up to FIELDS. A source
/// that lets its clients repeat such an option makes only the last one absolute.
fn overridden_deadlines(args: Args<'_>, first: usize) -> Vec<usize> {
    let width = |at| match at {
        _ if ["ex", "px", "exat", "pxat"].iter().any(|word| is(args, at, word)) => Some(2),
        _ => is(args, at, "keepttl").then_some(1),
    };
    let before_fields = (first..args.len()).take_while(|at| !is(args, *at, "fields"));
    let mut options: Vec<_> = before_fields.filter_map(|at| Some(at..at + width(at)?)).collect();
    options.pop();
    options.into_iter().flatten().collect()
}

/// Returns the indexes of LIMIT and its count in XADD or XTRIM. Redis replaces `~` by the exact
/// threshold that it has reached, and leaves LIMIT in place, which its replicas ignore.
fn exact_limits(args: Args<'_>) -> Vec<usize> {
    let (mut indexes, mut at) = (Vec::new(), 2);
    while let Some(word) = args.get(at) {
        at += match word.to_ascii_lowercase().as_slice() {
            b"limit" => {
                indexes.extend([at, at + 1]);
                2
            }
            b"maxlen" | b"minid" if is(args, at + 1, "~") => return Vec::new(),
            b"maxlen" | b"minid" => 2 + usize::from(is(args, at + 1, "=")),
            b"nomkstream" | b"keepref" | b"delref" | b"acked" => 1,
            b"idmpauto" => 2,
            b"idmp" => 3,
            // The id of the entry ends the options.
            _ => break,
        };
    }
    indexes
}

/// Whether the command gives a key another name or database, and the copy does not have that key.
fn lacks_first_key(name: &str, args: Args<'_>, copy: &LocalClient) -> bool {
    let key = args.get(1).filter(|_| matches!(name, "rename" | "renamenx" | "copy" | "move"));
    key.map(|name| KeyRef::new(copy.db(), name))
        .is_some_and(|key| copy.open(key).exists(key) == Ok(false))
}

/// Returns the keys whose values a command replaces, with their databases. `db` is the selected
/// one.
fn replaced_keys(args: Args<'_>, db: u16) -> Vec<(u16, &[u8])> {
    let Some(entry) = registry::named(args) else { return Vec::new() };
    let db = copy_database(args).filter(|_| entry.command.name == "copy").unwrap_or(db);
    let keys = find_keys(entry, args);
    let replaced = keys.iter().filter(|key| key.spec.access.contains(&"OW"));
    replaced.filter_map(|key| Some((db, args.get(key.at)?))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the commands that are run for a command, and why it is not applied.
    fn translated(copy: &mut LocalClient, command: &str) -> (String, Option<String>) {
        let (words, mut seen) = (Words::new(command.split(' ').map(str::as_bytes)), Vec::new());
        let result = run_replicated(copy, Args::of(&words), 1_000, |copy, args| {
            seen.push(args.iter().map(String::from_utf8_lossy).collect::<Vec<_>>().join(" "));
            run_on(copy, args)
        });
        (seen.join("; "), result.err())
    }

    #[test]
    fn options_that_replicas_ignore_are_left_out() {
        let mut copy = LocalClient::scratch();
        for (command, expected) in [
            ("XADD s MAXLEN = 5 LIMIT 9 1-1 limit 2", "XADD s MAXLEN = 5 1-1 limit 2"),
            ("XADD s limit 9 IDMP limit b MINID = 1 2 a b", "XADD s IDMP limit b MINID = 1 2 a b"),
            ("XTRIM s LIMIT 1 ACKED MAXLEN = 5 LIMIT 2", "XTRIM s ACKED MAXLEN = 5"),
            ("XTRIM s MAXLEN ~ 5 LIMIT 2", "XTRIM s MAXLEN ~ 5 LIMIT 2"),
            ("HSETEX h EX 1 PXAT 5 FIELDS 1 ex 1", "HSETEX h PXAT 5 FIELDS 1 ex 1"),
            ("HSETEX h KEEPTTL keepttl FIELDS 1 a 1", "HSETEX h keepttl FIELDS 1 a 1"),
            (
                "HSETEX h PXAT 99999999999999 FIELDS 1 a 1",
                "HSETEX h PXAT 70368744177663 FIELDS 1 a 1",
            ),
            ("HPEXPIREAT h 99999999999999 FIELDS 1 a", "HPEXPIREAT h 70368744177663 FIELDS 1 a"),
            ("MSETEX 1 px 1 PX 1 XX PXAT 5", "MSETEX 1 px 1 PXAT 5"),
            ("SET xx xx XX EX 1", "SET xx xx PXAT 2000"),
            ("SET xx a IFEQ xx", "SET xx a IFEQ xx"),
            ("MSETEX 1 xx xx xx KEEPTTL", "MSETEX 1 xx xx KEEPTTL"),
        ] {
            assert_eq!(translated(&mut copy, command), (expected.to_owned(), None));
        }
    }

    #[test]
    fn a_key_that_a_failed_command_replaces_is_deleted() {
        let mut copy = LocalClient::scratch();
        for (command, expected) in [
            ("RENAME array a", "SELECT 0; DEL a; SELECT 0"),
            ("COPY array a DB 1 DB 2 REPLACE", "SELECT 2; DEL a; SELECT 0"),
            ("RESTORE a 0 ? REPLACE", "RESTORE a 0 ? REPLACE; SELECT 0; DEL a; SELECT 0"),
            ("MOVE array 1", ""),
            ("ARSET array 0 x", ""),
        ] {
            let (commands, error) = translated(&mut copy, command);
            assert!(commands == expected && error.is_some(), "{command}: {commands}, {error:?}");
        }
    }

    /// The key `a` is in slot 15495, `b` in 3300, and `c` in 7365.
    #[test]
    fn keys_of_slots_that_have_moved_are_deleted() {
        let mut copy = LocalClient::scratch();
        translated(&mut copy, "MSET a 1 b 2 c 3");
        for (command, expected) in [
            ("CLUSTER SYNCSLOTS FINISH STATE success", ""),
            ("TRIMSLOTS RANGES 2 0 5 3000 3300", "DEL b"),
            ("CLUSTER FLUSHSLOT 15495 ASYNC", "DEL a"),
        ] {
            assert_eq!(translated(&mut copy, command), (expected.to_owned(), None));
        }
    }
}
