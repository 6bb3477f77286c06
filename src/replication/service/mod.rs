//! Whether this node answers clients, and the notices that tell its peers so.

mod notices;
mod readiness;

pub use notices::ServiceNotices;
pub use readiness::{Gate, Readiness};
