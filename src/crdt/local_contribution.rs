//! Local contributions: the increments of one replica in a key.

use super::{Kind, Members};
use headcount_base::Stamp;
use headcount_base::decimal::Decimal;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A copy of one replica's counter cells in the newest incarnation of a key. The default value, all
/// zeros, means that the replica has no cells there.
///
/// Each batch for peers keeps such copies from before its writes, as *baselines*. They tell which
/// increments a peer lacks: for COUNTER.INFO, and when the node rejoins after it was removed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LocalContribution {
    /// The stamp at which the integer cell was opened. No other cell of the replica in this key has
    /// this stamp.
    pub opened: Stamp,
    /// The sum of all additions in the integer cell (P of the PN-Counter).
    pub added: u128,
    /// The sum of all subtractions in the integer cell (N of the PN-Counter).
    pub subtracted: u128,
    /// The float cell; few keys have one.
    pub float: Option<Box<LocalFloat>>,
    /// The counter cell of a score. Members of sorted sets have no other cell.
    pub score: Option<Box<LocalScore>>,
    /// The contributions to the values of members, for those members that were changed after the
    /// copy was taken.
    pub members: Option<Box<LocalMembers>>,
}

/// The contributions of one replica to members of a key, by type and name of the member.
pub(crate) type LocalMembers = BTreeMap<(Kind, Vec<u8>), LocalContribution>;

/// The counter cell of one replica in the score of a sorted set's member.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LocalScore {
    pub opened: Stamp,
    /// The number of increments.
    pub seq: u64,
    /// Bits of the two doubles that make up the sum.
    pub(crate) sum: [u64; 2],
}

/// The float cell of one replica.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LocalFloat {
    pub opened: Stamp,
    /// The number of additions.
    pub seq: u64,
    pub sum: Decimal,
}

impl LocalContribution {
    /// Returns the recorded contribution to a member.
    pub fn member(&self, kind: Kind, name: &[u8]) -> Option<&LocalContribution> {
        self.members.as_ref()?.get(&(kind, name.to_vec()))
    }

    /// Records the contribution to a member, unless an earlier one is recorded.
    pub fn note_member(&mut self, kind: Kind, name: &[u8], own: &LocalContribution) {
        let members = self.members.get_or_insert_default();
        members.entry((kind, name.to_vec())).or_insert_with(|| own.clone());
    }

    /// Records the baselines of a collection's changed members.
    pub fn note_baselines(&mut self, members: &dyn Members) {
        members.for_each_baseline(&mut |name, own| self.note_member(members.kind(), name, own));
    }

    /// Adds the contributions to members that only `later` has recorded.
    pub fn note_members_of(&mut self, later: &LocalContribution) {
        for ((kind, name), own) in later.members.iter().flat_map(|members| members.iter()) {
            self.note_member(*kind, name, own);
        }
    }

    /// The number of members with a recorded contribution.
    pub fn members_noted(&self) -> usize {
        self.members.as_ref().map_or(0, |members| members.len())
    }

    /// Approximate heap bytes of the recorded contributions to members.
    pub fn members_bytes(&self) -> usize {
        let members = self.members.iter().flat_map(|members| members.keys());
        members
            .map(|(_, name)| size_of::<((Kind, Vec<u8>), LocalContribution)>() + name.len())
            .sum()
    }

    /// Returns only the counter cells that were opened at or before `since`.
    pub fn opened_by(&self, since: Stamp) -> LocalContribution {
        let mut old = LocalContribution::default();
        if self.opened <= since {
            (old.opened, old.added, old.subtracted) = (self.opened, self.added, self.subtracted);
        }
        old.float = self.float.clone().filter(|float| float.opened <= since);
        old.score = self.score.clone().filter(|score| score.opened <= since);
        for ((kind, name), own) in self.members.iter().flat_map(|members| members.iter()) {
            let own = own.opened_by(since);
            if own != LocalContribution::default() {
                old.note_member(*kind, name, &own);
            }
        }
        old
    }

    /// Returns the sum of all integer and float increments that were made after the copy `before`.
    pub fn since(&self, before: &LocalContribution) -> Decimal {
        let (mut added, mut subtracted) = (self.added, self.subtracted);
        if self.opened == before.opened {
            added = added.saturating_sub(before.added);
            subtracted = subtracted.saturating_sub(before.subtracted);
        }
        let mut sum = Decimal::from(i128::try_from(added).unwrap_or(i128::MAX));
        sum = &sum - &Decimal::from(i128::try_from(subtracted).unwrap_or(i128::MAX));
        match (&self.float, &before.float) {
            (Some(now), Some(then)) if now.opened == then.opened => sum += &(&now.sum - &then.sum),
            (Some(now), _) => sum += &now.sum,
            (None, _) => {}
        }
        sum
    }
}
