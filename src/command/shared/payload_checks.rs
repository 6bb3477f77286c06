//! What commands check before they return or merge a replicated state.

use crate::{Call, CommandError};
use headcount_base::Stamp;

/// Refuses to return a state while the disk fails, because a crash could take it from this node.
pub(crate) fn check_disk(call: &Call<'_, '_>) -> Result<(), CommandError> {
    match call.node.disk().and_then(|disk| disk.failure()) {
        None => Ok(()),
        Some(failure) => {
            Err(CommandError::text(format!("MISCONF Errors writing to the AOF file: {failure}")))
        }
    }
}

/// Refuses to merge a state from the future, which would win over later writes.
pub(crate) fn check_not_ahead(call: &Call<'_, '_>, max_stamp: Stamp) -> Result<(), CommandError> {
    let here_ms = call.now_ms().max(call.node.keyspace.last_stamp().ms());
    let ahead_ms = max_stamp.ms().saturating_sub(here_ms);
    if ahead_ms > 0 && ahead_ms > call.node.config().cluster_clocks.max_stamp_ahead_ms.into() {
        return Err(CommandError::text(format!(
            "ERR the payload is {ahead_ms} ms ahead of this node's clock, more than cluster-max-stamp-ahead allows"
        )));
    }
    Ok(())
}
