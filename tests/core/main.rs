//! Tests of the core within one process: CRDTs, the store, replication, the log and the protocol.

#[allow(dead_code)]
#[path = "../support/linearizability/mod.rs"]
mod checker;
mod cpu_time;
#[path = "../engines/mod.rs"]
mod engines;
#[allow(dead_code)]
#[path = "../support/faulty_storage.rs"]
mod faulty_storage;
#[path = "../support/random.rs"]
mod random;
#[path = "../support/seeds.rs"]
mod seeds;
#[path = "../support/slowness.rs"]
mod slowness;

mod cells;
mod clocks;
mod comeback;
mod drains;
mod forwarded_writes;
mod journal;
mod laws;
mod limit_convergence;
mod limits;
mod linearizability;
mod log;
mod long_lists;
mod member_expiry;
mod merging;
mod packed_collections;
mod payloads;
mod peer_engine;
mod peer_frames;
mod peer_handshake;
mod quiet_cluster;
mod quiet_groups;
mod readiness;
mod records;
mod rejoining;
mod resp_replies;
mod resp_requests;
mod retries;
mod router;
mod script_locks;
mod store_collect;
mod store_deadlines;
mod store_drains;
mod store_forms;
mod store_large;
mod store_lists;
mod store_load;
mod store_queues;
mod store_replication;
mod store_sizes;
mod store_space;
mod store_steps;
mod store_strings;
mod store_sweeps;
mod stream_indexes;
mod stream_readers;
mod stress;
mod traces;
mod traps;
mod two_engines;
