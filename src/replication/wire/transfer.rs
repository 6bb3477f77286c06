//! The questions and replies of a transfer (`anti_entropy::transfer`).

use headcount_base::{Name, Replica, Stamp, Tag};
use headcount_crdt::Kind;
use headcount_store::CollectionId;
use serde::{Deserialize, Serialize};

/// What a transfer brings.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Subject {
    /// The keys of a database that differ, without their large collections.
    Keys { db: u16 },
    /// The tombstones that the asking node has not confirmed, and the keys that were revived.
    Tombstones,
    /// The members and tombstones that differ in these collections.
    Members(Vec<LargeCollection>),
}

/// A [`CollectionId`] as it is sent.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct LargeCollection {
    db: u16,
    pub name: Vec<u8>,
    generation: (Stamp, Replica),
    kind: Kind,
}

impl From<CollectionId> for LargeCollection {
    fn from(CollectionId { db, name, generation: id, kind }: CollectionId) -> LargeCollection {
        LargeCollection { db, name: name.to_vec(), generation: (id.stamp, id.replica), kind }
    }
}

impl From<&LargeCollection> for CollectionId {
    fn from(large: &LargeCollection) -> CollectionId {
        let LargeCollection { db, ref name, generation: (stamp, replica), kind } = *large;
        let generation = Tag::new(stamp, replica);
        CollectionId { db, name: Name::from_slice(name), generation, kind }
    }
}

/// A question of the node that pulls. Each costs the other node a bounded time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TransferQuestion {
    /// Begins a transfer. The asking node has at most so many `items` of the subject.
    Begin { subject: Subject, items: u64 },
    /// Asks the other node to add more items to its sketch.
    Sketch,
    /// Parts of the asking node's sketch.
    Compare(Vec<SketchPart>),
    /// Asks for a page of states. The first has the number 0.
    Page(u64),
    /// Ends the round. There is no reply.
    End,
}

/// The reply to a [`TransferQuestion`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TransferReply {
    Begun(TransferPlan),
    Sketched(ScanProgress),
    /// The sections of which more columns are needed.
    Undecided(Vec<u32>),
    /// Follows the states of a page, if it has any, and names the collections that were left out.
    Page {
        progress: ScanProgress,
        large: Vec<LargeCollection>,
    },
    /// The answering node no longer knows the transfer.
    Unknown,
}

/// How both nodes sketch the subject.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TransferPlan {
    /// The estimated number of items on the answering node.
    pub(crate) items: u64,
    /// `None` if everything is sent.
    pub(crate) shape: Option<SketchShape>,
    /// The key slots to compare, as runs from a first to a last one.
    pub(crate) slots: Vec<(u16, u16)>,
    /// How far the answering node's sketch has come.
    pub(crate) sketched: ScanProgress,
}

/// The size of a sketch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SketchShape {
    pub(crate) sections: u32,
    /// The number of columns in each section, which is a power of two.
    pub(crate) width: u32,
}

/// Three cells of a sketch, each of which has two sums.
pub(crate) type Column = [[u64; 2]; 3];

/// Some columns of a section, which follow those that were sent before.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SketchPart {
    pub(crate) section: u32,
    pub(crate) first: u32,
    pub(crate) columns: Vec<Column>,
}

/// How far a scan of the subject has come.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScanProgress {
    pub(crate) items: u64,
    pub is_done: bool,
}
