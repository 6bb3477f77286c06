//! What every other layer may use: ids, stamps, hash slots, binary encoding, numbers as Redis reads
//! and writes them, and globs.
#![warn(unreachable_pub)]

pub mod chunks;
pub mod clock;
pub mod codec;
pub mod decimal;
pub mod derived_key;
pub mod double;
mod entry_id;
pub mod expiry_queue;
pub mod glob;
mod grisu;
pub mod hash;
mod key_slot;
mod latencies;
pub mod limit;
pub mod long_double;
mod name;
pub mod name_table;
mod node_id;
pub mod number;
mod one_line;
pub mod planted;
mod position_index;
mod prefetch;
mod replica;
mod replica_index;
mod rules;
mod scratch;
mod slim;
mod stamp;
mod strtod;
mod time;
mod word_table;

pub use entry_id::EntryId;
pub use key_slot::{FIRST_GROUP, KEY_SLOTS, hash_tag, key_slot};
pub use latencies::{LATENCY_BUCKETS, Latencies};
pub use name::Name;
pub use node_id::NodeId;
pub use one_line::OneLine;
pub use prefetch::{prefetch, prefetch_all, prefetch_start};
pub use replica::Replica;
pub use replica_index::ReplicaIndex;
pub use scratch::Scratch;
pub use slim::{SlimBox, SlimBytes};
pub use stamp::{ShortStamp, Stamp, Tag};
pub use time::{MonoMs, UnixMs};
pub use word_table::WordTable;
