//! What nodes tell each other about the members of the cluster.

#[cfg(debug_assertions)]
use headcount_base::planted;
use serde::{Deserialize, Serialize};

/// Identifies one run of a node's program to its peers.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct Run {
    /// How often this node incarnation was started, this run included. Two runs have the same
    /// number only if one of them started from an outdated copy of the other's disk.
    pub start: u64,
    /// Random number drawn at the start.
    pub mark: u64,
}

impl Run {
    /// Whether this run started from an older state of the disk than `known`, a run of the same
    /// incarnation, has left there.
    pub fn is_outdated_by(&self, known: Run) -> bool {
        #[cfg(debug_assertions)]
        if planted::is(planted::Bug::RunNotAsked) {
            return false;
        }
        self.start < known.start || self.start == known.start && self.mark != known.mark
    }
}

/// The standing of a node. When views are merged, the later variant wins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Standing {
    Member,
    /// The node has left the cluster by itself.
    Left,
    /// The node was away for too long, or an operator has removed it.
    Forgotten,
}

/// One node in the view.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    pub node: u32,
    pub incarnation: u64,
    pub standing: Standing,
    /// The latest incarnation of the node that was forgotten, 0 for none. The node may have written
    /// again what that incarnation had contributed.
    pub forgotten: u64,
    /// The latest run of the node's program that was met.
    pub run: Run,
    pub address: String,
}

impl Entry {
    pub fn member(node: u32, incarnation: u64, address: &str) -> Entry {
        Entry {
            node,
            incarnation,
            standing: Standing::Member,
            forgotten: 0,
            run: Run::default(),
            address: address.to_owned(),
        }
    }

    pub fn is_member(&self) -> bool {
        self.standing == Standing::Member
    }

    /// Whether a member has had a connection with this incarnation, rather than only refused it.
    pub fn was_connected(&self) -> bool {
        self.run != Run::default()
    }

    /// The entry with its present incarnation forgotten.
    pub fn forgotten(self) -> Entry {
        Entry { standing: Standing::Forgotten, forgotten: self.incarnation, ..self }
    }
}
