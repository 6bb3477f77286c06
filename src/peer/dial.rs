//! Dials peers: resolves their names, connects by TCP and runs the handshake.

use super::shared::{PeerConnection, PeerContext};
use super::wire::{ConnectionError, FramedSocket};
use super::{outgoing, secure, sources};
use headcount_base::NodeId;
use headcount_config::{Config, TlsCluster};
use headcount_net::Stream;
use headcount_net::tcp::{self, Probes};
use headcount_replication::handshake::{HandshakeClient, HandshakeError};
use headcount_replication::{BUSY_TIMEOUTS, ConnectionId, Greeting, PeerRefusal, Resume};
use headcount_system::{limit_unsent_bytes, set_user_timeout};
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::rc::Rc;
use std::time::Duration;
use tokio::net::{TcpSocket, TcpStream, lookup_host};
use tokio::time::timeout;

const RESOLVE_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum time to connect by TCP. An unreachable peer is dialled again and again. With a short
/// timeout, it is reached soon after the network has recovered.
pub(crate) const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(2);
/// The unsent bytes that a socket takes. The rest of a backlog stays with the engine, where
/// heartbeats overtake it, and where it can be skipped.
const UNSENT_BYTES: u32 = 128 << 10;
/// Maximum number of addresses of a name that are tried.
const ADDRESSES_MAX: usize = 64;
/// Maximum number of addresses of a name that the engine keeps dialling, earlier ones included.
/// Some names change their addresses all the time.
const DIALLED_MAX: usize = 2 * ADDRESSES_MAX;

/// Marks an address as being dialled until the value is dropped.
struct Dialling<'s> {
    shared: &'s PeerContext,
    address: &'s str,
}

impl<'s> Dialling<'s> {
    /// Returns `None` if the address is being dialled already.
    fn begin(shared: &'s PeerContext, address: &'s str) -> Option<Dialling<'s>> {
        let is_new = shared.dialling.borrow_mut().insert(address.to_owned());
        is_new.then_some(Dialling { shared, address })
    }
}

impl Drop for Dialling<'_> {
    fn drop(&mut self) {
        self.shared.dialling.borrow_mut().remove(self.address);
    }
}

/// Dials an address, and sends to the peer until the connection ends.
pub(crate) async fn dial(shared: Rc<PeerContext>, address: String) {
    let Some(dialling) = Dialling::begin(&shared, &address) else { return };
    let reached = reach(&shared, &address).await;
    drop(dialling);
    match reached {
        Ok((connection, wire)) => {
            shared.repeated_errors.borrow_mut().clear(&address);
            shared.cluster.set_refusal(&address, None);
            shared.cluster.meetings.end(&address, &Ok(()));
            connection.log_connected(&format!(" (dialled {address})"));
            let reason = outgoing::send_until_closed(&connection, wire).await;
            shared.node.peer_addresses.lock().note_closed(connection.id);
            connection.log_disconnected(&reason);
        }
        Err(errors) => give_up(&shared, &address, &errors),
    }
}

/// One of the IP addresses that are tried for an address that the engine dials.
#[derive(Clone, Copy)]
struct Attempt<'a> {
    address: &'a str,
    socket: SocketAddr,
    /// The node that has to answer, if not any will do.
    node: Option<NodeId>,
}

