//! Notifications of changes to keys: for transactions that watch them (`watch`), for clients that
//! are blocked until a key has elements (`blocked`), and for the observer that publishes keyspace
//! events and invalidates client-side caches (`observer`).

mod blocked;
mod observer;
mod watch;

pub use blocked::{
    BlockedConsumer, BlockedOperation, BlockedRead, Requester, ScoreEnd, Served, WaitState, Waiter,
    Wakeups,
};
pub use observer::{Observed, Observer};
pub use watch::{StaleWatchers, Watch, WatchTable, WatchedKey, Watcher};
