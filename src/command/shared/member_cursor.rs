//! The cursors of SSCAN, HSCAN and ZSCAN on a node of a cluster.
//!
//! Each process has the members in an order of its own. The next page of a scan may be asked of
//! another one, because the key's slot has moved or its primary has changed. So a cursor names its
//! process, and any other one answers it with all members and ends the scan. Starting again instead
//! would never end for a client whose requests go to the nodes in turn.

use super::scan_options::{ScanOptions, reply_page_head};
use headcount_base::hash::hash_name;
use headcount_crdt::CURSOR_BITS;
use headcount_node::Node;
use headcount_resp::ReplyWriter;

/// Number of bits that name the process. Cursors stay below 2⁵³, so that clients may hold them in a
/// double.
const SIGNATURE_BITS: u32 = 53 - CURSOR_BITS;

/// Returns the next cursor and a page of about `count` members. `scan` does the same with the
/// cursors of the collection.
pub(crate) fn page<T>(
    node: &Node,
    cursor: u64,
    count: usize,
    scan: impl FnOnce(u64, usize) -> (u64, Vec<T>),
) -> (u64, Vec<T>) {
    if node.cluster.is_none() {
        return scan(cursor, count);
    }
    // The signature is not 0, so that a cursor without a signature counts as that of another
    // process.
    let signature = (hash_name(b"cursor") >> (u64::BITS - SIGNATURE_BITS)).max(1);
    let (next, members) = match cursor == 0 || cursor >> CURSOR_BITS == signature {
        true => scan(cursor % (1 << CURSOR_BITS), count),
        false => scan(0, usize::MAX),
    };
    (if next == 0 { 0 } else { signature << CURSOR_BITS | next }, members)
}

/// Replies with those members of a page that the options ask for. `write` writes a value.
pub(crate) fn reply_with_values<T>(
    reply: &mut ReplyWriter<'_>,
    (next, mut members): (u64, Vec<(&[u8], T)>),
    options: &ScanOptions<'_>,
    write: impl Fn(&mut ReplyWriter<'_>, &T),
) {
    members.retain(|(name, _)| options.wants_name(name));
    reply_page_head(
        reply,
        next,
        if options.names_only { members.len() } else { 2 * members.len() },
    );
    for (name, value) in &members {
        reply.bulk(name);
        if !options.names_only {
            write(reply, value);
        }
    }
}
