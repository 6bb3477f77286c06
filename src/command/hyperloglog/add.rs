//! PFADD and PFMERGE.

use crate::shared::hll_registers::{merge, raise, ranks};
use crate::{Call, CommandError};
use headcount_crdt::hll::{self, HllEncoding, Ranks};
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
    let (mut all, mut is_dense) = (Box::new([0; hll::REGISTERS]), false);
    for index in 1..call.args.len() {
        if let Some((ranks, form)) = ranks(call, call.key(index))? {
            join(&mut all, &ranks);
            is_dense |= form == HllEncoding::Dense;
        }
    }
    call.keys.notify_missed(true);
    merge(call, key, &all, is_dense)?;
    // As in Redis, PFMERGE always counts as a change for WATCH and publishes `pfadd`, even if no
    // register rose.
    call.keys.notify_watchers(key);
    call.keys.notify(EventClasses::STRING, "pfadd", key);
    call.reply.ok();
    Ok(())
}

pub(super) fn join(all: &mut Ranks, other: &Ranks) {
    all.iter_mut().zip(other).for_each(|(rank, other)| *rank = (*rank).max(*other));
}
