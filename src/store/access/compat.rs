//! What ONCE does for nodes of earlier releases, which docs/operate/upgrading.md lists.
//!
//! - f80affc and 7d72417 know only the shared record of a token (`once_tokens`). It is written
//!   whenever it is free, so that they recognise a command that a client retries on them.
//! - Releases up to 4b6f60f8 drop no replies (`reply_drops`). They send the error that has replaced
//!   one as they would any stored reply.
//! - A node of 4b6f60f8 repeats its writes when it rejoins. Two duplicate increments may then
//!   differ only in their tokens, so the record of a duplicate has a hash of its token.

use headcount_base::Replica;

/// The format of the notes that 4b6f60f8 writes, whose field names have no epoch.
pub(super) const CANCELLED_BY_WRITER: u8 = 1;

/// Whether the node `me` has to leave a note alone. A node of 4b6f60f8 cancels its own increments,
/// and removes their notes.
pub(super) fn is_left_to_writer(format: u8, writer: Replica, me: Replica) -> bool {
    format == CANCELLED_BY_WRITER && writer.node != me.node
}