/// Tries all addresses of a name, and then the source of the peer that announces it (see
/// [`headcount_node::AddressBook`]), until the node at one of them admits this node.
async fn reach(
    shared: &Rc<PeerContext>,
    address: &str,
) -> Result<(PeerConnection, FramedSocket), Vec<ConnectionError>> {
    let (sockets, mut errors) = match resolve(address).await {
        Ok(sockets) => (sockets, Vec::new()),
        Err(error) => (Vec::new(), vec![error]),
    };
    for &socket in &sockets {
        match try_with_tls(shared, Attempt { address, socket, node: None }).await {
            Ok(reached) => {
                meet_others(shared, address, &sockets, socket);
                return Ok(reached);
            }
            Err(error) => errors.push(error),
        }
    }
    if is_own_name(&sockets, &errors) {
        errors.retain(|error| refusal_of(error).is_some());
        return Err(errors);
    }
    // Without a secret, a node of another cluster at the source would admit this one.
    let has_secret = !shared.node.config().cluster_secret.is_empty();
    let source = shared.node.peer_addresses.lock().source(address);
    let Some(source) = source.filter(|_| has_secret && !errors.iter().any(is_from_peer)) else {
        return Err(errors);
    };
    let attempt = Attempt { address, socket: source.socket, node: Some(source.node) };
    let error = match sockets.iter().position(|socket| *socket == source.socket) {
        Some(at) if source.is_confirmed => return Err(vec![errors.swap_remove(at)]),
        Some(_) => return Err(errors),
        None => match try_with_tls(shared, attempt).await {
            Ok(reached) => return Ok(reached),
            Err(error) => error,
        },
    };
    if is_from_other_node(&error) {
        sources::update(shared, |book| book.discard(address, source.socket));
    } else if source.is_confirmed || is_from_peer(&error) {
        // The errors of an outdated name say nothing about the peer.
        errors = vec![error];
    } else {
        errors.push(error);
    }
    Err(errors)
}

/// Whether all addresses of one IP version lead to this node, and nothing answers at the others.
/// That is so for `localhost` if the node listens only on 127.0.0.1.
fn is_own_name(sockets: &[SocketAddr], errors: &[ConnectionError]) -> bool {
    let is_own = |error| refusal_of(error) == Some(PeerRefusal::Myself);
    let attempts = || sockets.iter().zip(errors);
    attempts().find(|(_, error)| is_own(error)).is_some_and(|(own, _)| {
        attempts().all(|(socket, error)| {
            let is_unused = matches!(error, ConnectionError::Io(_)) && !error.is_refusal();
            is_own(error) || socket.is_ipv4() != own.is_ipv4() && is_unused
        })
    })
}

/// Whether another node of this cluster has answered.
fn is_from_peer(error: &ConnectionError) -> bool {
    error.refusal().is_some() && !is_from_other_node(error)
}

/// Whether the node that has answered cannot be the peer that was dialled.
fn is_from_other_node(error: &ConnectionError) -> bool {
    matches!(error, ConnectionError::OtherNode)
        || matches!(refusal_of(error), Some(PeerRefusal::Myself | PeerRefusal::Secret))
}

async fn resolve(address: &str) -> Result<Vec<SocketAddr>, ConnectionError> {
    let found = timeout(RESOLVE_TIMEOUT, lookup_host(address))
        .await
        .map_err(|_| ConnectionError::Slow)??;
    let sockets: Vec<_> = found.take(ADDRESSES_MAX).collect();
    if sockets.is_empty() {
        return Err(io::Error::new(io::ErrorKind::NotFound, "the name has no address").into());
    }
    Ok(sockets)
}

/// Makes the engine dial the other addresses of a name too, because they may belong to other nodes.
/// The engine dials each address until it has reached the node there.
fn meet_others(shared: &PeerContext, name: &str, sockets: &[SocketAddr], reached: SocketAddr) {
    let others = sockets.iter().copied().filter(|socket| *socket != reached);
    let others: Vec<SocketAddr> = others.collect();
    if others.is_empty() {
        return;
    }
    let mut all = shared.latest_addresses.borrow_mut();
    let of_name = all.entry(name.to_owned()).or_default();
    let new = others.iter().copied().filter(|socket| !of_name.contains(socket));
    let new: Vec<SocketAddr> = new.collect();
    let mut dropped = keep_latest(of_name, &others);
    // Another name may have the same address.
    dropped.retain(|socket| !all.values().any(|latest| latest.contains(socket)));
    shared.engine(|engine, _| {
        for socket in new {
            engine.peers.meet(&socket.to_string());
        }
        dropped.iter().for_each(|socket| engine.peers.unmeet(&socket.to_string()));
    });
}

