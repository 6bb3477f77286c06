//! Voters and their quorums. Read and write quorums have separate sizes (Flexible Paxos).

use super::NodeId;
use headcount_base::{Name, is_planted};
use std::collections::{BTreeMap, BTreeSet};
use thiserror::Error;
use xxhash_rust::xxh3::xxh3_64;

/// Maximum number of voters. Every voter takes part in every round, so more of them cost speed.
pub(crate) const VOTERS_MAX: usize = 16;

/// A set of voters with the sizes of its read and write quorums.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct VoterSet {
    voters: BTreeSet<NodeId>,
    read: usize,
    write: usize,
}

/// Why a set of voters and quorum sizes is invalid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum QuorumError {
    #[error("there must be between 1 and {VOTERS_MAX} voters")]
    Voters,
    #[error("a quorum must have at least one voter, and no more than there are")]
    Size,
    /// A read quorum could miss what a write quorum has stored.
    #[error("read and write quorum together must exceed the number of voters")]
    Apart,
}

impl VoterSet {
    /// Creates a set with quorums of `read` and `write` out of `voters`.
    ///
    /// # Errors
    /// There are no voters or too many, a quorum cannot be reached, or a read and a write quorum
    /// might share no voter.
    pub fn new(
        voters: BTreeSet<NodeId>,
        read: usize,
        write: usize,
    ) -> Result<VoterSet, QuorumError> {
        let count = voters.len();
        if !(1..=VOTERS_MAX).contains(&count) {
            return Err(QuorumError::Voters);
        }
        if !(1..=count).contains(&read) || !(1..=count).contains(&write) {
            return Err(QuorumError::Size);
        }
        if read + write <= count {
            return Err(QuorumError::Apart);
        }
        Ok(VoterSet { voters, read, write })
    }

    /// Creates a set whose quorums are majorities.
    ///
    /// # Errors
    /// There are no voters or too many.
    pub fn majorities(voters: BTreeSet<NodeId>) -> Result<VoterSet, QuorumError> {
        let majority = voters.len() / 2 + 1;
        VoterSet::new(voters, majority, majority)
    }

    /// Returns a set of other voters with quorums of the same kind: majorities stay majorities, and
    /// configured sizes are kept as long as such quorums still intersect. Fails if there are no
    /// voters or too many.
    pub(super) fn of_others(&self, voters: BTreeSet<NodeId>) -> Result<VoterSet, QuorumError> {
        let majority = self.voters.len() / 2 + 1;
        if (self.read, self.write) != (majority, majority)
            && let Ok(kept) = VoterSet::new(voters.clone(), self.read, self.write)
        {
            return Ok(kept);
        }
        VoterSet::majorities(voters)
    }

    pub fn voters(&self) -> &BTreeSet<NodeId> {
        &self.voters
    }

    /// R, the number of voters that must promise a ballot or answer a read.
    pub fn read(&self) -> usize {
        self.read
    }

    /// W, the number of voters that must accept a state before it is chosen.
    pub fn write(&self) -> usize {
        self.write
    }

    /// N − R + 1: the smallest number of voters that intersects every read quorum.
    fn lease(&self) -> usize {
        self.voters.len() - self.read + 1
    }

    fn has(&self, needed: usize, votes: &impl Fn(NodeId) -> bool) -> bool {
        self.voters.iter().filter(|voter| votes(**voter)).count() >= needed
    }
}

/// A set of voters of which too few are reachable.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MissingQuorum {
    pub(crate) reachable: usize,
    pub(crate) voters: usize,
    pub(crate) needed: usize,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct VoterInfo {
    /// Address at which the node was reached when it became a voter; empty if unknown.
    pub(crate) address: Name,
    /// Number of the configuration since which the node votes. What it stored before does not
    /// count.
    pub(crate) since: u64,
}

/// The voters in force. A change leads from one set to the next through a joint configuration,
/// during which every quorum is needed in both sets.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Configuration {
    /// Hash of the first voters. Nodes ignore configurations of other clusters.
    pub cluster: u64,
    /// Increases with every step. A message with a lower number is refused.
    pub number: u64,
    pub current: VoterSet,
    /// The next set of voters, while the configuration is joint.
    pub next: Option<VoterSet>,
    /// The voters of both sets.
    pub members: BTreeMap<NodeId, VoterInfo>,
}

impl Configuration {
    /// Returns the first configuration of a cluster.
    pub fn first(voters: VoterSet) -> Configuration {
        let ids: Vec<u8> = voters.voters.iter().flat_map(|id| id.0.to_le_bytes()).collect();
        let member = |id: &NodeId| (*id, VoterInfo { address: Name::default(), since: 1 });
        Configuration {
            cluster: xxh3_64(&ids),
            number: 1,
            members: voters.voters.iter().map(member).collect(),
            current: voters,
            next: None,
        }
    }

    /// Whether no change of voters is in progress.
    pub fn is_stable(&self) -> bool {
        self.next.is_none()
    }

