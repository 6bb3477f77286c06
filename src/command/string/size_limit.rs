//! The maximum length of strings.

use crate::{Call, CommandError};
use headcount_replication::batch::WRITE_BYTES_MAX;

const TOO_LONG: CommandError =
    CommandError::fixed("ERR string exceeds maximum allowed size (proto-max-bulk-len)");

/// Returns the maximum length of a string in bytes: `proto-max-bulk-len`, unless so long a string
/// could not be stored.
pub(super) fn max_bytes(call: &Call<'_, '_>) -> u64 {
    call.node.config().proto_max.bulk_len_bytes.min(WRITE_BYTES_MAX as u64)
}

/// Checks that a string stays within the limit if `added` bytes are written at `offset`. Fails with
/// Redis's error about `proto-max-bulk-len`.
pub(super) fn check(call: &Call<'_, '_>, offset: u64, added: usize) -> Result<(), CommandError> {
    let fits = u64::try_from(added)
        .ok()
        .and_then(|added| offset.checked_add(added))
        .is_some_and(|total| total <= max_bytes(call));
    if fits { Ok(()) } else { Err(TOO_LONG) }
}
