//! Limits. What requests without a name take is told apart by its amount, a power of four. Names
//! hold the number of the command that wrote last. Nothing ends within a run.

use super::{Acted, Change, Seen, Slot, Task, increment, increments, weight};
use crate::simulator::generate::NEVER_REACHED_MS;
use headcount_base::limit::LimitRequest;
use headcount_store::{KeyRef, Keys};

/// The slot of everything that was taken without a name.
const NAMELESS: Slot = 0;
const NAMES: u64 = 3;
/// The highest power of four that an amount can have.
const DIGIT_MAX: u32 = 30;

pub fn look(keys: &Keys<'_>, key: KeyRef<'_>) -> Result<Seen, String> {
    let report = keys.limit_report(key).map_err(|error| format!("{error:?}"))?;
    let Some(report) = report else { return Ok(Seen::default()) };
    let all: u128 = report.nodes.iter().map(|(_, amount)| amount).sum();
    let mut seen = Seen::default();
    let mut held = 0;
    for (name, reservation, _) in &report.names {
        let slot = name.as_slice().try_into().map_err(|_| "a name that nobody has")?;
        held += u128::from(reservation.amount);
        seen.slots.insert(Slot::from_be_bytes(slot), reservation.amount as u32);
    }
    let nameless = all.checked_sub(held).and_then(|left| i64::try_from(left).ok());
    seen.atoms = increments(NAMELESS, nameless.ok_or("the names hold more than all holders")?);
    Ok(seen)
}

pub fn act(task: &mut Task<'_, '_>) -> Acted {
    if task.random.chance(400) && task.digit <= DIGIT_MAX {
        take(task, None, weight(task.digit, false) as u64)?;
        let adds = [increment(NAMELESS, task.digit, false)].into();
        return Ok(Some(Change { adds, ..Change::default() }));
    }
    let slot = 1 + task.random.below(NAMES) as Slot;
    let number = if task.random.chance(300) { 0 } else { task.number };
    take(task, Some(slot), number.into())?;
    Ok(Some(Change { writes: [(slot, number)].into(), ..Change::default() }))
}

/// Runs LIMIT.
fn take(task: &mut Task<'_, '_>, slot: Option<Slot>, amount: u64) -> Result<(), String> {
    let request =
        LimitRequest { max: i64::MAX as u64, period_ms: NEVER_REACHED_MS, amount, is_forced: true };
    let name = slot.map(Slot::to_be_bytes);
    let name = name.as_ref().map(|name| &name[..]);
    let usage = task.keys.limit_usage(task.key, name);
    let taken = usage
        .and_then(|usage| task.keys.take_from_limit(task.key, &request, name, &usage))
        .map_err(|error| format!("{error:?}"))?;
    match taken.taken == amount {
        true => Ok(()),
        false => Err(format!("{taken:?} instead of {amount}")),
    }
}
