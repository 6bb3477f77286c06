//! The engine's interfaces, one for each job of its callers.
//!
//! An interface borrows the engine, or the parts that it needs, for a few calls. It keeps no state
//! of its own, because its operations change several parts at once.

mod administration;
mod durability;
mod failover;
mod handles;
mod handshakes;
mod inspection;
mod persistence;
mod traffic;
mod tunnels;

pub use administration::Administration;
pub use durability::Durability;
pub use failover::Failover;
pub use handles::Handles;
pub use handshakes::Handshakes;
pub use inspection::Inspection;
pub use persistence::Persistence;
pub use traffic::Traffic;
pub use tunnels::Tunnels;
