//! The addresses at which this node asks peers and clients to connect.

use headcount_config::{Announce, Config, peer_address};
use headcount_replication::ClientAddress;
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, UdpSocket};

/// The address that other nodes dial: `cluster-announce`, or else the first `bind` address. If that
/// is a wildcard, it is the address that this machine has on its route to the first peer, or by
/// default.
pub(crate) fn address(config: &Config) -> String {
    if let Some(address) = &config.cluster_announce.address {
        return address.clone();
    }
    let port = config.cluster_port;
    let bound = config.bind.first().filter(|bind| !is_wildcard(bind.host()));
    let bound = bound.and_then(|bind| peer_address(bind.host(), port));
    bound.unwrap_or_else(|| SocketAddr::new(outgoing_ip(config), port).to_string())
}

/// The address at which clients reach this node. `address` is the one that other nodes dial.
pub(crate) fn for_clients(config: &Config, address: &str) -> ClientAddress {
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
    let host = host.strip_prefix('[').and_then(|host| host.strip_suffix(']')).unwrap_or(host);
    let Announce { host: announced, port, tls_port, .. } = &config.cluster_announce;
    let first = |ports: &[u16]| ports.iter().copied().find(|port| *port != 0).unwrap_or(0);
    // As in Redis, `cluster-announce-port` applies to the only open port, with TLS or without.
    let only = if config.port == 0 { *port } else { 0 };
    ClientAddress {
        host: announced.clone().unwrap_or_else(|| host.to_owned()),
        port: first(&[*port, config.port]),
        tls_port: first(&[*tls_port, only, config.tls.port]),
    }
}

fn is_wildcard(host: &str) -> bool {
    host.parse().is_ok_and(|ip: IpAddr| ip.is_unspecified())
}

/// The local address of the route to other nodes; loopback on a machine that has none.
fn outgoing_ip(config: &Config) -> IpAddr {
    // No machine has this address (it is reserved for documentation), so its route is the default
    // one.
    let anywhere = SocketAddr::from((Ipv4Addr::new(192, 0, 2, 1), 9));
    let peers = config.cluster_peer.iter().filter_map(|peer| peer.parse().ok());
    let routes = peers.chain([anywhere]).filter_map(|there| local_ip_towards(there).ok());
    routes.into_iter().next().unwrap_or(IpAddr::V4(Ipv4Addr::LOCALHOST))
}

/// The local address of the route to `there`. Nothing is sent: connecting a UDP socket only looks
/// up the route.
fn local_ip_towards(there: SocketAddr) -> io::Result<IpAddr> {
    let any: IpAddr = match there {
        SocketAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
        SocketAddr::V6(_) => std::net::Ipv6Addr::UNSPECIFIED.into(),
    };
    let socket = UdpSocket::bind((any, 0))?;
    socket.connect(there)?;
    Ok(socket.local_addr()?.ip())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn announced(lines: &[(&str, &str)]) -> String {
        let mut config = Config { cluster_port: 7000, ..Config::default() };
        for (name, argument) in lines {
            config.apply(name, &[argument]).expect(name);
        }
        address(&config)
    }

    #[test]
    fn it_is_what_is_said_or_where_it_listens() {
        assert_eq!(announced(&[]), "127.0.0.1:7000");
        assert_eq!(announced(&[("bind", "node-1.example")]), "node-1.example:7000");
        assert_eq!(announced(&[("bind", "::1")]), "[::1]:7000");
        assert_eq!(announced(&[("bind", "*"), ("cluster-announce", "a.b:1")]), "a.b:1");
    }

    #[test]
    fn clients_are_told_where_others_dial_unless_it_is_said() {
        let told = |address: &str, lines: &[(&str, &str)]| {
            let mut config = Config { port: 6379, ..Config::default() };
            for (name, argument) in lines {
                config.apply(name, &[argument]).expect(name);
            }
            let told = for_clients(&config, address);
            (told.host, told.port, told.tls_port)
        };
        assert_eq!(told("10.0.0.1:7000", &[]), ("10.0.0.1".to_owned(), 6379, 0));
        assert_eq!(told("[::1]:7000", &[]), ("::1".to_owned(), 6379, 0));
        let lines = [("cluster-announce-ip", "a.b"), ("cluster-announce-port", "1")];
        assert_eq!(told("[::1]:7000", &lines), ("a.b".to_owned(), 1, 0));
        let ports = |lines: &[(&str, &str)]| {
            let (_, port, tls_port) = told("a:7000", lines);
            (port, tls_port)
        };
        let both = ("tls-port", "6390");
        assert_eq!(ports(&[both]), (6379, 6390));
        assert_eq!(ports(&[both, ("cluster-announce-port", "1")]), (1, 6390));
        assert_eq!(ports(&[both, ("cluster-announce-tls-port", "2")]), (6379, 2));
        assert_eq!(ports(&[both, ("port", "0")]), (0, 6390));
        assert_eq!(ports(&[both, ("port", "0"), ("cluster-announce-port", "1")]), (1, 1));
    }

    #[test]
    fn behind_a_wildcard_it_is_the_way_to_the_peers() {
        for wildcard in ["*", "0.0.0.0", "::*"] {
            let lines = [("bind", wildcard), ("cluster-peer", "127.0.0.1:9")];
            assert_eq!(announced(&lines), "127.0.0.1:7000", "{wildcard}");
        }
        let address = announced(&[("bind", "*"), ("cluster-peer", "name:9")]);
        let address: SocketAddr = address.parse().expect("an address of this machine");
        assert!(!address.ip().is_unspecified());
    }
}