/// Moves the present addresses of a name to the end of `latest`, after its earlier ones. Removes
/// the oldest ones beyond [`DIALLED_MAX`], and returns them.
fn keep_latest(latest: &mut Vec<SocketAddr>, present: &[SocketAddr]) -> Vec<SocketAddr> {
    latest.retain(|socket| !present.contains(socket));
    latest.extend(present);
    let too_many = latest.len().saturating_sub(DIALLED_MAX);
    latest.drain(..too_many).collect()
}

/// Connects to one address as `tls-cluster` configures it. With `optional`, a peer that does not
/// answer a TLS handshake is reached without TLS.
async fn try_with_tls(
    shared: &Rc<PeerContext>,
    attempt: Attempt<'_>,
) -> Result<(PeerConnection, FramedSocket), ConnectionError> {
    let mode = shared.node.config().tls.cluster;
    match try_one(shared, attempt, mode).await {
        Err(ConnectionError::Tls(_) | ConnectionError::Silent) if mode == TlsCluster::Optional => {
            try_one(shared, attempt, TlsCluster::No).await
        }
        reached => reached,
    }
}

/// Connects to one address and runs the handshakes.
async fn try_one(
    shared: &Rc<PeerContext>,
    attempt: Attempt<'_>,
    mode: TlsCluster,
) -> Result<(PeerConnection, FramedSocket), ConnectionError> {
    let Attempt { address, socket, .. } = attempt;
    // A handshake would replace the connection that this node has to the other one.
    if shared.node.peer_addresses.lock().belongs_to_other(address, socket) {
        return Err(ConnectionError::OtherNode);
    }
    let config = shared.node.config();
    let stream = timeout(CONNECT_TIMEOUT, connect(socket, config.bind_source_addr)).await;
    let stream = stream.map_err(|_| ConnectionError::Slow)??;
    let Introduced { id, peer, resume, wire } = introduce(shared, address, stream, mode).await?;
    if attempt.node.is_some_and(|expected| expected != peer.node) {
        return Err(ConnectionError::OtherNode);
    }
    shared.engine(|engine, now| engine.opened(id, address, peer.clone(), resume, now))?;
    sources::update(shared, |book| book.note_reached(&peer, address, socket, id));
    Ok((PeerConnection::dialled(shared.clone(), id, &peer, &config), wire))
}

/// A connection on which a peer has admitted this node.
pub(crate) struct Introduced {
    pub(crate) id: ConnectionId,
    pub(crate) peer: Greeting,
    pub(crate) resume: Resume,
    pub(crate) wire: FramedSocket,
}

/// Runs the handshakes on a socket that leads to `address`.
pub(crate) async fn introduce(
    shared: &PeerContext,
    address: &str,
    stream: TcpStream,
    mode: TlsCluster,
) -> Result<Introduced, ConnectionError> {
    let config = shared.node.config();
    set_options(&stream, &config);
    shared.engine(|engine, _| engine.catching_up.note_contact());
    let secured = timeout(HANDSHAKE_TIMEOUT, secure::dial(&shared.node, mode, stream)).await;
    let mut wire = FramedSocket::new(secured.map_err(|_| ConnectionError::Silent)??);
    // Connections are numbered in the order of their greetings.
    let id = shared.next_connection();
    let greeting = shared.engine(|engine, _| engine.greeting());
    let dialler = HandshakeClient::new(config.cluster_secret.as_bytes(), rand::random(), greeting);
    let replaces_tunnel = shared.engine(|engine, _| engine.peers.has_tunnel_to(address));
    let answer = timeout(HANDSHAKE_TIMEOUT, wire.handshake(dialler, replaces_tunnel)).await;
    let (peer, resume) = answer.map_err(|_| ConnectionError::Silent)??;
    Ok(Introduced { id, peer, resume, wire })
}

