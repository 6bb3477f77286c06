//! HSCAN.

use crate::shared::member_cursor;
use crate::shared::scan_options::{ScanOptions, parse_cursor, reply_page};
use crate::{Call, CommandError};
use headcount_resp::ReplyWriter;

pub(super) fn hscan(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let cursor = parse_cursor(&call.args[2])?;
    let Some(hash) = call.keys.hash(call.key(1))? else {
        // For a missing key, Redis does not even check the options.
        reply_page::<&[u8]>(&mut call.reply, 0, &[], None);
        return Ok(());
    };
    let options = ScanOptions::of_fields(call.args, 3)?;
    // Redis returns a listpack-encoded hash in one call, and clients rely on that.
    let packed = call.node.config().encodings.hash_max_listpack_entries;
    let packed = usize::try_from(packed).unwrap_or(usize::MAX);
    let count = if hash.len() <= packed { hash.len() } else { options.count };
    let (next, mut names) =
        member_cursor::page(call.node, cursor, count, |cursor, count| hash.scan(cursor, count));
    names.retain(|name| options.wants_name(name));
    let value = |reply: &mut ReplyWriter<'_>, name: &[u8]| {
        reply.bulk(hash.get(name).as_deref().unwrap_or_default());
    };
    reply_page(&mut call.reply, next, &names, if options.names_only { None } else { Some(&value) });
    Ok(())
}
