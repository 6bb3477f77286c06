//! The direct functions of SADD, SCARD and SISMEMBER.

use crate::shared::direct::{DirectCall, DirectEffect};
use headcount_store::AccessError;

/// Answers an SADD that changes nothing, because the set has all its members.
pub(crate) fn sadd(call: &mut DirectCall<'_, '_>) -> Result<DirectEffect, AccessError> {
    if !call.key.has_members(call.args.from(2).iter())? {
        return Err(AccessError::NeedsExclusive);
    }
    call.reply.integer(0);
    Ok(DirectEffect::Unchanged)
}

pub(crate) fn sismember(call: &mut DirectCall<'_, '_>) -> Result<DirectEffect, AccessError> {
    let set = call.key.set()?;
    let member = call.args.get(2).unwrap_or_default();
    let is_found = set.as_ref().is_some_and(|set| set.contains(member));
    call.reply.integer(i64::from(is_found));
    Ok(DirectEffect::of_read(set.is_some()))
}

pub(crate) fn scard(call: &mut DirectCall<'_, '_>) -> Result<DirectEffect, AccessError> {
    let len = call.key.set()?.map(|set| set.len());
    call.reply.integer(len.unwrap_or(0) as i64);
    Ok(DirectEffect::of_read(len.is_some()))
}
