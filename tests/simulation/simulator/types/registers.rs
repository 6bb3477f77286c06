//! HyperLogLogs. Each register is first raised by one command, and always to the same rank.

use super::{Acted, Atom, Change, Seen, Task};
use headcount_store::{KeyRef, Keys};
use std::collections::BTreeSet;

const STRIDE: u64 = 131;

pub fn look(keys: &Keys<'_>, key: KeyRef<'_>) -> Result<Seen, String> {
    Ok(Seen { atoms: raised(keys, key)?, ..Seen::default() })
}

fn raised(keys: &Keys<'_>, key: KeyRef<'_>) -> Result<BTreeSet<Atom>, String> {
    let read = keys.registers(key).map_err(|error| format!("{error:?}"))?;
    let Some((registers, _)) = read.map_err(|error| format!("{error:?}"))? else {
        return Ok(BTreeSet::new());
    };
    let mut atoms = BTreeSet::new();
    for (register, rank) in registers.each().filter(|(_, rank)| *rank > 0) {
        if rank != rank_of(register) {
            return Err(format!("register {register} has rank {rank}"));
        }
        atoms.insert(Atom::from(register));
    }
    Ok(atoms)
}

/// The only rank to which a register is raised.
fn rank_of(register: u16) -> u8 {
    1 + (register % 7) as u8
}

/// Runs PFADD or PFMERGE.
pub fn act(task: &mut Task<'_, '_>) -> Acted {
    let number = u64::from(task.number);
    let atoms: BTreeSet<Atom> = match task.random.below(10) {
        0 => raised(task.keys, task.other)?,
        // A register that other nodes may have raised without this node having seen it.
        1..3 => [task.random.below(number) * STRIDE].into(),
        _ => [number * STRIDE].into(),
    };
    let adds: BTreeSet<Atom> = atoms.difference(&task.seen.atoms).copied().collect();
    if adds.is_empty() {
        return Ok(None);
    }
    let register = |atom: &Atom| (*atom as u16, rank_of(*atom as u16));
    let rising: Vec<(u16, u8)> = adds.iter().map(register).collect();
    task.keys.raise_registers(task.key, &rising);
    Ok(Some(Change { adds, ..Change::default() }))
}
