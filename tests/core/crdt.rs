//! The data types as mergeable states, without a store.

mod heartbeats;
pub mod laws;
mod long_lists;
mod packed_collections;
mod packed_tombstones;
