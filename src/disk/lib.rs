//! Persistence: the node's writes are appended to a log, which is loaded at startup.
//!
//! One thread does all of this. It has the replication engine drain the changes, appends the
//! records that the engine returns, syncs them as `appendfsync` requires, and reports to the engine
//! what is durable. Clients that wait for durability (`node::Disk`) share its fsyncs.
#![warn(unreachable_pub)]

mod files;
mod inspect;
mod load;
mod lock;
mod snapshot;
mod tail;
mod thread;
mod work;

pub use files::DataFiles;
pub use inspect::{check_directory, repair_directory};
pub use lock::DirectoryLock;
pub use thread::DiskThread;
