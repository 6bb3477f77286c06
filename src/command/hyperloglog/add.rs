//! PFADD and PFMERGE.

use crate::shared::hll_registers::{merge, raise, union};
use crate::{Call, CommandError};
use headcount_crdt::hll;
use headcount_store::EventClasses;

pub(super) fn pfadd(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let key = call.key(1);
    let elements = call.args.from(2);
    let raised: Vec<(u16, u8)> = elements.iter().map(hll::hash).collect();
    let is_changed = raise(call, key, raised)?;
    if is_changed {
        call.keys.notify(EventClasses::STRING, "pfadd", key);
    }
    call.reply.integer(is_changed.into());
    Ok(())
}

pub(super) fn pfmerge(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let key = call.key(1);
    let (all, is_dense) = union(call)?;
    call.keys.notify_missed(true);
    merge(call, key, all, is_dense)?;
    // As in Redis, PFMERGE always counts as a change for WATCH and publishes `pfadd`, even if no
    // register rose.
    call.keys.notify_watchers(key);
    call.keys.notify(EventClasses::STRING, "pfadd", key);
    call.reply.ok();
    Ok(())
}
