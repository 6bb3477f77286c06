//! ZREMRANGEBYRANK, ZREMRANGEBYSCORE and ZREMRANGEBYLEX.

use super::bounds::{Bounds, By};
use crate::call::MANY;
use crate::sorted_set::reply::reply_count;
use crate::{Call, CommandError, shared::member_deadline};
use headcount_base::Name;
use headcount_store::{EventClasses, Missing, SortedEdit};
use std::ops::Range;

pub(super) fn remove(
    call: &mut Call<'_, '_>,
    by: By,
    event: &'static str,
) -> Result<(), CommandError> {
    let bounds = Bounds::parse(by, &call.args[2], &call.args[3])?;
    let key = call.key(1);
    let set = call.keys.sorted(key)?;
    let (ranks, len) = set.map_or((0..0, 0), |set| (bounds.of(&set, false), set.len()));
    call.check_load(ranks.len())?;
    let removed = if ranks.is_empty() {
        // An edit is logged and sent to peers even if it removes nothing.
        None
    } else if ranks.len() == len && len > MANY {
        // If no member is left, the key is deleted as a whole.
        call.keys.free_later();
        call.keys.delete(key).then_some(len)
    } else {
        call.keys.edit_sorted(key, Missing::Skip, |set| remove_ranks(set, ranks))?
    };
    if removed.is_some_and(|removed| removed > 0) {
        member_deadline::removed(call.keys, EventClasses::SORTED_SET, event, key)?;
    }
    reply_count(call, removed.unwrap_or(0));
    Ok(())
}

/// Removes the members at these ranks, and returns their number.
fn remove_ranks(set: &mut SortedEdit<'_>, ranks: Range<usize>) -> usize {
    let members: Vec<Name> = set.view().range(ranks).map(|(it, _)| Name::from_slice(it)).collect();
    members.iter().filter(|member| set.remove(member)).count()
}
