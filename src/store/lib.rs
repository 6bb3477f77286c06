//! The sharded in-memory store. ARCHITECTURE.md draws how its folders build on one another.
#![warn(unreachable_pub)]

mod access;
pub mod allocator;
mod changes;
mod forms;
mod key;
mod locks;
mod scope;
mod table;
#[cfg(test)]
mod tests;
mod watchers;

pub use access::ExportedValue;
pub use access::{
    Aggregation, AnySet, Claimant, ComparisonCursor, Confirmation, Copies, Counted,
    DIRECT_MAX_KEYS, Databases, Difference, Digest, Digester, DirectAccess, DirectKey, EntryIds,
    Evictor, ExternalChange, ExternalWriter, ExternalWrites, FeedVerdict, Flusher, FoundRecord,
    HashEdit, HashView, Histories, HistoryExtent, KeyHistory, KeyUsage, LimitReport, ListEdit,
    Listing, MemberDeadlines, MemberEvent, MemberExpiry, Missing, Period, PopRecords, ReclaimedPop,
    RecordedKeys, Resolution, Retries, Room, SCAN_CURSOR_BITS, ScopeClaims, ScopeHistory,
    ScopeTokens, Series, SetEdit, SetView, SortedEdit, SortedView, StreamEdit, StreamView,
    StringWriters, SurveyFinding, Value, once_tokens, score_fraction,
};
pub use changes::{
    BackupReader, BackupState, CollectionId, CollectionStep, ConfirmedBySide, ConfirmedGarbage,
    Contests, Converter, DrainExtent, DrainTarget, Drained, EndedGcCycle, ExpiredKey, Extent,
    FoldScan, Foldable, GarbageMeter, LargeKey, LoadPartition, LoadedState, Loader, NameScan,
    NoMoment, NotMerged, OldNames, Readers, Repair, Restorer, Saver, ScopeStates, States,
    TombstoneCollector,
};
pub use forms::{AccessError, AtomicCounter, StringEncoding};
pub use key::{FUNCTIONS, KeyRef, TOKENS, is_hidden};
pub use locks::{Overrun, ScriptsBlocked};
pub use scope::{Author, Keys, Mode, Scope, ScopeWatchers};
pub use table::{
    Allowance, CHUNK_KEYS, ChangeHistory, Claim, ClaimKind, Claims, Conflict, CountedMemory,
    Digests, Expirer, Increment, Keyspace, KeyspaceStats, ListedKey, Lookahead, MERGING_MS,
    MINUTE_MS, MemoryUse, POP_RECORD_MS, PURGE_STEP, PopSource, PoppedElement, RECORD_HEAD_BYTES,
    RecordingMemory, RecordingStatus, ServedTenure, SlotDropper, SlotSet, TokenRecord, TokenState,
    TokenUsage, Tokens, Watchers, WriteSignal, use_few_shards,
};
pub use watchers::{
    BlockedConsumer, BlockedOperation, BlockedRead, Observer, Requester, ScoreEnd, Served,
    WaitState, Waiter, Watch, WatchedKey,
};

pub use headcount_config::EventClasses;
pub use headcount_crdt::{
    Deadline, End, EntryId, Kind, ListView, LocalFloat, MemberDeadline, MembersView, ScoreRule,
    Side,
};
