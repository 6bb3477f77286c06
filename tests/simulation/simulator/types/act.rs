//! Chooses a random command that can succeed on a key's visible value, and runs it.

use super::{
    Acted, Change, Task, bits, entries, fields, limits, list, members, once, registers, scores,
    visible,
};
use crate::random::Random;
use crate::simulator::generate::NEVER_REACHED_MS;
use crate::simulator::keys::{KeyId, Use, has_ends, use_of};

/// Runs a random command on a key.
pub fn act(task: &mut Task<'_, '_>, key_id: KeyId, ttl_max_ms: u64) -> Acted {
    let has_ends = has_ends(key_id);
    let ttl_ms = |random: &mut Random| match ttl_max_ms == 0 || random.chance(150) {
        true => NEVER_REACHED_MS,
        false => random.between(1, ttl_max_ms),
    };
    let (is_kept, is_there) = (use_of(key_id) == Use::Flags, task.seen.is_there);
    match task.random.below(100) {
        // A key that clients do not see is not deleted, because that would remove nothing.
        0..8 if !is_kept && is_there => {
            task.keys.delete(task.key);
            Ok(Some(Change::deletion(&task.seen)))
        }
        8..24 if has_ends && is_there && use_of(key_id) != Use::Limits => {
            let in_ms = task.random.chance(800).then(|| ttl_ms(&mut task.random));
            let expires_at_ms = in_ms.map(|in_ms| task.keys.now_ms() + in_ms);
            match task.keys.set_deadline(task.key, expires_at_ms) {
                true => Ok(Some(Change { ends: Some(expires_at_ms), ..Change::default() })),
                false => Err("EXPIRE of a key that is there finds none".to_owned()),
            }
        }
        24..30 if !is_kept && is_there => copy(task),
        _ => match use_of(key_id) {
            Use::List if !has_ends && task.random.chance(200) => once::act(task),
            Use::List => list::act(task),
            Use::Scores => scores::act(task, has_ends, &ttl_ms),
            Use::Fields => fields::act(task, has_ends, &ttl_ms),
            Use::Members => members::act(task, has_ends, &ttl_ms),
            Use::Bits => bits::act(task),
            Use::Entries => entries::act(task),
            Use::Limits => limits::act(task),
            Use::Flags => bits::act_on_flags(task),
            Use::Registers => registers::act(task),
            other => Err(format!("{other:?} is written elsewhere")),
        },
    }
}

/// Runs COPY or RENAME, with the key that is reserved for copies as the destination.
fn copy(task: &mut Task<'_, '_>) -> Acted {
    let before = visible::value_in(task.keys, task.key);
    let is_renamed = task.random.chance(400);
    let done = match is_renamed {
        true => task.keys.copies().rename(task.key, task.copies),
        false => task.keys.copies().copy(task.key, task.copies),
    };
    let after = visible::value_in(task.keys, task.copies);
    if !done || before != after {
        return Err(format!("a copy of {before} is {after}"));
    }
    Ok(is_renamed.then(|| Change::deletion(&task.seen)))
}
