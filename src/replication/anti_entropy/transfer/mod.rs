//! A transfer brings a node the keys or members in which it differs from a peer.
//!
//! Both nodes scan the subject, and sum its *items* up in a `sketch`. The node that pulls sends as
//! much of its sketch as the other one needs to tell which items differ. That node scans the
//! subject again, and sends these items in pages.
//!
//! Each question costs a bounded time, and the `pacer` decides how many are open at once. Every
//! question can be asked again, so a transfer continues after a connection has broken.
//!
//! All items are sent if too many differ, or if the pulling node has less than a quarter of them.
//! An item that changes during the scans may be sent needlessly. None is missed, because the second
//! scan goes by names, and one cursor covers the members of a collection and their tombstones.
//!
//! Three other designs were rejected:
//!
//! - Digests of ranges need an order that both nodes share, and so an index. Each process orders
//!   its keys and members by a secret hash.
//! - A list of fingerprints takes 8 bytes for each key, which is a third of what a counter takes.
//! - Sending the members with dots beyond the puller's causal context misses changes that add no
//!   dot, and does nothing for keys.

mod pacer;
mod pull;
mod scan;
mod serve;
mod sketch;

pub(super) use pull::Pull;
pub(super) use serve::ServedTransfer;
