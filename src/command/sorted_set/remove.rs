//! ZREM.

use super::reply::reply_count;
use crate::{Call, CommandError, shared::member_deadline};
use headcount_store::{EventClasses, Missing};

pub(super) fn zrem(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let (key, members) = (call.key(1), call.args.from(2));
    let removed = call.keys.edit_sorted(key, Missing::Skip, |set| {
        members.iter().filter(|member| set.remove(member)).count()
    })?;
    if removed.is_some_and(|removed| removed > 0) {
        member_deadline::removed(call.keys, EventClasses::SORTED_SET, "zrem", key)?;
    }
    reply_count(call, removed.unwrap_or(0));
    Ok(())
}
