//! Decides whether this node serves clients, and tells its peers in notices.

mod notices;
mod readiness;

pub(crate) use notices::ServiceNotices;
pub(crate) use readiness::Gate;
pub use readiness::Readiness;
