//! Decides whether this node serves clients and whether it is the primary, and tells its peers.

mod notices;
mod primary_role;
mod readiness;
mod stalls;
mod succession;

pub(crate) use notices::ServiceNotices;
pub use primary_role::PrimaryRole;
pub(crate) use readiness::Gate;
pub use readiness::Readiness;
pub use stalls::{BUSY_TIMEOUTS, KEEPALIVE_MS, Stalls};
pub(crate) use succession::{GroupFacts, PeerFacts, Succession};
