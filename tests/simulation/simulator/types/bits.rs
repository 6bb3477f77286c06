//! Bitmaps. In some of them each bit is first set by one command and cleared by commands that have
//! seen it. Another one has few bits, all of which every client sets and clears.

use super::{Acted, Atom, Change, Seen, Slot, Task};
use headcount_crdt::Deadline;
use headcount_store::{KeyRef, Keys};

/// Distance between the bits that commands set. It is large enough for the bits to lie in several
/// chunks, and small enough to keep these few.
const STRIDE: u64 = 331;
const FLAGS: u32 = 8;

pub fn look(keys: &Keys<'_>, key: KeyRef<'_>) -> Result<Seen, String> {
    let atoms = set_offsets(keys, key)?.into_iter().map(Atom::from).collect();
    Ok(Seen { atoms, ..Seen::default() })
}

pub fn look_at_flags(keys: &Keys<'_>, key: KeyRef<'_>) -> Result<Seen, String> {
    let slots = set_offsets(keys, key)?.into_iter().map(|offset| (offset, 1)).collect();
    Ok(Seen { slots, ..Seen::default() })
}

/// The offsets of the bits that are set.
fn set_offsets(keys: &Keys<'_>, key: KeyRef<'_>) -> Result<Vec<u32>, String> {
    let text = keys.string(key).map_err(|error| format!("{error:?}"))?;
    let text = text.map(|text| text.to_vec()).unwrap_or_default();
    let set = (0..text.len() * 8).filter(|offset| text[offset / 8] & 0x80 >> (offset % 8) != 0);
    Ok(set.map(|offset| offset as u32).collect())
}

pub fn act(task: &mut Task<'_, '_>) -> Acted {
    let number = u64::from(task.number);
    let seen: Vec<Atom> = task.seen.atoms.iter().copied().collect();
    let is_any = !seen.is_empty();
    match task.random.below(20) {
        0..4 if is_any => {
            let atom = task.random.pick(&seen);
            put(task, atom as u32, false)?;
            Ok(Some(Change { removes: [atom].into(), ..Change::default() }))
        }
        // Setting a bit that is set already is replicated as well.
        4..6 if is_any => {
            let atom = task.random.pick(&seen);
            put(task, atom as u32, true)?;
            Ok(Some(Change { adds: [atom].into(), ..Change::default() }))
        }
        6 => {
            task.keys.set_string(task.key, b"", Deadline::Clear);
            let change = Change::deletion(&task.seen);
            Ok(Some(Change { deletes: false, ends: Some(None), ..change }))
        }
        _ => {
            let atom = number * STRIDE;
            put(task, atom as u32, true)?;
            Ok(Some(Change { adds: [atom].into(), ..Change::default() }))
        }
    }
}

pub fn act_on_flags(task: &mut Task<'_, '_>) -> Acted {
    let (slot, bit) = (task.random.below(u64::from(FLAGS)) as Slot, task.random.chance(500));
    put(task, slot, bit)?;
    Ok(Some(Change { writes: [(slot, u32::from(bit))].into(), ..Change::default() }))
}

/// Runs SETBIT.
fn put(task: &mut Task<'_, '_>, offset: u32, bit: bool) -> Result<(), String> {
    let done = task.keys.put_bits(task.key, [(offset, bit)].into_iter());
    done.map_err(|error| format!("{error:?}"))
}
