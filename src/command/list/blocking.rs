//! BLPOP, BRPOP, BLMPOP, BLMOVE and BRPOPLPUSH, which wait if their lists are empty.

use super::end;
use super::pop::{ManyPopped, pop_first};
use crate::blocking::{pop_or_wait, timeout_ms, wait};
use crate::shared::popping::{Popped, move_element, reply_popped, take};
use crate::{Call, CommandError};
use headcount_base::Name;
use headcount_store::{BlockedOperation, End, KeyRef};

pub(super) fn pop(call: &mut Call<'_, '_>, end: End) -> Result<(), CommandError> {
    let args = call.args;
    let (last, db) = (args.len() - 1, call.session.db);
    let timeout_ms = timeout_ms(&args[last], call.now_ms())?;
    let names = args.first(last).from(1);
    pop_or_wait(call, names, BlockedOperation::Pop { end }, timeout_ms, |call, ticket| {
        for name in names.iter() {
            let elements = take(call.keys, KeyRef::new(db, name), end, 1, ticket)?;
            if !elements.is_empty() {
                reply_popped(&mut call.reply, name, &elements, Popped::One);
                return Ok(true);
            }
        }
        Ok(false)
    })
}

pub(super) fn blmpop(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let timeout_ms = timeout_ms(&call.args[1], call.now_ms())?;
    let wanted = ManyPopped::parse(call.args.from(2))?;
    let operation = BlockedOperation::PopMany { end: wanted.end, count: wanted.count };
    pop_or_wait(call, wanted.names, operation, timeout_ms, |call, it| pop_first(call, &wanted, it))
}

pub(super) fn blmove(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let (from, to) = (end(&call.args[3])?, end(&call.args[4])?);
    transfer(call, from, to)
}

pub(super) fn transfer(call: &mut Call<'_, '_>, from: End, to: End) -> Result<(), CommandError> {
    let args = call.args;
    let timeout_ms = timeout_ms(&args[args.len() - 1], call.now_ms())?;
    let (source, destination) = (call.key(1), call.key(2));
    match move_element(call.keys, source, from, destination, to)? {
        Some(element) => call.reply.bulk(&element),
        None => {
            let destination = Name::from_slice(destination.name);
            let operation = BlockedOperation::Move { from, to, destination };
            wait(call, std::iter::once(source.name), operation, timeout_ms);
        }
    }
    Ok(())
}
