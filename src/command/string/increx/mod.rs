//! INCREX (Redis 8.8): increments a key within bounds and sets its deadline in one step.

mod amount;
pub(super) mod linearizable;
mod options;

use crate::shared::key_deadline::end_at;
use crate::{Call, CommandError};
use amount::Counted;
use headcount_base::long_double::LongDouble;
use headcount_paxos::bounded::{BoundedSum, add_within};
use headcount_store::{Deadline, EventClasses};
use options::{IncrexOptions, NumberKind};

pub(super) fn increx(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let options = IncrexOptions::parse(call.args.from(2))?;
    match options.kind {
        NumberKind::Integer => run::<i64>(call, &options),
        NumberKind::Float => run::<LongDouble>(call, &options),
    }
}

/// Increments the key and sets its deadline. If the result is out of bounds, then without SATURATE
/// neither the value nor the deadline changes, and a missing key is not created.
fn run<A: Counted>(
    call: &mut Call<'_, '_>,
    options: &IncrexOptions<'_>,
) -> Result<(), CommandError> {
    let by: A = options.increment()?;
    let bounds = options.bounds()?;
    let deadline = options.expiry.deadline("increx", call.now_ms())?;
    let current = current(call)?;
    let step = add_within(current, by, bounds, options.saturate).ok_or(A::APPLIED_OVERFLOW)?;
    match step {
        BoundedSum::To { value, applied } => {
            A::store(call, call.key(1), value, applied)?;
            call.keys.notify(EventClasses::STRING, A::EVENT, call.key(1));
            apply_deadline(call, deadline, options.only_without_deadline)?;
            reply(call, value, applied);
        }
        BoundedSum::Refused => reply(call, current, A::from_integer(0)),
    }
    Ok(())
}

fn current<A: Counted>(call: &Call<'_, '_>) -> Result<A, CommandError> {
    match call.keys.string(call.key(1))? {
        Some(string) => amount::parse_stored(&string),
        None => Ok(A::from_integer(0)),
    }
}

fn apply_deadline(
    call: &mut Call<'_, '_>,
    deadline: Deadline,
    only_without_deadline: bool,
) -> Result<(), CommandError> {
    let key = call.key(1);
    let at_ms = match deadline {
        Deadline::Keep => return Ok(()),
        Deadline::Clear => None,
        Deadline::At(at_ms) => Some(at_ms),
    };
    let has_deadline = || call.keys.deadline(key).map(|found| found.flatten().is_some());
    if !(only_without_deadline && has_deadline()?) {
        end_at(call.keys, key, at_ms);
    }
    Ok(())
}

fn reply<A: Counted>(call: &mut Call<'_, '_>, value: A, applied: A) {
    call.reply.array(2);
    value.reply(&mut call.reply);
    applied.reply(&mut call.reply);
}
