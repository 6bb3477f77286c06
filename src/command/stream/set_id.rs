//! XSETID.
//!
//! XSETID accepts an id below that of a deleted entry, as Redis 7.0 does, because the commands of
//! that version are replayed when its data is imported.
//!
//! If XSETID changes `entries-added` or lowers an id, one ledger replaces those of all nodes.
//! `entries-added` and `lag` can then stay too high or too low if another node writes to the stream
//! at the same time, or if nodes later write concurrently while they delete the entries from before
//! the XSETID.

use super::ids::parse_id;
use super::notify;
use crate::{Call, CommandError};
use headcount_base::number::parse_i64;
use headcount_crdt::Ledger;
use headcount_store::{EntryId, Missing, StreamEdit};

const BELOW_DELETED: CommandError = CommandError::fixed(
    "ERR The ID specified in XSETID is smaller than the provided max_deleted_entry_id",
);
const BELOW_TOP: CommandError = CommandError::fixed(
    "ERR The ID specified in XSETID is smaller than the target stream top item",
);
const NEGATIVE: CommandError = CommandError::fixed("ERR entries_added must be positive");
const FEWER: CommandError = CommandError::fixed(
    "ERR The entries_added specified in XSETID is smaller than the target stream length",
);

pub(super) fn xsetid(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let last = parse_id(&call.args[2], 0)?;
    let (mut added, mut deleted, mut at) = (None, None, 3);
    while let Some(word) = call.args.get(at) {
        match (word.to_ascii_lowercase().as_slice(), call.args.get(at + 1)) {
            (b"entriesadded", Some(number)) => {
                let number = parse_i64(number).ok_or(CommandError::NOT_INTEGER)?;
                added = Some(u64::try_from(number).map_err(|_| NEGATIVE)?);
            }
            (b"maxdeletedid", Some(id)) => {
                let id = parse_id(id, 0)?;
                if last < id {
                    return Err(BELOW_DELETED);
                }
                deleted = Some(id);
            }
            _ => return Err(CommandError::SYNTAX),
        }
        at += 2;
    }
    let key = call.key(1);
    let stream = call.keys.stream(key)?.ok_or(CommandError::NO_SUCH_KEY)?;
    if stream.all().entries().top().is_some_and(|top| last < top) {
        return Err(BELOW_TOP);
    }
    if added.is_some_and(|added| added < stream.length() as u64) {
        return Err(FEWER);
    }
    drop(stream);
    call.keys.edit_stream(key, Missing::Skip, |stream| set_totals(stream, last, added, deleted))?;
    notify(call, "xsetid", key);
    call.reply.ok();
    Ok(())
}

/// Sets the last id, and if they are given, the number of added entries and the highest deleted id.
fn set_totals(
    stream: &mut StreamEdit<'_>,
    last: EntryId,
    added: Option<u64>,
    max_deleted: Option<EntryId>,
) {
    let (before, length) = (stream.view().all().ledger(), stream.view().length() as u64);
    let deleted = added.map_or(before.deleted, |added| added.wrapping_sub(length));
    let max_deleted = max_deleted.filter(|id| *id != EntryId::MIN).unwrap_or(before.max_deleted);
    if last >= before.last && max_deleted >= before.max_deleted && deleted == before.deleted {
        // The highest ids win in the join, so the counts of all nodes can stay as they are.
        return stream.edit_ledger(|own| own.ledger = Ledger { last, max_deleted, ..own.ledger });
    }
    // One ledger replaces those of all nodes.
    let ledgers = stream.view().all().ledger_names();
    ledgers.iter().for_each(|name| _ = stream.remove(name));
    stream.edit_ledger(|own| own.ledger = Ledger { last, max_deleted, deleted });
}
