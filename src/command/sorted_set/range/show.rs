//! ZRANGE and the older commands that it replaces, such as ZREVRANGE.

use super::options::{Preset, RangeQuery};
use crate::sorted_set::reply::reply_members;
use crate::{Call, CommandError};

pub(super) fn show(call: &mut Call<'_, '_>, preset: Preset) -> Result<(), CommandError> {
    let query = RangeQuery::parse(call.args.from(2), preset)?;
    let Some(set) = call.keys.sorted(call.key(1))? else {
        call.reply.empty_array();
        return Ok(());
    };
    let members = set.range(query.ranks(&set));
    if query.reverse {
        reply_members(&mut call.reply, members.rev(), query.with_scores);
    } else {
        reply_members(&mut call.reply, members, query.with_scores);
    }
    Ok(())
}
