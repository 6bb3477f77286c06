//! ZREMRANGEBYRANK, ZREMRANGEBYSCORE and ZREMRANGEBYLEX.

use super::bounds::{Bounds, By};
use crate::call::MANY;
use crate::sorted_set::reply::reply_count;
use crate::{Call, CommandError, shared::member_deadline};
use headcount_store::{EventClasses, Missing, SortedEdit};

pub(super) fn remove(
    call: &mut Call<'_, '_>,
    by: By,
    event: &'static str,
) -> Result<(), CommandError> {
    let bounds = Bounds::parse(by, &call.args[2], &call.args[3])?;
    let key = call.key(1);
    let (within, len) = match call.keys.sorted(key)? {
        Some(set) if set.len() > MANY => (bounds.of(&set, false).len(), set.len()),
        _ => (0, 0),
    };
    call.check_load(within)?;
    let removed = match within == len && len > 0 {
        // If no member is left, the key is deleted as a whole.
        true => {
            call.keys.free_later();
            call.keys.delete(key).then_some(len)
        }
        false => call.keys.edit_sorted(key, Missing::Skip, |set| remove_within(set, &bounds))?,
    };
    if removed.is_some_and(|removed| removed > 0) {
        member_deadline::removed(call.keys, EventClasses::SORTED_SET, event, key)?;
    }
    reply_count(call, removed.unwrap_or(0));
    Ok(())
}

/// Removes the members within `bounds`, and returns their number.
fn remove_within(set: &mut SortedEdit<'_>, bounds: &Bounds<'_>) -> usize {
    let members: Vec<Vec<u8>> = {
        let view = set.view();
        let members = view.range(bounds.of(&view, false));
        members.map(|(member, _)| member.to_vec()).collect()
    };
    members.iter().filter(|member| set.remove(member)).count()
}
