//! Decides whether this node serves clients, and tells its peers in notices.

mod notices;
mod readiness;

pub use notices::ServiceNotices;
pub use readiness::{Gate, Readiness};
