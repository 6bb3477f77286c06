//! Sorted sets. ZADD writes multiples of a number that is larger than the sum of all increments, so
//! a score shows which ZADD and which increments it contains. Members may have deadlines.

use super::{Acted, Change, Random, Seen, Slot, Task, increment, increments, weight};
use headcount_store::{KeyRef, Keys, Missing, SortedEdit};

const MEMBERS: Slot = 3;
/// ZADD writes multiples of this number.
const UNIT: i64 = 1 << 42;
/// Maximum number of increments. The sum of that many powers of four is less than half a `UNIT`.
const DIGITS_MAX: u32 = 20;

pub fn look(keys: &Keys<'_>, key: KeyRef<'_>) -> Result<Seen, String> {
    let set = keys.sorted(key).map_err(|error| format!("{error:?}"))?;
    let mut seen = Seen::default();
    for (name, score) in set.iter().flat_map(|set| set.scores()) {
        let slot = Slot::from(*name.first().ok_or("a member without a name")?);
        // All scores are whole numbers that a double represents exactly.
        let score = score as i64;
        let written = (score + UNIT / 2).div_euclid(UNIT);
        let value = u32::try_from(written).map_err(|_| format!("a score of {score}"))?;
        if value > 0 {
            seen.slots.insert(slot, value);
        }
        let counted = increments(slot, score - written * UNIT);
        if value == 0 && counted.is_empty() {
            return Err("a member with a score that nobody gave it".to_owned());
        }
        seen.atoms.extend(counted);
        if let Some(expires_at_ms) = set.as_ref().and_then(|set| set.deadline(name)).flatten() {
            seen.slot_ends.insert(slot, expires_at_ms);
        }
    }
    Ok(seen)
}

pub fn act(task: &mut Task<'_, '_>, has_ends: bool, ttl_ms: &dyn Fn(&mut Random) -> u64) -> Acted {
    let slot = task.random.below(u64::from(MEMBERS)) as Slot;
    match task.random.below(10) {
        0..2 if has_ends && score(&task.seen, slot).is_some() => {
            let in_ms = task.random.chance(800).then(|| ttl_ms(&mut task.random));
            let expires_at_ms = in_ms.map(|in_ms| task.keys.now_ms() + in_ms);
            expire(task, slot, expires_at_ms)
        }
        0..3 => write(task, slot),
        3..7 => count(task, slot),
        7 | 8 => remove(task, slot),
        _ => pop_least(task),
    }
}

/// Runs ZADD, which removes earlier increments.
fn write(task: &mut Task<'_, '_>, slot: Slot) -> Acted {
    let score = (i64::from(task.number) * UNIT) as f64;
    edit(task, |set| set.write(&name(slot), score))?;
    let removes = taken(&task.seen, slot).removes;
    Ok(Some(Change { removes, writes: [(slot, task.number)].into(), ..Change::default() }))
}

/// Runs ZINCRBY.
fn count(task: &mut Task<'_, '_>, slot: Slot) -> Acted {
    if task.digit >= DIGITS_MAX {
        return Ok(None);
    }
    let is_down = task.random.chance(300);
    let by = weight(task.digit, is_down) as f64;
    edit(task, |set| {
        let to = set.score(&name(slot)).unwrap_or(0.0) + by;
        set.count_to(&name(slot), to);
    })?;
    let adds = [increment(slot, task.digit, is_down)].into();
    Ok(Some(Change { adds, ..Change::default() }))
}

/// Runs EXPIREMEMBER or PERSIST on a member.
fn expire(task: &mut Task<'_, '_>, slot: Slot, expires_at_ms: Option<u64>) -> Acted {
    match edit(task, |set| set.set_deadline(&name(slot), expires_at_ms))? {
        Some(true) => {
            Ok(Some(Change { slot_ends: [(slot, expires_at_ms)].into(), ..Change::default() }))
        }
        other => Err(format!("EXPIREMEMBER: {other:?}")),
    }
}

/// Runs ZREM.
fn remove(task: &mut Task<'_, '_>, slot: Slot) -> Acted {
    let change = taken(&task.seen, slot);
    if change == Change::default() {
        return Ok(None);
    }
    edit(task, |set| set.remove(&name(slot)))?;
    Ok(Some(change))
}

/// Runs ZPOPMIN.
fn pop_least(task: &mut Task<'_, '_>) -> Acted {
    let popped = edit(task, |set| {
        let least = set.view().range(0..1.min(set.view().len())).next().map(|(n, _)| n.to_vec());
        least.filter(|least| set.remove(least))
    })?;
    let Some(popped) = popped.flatten() else { return Ok(None) };
    let slot = Slot::from(*popped.first().ok_or("a member without a name")?);
    let least = (0..MEMBERS).filter_map(|slot| Some((score(&task.seen, slot)?, slot))).min();
    if least.map(|(_, slot)| slot) != Some(slot) {
        return Err(format!("ZPOPMIN gives {slot}, not the least of {:?}", task.seen));
    }
    Ok(Some(taken(&task.seen, slot)))
}

/// The score that a client sees.
fn score(seen: &Seen, slot: Slot) -> Option<i64> {
    let of = |atom: &&u64| super::slot_of(**atom) == slot;
    let by = |atom: &u64| weight((*atom as u32) >> 1, atom & 1 == 1);
    let counted: Vec<i64> = seen.atoms.iter().filter(of).map(by).collect();
    let written = seen.slots.get(&slot).map(|value| i64::from(*value) * UNIT);
    let is_in = written.is_some() || !counted.is_empty();
    is_in.then(|| written.unwrap_or(0) + counted.iter().sum::<i64>())
}

/// The removal of everything that was seen of a member.
fn taken(seen: &Seen, slot: Slot) -> Change {
    let removes = seen.atoms.iter().copied().filter(|atom| super::slot_of(*atom) == slot);
    let clears = seen.slots.keys().copied().filter(|written| *written == slot);
    Change { removes: removes.collect(), clears: clears.collect(), ..Change::default() }
}

fn edit<R>(
    task: &mut Task<'_, '_>,
    edit: impl FnOnce(&mut SortedEdit<'_>) -> R,
) -> Result<Option<R>, String> {
    task.keys.edit_sorted(task.key, Missing::Create, edit).map_err(|error| format!("{error:?}"))
}

fn name(slot: Slot) -> [u8; 1] {
    [slot as u8]
}
