//! Identity of nodes, processes, ballots and versions (rule 1 of docs/design/paxos.md).

/// A node that votes or proposes. The id is drawn at random when the node's log is created and
/// cannot be configured, so a voter whose log was wiped or repaired gets a new id.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct NodeId(pub u64);

/// One boot of a node's process. `start` is the boot id: it is drawn at random, or counted on disk.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ProcessId {
    pub node: NodeId,
    pub start: u64,
}

/// The right to propose for one range of keys until a higher ballot is promised. Ballots are
/// unique: each contains its process, and a process never uses a round twice.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Ballot {
    pub round: u64,
    pub process: ProcessId,
}

impl Ballot {
    /// Lower than every ballot that is used to propose.
    pub const NONE: Ballot = Ballot { round: 0, process: ProcessId { node: NodeId(0), start: 0 } };
}

/// Identifies one state of one register and is never reused. `seq` counts the states proposed with
/// this ballot in its range, across all keys.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Version {
    pub ballot: Ballot,
    pub seq: u64,
}

impl Version {
    /// The version of an absent key, lower than all others.
    pub const NONE: Version = Version { ballot: Ballot::NONE, seq: 0 };
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ballots_order_by_round_first_and_versions_by_ballot() {
        let of =
            |round, node, start| Ballot { round, process: ProcessId { node: NodeId(node), start } };
        assert!(Ballot::NONE < of(1, 0, 0));
        assert!(of(1, 9, 9) < of(2, 1, 1) && of(2, 1, 1) < of(2, 1, 2));
        assert!(of(2, 1, 9) < of(2, 2, 0));
        let version = |ballot, seq| Version { ballot, seq };
        assert!(version(of(1, 9, 9), 7) < version(of(2, 1, 1), 1));
        assert!(Version::NONE < version(of(1, 0, 0), 0));
    }
}
