//! Tests of the library within one process: CRDTs, the store, replication, the log, the protocol,
//! and the tables that the reference pages are generated from. A few tests start a server.

#[path = "../engines/mod.rs"]
mod engines;
#[allow(dead_code)]
#[path = "../support/faulty_storage.rs"]
mod faulty_storage;
#[path = "../support/random.rs"]
mod random;
#[path = "../support/seeds.rs"]
mod seeds;
#[path = "../support/mod.rs"]
mod support;

mod cells;
mod clocks;
mod comeback;
mod command_docs;
mod command_table;
mod configuration;
mod docs;
mod journal;
mod laws;
mod layers;
mod limits;
mod linearizability;
mod log;
mod long_lists;
mod lua;
mod member_expiry;
mod merging;
mod packed_collections;
mod payloads;
mod peer_engine;
mod peer_frames;
mod peer_handshake;
mod prose;
mod readiness;
mod records;
mod rejoining;
mod resp_replies;
mod resp_requests;
mod retries;
mod router;
mod script_locks;
mod slow_disk;
mod store_collect;
mod store_deadlines;
mod store_drains;
mod store_forms;
mod store_large;
mod store_lists;
mod store_load;
mod store_queues;
mod store_replication;
mod store_space;
mod store_steps;
mod store_texts;
mod stream_indexes;
mod stream_readers;
mod stress;
mod traces;
mod traps;
mod two_engines;
