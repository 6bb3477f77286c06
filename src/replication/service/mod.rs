//! Decides whether this node serves clients and whether it is the primary, and tells its peers.

mod catch_up;
mod confirmations;
mod notices;
mod primary_role;
mod readiness;
mod stalls;

pub use confirmations::{Confirmations, QuorumOutcome};
pub use notices::ServiceNotices;
pub use primary_role::PrimaryRole;
pub use readiness::Readiness;
pub(crate) use readiness::{ALONE, Gate, LocalData};
pub use stalls::{BUSY_TIMEOUTS, KEEPALIVE_MS, Stalls};
