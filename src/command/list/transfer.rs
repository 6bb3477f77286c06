//! LMOVE and RPOPLPUSH.

use super::end;
use crate::shared::popping::move_element;
use crate::{Call, CommandError};
use headcount_store::End;

pub(super) fn lmove(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let (from, to) = (end(&call.args[3])?, end(&call.args[4])?);
    transfer(call, from, to)
}

pub(super) fn transfer(call: &mut Call<'_, '_>, from: End, to: End) -> Result<(), CommandError> {
    let (source, destination) = (call.key(1), call.key(2));
    match move_element(call.keys, source, from, destination, to)? {
        Some(element) => call.reply.bulk(&element),
        None => call.reply.null(),
    }
    Ok(())
}
