//! The slots that a node of a Redis Cluster has.

use crate::cli::ServerAddress;
use crate::follow::error::FollowError;
use crate::remote::{call, info, unexpected};
use headcount_client::{Client, Reply};
use headcount_store::SlotSet;

/// Returns the slots of this node, or `None` if the server is not part of a cluster. Fails if the
/// node has no slots, as is the case with replicas.
pub(crate) fn own_slots(
    redis: &mut Client,
    target: &ServerAddress,
) -> Result<Option<SlotSet>, FollowError> {
    if !info(redis, "cluster")?.is_some_and(|info| info.contains("cluster_enabled:1")) {
        return Ok(None);
    }
    let me = call(redis, &[b"CLUSTER", b"MYID"])?;
    let Reply::Array(ranges) = call(redis, &[b"CLUSTER", b"SLOTS"])? else {
        return Err(unexpected(&me).into());
    };
    let slots: SlotSet = ranges.iter().filter_map(|range| range_of(range, &me)).flatten().collect();
    match slots.is_empty() {
        true => Err(FollowError::NoSlots(target.clone())),
        false => Ok(Some(slots)),
    }
}

/// Returns a range of CLUSTER SLOTS if this node is its master, which comes first.
fn range_of(range: &Reply, me: &Reply) -> Option<std::ops::RangeInclusive<u16>> {
    let Reply::Array(parts) = range else { return None };
    let [Reply::Integer(first), Reply::Integer(last), Reply::Array(master), ..] = &parts[..] else {
        return None;
    };
    let is_mine = master.get(2) == Some(me);
    is_mine.then_some(u16::try_from(*first).ok()?..=u16::try_from(*last).ok()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_master_has_its_slots() {
        let node = |id: &str| {
            let address = [Reply::Bulk(b"127.0.0.1".to_vec()), Reply::Integer(7000)];
            Reply::Array([&address[..], &[Reply::Bulk(id.into())]].concat())
        };
        let range = Reply::Array(vec![Reply::Integer(5), Reply::Integer(9), node("a"), node("b")]);
        assert_eq!(range_of(&range, &Reply::Bulk(b"a".to_vec())), Some(5..=9));
        assert_eq!(range_of(&range, &Reply::Bulk(b"b".to_vec())), None);
        assert_eq!(range_of(&Reply::Null, &Reply::Null), None);
    }
}
