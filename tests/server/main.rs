//! One server as a real process, as clients and operators see it.

#[allow(dead_code)]
#[path = "../support/seeds.rs"]
mod seeds;
#[path = "../support/shrinking.rs"]
mod shrinking;
#[path = "../support/mod.rs"]
mod support;

mod acl;
mod backups;
mod blocking;
mod certificates;
mod damaged_dumps;
mod dashboard;
mod differential;
mod digest;
mod dump;
mod durability;
mod events;
mod eviction;
mod freeing;
mod functions;
mod hostile;
mod http;
mod hyperloglog;
mod info;
mod key_expiry;
mod live_config;
mod migrate;
mod once;
mod pausing;
mod process;
mod pubsub;
mod rdb;
mod readme;
mod recording;
mod rename;
mod renamed_commands;
mod script_isolation;
mod scripts;
mod service;
mod spop;
mod startup;
mod status;
mod stock_configuration;
mod streams;
mod tls;
mod tombstones;
mod topology;
mod tracking;
mod transactions;
mod transcripts;
mod wrappers;
