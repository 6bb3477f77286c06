//! Connections to peers.
//!
//! All of this runs on one thread: the listeners of `cluster-port`, a task for each connection, and
//! the ticks of the replication engine. (The disk thread calls the engine too: see
//! `replication::engine`.) Each pair of nodes has two connections, one dialled by each node. The
//! node that has dialled sends (`outgoing`), the node that has accepted receives (`incoming`).
//! While that thread is stalled, another one may send `keepalives`. Where a link is broken, the
//! connections run through `tunnels`. Serving threads send what their clients wait for through
//! `outlets`.
#![warn(unreachable_pub)]

mod announce;
mod consensus;
mod deferred_frames;
mod dial;
mod farewell;
mod forwarding;
mod halves;
mod identity;
mod incoming;
mod joining;
mod keepalives;
mod listener;
mod outbox;
mod outgoing;
mod outlets;
mod pending;
mod posts;
mod repeated_errors;
mod replaced;
mod secure;
mod settings;
mod shared;
mod sources;
mod thread;
mod ticker;
mod tunnels;
mod wire;

pub use forwarding::open_link;
pub use settings::{make_cluster, make_standalone_cluster};
pub use thread::{PeerError, PeerThread};
