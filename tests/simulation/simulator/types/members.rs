//! Sets whose members get deadlines. Each member is added by one command only, so a member that
//! comes back after its removal was revived by a change of its deadline.

use super::{Acted, Atom, Change, Random, Seen, Task, slot_of};
use headcount_crdt::MemberDeadline;
use headcount_store::{KeyRef, Keys, Missing, SetEdit};

pub fn look(keys: &Keys<'_>, key: KeyRef<'_>) -> Result<Seen, String> {
    let set = keys.set(key).map_err(|error| format!("{error:?}"))?;
    let Some(set) = set else { return Ok(Seen::default()) };
    let mut seen = Seen::default();
    for name in set.iter() {
        let number = name.try_into().map_err(|_| "a member that nobody added")?;
        let atom = atom(u32::from_be_bytes(number));
        seen.atoms.insert(atom);
        if let Some(expires_at_ms) = set.deadline(name).flatten() {
            seen.slot_ends.insert(slot_of(atom), expires_at_ms);
        }
    }
    Ok(seen)
}

pub fn act(task: &mut Task<'_, '_>, has_ends: bool, ttl_ms: &dyn Fn(&mut Random) -> u64) -> Acted {
    let seen: Vec<Atom> = task.seen.atoms.iter().copied().collect();
    let count = seen.len() as u64;
    match task.random.below(10) {
        0..4 if count > 0 => {
            let atom = seen[task.random.below(count) as usize];
            let in_ms = (has_ends && task.random.chance(700)).then(|| ttl_ms(&mut task.random));
            expire(task, atom, in_ms.map(|in_ms| task.keys.now_ms() + in_ms))
        }
        4..7 if count > 0 => {
            let atom = seen[task.random.below(count) as usize];
            edit(task, |set| set.remove(&name(atom)))?;
            Ok(Some(Change { removes: [atom].into(), ..Change::default() }))
        }
        _ => {
            let atom = atom(task.number);
            edit(task, |set| set.insert(&name(atom), MemberDeadline::Keep))?;
            Ok(Some(Change { adds: [atom].into(), ..Change::default() }))
        }
    }
}

/// Runs SEXPIRE or SPERSIST.
fn expire(task: &mut Task<'_, '_>, atom: Atom, expires_at_ms: Option<u64>) -> Acted {
    match edit(task, |set| set.set_deadline(&name(atom), expires_at_ms))? {
        Some(true) => {
            let slot_ends = [(slot_of(atom), expires_at_ms)].into();
            Ok(Some(Change { slot_ends, ..Change::default() }))
        }
        other => Err(format!("SEXPIRE: {other:?}")),
    }
}

/// The member that the command with this number has added.
fn atom(number: u32) -> Atom {
    Atom::from(number) << 32
}

fn name(atom: Atom) -> [u8; 4] {
    slot_of(atom).to_be_bytes()
}

fn edit<R>(
    task: &mut Task<'_, '_>,
    edit: impl FnOnce(&mut SetEdit<'_>) -> R,
) -> Result<Option<R>, String> {
    task.keys.edit_set(task.key, Missing::Create, edit).map_err(|error| format!("{error:?}"))
}
