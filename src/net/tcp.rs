//! TCP listeners, for clients and for peers.

use headcount_config::BindAddress;
use socket2::{Domain, Protocol, SockAddr, Socket, Type};
use std::io;
use std::net::{SocketAddr, ToSocketAddrs};
use tokio::net::TcpListener;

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
