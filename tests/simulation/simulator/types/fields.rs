//! Hashes. Two of their fields are written, each time with a new number, and two are incremented.
//! Fields may have deadlines.

use super::{Acted, Change, Seen, Slot, Task, increment, increments, slot_of, weight};
use headcount_base::number::parse_i64;
use headcount_crdt::MemberDeadline;
use headcount_store::{HashEdit, KeyRef, Keys, Missing};
use std::collections::BTreeMap;

/// Number of fields. The first `WRITTEN` of them are written, the others are incremented.
const FIELDS: Slot = 4;
const WRITTEN: Slot = 2;
const DIGITS_MAX: u32 = 26;

pub fn look(keys: &Keys<'_>, key: KeyRef<'_>) -> Result<Seen, String> {
    let hash = keys.hash(key).map_err(|error| format!("{error:?}"))?;
    let Some(hash) = hash else { return Ok(Seen::default()) };
    let mut seen = Seen::default();
    for (name, text) in hash.fields() {
        let slot = Slot::from(*name.first().ok_or("a field without a name")?);
        let number = parse_i64(&text).ok_or("a field with a text that nobody wrote")?;
        match slot < WRITTEN {
            true => drop(seen.slots.insert(slot, number as u32)),
            false => seen.atoms.extend(increments(slot, number)),
        }
        if let Some(expires_at_ms) = hash.deadline(name).flatten() {
            seen.slot_ends.insert(slot, expires_at_ms);
        }
    }
    Ok(seen)
}

pub fn act(
    task: &mut Task<'_, '_>,
    has_ends: bool,
    ttl_ms: &dyn Fn(&mut super::Random) -> u64,
) -> Acted {
    let (slot, now_ms) = (task.random.below(u64::from(FIELDS)) as Slot, task.keys.now_ms());
    let end = |task: &mut Task<'_, '_>| {
        let ends = task.random.chance(800).then(|| now_ms + ttl_ms(&mut task.random));
        ends.filter(|_| has_ends)
    };
    match task.random.below(10) {
        0..2 if has_ends && is_in(&task.seen, slot) => {
            let expires_at_ms = end(task);
            expire(task, slot, expires_at_ms)
        }
        0..3 => remove(task, slot),
        // The next two cases are HSETEX with a deadline and with KEEPTTL.
        3 if slot < WRITTEN => {
            let expires_at_ms = end(task);
            write(task, slot, MemberDeadline::Set(expires_at_ms))
        }
        4 if slot < WRITTEN => write(task, slot, MemberDeadline::Keep),
        _ if slot < WRITTEN => write(task, slot, MemberDeadline::Set(None)),
        _ => count(task, slot),
    }
}

/// Runs HSET or HSETEX.
fn write(task: &mut Task<'_, '_>, slot: Slot, ends: MemberDeadline) -> Acted {
    let text = task.number.to_string();
    edit(task, Missing::Create, |hash| hash.set(&name(slot), text.as_bytes(), ends))?;
    let slot_ends = match ends {
        MemberDeadline::Set(expires_at_ms) => [(slot, expires_at_ms)].into(),
        _ => BTreeMap::new(),
    };
    Ok(Some(Change { writes: [(slot, task.number)].into(), slot_ends, ..Change::default() }))
}

/// Runs HINCRBY.
fn count(task: &mut Task<'_, '_>, slot: Slot) -> Acted {
    if task.digit >= DIGITS_MAX {
        return Ok(None);
    }
    let is_down = task.random.chance(300);
    let by = weight(task.digit, is_down);
    let done = edit(task, Missing::Create, |hash| hash.add(&name(slot), by))?;
    match done {
        Some(Ok(_)) => {}
        other => return Err(format!("HINCRBY {by}: {other:?}")),
    }
    let adds = [increment(slot, task.digit, is_down)].into();
    Ok(Some(Change { adds, ..Change::default() }))
}

/// Runs HDEL.
fn remove(task: &mut Task<'_, '_>, slot: Slot) -> Acted {
    if !is_in(&task.seen, slot) {
        return Ok(None);
    }
    let done = edit(task, Missing::Skip, |hash| hash.remove(&name(slot)))?;
    let removes = task.seen.atoms.iter().copied().filter(|atom| slot_of(*atom) == slot).collect();
    let clears = task.seen.slots.keys().copied().filter(|written| *written == slot).collect();
    match done {
        Some(true) => Ok(Some(Change { removes, clears, ..Change::default() })),
        other => Err(format!("HDEL: {other:?}")),
    }
}

/// Runs HEXPIRE or HPERSIST.
fn expire(task: &mut Task<'_, '_>, slot: Slot, expires_at_ms: Option<u64>) -> Acted {
    let done = edit(task, Missing::Skip, |hash| hash.set_deadline(&name(slot), expires_at_ms))?;
    match done {
        Some(true) => {
            Ok(Some(Change { slot_ends: [(slot, expires_at_ms)].into(), ..Change::default() }))
        }
        other => Err(format!("HEXPIRE: {other:?}")),
    }
}

fn is_in(seen: &Seen, slot: Slot) -> bool {
    seen.slots.contains_key(&slot) || seen.atoms.iter().any(|atom| slot_of(*atom) == slot)
}

fn edit<R>(
    task: &mut Task<'_, '_>,
    missing: Missing,
    edit: impl FnOnce(&mut HashEdit<'_>) -> R,
) -> Result<Option<R>, String> {
    task.keys.edit_hash(task.key, missing, edit).map_err(|error| format!("{error:?}"))
}

fn name(slot: Slot) -> [u8; 1] {
    [slot as u8]
}
