//! All keys of a node: its databases (`keyspace`), and the shards that they are divided into, each
//! with a lock of its own (`shard`). The other files do the bookkeeping of every change: they keep
//! counts, notify watchers, purge expired data, and mark keys as dirty. `history` decides how much
//! of that a node needs.

mod account;
mod change;
mod claims;
mod deferred_frees;
mod dropped_slots;
mod eviction_pool;
mod expiry;
mod expiry_tree;
mod fingerprint_table;
mod fingerprints;
mod gc_state;
mod history;
mod key_counts;
mod keyspace;
mod large_replies;
mod listed_keys;
mod loan;
mod lookahead;
mod mark;
mod memory_use;
mod moments;
mod once;
mod pending_sums;
mod popped;
mod prefetch;
mod present;
mod purge;
mod quorum_keys;
mod recording;
mod recording_memory;
mod removals;
mod sent_strings;
mod set_copy;
mod shard;
mod shard_count;
mod shard_lock;
mod slots;
mod stable_deadlines;
mod stats;
mod trim_horizons;
mod unflushed;
mod watched;
mod whole_state;
mod write_signal;

pub(crate) use change::{Cause, Change};
pub use claims::{Claim, ClaimKind, Claims, Conflict};
pub(crate) use claims::{Contestable, Created, RING_CLAIMS, ScriptRead, ValueVersion};
pub(crate) use deferred_frees::Garbage;
pub use dropped_slots::SlotDropper;
pub(crate) use eviction_pool::{Candidate, Pool};
pub use expiry::Expirer;
pub(crate) use gc_state::CycleEnd;
pub use history::{ChangeHistory, MERGING_MS};
pub(crate) use key_counts::KeyCounts;
pub use keyspace::Keyspace;
pub(crate) use keyspace::{db_of, lock_number};
use large_replies::LargeReplies;
pub use large_replies::RECORD_HEAD_BYTES;
pub(crate) use large_replies::is_record_field;
pub use listed_keys::{CHUNK_KEYS, ListedKey};
pub use lookahead::Lookahead;
pub(crate) use mark::Dirty;
pub use memory_use::{CountedMemory, MemoryUse};
pub(crate) use moments::{Moment, MomentState, StateSource};
pub(crate) use once::{
    Count, Digest, Fact, PAGE_BYTES, Page, PageId, PagedCount, PagedToken, Part, Run, digest_of,
    has_room_for_short_period, user_id,
};
pub use once::{Increment, TokenRecord, TokenState, TokenUsage, Tokens};
pub use pending_sums::MINUTE_MS;
pub(crate) use pending_sums::{GAUGE, Level, PendingSum};
pub use popped::{POP_RECORD_MS, PopSource, PoppedElement};
pub(crate) use popped::{PROOFS_MS, RemovalProof, RemovalProver, proof_fingerprints};
pub(crate) use prefetch::{AT_ONCE, load_entries};
pub(crate) use present::{BeforeMerge, Present};
pub use purge::PURGE_STEP;
pub use quorum_keys::ServedTenure;
pub use recording::RecordingStatus;
pub(crate) use recording::{NotedKey, Recording};
pub use recording_memory::{Allowance, RecordingMemory};
pub(crate) use removals::Removal;
pub(crate) use sent_strings::{SentBy, SentString};
pub(crate) use shard::{EntrySummary, Shard, ShardUse, load_shard};
pub use shard_count::use_few_shards;
pub(crate) use shard_count::{SHARDS_MAX, shard_count};
pub(crate) use shard_lock::{RenewalGuard, ShardLock};
pub use slots::{Digests, SlotSet};
pub use stats::KeyspaceStats;
pub(crate) use stats::RemovalCounts;
pub(crate) use trim_horizons::{TrimHorizons, TrimTimes};
pub use watched::Watchers;
pub use write_signal::WriteSignal;
