//! XLEN, XRANGE and XREVRANGE.

use super::ids::parse_range;
use super::reply::reply_entries;
use crate::{Call, CommandError};
use headcount_base::number::parse_i64;

pub(super) fn xlen(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let length = call.keys.stream(call.key(1))?.map_or(0, |stream| stream.length());
    call.reply.integer(length as i64);
    Ok(())
}

pub(super) fn range(call: &mut Call<'_, '_>, reverse: bool) -> Result<(), CommandError> {
    let (first, last) = if reverse { (3, 2) } else { (2, 3) };
    let range = parse_range(&call.args[first], &call.args[last])?;
    let mut count = None;
    for at in (4..call.args.len()).step_by(2) {
        let number = call.args.get(at + 1).filter(|_| call.args[at].eq_ignore_ascii_case(b"count"));
        let number = parse_i64(number.ok_or(CommandError::SYNTAX)?);
        count = Some(usize::try_from(number.ok_or(CommandError::NOT_INTEGER)?).unwrap_or(0));
    }
    let Some(stream) = call.keys.stream(call.key(1))? else {
        call.reply.empty_array();
        return Ok(());
    };
    if count == Some(0) {
        call.reply.null_array();
        return Ok(());
    }
    let (entries, count) = (stream.entries_in(range), count.unwrap_or(usize::MAX));
    match reverse {
        true => reply_entries(&mut call.reply, entries.rev().take(count)),
        false => reply_entries(&mut call.reply, entries.take(count)),
    };
    Ok(())
}
