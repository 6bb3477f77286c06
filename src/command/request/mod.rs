//! What is known of a request before it runs, and the queues in which it may have to wait.

pub(crate) mod backup;
pub mod forwarding;
pub(crate) mod key_positions;
pub mod linearizable;
pub mod merge;
pub mod permission;
pub(crate) mod placement;
pub(crate) mod queue;
pub(crate) mod redaction;
pub(crate) mod refusal;
mod reservations;
pub(crate) mod resolved;
pub(crate) mod script_request;
pub mod secrets;
pub mod shared_users;
pub mod synced;
pub mod users;
