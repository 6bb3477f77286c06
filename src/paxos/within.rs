//! INCREX on a register. The arithmetic is shared with ordinary keys, in `bounded`.

use super::apply::{move_deadline, text, write};
use super::operation::{AddWithin, Deadline, Error, Reply};
use super::register::{State, Value};
use crate::bounded::{Amount, Bounds, Step, add_within};
use headcount_base::long_double::LongDouble;

/// A number type that INCREX supports.
pub(super) trait Counted: Amount {
    const NOT_ONE: Error;
    const APPLIED_OVERFLOW: Error;

    fn text(self) -> Value;

    fn reply(value: Self, applied: Self) -> Reply;
}

/// Runs INCREX. If the sum is out of bounds and `saturates` is false, neither the value nor the
/// deadline changes.
pub(super) fn run<A: Counted>(add: &AddWithin<A>, state: &mut State, now_ms: u64) -> Reply {
    let AddWithin { by, lower, upper, saturates, deadline, only_without_deadline } = *add;
    let current = match stored::<A>(state) {
        Ok(current) => current,
        Err(error) => return Reply::Error(error),
    };
    match add_within(current, by, Bounds { lower, upper }, saturates) {
        Some(Step::To { value, applied }) => {
            write(state, value.text(), Deadline::Keep, now_ms);
            if !only_without_deadline || state.deadline_ms.is_none() {
                move_deadline(state, deadline, now_ms);
            }
            A::reply(value, applied)
        }
        Some(Step::Refused) => A::reply(current, A::from_integer(0)),
        None => Reply::Error(A::APPLIED_OVERFLOW),
    }
}

/// The number stored in a register; 0 if the key is absent.
fn stored<A: Counted>(state: &State) -> Result<A, Error> {
    let Some(text) = &state.value else { return Ok(A::from_integer(0)) };
    let value = A::parse(text).ok_or(A::NOT_ONE)?;
    if value.is_finite() { Ok(value) } else { Err(Error::InfiniteValue) }
}

impl Counted for i64 {
    const NOT_ONE: Error = Error::NotInteger;
    const APPLIED_OVERFLOW: Error = Error::AppliedOverflow;

    fn text(self) -> Value {
        text(self)
    }

    fn reply(value: i64, applied: i64) -> Reply {
        Reply::Pair(value, applied)
    }
}

impl Counted for LongDouble {
    const NOT_ONE: Error = Error::NotFloat;
    const APPLIED_OVERFLOW: Error = Error::AppliedInfinite;

    fn text(self) -> Value {
        self.to_redis_string().into_bytes().into()
    }

    fn reply(value: LongDouble, applied: LongDouble) -> Reply {
        Reply::FloatPair(value.text(), applied.text())
    }
}
