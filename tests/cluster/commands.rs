//! What commands do when several nodes run them, connected or not.

mod channels;
mod cluster;
pub mod conflicts;
mod expiry;
mod external_writers;
mod functions;
mod heartbeats;
mod limits;
mod lists;
mod once;
mod pairs;
pub mod recording;
mod removals;
mod staleness;
mod streams;
mod together;
mod wait;
mod wait_alone;
