//! Proxies between the nodes of a cluster.
//!
//! Each node announces the address of its proxy, and dials from an address of its own
//! (`bind-source-addr`), so the proxy knows both ends of every connection. The direction from one
//! node to another comprises all connections that the first has dialled to the second.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use super::{Proxy, Way};

/// The network between the nodes. It ends when this value is dropped.
pub struct Network {
    proxies: Vec<Proxy>,
}

impl Network {
    /// Starts an open network for this many nodes.
    pub fn new(nodes: usize) -> Network {
        let proxies = (0..nodes).map(|_| Proxy::start(0).expect("a proxy")).collect();
        let network = Network { proxies };
        // A connection from any other address would escape the cuts.
        network.proxies.iter().for_each(|proxy| proxy.set(Way::Reset));
        network.open();
        network
    }

    /// Returns the address that the node has to announce.
    pub fn address(&self, node: usize) -> SocketAddr {
        self.proxies[node].address()
    }

    /// Sets the port on which the node listens.
    pub fn lead_to(&self, node: usize, port: u16) {
        self.proxies[node].lead_to(port);
    }

    /// Sets what happens to the connections that `from` has dialled to `to`.
    pub fn set(&self, from: usize, to: usize, way: Way) {
        self.proxies[to].set_from(source(from), way);
    }

    /// Returns the number of bytes that the nodes have sent to each other.
    pub fn bytes(&self) -> u64 {
        self.proxies.iter().map(Proxy::bytes).sum()
    }

    /// Returns the bytes in both directions of the connections that `from` has dialled to `to`.
    pub fn bytes_between(&self, from: usize, to: usize) -> u64 {
        self.proxies[to].bytes_from(source(from))
    }

    /// Opens all directions.
    pub fn open(&self) {
        for proxy in &self.proxies {
            (0..self.proxies.len()).for_each(|from| proxy.set_from(source(from), Way::Open));
        }
    }
}

/// Returns the address from which a node has to dial.
pub fn source(node: usize) -> IpAddr {
    let last = u8::try_from(node + 2).expect("few nodes");
    let address = IpAddr::V4(Ipv4Addr::new(127, 0, 0, last));
    let exists = std::net::UdpSocket::bind((address, 0)).is_ok();
    assert!(exists, "loopback lacks {address}, as on macOS: CONTRIBUTING.md says how to add it");
    address
}
