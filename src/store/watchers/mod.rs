//! Notifications of changes to keys: for transactions that watch them (`watch`), for clients that
//! are blocked until a key has elements (`blocked`), and for the observer that publishes keyspace
//! events and invalidates client-side caches (`observer`).

mod blocked;
mod observer;
mod watch;

pub(crate) use blocked::Wakeups;
pub use blocked::{
    BlockedConsumer, BlockedOperation, BlockedRead, Requester, ScoreEnd, Served, WaitState, Waiter,
};
pub(crate) use observer::Observed;
pub use observer::Observer;
pub(crate) use watch::{StaleWatchers, WatchTable, Watcher};
pub use watch::{Watch, WatchedKey};
