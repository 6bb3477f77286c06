//! Streams. Each entry is added by one command only, and contains the number of that command.
//! Entries are also delivered to the consumers of a group.

use super::{Acted, Atom, Change, Seen, Task};
use headcount_crdt::{GroupProgress, PartName, PendingEntry};
use headcount_store::{EntryId, KeyRef, Keys, Missing, StreamEdit};

const GROUP: &[u8] = b"group";

pub fn look(keys: &Keys<'_>, key: KeyRef<'_>) -> Result<Seen, String> {
    let atoms = entries(keys, key)?.into_iter().map(|(_, atom)| atom).collect();
    Ok(Seen { atoms, ..Seen::default() })
}

/// The entries in the order of their ids.
fn entries(keys: &Keys<'_>, key: KeyRef<'_>) -> Result<Vec<(EntryId, Atom)>, String> {
    let stream = keys.stream(key).map_err(|error| format!("{error:?}"))?;
    let Some(stream) = stream else { return Ok(Vec::new()) };
    let entries = stream.all().entries_in(EntryId::MIN..=EntryId::MAX);
    let numbered = entries.map(|entry| {
        let (id, part) = (entry.id(), entry.part());
        let number = part.body().try_into().map_err(|_| "an entry that nobody added")?;
        Ok((id, Atom::from(u32::from_be_bytes(number))))
    });
    numbered.collect()
}

pub fn act(task: &mut Task<'_, '_>) -> Acted {
    let seen = entries(task.keys, task.key)?;
    let is_any = !seen.is_empty();
    match task.random.below(10) {
        0..3 if is_any => {
            let entry = task.random.pick(&seen);
            delete(task, &[entry], true)
        }
        3 if is_any => delete(task, &seen[..seen.len().div_ceil(2)], false),
        4..6 if is_any => {
            let (id, _) = task.random.pick(&seen);
            let is_acknowledged = task.random.chance(300);
            deliver(task, id, is_acknowledged)
        }
        _ => add(task),
    }
}

/// Runs XADD.
fn add(task: &mut Task<'_, '_>) -> Acted {
    let (number, now_ms, ids) = (task.number, task.keys.now_ms(), task.keys.entry_ids());
    let added = edit(task, |stream| {
        let id = ids.next(stream.view().last_id(), now_ms)?;
        stream.add_entry(id, &number.to_be_bytes(), ids);
        Some(id)
    })?;
    match added {
        Some(_) => Ok(Some(Change { adds: [number.into()].into(), ..Change::default() })),
        None => Err("XADD finds no id".to_owned()),
    }
}

/// Runs XDEL or XTRIM.
fn delete(task: &mut Task<'_, '_>, entries: &[(EntryId, Atom)], by_id: bool) -> Acted {
    let ids = entries.iter().map(|(id, _)| *id);
    match edit(task, |stream| stream.delete(ids, by_id))? {
        count if count == entries.len() => {
            let removes = entries.iter().map(|(_, atom)| *atom).collect();
            Ok(Some(Change { removes, ..Change::default() }))
        }
        count => Err(format!("{count} of {} entries were deleted", entries.len())),
    }
}

/// Records that an entry was delivered to a consumer, or that the consumer has acknowledged it.
fn deliver(task: &mut Task<'_, '_>, id: EntryId, is_acknowledged: bool) -> Acted {
    let delivered_ms = task.keys.now_ms();
    edit(task, |stream| {
        let pending = PartName::Pending { group: GROUP, id };
        if is_acknowledged {
            stream.drop_part(pending);
            return;
        }
        if stream.view().all().group(GROUP).is_none() {
            stream.put(PartName::Group { group: GROUP }, &GroupProgress::default().to_body());
        }
        stream.put(
            pending,
            &PendingEntry { delivered_ms, count: 1, ..PendingEntry::default() }.to_body(),
        );
    })?;
    Ok(Some(Change::default()))
}

fn edit<R>(
    task: &mut Task<'_, '_>,
    edit: impl FnOnce(&mut StreamEdit<'_>) -> R,
) -> Result<R, String> {
    let edited = task.keys.edit_stream(task.key, Missing::Create, edit);
    edited.map_err(|error| format!("{error:?}"))?.ok_or_else(|| "no stream".to_owned())
}
