//! What is known of a request before it runs, and the queues in which it may have to wait.

pub mod key_positions;
pub mod linearizable;
pub mod merge;
pub mod permission;
pub mod queue;
pub mod redaction;
pub mod refusal;
mod reservations;
pub mod resolved;
pub mod round;
pub mod script_request;
pub mod users;