/// Connects to a peer, from the address `source` if it is of the peer's IP version.
pub(crate) async fn connect(socket: SocketAddr, source: Option<IpAddr>) -> io::Result<TcpStream> {
    let dialled = match socket {
        SocketAddr::V4(_) => TcpSocket::new_v4()?,
        SocketAddr::V6(_) => TcpSocket::new_v6()?,
    };
    if let Some(source) = source.filter(|source| source.is_ipv4() == socket.is_ipv4()) {
        dialled.bind(SocketAddr::new(source, 0))?;
    }
    dialled.connect(socket).await
}

/// Sets the options of a connection to or from a peer. TCP closes the connection if the peer has
/// not acknowledged anything for `cluster-node-timeout`. After half of that time without data, TCP
/// probes the peer every second. (By default, it waits more than a minute between two probes.)
pub(crate) fn set_options(stream: &TcpStream, config: &Config) {
    let silence = Duration::from_millis(config.cluster_node_timeout_ms.into());
    let probes = Probes { idle: silence / 2, interval: Duration::from_secs(1), count: None };
    tcp::set_options(stream, Some(probes), Some(silence));
}

/// Sets the options of a connection that carries batches or commands. It has to outlast the longest
/// stall of a busy peer, but the timeout of TCP also ends a connection whose peer has a full
/// buffer.
pub(crate) fn set_sending_options(stream: &Stream, node_timeout_ms: u64) {
    let limit = Duration::from_millis(((BUSY_TIMEOUTS + 1) * node_timeout_ms).min(i32::MAX as u64));
    if let Some(socket) = stream.tcp()
        && let Err(error) =
            set_user_timeout(socket, limit).and(limit_unsent_bytes(socket, UNSENT_BYTES))
    {
        tracing::debug!("Cannot set the options of a connection to a peer: {error}");
    }
}

/// Logs why no address of a name has led to a connection, and reports it to the engine and to
/// clients that wait for CLUSTER MEET.
fn give_up(shared: &PeerContext, address: &str, errors: &[ConnectionError]) {
    let reasons: Vec<_> = errors.iter().map(ConnectionError::to_string).collect();
    let reasons = reasons.join("; ");
    let refusal = joint_refusal(errors);
    let needs_change = errors.iter().any(ConnectionError::needs_change);
    shared.cluster.set_refusal(address, needs_change.then(|| reasons.clone()));
    let refused = errors.iter().find(|error| error.is_refusal()).map(ConnectionError::to_string);
    let is_new_node = shared.engine(|engine, _| {
        engine.peers.set_refusal(address, refused.clone());
        engine.catching_up.is_new()
    });
    let is_first_time = !errors.iter().all(ConnectionError::is_harmless)
        && shared.repeated_errors.borrow_mut().is_new(address, &reasons);
    if let Some(reason) = refused.filter(|_| is_new_node && is_first_time) {
        super::joining::note_refusal(&shared.node.config(), address, &reason);
    }
    if !is_first_time {
        tracing::debug!("Not connected to {address}: {reasons}");
    } else if errors.iter().any(ConnectionError::is_duplicate_id) {
        tracing::error!("Cannot connect to the peer at {address}: {reasons}");
    } else {
        tracing::warn!("Cannot connect to the peer at {address}: {reasons}");
    }
    if refusal != Some(PeerRefusal::NotReady) {
        let result = if needs_change {
            Err(format!("ERR Cannot meet {address}: {reasons}"))
        } else {
            Ok(())
        };
        shared.cluster.meetings.end(address, &result);
    }
    if errors.iter().all(ConnectionError::is_vacant) {
        shared.engine(|engine, _| engine.peers.note_vacant(address));
    }
    if errors.iter().all(|error| matches!(error, ConnectionError::RefusedPeer(_))) {
        // The engine of this node has refused the peer, so it knows already.
        return;
    }
    shared.engine(|engine, now| engine.refused(address, refusal, now));
}

/// Combines the errors of all addresses of a name into one refusal. [`PeerRefusal::Myself`] is
/// returned only if all addresses have answered it, and any other refusal if one address has.
fn joint_refusal(errors: &[ConnectionError]) -> Option<PeerRefusal> {
    let refusals = || errors.iter().filter_map(refusal_of);
    let of_others = refusals().find(|refusal| *refusal != PeerRefusal::Myself);
    of_others.or_else(|| refusals().next().filter(|_| refusals().count() == errors.len()))
}

