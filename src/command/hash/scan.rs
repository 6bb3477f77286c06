//! HSCAN.

use crate::shared::member_cursor;
use crate::shared::scan_options::{ScanOptions, parse_cursor, reply_page_head};
use crate::{Call, CommandError};

pub(super) fn hscan(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let cursor = parse_cursor(&call.args[2])?;
    let Some(hash) = call.keys.hash(call.key(1))? else {
        // For a missing key, Redis does not even check the options.
        reply_page_head(&mut call.reply, 0, 0);
        return Ok(());
    };
    let options = ScanOptions::of_fields(call.args, 3)?;
    // Redis returns a listpack-encoded hash in one call, and clients rely on that.
    let packed = call.node.config().encodings.hash_max_listpack_entries;
    let packed = usize::try_from(packed).unwrap_or(usize::MAX);
    let count = if hash.len() <= packed { hash.len() } else { options.count };
    let scan = |cursor, count| hash.scan_fields(cursor, count);
    let page = member_cursor::page(call.node, cursor, count, scan);
    member_cursor::reply_with_values(&mut call.reply, page, &options, |reply, it| reply.bulk(it));
    Ok(())
}
