//! ZSCAN.

use crate::shared::encoding::is_packed;
use crate::shared::member_cursor;
use crate::shared::scan_options::{ScanOptions, parse_cursor, reply_page_head};
use crate::{Call, CommandError};
use headcount_base::double::{format_f64, format_f64_long};

/// Implements ZSCAN. A set that Redis would store as a listpack is returned in one page, whatever
/// COUNT says, because clients rely on that. As in Redis, the scores of such a set are formatted in
/// a shorter way.
pub(super) fn zscan(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let cursor = parse_cursor(&call.args[2])?;
    let Some(set) = call.keys.sorted(call.key(1))? else {
        // For a missing key, Redis does not even check the options.
        reply_page_head(&mut call.reply, 0, 0);
        return Ok(());
    };
    let options = ScanOptions::of_scores(call.args, 3)?;
    let packed = is_packed(&set, &call.node.config());
    let page = match packed {
        true => (0, set.range(0..set.len()).collect()),
        false => member_cursor::page(call.node, cursor, options.count, |cursor, count| {
            set.scan_scores(cursor, count)
        }),
    };
    member_cursor::reply_with_values(&mut call.reply, page, &options, |reply, score| {
        reply.bulk(&if packed { format_f64(*score) } else { format_f64_long(*score) });
    });
    Ok(())
}
