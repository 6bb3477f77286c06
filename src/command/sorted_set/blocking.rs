//! BZPOPMIN, BZPOPMAX and BZMPOP, which wait if their sorted sets are empty.

use super::pop::{parse_zmpop, pop, pop_first, reply_one_popped};
use crate::blocking::{pop_or_wait, timeout_ms};
use crate::{Call, CommandError};
use headcount_store::{BlockedOperation, KeyRef, ScoreEnd};

pub(super) fn pop_one(call: &mut Call<'_, '_>, edge: ScoreEnd) -> Result<(), CommandError> {
    let args = call.args;
    let (last, db) = (args.len() - 1, call.session.db);
    let timeout_ms = timeout_ms(&args[last], call.now_ms())?;
    let names = args.first(last).from(1);
    pop_or_wait(call, names, BlockedOperation::PopScored { edge }, timeout_ms, |call, ticket| {
        for name in names.iter() {
            if let Some(popped) = pop(call.keys, KeyRef::new(db, name), edge, 1, ticket)? {
                reply_one_popped(&mut call.reply, name, &popped);
                return Ok(true);
            }
        }
        Ok(false)
    })
}

/// Implements `BZMPOP timeout numkeys key… MIN|MAX [COUNT count]`.
pub(super) fn bzmpop(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let timeout_ms = timeout_ms(&call.args[1], call.now_ms())?;
    let (names, edge, count) = parse_zmpop(call.args.from(1))?;
    let operation = BlockedOperation::PopManyScored { edge, count };
    pop_or_wait(call, names, operation, timeout_ms, |call, ticket| {
        pop_first(call, names, edge, count, ticket)
    })
}
