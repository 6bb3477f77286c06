//! ZRANGESTORE.

use super::options::{Preset, RangeQuery};
use crate::shared::stored_deadlines::KeptBy;
use crate::sorted_set::events::{self, StoredMembers};
use crate::sorted_set::reply::reply_count;
use crate::{Call, CommandError};
use headcount_base::Name;
use headcount_store::AnySet;

/// Stores a range. The destination may have any type and may be the source, since it is replaced
/// only after the range is read.
pub(super) fn zrangestore(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let query = RangeQuery::parse(call.args.from(3), Preset { stores: true, ..Preset::default() })?;
    let set = call.keys.sorted(call.key(2))?;
    let scores = set.as_ref().map_or_else(Vec::new, |set| {
        let members = set.range(query.ranks(set));
        members.map(|(member, score)| (Name::from_slice(member), score)).collect()
    });
    let members = StoredMembers::new(scores, &[set.map(AnySet::Sorted)], KeptBy::First);
    let destination = call.key(1);
    let count = events::store(call.keys, "zrangestore", destination, &members);
    reply_count(call, count);
    Ok(())
}
