//! The sharded in-memory store. ARCHITECTURE.md draws how its folders build on one another.

mod access;
pub mod allocator;
mod changes;
mod forms;
mod key;
mod locks;
mod scope;
mod table;
mod watchers;

pub use access::{
    AnySet, DIRECT_MAX_KEYS, Digest, DirectAccess, DirectKey, EntryIds, ExternalChange,
    ExternalWriter, HashEdit, HashView, Increment, LimitReport, ListEdit, ListView,
    MemberDeadlines, MemberExpiry, MembersView, Missing, Retries, Room, ScanPage, SetEdit, SetView,
    SortedEdit, SortedView, StreamBuilder, StreamEdit, StreamView, StringWriters, Value,
    once_tokens, stream_elements,
};
pub use changes::{
    Baseline, DrainExtent, DrainTarget, Drained, KeyTombstones, LoadPartition, LoadedState,
    MergeOutcome, MultiKeyBlocked, NotMerged, Readers, Undrained,
};
#[cfg(feature = "model")]
pub use forms::AtomicCounter;
pub use forms::{AccessClock, AccessError, StringEncoding, StringValue};
pub use key::{FUNCTIONS, KeyRef, TOKENS, is_hidden};
pub use locks::{LockManager, Overrun, ScriptsBlocked};
pub use scope::{Keys, Mode, Scope};
pub use table::{
    ChangeHistory, DatabaseStats, DeferredFrees, EvictionState, ExpirySweep, Keyspace,
    KeyspaceStats, LargeReplies, MERGING_MS, PURGE_STEP, RECORD_HEAD_BYTES, Removals, SlotSet,
};
pub use watchers::{
    BlockedConsumer, BlockedOperation, BlockedRead, Observed, Observer, Requester, ScoreEnd,
    Served, WaitState, Waiter, Wakeups, Watch, WatchedKey,
};

pub use headcount_config::EventClasses;
pub use headcount_crdt::{Deadline, End, EntryId, Kind, MemberDeadline, Side};
