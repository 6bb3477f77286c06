//! Replication engines whose messages the tests deliver, and the formats that they exchange.

mod admission;
mod bits_and_registers;
mod clocks;
mod connections;
mod flushing;
mod forwarded_writes;
mod frames;
mod hand_over;
mod handshake;
mod journal;
mod journal_records;
mod patches;
mod payloads;
mod pitfalls;
mod protocol_versions;
mod quiet_cluster;
mod quiet_groups;
mod readiness;
mod renewals;
mod saved_states;
mod traces;
mod two_engines;
