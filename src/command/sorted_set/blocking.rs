//! BZPOPMIN, BZPOPMAX and BZMPOP, which wait if their sorted sets are empty.

use super::pop::{parse_zmpop, pop, pop_first, reply_one_popped};
use crate::blocking::{timeout_ms, wait};
use crate::{Call, CommandError};
use headcount_store::{BlockedOperation, KeyRef, ScoreEnd};

pub(super) fn pop_one(call: &mut Call<'_, '_>, edge: ScoreEnd) -> Result<(), CommandError> {
    let args = call.args;
    let (last, db) = (args.len() - 1, call.session.db);
    let timeout_ms = timeout_ms(&args[last], call.now_ms())?;
    let names = args.first(last).from(1);
    for name in names.iter() {
        if let Some(popped) = pop(call.keys, KeyRef::new(db, name), edge, 1)? {
            reply_one_popped(&mut call.reply, name, &popped);
            return Ok(());
        }
    }
    wait(call, names.iter(), BlockedOperation::PopScored { edge }, timeout_ms);
    Ok(())
}

/// Implements `BZMPOP timeout numkeys key… MIN|MAX [COUNT count]`.
pub(super) fn bzmpop(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let timeout_ms = timeout_ms(&call.args[1], call.now_ms())?;
    let (names, edge, count) = parse_zmpop(call.args.from(1))?;
    if !pop_first(call, names, edge, count)? {
        wait(call, names.iter(), BlockedOperation::PopManyScored { edge, count }, timeout_ms);
    }
    Ok(())
}