fn refusal_of(error: &ConnectionError) -> Option<PeerRefusal> {
    match error {
        ConnectionError::Handshake(HandshakeError::Refused(refusal)) => Some(refusal.clone()),
        ConnectionError::Handshake(HandshakeError::Secret) => Some(PeerRefusal::Secret),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::{Ipv4Addr, Ipv6Addr};

    #[test]
    fn peers_are_dialled_from_the_configured_address() {
        let from = |source: Option<IpAddr>| async move {
            let listener = tokio::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
            let _dialled = connect(listener.local_addr()?, source).await?;
            listener.accept().await.map(|(_, from)| from.ip())
        };
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let sources = runtime.expect("a runtime").block_on(async {
            let other = IpAddr::from([127, 0, 0, 2]);
            let ipv6 = IpAddr::V6(Ipv6Addr::LOCALHOST);
            let foreign = IpAddr::from([192, 0, 2, 1]);
            let sources = [None, Some(other), Some(ipv6)].map(from);
            let [none, other, ipv6] = sources;
            (none.await, other.await, ipv6.await, from(Some(foreign)).await)
        });
        let localhost = IpAddr::V4(Ipv4Addr::LOCALHOST);
        assert_eq!(sources.0.expect("a connection"), localhost);
        assert_eq!(sources.1.expect("a connection"), IpAddr::from([127, 0, 0, 2]));
        assert_eq!(
            sources.2.expect("a connection"),
            localhost,
            "an IPv6 source is ignored for IPv4"
        );
        let error = sources.3.expect_err("no address of this machine");
        assert_eq!(error.kind(), io::ErrorKind::AddrNotAvailable);
    }

    #[test]
    fn only_the_latest_addresses_of_a_name_are_dialled() {
        let sockets = |turn: u16| {
            [3 * turn, 3 * turn + 1, 1].map(|port| SocketAddr::from(([10, 0, 0, 1], port)))
        };
        let (mut latest, mut dropped) = (Vec::new(), 0);
        for turn in 1..1_000 {
            dropped += keep_latest(&mut latest, &sockets(turn)).len();
            assert!(sockets(turn).iter().all(|socket| latest.contains(socket)));
        }
        assert_eq!((latest.len(), dropped), (DIALLED_MAX, 2 * 999 + 1 - DIALLED_MAX));
    }

    #[test]
    fn a_name_belongs_to_this_node_only_if_all_its_addresses_do() {
        let refused = |refusal| ConnectionError::Handshake(HandshakeError::Refused(refusal));
        let vacant = io::Error::from(io::ErrorKind::ConnectionRefused).into();
        let errors = [refused(PeerRefusal::Myself), vacant];
        let own = SocketAddr::from((Ipv4Addr::LOCALHOST, 1));
        assert!(is_own_name(&[own, (Ipv6Addr::LOCALHOST, 1).into()], &errors));
        assert!(!is_own_name(&[own, ([127, 0, 0, 2], 1).into()], &errors));
        assert_eq!(joint_refusal(&[ConnectionError::Slow]), None);
        assert_eq!(joint_refusal(&[refused(PeerRefusal::Myself)]), Some(PeerRefusal::Myself));
        assert_eq!(joint_refusal(&[refused(PeerRefusal::Myself), ConnectionError::Slow]), None);
        let secret = ConnectionError::Handshake(HandshakeError::Secret);
        assert_eq!(
            joint_refusal(&[refused(PeerRefusal::Myself), secret]),
            Some(PeerRefusal::Secret)
        );
        // A refusal by this node is no refusal by the peer.
        assert_eq!(joint_refusal(&[ConnectionError::RefusedPeer(PeerRefusal::SameId)]), None);
        let forgotten = PeerRefusal::Verdict(Box::default());
        assert_eq!(
            joint_refusal(&[ConnectionError::Slow, refused(forgotten.clone())]),
            Some(forgotten)
        );
    }
}
