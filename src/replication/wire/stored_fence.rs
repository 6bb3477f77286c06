//! What nodes store of a fence, and tell each other of it (docs/design/absence.md).

use super::packet_body::PlainBody;
use headcount_base::NodeId;
use serde::{Deserialize, Serialize};

/// Identifies the old names of one group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct NamesId {
    /// The id of the fence at which the nodes first noted their names.
    pub(crate) fence: u64,
    /// A hash of the assignments of all key slots.
    pub(crate) slots: u64,
}

/// Says that a node has exchanged no data with the `absent` members since a fence.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FenceRecord {
    pub(crate) id: NamesId,
    /// The ids of the members, in ascending order.
    pub(crate) absent: Vec<NodeId>,
}

/// What a version report says of earlier fences.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FenceReport {
    pub(crate) stored: Vec<FenceRecord>,
    /// The members with which the sender has never exchanged data, if it can tell.
    pub(crate) never_met: Vec<NodeId>,
}

impl FenceReport {
    /// Whether the sender has joined without ever meeting one of the `absent` members.
    pub(crate) fn is_newcomer(&self, absent: &[NodeId]) -> bool {
        absent.iter().all(|node| self.never_met.contains(node))
    }
}

/// Some consecutive lists of old names. It is also the payload of a journal record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NamesPage {
    pub(crate) id: NamesId,
    /// The number of the first list.
    pub(crate) first: usize,
    /// There are none if the sender does not have the names.
    pub(crate) lists: Vec<Vec<u32>>,
}

/// How a node gets the old names from another one of its group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum NamesMessage {
    /// Asks for the page that begins with the list of this number.
    Question(NamesId, usize),
    Answer(NamesPage),
}

impl PlainBody for NamesMessage {}
