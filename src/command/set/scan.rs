//! SSCAN.

use crate::shared::member_cursor;
use crate::shared::scan_options::{ScanOptions, parse_cursor, reply_page};
use crate::{Call, CommandError};
use headcount_node::Node;
use headcount_store::SetView;

/// Sets up to this size are returned in one page, whatever COUNT says. Redis does so with
/// listpack-encoded sets (`set-max-listpack-entries`), and clients rely on that.
const WHOLE_LEN: usize = 128;

pub(super) fn sscan(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let cursor = parse_cursor(&call.args[2])?;
    let set = call.keys.set(call.key(1))?;
    // For a missing key, Redis does not even check the options.
    let (next, members) = match &set {
        Some(set) => page(call.node, set, cursor, ScanOptions::of_members(call.args, 3)?),
        None => (0, Vec::new()),
    };
    reply_page(&mut call.reply, next, &members);
    Ok(())
}

fn page<'v>(
    node: &Node,
    set: &'v SetView<'_>,
    cursor: u64,
    options: ScanOptions<'_>,
) -> (u64, Vec<&'v [u8]>) {
    let count = if set.len() <= WHOLE_LEN { WHOLE_LEN } else { options.count };
    let (next, mut members) =
        member_cursor::page(node, cursor, count, |cursor, count| set.scan(cursor, count));
    members.retain(|member| options.wants_name(member));
    (next, members)
}
