//! The state-based CRDTs of which all data types are made.
//!
//! They share one idea, the *observed reset*: each replica has a pair (contributed, reset), and
//! pairs merge by pointwise maximum. Only the replica itself raises what it has contributed. Any
//! replica may raise what is reset, up to the contribution that it has observed. So DEL and SET
//! cancel exactly the writes that their node has seen, and concurrent writes survive.
//!
//! Every `merge` is commutative, associative and idempotent, and its result includes both inputs;
//! `tests/core/crdt/laws` checks this. Nothing here reads a clock, draws a random number or takes a
//! lock: time is an argument, so a simulator can run the same code.
//!
//! Prior art: Shapiro et al., "A comprehensive study of CRDTs" (INRIA RR-7506, 2011) for
//! PN-Counters and observed-remove sets. The rule "base + per site (added − observed when deleted)"
//! follows XRedis-CRDT. Hybrid logical clocks order the writes to registers.
#![warn(unreachable_pub)]

mod canonical;
mod collection;
mod collections;
mod count;
mod counter;
mod counter_cell;
mod deadline;
mod deletion;
mod due;
mod field;
mod float_cell;
mod fold;
mod fold_cell;
mod generation;
pub mod hll;
mod inline_bytes;
mod key;
mod limit;
mod list;
mod list_view;
mod local_contribution;
mod members;
mod overlay;
mod packed_field;
mod plain;
mod position;
mod progress;
mod rank_tree;
mod reading;
mod register;
mod repeats;
mod replica_map;
mod score;
mod set;
mod stream;
mod string_diff;
mod string_patch;
mod string_value;
#[cfg(feature = "trial")]
mod trial;
mod types;
pub mod vector;
pub mod wire;

pub(crate) use collection::Member;
pub(crate) use collection::{Ages, Chunked, ChunkedSeries, Packer, PartFold, Series, Unpacker};
pub use collection::{
    CausalContext, Collection, CollectionDelta, Compact, CountDelta, Counting, Emptied, Expiry,
    FoldSearch, Index, LentSet, MemberCursor, MemberDeadline, MemberRemoval, MemberScan,
    MemberVisitor, MembersView, Mergeable, Merged, Ordered, Packable, Packed, PackedValue,
    Renewals, ScanBudget, Sequence, SetStripe, Structure, Value,
};
pub(crate) use collections::InCollections;
pub use collections::{Collections, MembersDelta};
pub use count::{Count, PlainCells};
pub use counter::Counter;
pub use counter_cell::CounterCell;
pub use deadline::DeadlineRegister;
pub use deletion::Deletion;
pub use due::{Due, Postponed};
pub(crate) use field::LoneCount;
pub use field::{Field, Hash};
pub use float_cell::FloatCell;
pub use fold::{Fold, FoldChange, FoldStep, Received, RetiredWriters};
pub use generation::Generation;
pub use key::{
    Adoption, CellsDelta, Deadline, DecodedState, Delta, Dropped, ExternalWrite, Key, KeyDelta,
};
pub use limit::{HeldAmounts, Limit, LimitHolder};
pub use list::{End, List, ListElement, ListWriter, LongList, Side};
pub use list_view::ListView;
pub use local_contribution::{LocalContribution, LocalFloat, LocalScore};
pub use members::{CollectedMembers, FullMembers, Members};
pub(crate) use overlay::{BitOverlay, Overlays, Raised, RegisterOverlay, WrittenCells};
pub use overlay::{CellKind, Overlay};
pub use plain::{Plain, PlainCell};
pub use position::position_stamp;
pub use progress::{CellProgress, Fate, Progress};
pub use reading::{LayeredBase, StringParts, Visible};
pub use register::Register;
pub use repeats::{Amount, Cancel, RepeatedCell, RepeatedCounts};
pub(crate) use replica_map::ReplicaMap;
pub use score::{Score, ScoreRule, SortedSet};
pub use set::Set;
pub use stream::{
    ChunkSize, ConsumerActivity, ConsumerGroup, Delivered, EntryFields, EntryId, GroupProgress,
    Ledger, NodeLedger, PartKind, PartName, PendingEntry, PlainPart, Stream, StreamEntry,
    StreamPart, TokenSettings, encode_fields, fields, put_fields, validate_part,
};
pub use string_diff::StringDiff;
pub use string_patch::StringPatch;
pub use string_value::StringValue;
#[cfg(feature = "trial")]
pub use trial::Highest;
pub use types::Kind;

use headcount_base::{Replica, Stamp, Tag};

/// A period in which tombstones are recorded, numbered consecutively. The numbers are local to this
/// node: peers have their own.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct GcCycle(pub u32);

impl GcCycle {
    /// The GC cycle of the tombstones that only absent members still need. A store begins after it.
    pub(crate) const HELD: GcCycle = GcCycle(0);
}

/// What happens to state that is reset or removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tombstones {
    /// The state is kept as a tombstone of this GC cycle, so that peers learn of the removal.
    Keep(GcCycle),
    /// The state is dropped at once, because there is no peer and no log that could bring it back.
    Drop,
}

impl Tombstones {
    /// Keeps tombstones, in the first GC cycle.
    pub const KEEP: Tombstones = Tombstones::Keep(GcCycle(0));

    /// The GC cycle in which new tombstones are recorded.
    pub fn gc_cycle(self) -> GcCycle {
        match self {
            Tombstones::Keep(gc_cycle) => gc_cycle,
            Tombstones::Drop => GcCycle(0),
        }
    }
}

/// The context of a write: its time, its tag, and what happens to tombstones.
#[derive(Clone, Copy, Debug)]
pub struct Write {
    /// Unix milliseconds by this node's clock, which decide what has expired.
    pub now_ms: u64,
    /// The stamp and the replica of the write. The stamp exceeds every stamp in the written key.
    pub tag: Tag,
    pub tombstones: Tombstones,
    /// Whether dots say when their deadlines were set, and hashes and sorted sets may get reset
    /// vectors. All members must be able to read that.
    pub stamps_deadlines: bool,
}

impl Write {
    /// Creates a write that uses all encodings.
    pub fn new(now_ms: u64, tag: Tag, tombstones: Tombstones) -> Write {
        Write { now_ms, tag, tombstones, stamps_deadlines: true }
    }

    pub fn replica(&self) -> Replica {
        self.tag.replica
    }

    pub fn stamp(&self) -> Stamp {
        self.tag.stamp
    }
}

/// The number of bits in the cursor of a scan of a collection.
pub const CURSOR_BITS: u32 = 32;
