//! Conditions for the assertions of the rules in docs/design/paxos.md. Quorums are checked by what
//! they are for: the voters outside them must be too few to act alone.

use crate::NodeId;
use crate::configuration::{Configuration, VoterSet};
use crate::message::{Part, StoredState};

/// Whether every write quorum has a voter for which `is_in` holds.
pub(crate) fn meets_every_write(of: &Configuration, is_in: impl Fn(NodeId) -> bool) -> bool {
    of.next.iter().chain([&of.current]).all(|set| count_outside(set, &is_in) < set.write())
}

/// Whether every read quorum has a voter for which `is_in` holds.
pub(crate) fn meets_every_read(of: &Configuration, is_in: impl Fn(NodeId) -> bool) -> bool {
    of.next.iter().chain([&of.current]).all(|set| count_outside(set, &is_in) < set.read())
}

fn count_outside(set: &VoterSet, is_in: impl Fn(NodeId) -> bool) -> usize {
    set.voters().iter().filter(|voter| !is_in(**voter)).count()
}

/// Whether two voters store different states under one version.
pub(crate) fn share_version(one: &StoredState, other: &StoredState) -> bool {
    matches!((one, other), (Some(one), Some(other)) if one.0 == other.0 && one.1 != other.1)
}

/// Whether a part is a voter's reply, which reflects what the voter has recorded.
pub(crate) fn is_reply(part: &Part) -> bool {
    matches!(
        part,
        Part::Promised { .. }
            | Part::Values { .. }
            | Part::Accepted { .. }
            | Part::Nack { .. }
            | Part::Leased { .. }
            | Part::Collected { .. }
    )
}

/// Whether a node may go from one configuration to another. A direct successor has to share a set
/// of voters with it. Number 0 is the promise of the first configuration.
pub(crate) fn may_follow(before: &Configuration, after: &Configuration) -> bool {
    if before.number == 0 || after.number != before.number + 1 {
        return after.number > before.number;
    }
    after.is_stable() != before.is_stable()
        && after.current == *before.next.as_ref().unwrap_or(&before.current)
}
