//! The log on a disk that fails, tears and reorders writes.

use headcount_testkit::properties::log_files as properties;

mod any_bytes;
mod crashes;
mod damage;
mod failures;
mod life;
mod real;
mod redo;
mod repairs;
mod snapshots;
mod voters;
