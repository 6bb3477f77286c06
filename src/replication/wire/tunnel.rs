//! Describes a tunnel (`src/peer/tunnels.rs`).

use super::handshake::TunnelRequest;
use headcount_base::NodeId;

/// A way to a member through another one, the *relay*.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Tunnel {
    pub request: TunnelRequest,
    pub relay: NodeId,
    /// Where this node dials the relay.
    pub relay_address: String,
    /// The address that the target announces.
    pub address: String,
}
