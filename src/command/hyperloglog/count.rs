//! PFCOUNT.

use super::add::join;
use crate::shared::hll_registers::ranks;
use crate::{Call, CommandError};
use headcount_crdt::hll::{self, REGISTERS};

pub(super) fn pfcount(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let count = match call.args.len() {
        2 => call.keys.cardinality(call.key(1))??,
        _ => count_many(call)?,
    };
    call.reply.integer(count as i64);
    Ok(())
}

fn count_many(call: &Call<'_, '_>) -> Result<u64, CommandError> {
    let mut all = Box::new([0; REGISTERS]);
    for index in 1..call.args.len() {
        if let Some((ranks, _)) = ranks(call, call.key(index))? {
            join(&mut all, &ranks);
        }
    }
    Ok(hll::estimate(&all))
}
