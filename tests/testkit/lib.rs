//! What tests, fuzz targets and benchmarks share.
//!
//! - Without features: seeds, random numbers, waits, the linearizability checker, and the workloads
//!   and phases of a cluster's life.
//! - With `core`: replication engines, a faulty disk and the properties of parsers.
//! - With `servers`: the launcher of servers, free ports, a TCP proxy and certificates.

pub mod life;
pub mod linearizability;
pub mod random;
pub mod released;
pub mod seeds;
pub mod shrinking;
pub mod tally;
mod waiting;
pub mod words;

pub use waiting::{eventually, patience, slowness, wait_until, wait_within};

#[cfg(feature = "core")]
pub mod engines;
#[cfg(feature = "core")]
pub mod faulty_storage;
#[cfg(feature = "core")]
pub mod properties;

#[cfg(feature = "servers")]
pub mod certificates;
#[cfg(feature = "servers")]
pub mod member_page;
#[cfg(feature = "servers")]
mod ports;
#[cfg(feature = "servers")]
pub mod print;
#[cfg(feature = "servers")]
mod programs;
#[cfg(feature = "servers")]
pub mod proxy;
#[cfg(feature = "servers")]
mod running;
#[cfg(feature = "servers")]
mod server;
#[cfg(feature = "servers")]
pub mod topology;

#[cfg(feature = "servers")]
pub use {
    ports::{free_port, reserve_stored_port},
    print::show,
    programs::{built_program, faketime, program, repository},
    running::Running,
    server::{ALL_LOCAL, CONFIG_FILE, HAS_REDIS, Kind, Launch, Server, against_both},
};
