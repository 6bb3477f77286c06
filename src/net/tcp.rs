//! TCP listeners and the options of connections, for clients and for peers.

use headcount_config::BindAddress;
use socket2::{Domain, Protocol, SockAddr, SockRef, Socket, TcpKeepalive, Type};
use std::io;
use std::net::{SocketAddr, ToSocketAddrs};
use std::sync::Once;
use std::time::Duration;
use tokio::net::{TcpListener, TcpStream};

/// The longest time that Linux accepts before and between keepalive probes.
const PROBE_DELAY_MAX: Duration = Duration::from_secs(32_767);

/// The server cannot listen on an address.
#[derive(Debug, thiserror::Error)]
#[error("Could not create server TCP listening socket {address}: {error}{}", advice(error))]
pub struct BindError {
    pub(crate) address: String,
    pub(crate) error: io::Error,
}

/// Advice for the user, appended to the error message.
fn advice(error: &io::Error) -> &'static str {
    match error.kind() {
        io::ErrorKind::AddrInUse => {
            ". Another program uses this port, perhaps Redis: stop it, or choose another port"
        }
        io::ErrorKind::AddrNotAvailable => ". `bind` names an address that this machine lacks",
        io::ErrorKind::PermissionDenied => ". Ports below 1024 need special privileges",
        _ => "",
    }
}

pub struct Address {
    socket: SocketAddr,
    /// Whether the address is skipped if the machine does not have it (`bind -ADDRESS`).
    may_fail: bool,
}

/// Resolves the addresses of `bind`. A host name may resolve to several, and resolving can block.
pub fn resolve(bind: &[BindAddress], port: u16) -> Result<Vec<Address>, BindError> {
    let mut addresses = Vec::new();
    for bind in bind {
        let found = (bind.host(), port).to_socket_addrs().map_err(|error| {
            let address = format!("{}:{port}", bind.address);
            BindError { address, error }
        })?;
        let may_fail = bind.may_fail;
        addresses.extend(found.map(|socket| Address { socket, may_fail }));
    }
    Ok(addresses)
}

/// Listens on all `addresses`, in the current tokio runtime.
///
/// # Errors
/// Fails if an address cannot be bound. One that is absent and `may_fail` is only logged.
pub fn listen_on_all(addresses: &[Address], backlog: u32) -> Result<Vec<TcpListener>, BindError> {
    let mut listeners = Vec::new();
    for &Address { socket, may_fail } in addresses {
        match listen(socket, backlog) {
            Ok(listener) => listeners.push(listener),
            Err(error) if may_fail && headcount_system::is_address_absent(&error) => {
                tracing::debug!("Not listening on {socket}, which this machine lacks: {error}");
            }
            Err(error) => return Err(BindError { address: socket.to_string(), error }),
        }
    }
    Ok(listeners)
}

/// Listens on one address, in the current tokio runtime.
pub fn listen(address: SocketAddr, backlog: u32) -> io::Result<TcpListener> {
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, Some(Protocol::TCP))?;
    // A restarted server must not wait for old connections in TIME_WAIT.
    socket.set_reuse_address(true)?;
    if address.is_ipv6() {
        socket.set_only_v6(true)?;
    }
    socket.bind(&SockAddr::from(address))?;
    socket.set_nonblocking(true)?;
    socket.listen(i32::try_from(backlog).unwrap_or(i32::MAX))?;
    TcpListener::from_std(socket.into())
}

/// When TCP probes a connection without traffic.
#[derive(Clone, Copy)]
pub struct Probes {
    /// The silence after which the first probe is sent.
    pub idle: Duration,
    pub interval: Duration,
    /// Number of unanswered probes that end the connection; `None` for the system's default.
    pub count: Option<u32>,
}

/// Makes a connection send at once, probe the other end, and end if that has acknowledged nothing
/// for `unacknowledged_max`.
///
/// A connection works without these options, so one that the system refuses is only logged.
pub fn set_options(
    stream: &TcpStream,
    probes: Option<Probes>,
    unacknowledged_max: Option<Duration>,
) {
    static WARNING: Once = Once::new();
    let keep_alive = |Probes { idle, interval, count }| {
        let possible = |delay: Duration| delay.clamp(Duration::from_secs(1), PROBE_DELAY_MAX);
        let mut keepalive =
            TcpKeepalive::new().with_time(possible(idle)).with_interval(possible(interval));
        if let Some(count) = count {
            keepalive = keepalive.with_retries(count);
        }
        SockRef::from(stream).set_tcp_keepalive(&keepalive)
    };
    let results = [
        stream.set_nodelay(true),
        probes.map_or(Ok(()), keep_alive),
        unacknowledged_max
            .map_or(Ok(()), |limit| headcount_system::set_user_timeout(stream, limit)),
    ];
    if let Some(error) = results.into_iter().find_map(Result::err) {
        WARNING.call_once(|| {
            tracing::warn!(
                "Cannot set an option of a TCP connection, which goes on without it: {error}"
            );
        });
    }
}
