//! XDEL, XDELEX and XACKDEL.

use super::ids::parse_ids;
use super::notify;
use super::trim::References;
use crate::{Args, Call, CommandError};
use headcount_base::number::parse_i64;
use headcount_crdt::PartName;
use headcount_store::{EntryId, Missing, StreamEdit, StreamView};

const NO_NUMBER: CommandError = CommandError::fixed("ERR Number of IDs must be a positive integer");
const WRONG_NUMBER: CommandError =
    CommandError::fixed("ERR The `numids` parameter must match the number of arguments");

// What XDELEX and XACKDEL reply for an entry.
const MISSING: i64 = -1;
const DELETED: i64 = 1;
/// A consumer group still needs the entry.
const NEEDED: i64 = 2;

pub(super) fn xdel(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let key = call.key(1);
    let ids = ids_in(call, call.args.from(2), None)?;
    let deleted =
        call.keys.edit_stream(key, Missing::Skip, |stream| stream.delete(ids.into_iter(), true))?;
    let count = deleted.unwrap_or(0);
    if count > 0 {
        notify(call, "xdel", key);
    }
    call.reply.integer(count as i64);
    Ok(())
}

/// Parses the ids of a request. As in Redis, invalid ones are an error only if the stream exists,
/// and the consumer group if one is named.
fn ids_in(
    call: &Call<'_, '_>,
    words: Args<'_>,
    group: Option<&[u8]>,
) -> Result<Vec<EntryId>, CommandError> {
    parse_ids(words.iter()).or_else(|error| {
        let has_group = |stream: StreamView<'_>| group.is_none_or(|it| stream.all().has_group(it));
        match call.keys.stream(call.key(1))?.is_some_and(has_group) {
            true => Err(error),
            false => Ok(vec![EntryId::MIN; words.len()]),
        }
    })
}

/// Parses `[KEEPREF | DELREF | ACKED]` and `IDS numids id [id ...]`, in any order. As in Redis, the
/// last of several lists of ids applies.
fn parse(mut args: Args<'_>) -> Result<(References, Args<'_>), CommandError> {
    let (mut references, mut ids) = (None, None);
    while let Some(word) = args.get(0) {
        if let (Some(given), None) = (References::parse(word), references) {
            (references, args) = (Some(given), args.from(1));
        } else if word.eq_ignore_ascii_case(b"ids") && args.len() > 1 {
            let count = parse_i64(&args[1]).and_then(|count| usize::try_from(count).ok());
            let count = count.filter(|count| *count > 0).ok_or(NO_NUMBER)?;
            let rest = args.from(2);
            if rest.len() < count {
                return Err(WRONG_NUMBER);
            }
            (ids, args) = (Some(rest.first(count)), rest.from(count));
        } else {
            return Err(CommandError::SYNTAX);
        }
    }
    Ok((references.unwrap_or_default(), ids.ok_or(CommandError::SYNTAX)?))
}

pub(super) fn xdelex(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let (references, ids) = parse(call.args.from(2))?;
    let ids = ids_in(call, ids, None)?;
    delete_each(call, &ids, |stream, id| delete(stream, id, references))
}

pub(super) fn xackdel(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let (references, ids) = parse(call.args.from(3))?;
    let group = call.args.get(2).unwrap_or_default();
    let ids = ids_in(call, ids, Some(group))?;
    delete_each(call, &ids, |stream, id| {
        if !stream.drop_part(PartName::Pending { group, id }) {
            return MISSING;
        }
        // An entry that was deleted earlier is gone as well.
        match delete(stream, id, references) {
            MISSING => DELETED,
            outcome => outcome,
        }
    })
}

/// Replies with the outcome for each entry.
fn delete_each(
    call: &mut Call<'_, '_>,
    ids: &[EntryId],
    delete: impl Fn(&mut StreamEdit<'_>, EntryId) -> i64,
) -> Result<(), CommandError> {
    let key = call.key(1);
    let outcomes = call.keys.edit_stream(key, Missing::Skip, |stream| {
        ids.iter().map(|id| delete(stream, *id)).collect::<Vec<_>>()
    })?;
    let outcomes = outcomes.unwrap_or_else(|| vec![MISSING; ids.len()]);
    if outcomes.contains(&DELETED) {
        notify(call, "xdel", key);
    }
    call.reply.array(outcomes.len());
    outcomes.into_iter().for_each(|outcome| call.reply.integer(outcome));
    Ok(())
}

fn delete(stream: &mut StreamEdit<'_>, id: EntryId, references: References) -> i64 {
    match references {
        References::Acknowledged if stream.view().all().is_needed(id) => return NEEDED,
        References::Delete => stream.drop_references(id),
        _ => {}
    }
    if stream.delete([id].into_iter(), true) == 0 { MISSING } else { DELETED }
}
