//! Tests of the core within one process: CRDTs, the store, replication, the log and the protocol.
//! Each module tests the crate of its name.

use headcount_testkit::{engines, faulty_storage, linearizability as checker, random, seeds};

mod crdt;
mod log;
mod paxos;
mod replication;
mod resp;
mod store;
mod support;
