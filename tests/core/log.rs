//! The log on a disk that fails, tears and reorders writes.

#[path = "../properties/log_files.rs"]
mod properties;

mod any_bytes;
mod crashes;
mod damage;
mod failures;
mod life;
mod real;
mod repairs;
mod snapshots;
mod voters;
