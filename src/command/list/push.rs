//! LPUSH and RPUSH, and LPUSHX and RPUSHX, which do not create the list.

use super::reply_count;
use crate::shared::popping::pushed;
use crate::{Call, CommandError};
use headcount_store::{End, EventClasses, Missing};

pub(super) fn push(
    call: &mut Call<'_, '_>,
    end: End,
    missing: Missing,
) -> Result<(), CommandError> {
    let (key, elements) = (call.key(1), call.args.from(2));
    let len = call.keys.edit_list(key, missing, |list| {
        elements.iter().for_each(|element| list.push(end, element));
        list.len()
    })?;
    if len.is_some() {
        call.keys.notify(EventClasses::LIST, pushed(end), key);
    }
    reply_count(call, len.unwrap_or(0));
    Ok(())
}
