//! What nodes tell each other of members and writers that are gone.

use headcount_base::NodeId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The part of a version report that folding and the removal of members need.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct DepartureReport {
    /// Whether the sender agrees to folding (`cluster-fold-writers`).
    pub(crate) folds: bool,
    /// The sender's earlier epochs in which it may write again, or of which members lack writes.
    pub(crate) epochs: Vec<u32>,
    pub(crate) departures: Departures,
}

/// What all members learn from each other, and store. `members::departures` has the rules.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Departures {
    /// Only 0.5.0 sends and stores any.
    removals: Vec<(u64, NodeId, Vec<u32>)>,
    pub(crate) electorate: Electorate,
    /// For how many minutes each displaced member has been so while the cluster ran. Reports and
    /// records have this field at their ends.
    #[serde(skip)]
    pub(crate) displaced_minutes: BTreeMap<NodeId, u32>,
}

/// Whose majority may remove members. Of two electorates the greater one wins.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Electorate {
    pub(crate) number: u64,
    pub(crate) current: Electors,
    /// The earlier electors, whose majority is needed as well until it knows of the current ones.
    pub(crate) before: Option<Electors>,
}

/// Two sorted lists of node ids.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Electors {
    pub(crate) nodes: Vec<NodeId>,
    /// The absent members whose places among the electors new members have taken.
    pub(crate) displaced: Vec<NodeId>,
}