    /// The sets in each of which a quorum is needed.
    fn sets(&self) -> impl Iterator<Item = &VoterSet> {
        if is_planted!(NewVotersDecideAlone) {
            return std::iter::once(self.next.as_ref().unwrap_or(&self.current)).chain(&None);
        }
        std::iter::once(&self.current).chain(&self.next)
    }

    /// The voters of both sets, in ascending order.
    pub fn voters(&self) -> BTreeSet<NodeId> {
        self.members.keys().copied().collect()
    }

    pub fn is_voter(&self, node: NodeId) -> bool {
        self.members.contains_key(&node)
    }

    /// Whether the nodes for which `votes` returns true form a read quorum, which prepares a ballot
    /// or answers a read.
    pub(crate) fn can_read(&self, votes: impl Fn(NodeId) -> bool) -> bool {
        if is_planted!(DisjointQuorums) {
            return self.sets().all(|set| set.has(set.voters.len() - set.write, &votes));
        }
        self.sets().all(|set| set.has(set.read, &votes))
    }

    /// The first set of voters in which the reachable nodes form no read or no write quorum.
    pub(super) fn missing_quorum(
        &self,
        is_reachable: impl Fn(NodeId) -> bool,
    ) -> Option<MissingQuorum> {
        let count = |set: &VoterSet| MissingQuorum {
            reachable: set.voters.iter().filter(|voter| is_reachable(**voter)).count(),
            voters: set.voters.len(),
            needed: set.read.max(set.write),
        };
        self.sets().map(count).find(|set| set.reachable < set.needed)
    }

    /// Whether the nodes for which `votes` returns true intersect every read quorum, so that no
    /// ballot can be prepared without one of them.
    pub(crate) fn can_lease(&self, votes: impl Fn(NodeId) -> bool) -> bool {
        self.sets().all(|set| set.has(set.lease(), &votes))
    }

    /// Whether the nodes for which `votes` returns true form a write quorum, which makes a state
    /// chosen.
    pub(crate) fn can_write(&self, votes: impl Fn(NodeId) -> bool) -> bool {
        self.sets().all(|set| set.has(set.write, &votes))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn set(ids: &[u64], read: usize, write: usize) -> Result<VoterSet, QuorumError> {
        VoterSet::new(ids.iter().map(|id| NodeId(*id)).collect(), read, write)
    }

    #[test]
    fn quorums_must_meet() {
        assert_eq!(set(&[], 1, 1), Err(QuorumError::Voters));
        assert_eq!(set(&[1, 2, 3], 0, 3), Err(QuorumError::Size));
        assert_eq!(set(&[1, 2, 3], 1, 4), Err(QuorumError::Size));
        assert_eq!(set(&[1, 2, 3], 1, 2), Err(QuorumError::Apart));
        assert_eq!(set(&[1, 2, 3, 4], 2, 2), Err(QuorumError::Apart));
        assert!(set(&[1, 2, 3, 4], 3, 2).is_ok());
        assert!(set(&[1, 2, 3, 4, 5], 2, 4).is_ok());
    }

    #[test]
    fn a_majority_is_more_than_half() {
        for (count, majority) in [(1, 1), (2, 2), (3, 2), (4, 3), (5, 3)] {
            let set = VoterSet::majorities((0..count).map(NodeId).collect()).expect("voters");
            assert_eq!((set.read(), set.write()), (majority, majority));
        }
    }

    #[test]
    fn quorums_of_other_voters() {
        let sizes = |set: VoterSet, count: u64| {
            let others = set.of_others((1..=count).map(NodeId).collect()).expect("voters");
            (others.read(), others.write())
        };
        let of = |ids: &[u64], read, write| set(ids, read, write).expect("quorums that meet");
        assert_eq!(sizes(of(&[1, 2, 3], 2, 2), 5), (3, 3));
        assert_eq!(sizes(of(&[1, 2, 3, 4], 3, 3), 3), (2, 2));
        assert_eq!(sizes(of(&[1, 2, 3, 4, 5], 2, 4), 4), (2, 4));
        assert_eq!(sizes(of(&[1, 2, 3, 4, 5], 2, 4), 6), (4, 4), "2 and 4 of 6 may not meet");
        assert_eq!(sizes(of(&[1, 2, 3, 4, 5], 2, 4), 3), (2, 2), "there are no 4");
    }

    #[test]
    fn while_joint_both_sets_must_agree() {
        let voters = |ids: &[u64]| set(ids, 2, 2).expect("quorums that meet");
        let first = Configuration::first(voters(&[1, 2, 3]));
        let joint = Configuration { number: 2, next: Some(voters(&[2, 3, 4])), ..first };
        let by = |ids: &'static [u64]| move |node: NodeId| ids.contains(&node.0);
        assert!(joint.can_write(by(&[2, 3])));
        assert!(!joint.can_write(by(&[1, 2])) && !joint.can_read(by(&[3, 4])));
        assert!(joint.can_read(by(&[1, 2, 4])));
    }
}
