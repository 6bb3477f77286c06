//! INCREX on a register. The arithmetic is shared with ordinary keys, in `bounded`.

use super::apply::{move_deadline, text, write};
use super::operation::{AddWithin, DeadlineChange, OperationError, Reply};
use super::register::{State, Value};
use crate::bounded::{Amount, BoundedSum, SumBounds, add_within};
use headcount_base::long_double::LongDouble;

/// A number type that INCREX supports.
pub(super) trait IncrexNumber: Amount {
    const NOT_ONE: OperationError;
    const APPLIED_OVERFLOW: OperationError;

    fn text(self) -> Value;

    fn reply(value: Self, applied: Self) -> Reply;
}

/// Runs INCREX. If the sum is out of bounds and `saturates` is false, neither the value nor the
/// deadline changes.
pub(super) fn run<A: IncrexNumber>(add: &AddWithin<A>, state: &mut State, now_ms: u64) -> Reply {
    let AddWithin { by, lower, upper, saturates, deadline, only_without_deadline } = *add;
    let current = match stored::<A>(state) {
        Ok(current) => current,
        Err(error) => return Reply::Error(error),
    };
    match add_within(current, by, SumBounds { lower, upper }, saturates) {
        Some(BoundedSum::To { value, applied }) => {
            write(state, value.text(), DeadlineChange::Keep, now_ms);
            if !only_without_deadline || state.deadline_ms.is_none() {
                move_deadline(state, deadline, now_ms);
            }
            A::reply(value, applied)
        }
        Some(BoundedSum::Refused) => A::reply(current, A::from_integer(0)),
        None => Reply::Error(A::APPLIED_OVERFLOW),
    }
}

/// The number stored in a register; 0 if the key is absent.
fn stored<A: IncrexNumber>(state: &State) -> Result<A, OperationError> {
    let Some(text) = &state.value else { return Ok(A::from_integer(0)) };
    let value = A::parse(text).ok_or(A::NOT_ONE)?;
    if value.is_finite() { Ok(value) } else { Err(OperationError::InfiniteValue) }
}

impl IncrexNumber for i64 {
    const NOT_ONE: OperationError = OperationError::NotInteger;
    const APPLIED_OVERFLOW: OperationError = OperationError::AppliedOverflow;

    fn text(self) -> Value {
        text(self)
    }

    fn reply(value: i64, applied: i64) -> Reply {
        Reply::Pair(value, applied)
    }
}

impl IncrexNumber for LongDouble {
    const NOT_ONE: OperationError = OperationError::NotFloat;
    const APPLIED_OVERFLOW: OperationError = OperationError::AppliedInfinite;

    fn text(self) -> Value {
        self.to_redis_string().into_bytes().into()
    }

    fn reply(value: LongDouble, applied: LongDouble) -> Reply {
        Reply::FloatPair(value.text(), applied.text())
    }
}
