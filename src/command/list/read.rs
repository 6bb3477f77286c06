//! LLEN, LRANGE and LINDEX.

use super::{reply_count, resolve_index, resolve_range};
use crate::{Call, CommandError};

pub(super) fn llen(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let len = call.keys.list(call.key(1))?.map_or(0, |list| list.len());
    reply_count(call, len);
    Ok(())
}

pub(super) fn lrange(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let (start, stop) = (call.integer(2)?, call.integer(3)?);
    let Some(list) = call.keys.list(call.key(1))? else {
        call.reply.empty_array();
        return Ok(());
    };
    let places = resolve_range(start, stop, list.len());
    call.reply.array(places.len());
    list.range(places).for_each(|element| call.reply.bulk(element));
    Ok(())
}

/// Replies with an element. As in Redis, the index is not checked if the list does not exist.
pub(super) fn lindex(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let index = call.integer(2);
    let Some(list) = call.keys.list(call.key(1))? else {
        call.reply.null();
        return Ok(());
    };
    match resolve_index(index?, list.len()).and_then(|place| list.get(place)) {
        Some(element) => call.reply.bulk(element),
        None => call.reply.null(),
    }
    Ok(())
}
