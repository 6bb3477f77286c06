//! PFCOUNT.

use crate::shared::hll_registers::union;
use crate::{Call, CommandError};

pub(super) fn pfcount(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let count = match call.args.len() {
        2 => call.keys.cardinality(call.key(1))??,
        _ => union(call)?.0.estimate(),
    };
    call.reply.integer(count as i64);
    Ok(())
}
