//! `headcount follow`: copies the data of a running Redis or Valkey, the source, and then merges
//! its changes. With `--back`, the module `back` copies in the opposite direction.
//!
//! To Headcount the source is an external writer. `follow` keeps an exact copy of the source's data
//! in a scratch server, as a replica does. It runs each command of the replication stream on that
//! copy, finds out what has changed (`capture`), and sends only that change to Headcount
//! (`external_writes`). A snapshot of the copy and the stream since then are also on disk
//! (`spool`), and each transaction stores how far Headcount has got (`checkpoint`), so a restart
//! neither loses nor repeats a change.
//!
//! A change reaches Headcount as `GUEST key server-id age-ms deadline-ms change [argument …]`.
//! Nothing expires in the copy by itself. The source sends a DEL for each key that has expired, and
//! until then its commands see the key.
//!
//! `tools/transfer/replicated_command.rs` translates the commands that only a replica accepts. A
//! command that still fails on the copy is counted in `left_out`. So are a DEL and a change that
//! would lower a register, on a bitmap or HyperLogLog that clients of Headcount have changed too.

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
pub use follower::follow;
