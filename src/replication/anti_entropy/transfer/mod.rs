//! A transfer brings a node the keys or members in which it differs from a peer.
//!
//! Both nodes scan the subject, and sum its *items* up in a `sketch`. The node that pulls sends as
//! much of its sketch as the other one needs to tell which items differ. That node scans the
//! subject again, and sends these items in pages.
//!
//! Each question costs a bounded time, and the `pacer` decides how many are open at once. Every
//! question can be asked again, so a transfer continues after a connection has broken.

mod pacer;
mod pull;
mod scan;
mod serve;
mod sketch;

pub(super) use pull::Pull;
pub(super) use serve::ServedTransfer;
