//! Simulated commands on lists. Each element is a number that is pushed only once.

use super::{Acted, Atom, Change, Seen, Task};
use headcount_store::{End, KeyRef, Keys, ListEdit, Missing, Side};
use std::collections::BTreeSet;

/// Reads the elements of a list as clients see them.
pub fn look(keys: &Keys<'_>, key: KeyRef<'_>) -> Result<Seen, String> {
    let list = keys.list(key).map_err(|error| format!("{error:?}"))?;
    let texts = list.iter().flat_map(|list| list.iter());
    let number = |text: &[u8]| str::from_utf8(text).ok()?.parse::<Atom>().ok();
    let order: Option<Vec<Atom>> = texts.map(number).collect();
    let order = order.ok_or("an element that was never pushed")?;
    let atoms = order.iter().copied().collect();
    Ok(Seen { atoms, order, ..Seen::default() })
}

/// Runs a random command on the list. Computes the expected list too, by a simple model.
pub fn act(task: &mut Task<'_, '_>) -> Acted {
    let (number, mut order) = (Atom::from(task.number), task.seen.order.clone());
    let kind = if order.is_empty() { task.random.below(5) } else { task.random.below(10) };
    let at = task.random.index(order.len());
    let many = 1 + task.random.index(2);
    let fresh: Vec<Atom> = (0..many as Atom).map(|nth| number * 10 + nth).collect();
    match kind {
        0..3 => order.extend(&fresh),
        3..5 => fresh.iter().for_each(|atom| order.insert(0, *atom)),
        5 => drop(order.drain(..many.min(order.len()))),
        6 => order.truncate(order.len() - many.min(order.len())),
        // The remaining cases are LREM, LTRIM, LSET and LINSERT.
        7 if many == 1 => drop(order.remove(at)),
        7 => drop(order.drain(..at)),
        8 => order[at] = fresh[0],
        _ => order.insert(at, fresh[0]),
    }
    let edit = |list: &mut ListEdit<'_>| match kind {
        0..3 => fresh.iter().for_each(|atom| list.push(End::Right, &text(*atom))),
        3..5 => fresh.iter().for_each(|atom| list.push(End::Left, &text(*atom))),
        5 => (0..many).for_each(|_| drop(list.pop(End::Left))),
        6 => (0..many).for_each(|_| drop(list.pop(End::Right))),
        7 if many == 1 => list.remove(&[at]),
        7 => list.keep(at..list.len()),
        8 => list.set(at, &text(fresh[0])),
        _ => list.insert(at, Side::Before, &text(fresh[0])),
    };
    let edited = task.keys.edit_list(task.key, Missing::Create, edit);
    edited.map_err(|error| format!("{error:?}"))?;
    Ok(changed(&task.seen, order))
}

/// Returns the change that turns the list `seen` into `order`, or `None` if they are equal.
pub fn changed(seen: &Seen, order: Vec<Atom>) -> Option<Change> {
    let atoms: BTreeSet<Atom> = order.iter().copied().collect();
    let adds = atoms.difference(&seen.atoms).copied().collect();
    let removes = seen.atoms.difference(&atoms).copied().collect();
    let is_changed = order != seen.order;
    is_changed.then(|| Change { adds, removes, order, ..Change::default() })
}

pub fn text(atom: Atom) -> Vec<u8> {
    atom.to_string().into_bytes()
}
