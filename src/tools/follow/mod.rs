//! `headcount follow`: copies the data of a running Redis or Valkey, the source, and then merges
//! its changes. With `--back`, the module `back` copies in the opposite direction.
//!
//! To Headcount the source is an external writer. `follow` keeps an exact copy of the source's data
//! in a scratch server, as a replica does. It runs each command of the replication stream on that
//! copy, finds out what has changed (`capture`), and sends only that change to Headcount
//! (`external_writes`). A snapshot of the copy and the stream since then are also on disk
//! (`spool`), and each transaction stores how far Headcount has got (`checkpoint`), so a restart
//! neither loses nor repeats a change. See docs/design/follow.md.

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
