//! Chooses the ports and flags of the demo's nodes.

use super::{DemoError, NODE_COUNT, traffic};
use crate::cli::{self, DemoOptions, Invocation};
use headcount_config::Config;
use std::ffi::OsString;
use std::io;
use std::net::{Ipv4Addr, TcpListener, TcpStream, UdpSocket};
use std::ops::Range;

const HTTP_PORT: u16 = 8080;
/// The ports that the demo chooses from. They lie below the ephemeral ones, which the kernel could
/// give to another socket while a node is not running.
const ANY_PORTS: Range<u16> = 20_000..32_000;
const PORTS_TRIED: usize = 1_000;

/// How one node is started and reached.
pub(super) struct NodePlan {
    /// The number that the user sees, from 1 on.
    pub(super) number: usize,
    pub(super) port: u16,
    pub(super) http_port: u16,
    pub(super) password: Option<Vec<u8>>,
    /// The `cluster-secret` of the nodes that are not cut off.
    pub(super) secret: String,
    /// All flags except the directory and the secret.
    pub(super) flags: Vec<OsString>,
}

/// Plans all nodes. Fails if the user's flags are invalid, or ports that the user names are taken.
pub(super) fn nodes(options: &DemoOptions) -> Result<Vec<NodePlan>, DemoError> {
    let config = check_flags(&options.server_flags)?;
    // The listeners stay open until all ports are chosen, so that none is chosen twice.
    let clients = choose_ports("--port", options.port, Config::default().port)?;
    let http = choose_ports("--http-port", options.http_port, HTTP_PORT)?;
    let peers = listen_from(0)?;
    let (ports, http_ports, peer_ports) =
        (ports_of(&clients)?, ports_of(&http)?, ports_of(&peers)?);
    let addresses: String = peer_ports.iter().map(|port| format!(" 127.0.0.1:{port}")).collect();
    // With `appendfsync always`, a killed node has every write that it has acknowledged.
    let mut shared = format!(
        "--appendfsync always --events-prefix {0} --history-prefix {0} --cluster-peer{addresses}",
        traffic::PREFIX
    );
    if !config.linearizable.prefixes.is_empty() {
        shared += &format!(" --linearizable-voters{addresses}");
    }
    let secret = format!("{:032x}", rand::random::<u128>());
    let plan = |index: usize| {
        let (number, port, http_port) = (index + 1, ports[index], http_ports[index]);
        let own = format!(
            "{shared} --port {port} --http-port {http_port} --cluster-port {} \
             --cluster-node-id {number:08}",
            peer_ports[index]
        );
        let flags = own.split(' ').map(OsString::from).chain(options.server_flags.clone());
        let (password, secret) = (config.requirepass.clone(), secret.clone());
        NodePlan { number, port, http_port, password, secret, flags: flags.collect() }
    };
    Ok((0..NODE_COUNT).map(plan).collect())
}

/// Returns the configuration that the user's flags give. Refuses those that three nodes cannot
/// share, or that would leave something behind.
fn check_flags(flags: &[OsString]) -> Result<Config, DemoError> {
    if flags.first().is_some_and(|first| !first.as_encoded_bytes().starts_with(b"--")) {
        return Err(DemoError::NotFlags);
    }
    // Some flags are valid only in a cluster.
    let invocation = cli::parse_with_defaults(flags, "cluster-port 1", io::empty())?;
    let Invocation::Serve(config, _) = invocation else {
        return Err(DemoError::NotFlags);
    };
    let default = Config::default();
    let reserved = [
        ("port", config.port != default.port),
        ("http-port", config.http.port != default.http.port),
        ("dir", config.dir != default.dir),
        ("logfile", config.log.file.is_some()),
        ("daemonize", config.process.daemonize),
        ("cluster-port", config.cluster_port != 1),
        ("cluster-peer", !config.cluster_peer.is_empty()),
        ("cluster-announce", config.cluster_announce.address.is_some()),
        ("cluster-node-id", config.cluster_member.id.is_some()),
        ("cluster-secret", !config.cluster_secret.is_empty()),
        ("linearizable-voters", !config.linearizable.voters.is_empty()),
    ];
    match reserved.into_iter().find(|(_, is_set)| *is_set) {
        Some((name, _)) => Err(DemoError::Reserved(name)),
        None => Ok(*config),
    }
}

fn choose_ports(
    option: &'static str,
    wanted: Option<u16>,
    default: u16,
) -> Result<Vec<TcpListener>, DemoError> {
    match wanted {
        Some(first) => {
            listen_from(first).map_err(|error| DemoError::Ports { option, first, error })
        }
        None => Ok(listen_from(default).or_else(|_| listen_from(0))?),
    }
}

/// Listens on a port for each node: on consecutive ones, or on any if `first` is 0.
fn listen_from(first: u16) -> io::Result<Vec<TcpListener>> {
    let listen = |offset: u16| match first {
        0 => listen_on_any(),
        _ => listen_on(first.checked_add(offset).ok_or(io::ErrorKind::AddrNotAvailable)?),
    };
    (0..).take(NODE_COUNT).map(listen).collect()
}

fn listen_on(port: u16) -> io::Result<TcpListener> {
    // macOS lets a listener on loopback take the clients of one on all addresses.
    match TcpStream::connect((Ipv4Addr::LOCALHOST, port)) {
        Ok(_) => Err(io::ErrorKind::AddrInUse.into()),
        Err(_) => TcpListener::bind((Ipv4Addr::LOCALHOST, port)),
    }
}

/// Listens on a free port. The UDP port of the same number stays bound until the process ends, so
/// that no other demo chooses the port while its node is not running.
fn listen_on_any() -> io::Result<TcpListener> {
    let reserve = |port: u16| {
        let reservation = UdpSocket::bind((Ipv4Addr::LOCALHOST, port)).ok()?;
        let listener = listen_on(port).ok()?;
        std::mem::forget(reservation);
        Some(listener)
    };
    let mut ports = std::iter::repeat_with(|| rand::random_range(ANY_PORTS)).take(PORTS_TRIED);
    ports.find_map(reserve).ok_or_else(|| io::ErrorKind::AddrInUse.into())
}

fn ports_of(listeners: &[TcpListener]) -> io::Result<Vec<u16>> {
    listeners.iter().map(|listener| Ok(listener.local_addr()?.port())).collect()
}
