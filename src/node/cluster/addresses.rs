//! Where to reach peers whose host names are out of date.
//!
//! A pod that restarts gets another IP address, while name servers keep their old answer. So a node
//! remembers the *source* of each peer that announces a name: the IP address from which the peer
//! has dialled, with the port that it announces. The source is dialled if the name fails.
//!
//! Behind NAT or a proxy, a source may lead nowhere, or to another node. So it is not used once the
//! name has led to the same process elsewhere. Forwarding links and keepalives cannot tell which
//! node answers, and use only a source that a replication connection has *confirmed*.
//!
//! Sources are recorded only if the cluster has a `cluster-secret`. Two nodes that change their IP
//! addresses at the same time know no current source of each other, and still wait for the name
//! servers.

use headcount_base::NodeId;
use headcount_replication::{BootId, ConnectionId, Greeting};
use std::collections::BTreeMap;
use std::net::SocketAddr;

/// Maximum number of peers that are remembered.
const PEERS_MAX: usize = 1024;

/// What is known of the peers that announce a host name, by the address that they announce.
#[derive(Default)]
pub struct AddressBook {
    peers: BTreeMap<String, NamedPeer>,
}

/// An address at which a peer may be reached if its name fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PeerSource {
    pub node: NodeId,
    pub socket: SocketAddr,
    /// Whether the peer's latest process has answered there.
    pub is_confirmed: bool,
}

#[derive(Default)]
struct NamedPeer {
    node: NodeId,
    /// The process that the other fields describe.
    boot_id: BootId,
    source: Option<SocketAddr>,
    /// Where the process has last answered.
    reached: Option<SocketAddr>,
    /// Whether `reached` was dialled for the peer's own name, rather than for a `cluster-peer`.
    is_reached_by_name: bool,
    /// The connection to `reached`, while it is open.
    connection: Option<ConnectionId>,
}

impl NamedPeer {
    fn source(&self) -> Option<PeerSource> {
        let (socket, is_confirmed) = (self.source?, self.source == self.reached);
        let source = PeerSource { node: self.node, socket, is_confirmed };
        (is_confirmed || !self.is_reached_by_name).then_some(source)
    }

    fn connected_source(&self) -> Option<SocketAddr> {
        self.source.filter(|_| self.connection.is_some() && self.source == self.reached)
    }
}

impl AddressBook {
    /// Records that a peer has dialled from `from`, has proven the secret, and was admitted.
    pub fn note_source(&mut self, greeting: &Greeting, mut from: SocketAddr) {
        let port = greeting.address.rsplit_once(':').and_then(|(_, port)| port.parse().ok());
        if let Some((peer, port)) = self.entry(greeting).zip(port) {
            from.set_ip(from.ip().to_canonical());
            from.set_port(port);
            // A process that changes its address outdates what its name has led to.
            if peer.source.replace(from).is_some_and(|before| before != from) {
                peer.is_reached_by_name = false;
            }
        }
    }

    /// Records that a peer has answered at `socket`, when the address `dialled` was dialled.
    pub fn note_reached(
        &mut self,
        greeting: &Greeting,
        dialled: &str,
        socket: SocketAddr,
        connection: ConnectionId,
    ) {
        let was_source = self.source(&greeting.address).is_some_and(|it| it.socket == socket);
        if let Some(peer) = self.entry(greeting) {
            peer.source = peer.source.or(was_source.then_some(socket));
            (peer.reached, peer.connection) = (Some(socket), Some(connection));
            peer.is_reached_by_name = dialled == greeting.address;
        }
    }

    /// Records that a connection which this node has dialled is closed.
    pub fn note_closed(&mut self, connection: ConnectionId) {
        let peers = self.peers.values_mut();
        peers
            .filter(|peer| peer.connection == Some(connection))
            .for_each(|peer| peer.connection = None);
    }

    /// Discards a source at which another node has answered.
    pub fn discard(&mut self, address: &str, socket: SocketAddr) {
        if let Some(peer) = self.peers.get_mut(address) {
            peer.source.take_if(|source| *source == socket);
        }
    }

    /// Adds a source that this node knew before its restart.
    pub fn restore(&mut self, address: &str, node: NodeId, socket: SocketAddr) {
        if self.peers.len() < PEERS_MAX {
            let peer = NamedPeer { node, source: Some(socket), ..NamedPeer::default() };
            self.peers.insert(address.to_owned(), peer);
        }
    }

    /// The source of the peer that announces `address`, if it is worth dialling.
    pub fn source(&self, address: &str) -> Option<PeerSource> {
        self.peers.get(address)?.source()
    }

    /// All sources that are worth dialling, with the addresses that their peers announce.
    pub fn sources(&self) -> impl Iterator<Item = (&str, PeerSource)> {
        self.peers.iter().filter_map(|(address, peer)| Some((&**address, peer.source()?)))
    }

    /// The source of the peer that announces `address`, while this node is connected to it there.
    pub fn connected_source(&self, address: &str) -> Option<SocketAddr> {
        self.peers.get(address)?.connected_source()
    }

    /// Whether a peer announces `address`, and another one is connected at `socket`.
    pub fn belongs_to_other(&self, address: &str, socket: SocketAddr) -> bool {
        let mut others = self.peers.iter().filter(|(known, _)| *known != address);
        self.peers.contains_key(address)
            && others.any(|(_, peer)| peer.connected_source() == Some(socket))
    }

    /// Returns the entry of a peer's process, or `None` if the peer announces an IP address.
    fn entry(&mut self, greeting: &Greeting) -> Option<&mut NamedPeer> {
        let Greeting { node, boot_id, ref address, .. } = *greeting;
        let is_full = self.peers.len() >= PEERS_MAX;
        self.peers.retain(|known, peer| match known == address {
            true => (peer.node, peer.boot_id) == (node, boot_id),
            false => peer.node != node && (!is_full || peer.connection.is_some()),
        });
        if address.parse::<SocketAddr>().is_ok() || self.peers.len() >= PEERS_MAX {
            return self.peers.get_mut(address);
        }
        let new = NamedPeer { node, boot_id, ..NamedPeer::default() };
        Some(self.peers.entry(address.clone()).or_insert(new))
    }
}
