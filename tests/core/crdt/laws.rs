//! The laws of the CRDTs: merges are commutative, associative and idempotent and lose nothing, and
//! users see afterwards what the merge rules promise.
//!
//! - `cluster` runs random schedules on several replicas; `lattices` checks every type against the
//!   laws.
//! - `oracle` states the merge rules over sets of events instead of states; `merge_rules` compares
//!   keys with it; `merge_table` tests the published table line by line.
//! - `overlays` tests bits and registers that are sent as deltas until they lose their timestamps;
//!   `cells` has single cases of them.
//! - `parts` tests sets that are sent as deltas; `streams` does so for whole keys, their
//!   fingerprints and their garbage collection; `planted` tests deliberate defects; `wire` the
//!   encoding of keys.
//! - `external_writers` has the writes of servers outside the cluster.
//! - `hashes` and `sorted_sets` have the operations on these types and rules of their own.
//! - `limits` has the operations on limits.
//! - `lists` compares lists with vectors of strings.
//! - `entries` has the operations on streams, and compares their entries with a plain map.
//! - `crates` compares counters, registers and sets with the `crdts` crate.

mod cells;
mod cluster;
mod crates;
mod entries;
mod external_writers;
mod hashes;
mod lattices;
mod limits;
mod lists;
mod merge_rules;
mod merge_table;
pub mod node;
mod oracle;
mod overlays;
mod parts;
#[cfg(debug_assertions)]
mod planted;
mod sorted_sets;
mod streams;
mod updates;
mod wire;
