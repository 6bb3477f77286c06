//! Moving from a running Redis or Valkey to Headcount, client by client, and back.
//!
//! `follow` copies the data and then applies every change, as a replica of that server does.
//! `compare` finds keys that differ. For the way back, `back` keeps Redis up to date from
//! Headcount, and `export` writes a file that Redis loads.

mod back;
mod capture;
mod checkpoint;
mod error;
mod external_writes;
mod follower;
mod full_sync;
mod left_out;
mod source;
mod spool;
mod stream_applier;
mod stream_receiver;
mod transaction_writer;
mod until_signal;

pub use back::back;
pub use error::FollowError;
pub use follower::follow;
