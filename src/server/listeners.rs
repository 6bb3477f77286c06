//! The sockets that the server listens on for clients.

use super::unix_socket::UnixSocket;
use headcount_config::Config;
use headcount_net::Stream;
use headcount_net::tcp::{self, Address, BindError};
use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::task::{Context, Poll, ready};
use tokio::net::TcpListener;

/// Why the server cannot listen as configured.
#[derive(Debug, thiserror::Error)]
pub enum ListenError {
    #[error(transparent)]
    Tcp(#[from] BindError),
    #[error("Cannot listen on unixsocket {}: {error}", path.display())]
    Unix { path: PathBuf, error: io::Error },
    #[error(
        "Cannot listen on unixsocket {}: there is a file of another kind, which is left alone. Remove it, or name another path",
        .0.display()
    )]
    NoSocket(PathBuf),
    #[error(
        "Cannot listen on unixsocket {}: another server does. Stop that one, or name another path",
        .0.display()
    )]
    InUse(PathBuf),
    #[error("Configured to not listen anywhere: set port, tls-port or unixsocket")]
    Nowhere,
}

/// A client that has just connected, with the addresses of both ends.
pub(crate) struct Arrival {
    /// The connected socket.
    pub(crate) stream: Stream,
    /// The client's TCP address; `None` on the Unix socket.
    pub(crate) peer: Option<SocketAddr>,
    /// The client's address as CLIENT LIST shows it.
    pub(crate) addr: String,
    /// The server's address to which the client has connected, as CLIENT LIST shows it.
    pub(crate) laddr: String,
    /// Whether the client has connected to `tls-port`.
    pub(crate) uses_tls: bool,
}

/// The TCP addresses of both ports.
pub(crate) struct Addresses {
    plain: Vec<Address>,
    tls: Vec<Address>,
}

/// A listener of `port` or `tls-port`.
struct TcpPort {
    listener: TcpListener,
    uses_tls: bool,
}

impl TcpPort {
    fn poll_accept(&self, context: &mut Context<'_>) -> Poll<io::Result<Arrival>> {
        let (stream, peer) = ready!(self.listener.poll_accept(context))?;
        let laddr = stream.local_addr()?.to_string();
        let (addr, uses_tls) = (peer.to_string(), self.uses_tls);
        let stream = Stream::Tcp(stream);
        Poll::Ready(Ok(Arrival { stream, peer: Some(peer), addr, laddr, uses_tls }))
    }
}

/// All sockets that the configuration asks for.
pub(crate) struct Listeners {
    tcp: Vec<TcpPort>,
    unix: Option<UnixSocket>,
    /// Index of the listener that is polled first; the Unix socket comes after the TCP listeners.
    /// It rotates, so that none starves the others.
    next: usize,
}

impl Listeners {
    /// Listens on every address of `config`, in the current tokio runtime. Fails if an address
    /// cannot be bound, or if there is none at all. An optional address that the machine lacks is
    /// only logged.
    pub(crate) fn bind(config: &Config) -> Result<Listeners, ListenError> {
        let unix = config.unix_socket.path.as_ref().map(|path| UnixSocket::listen(path, config));
        let unix = unix.transpose()?;
        let tcp = listen(&Listeners::resolve(config)?, config.tcp.backlog)?;
        if tcp.is_empty() && unix.is_none() {
            return Err(ListenError::Nowhere);
        }
        Ok(Listeners { tcp, unix, next: 0 })
    }

    /// Resolves the TCP addresses of `config`. A host name can have several. This may block.
    pub(crate) fn resolve(config: &Config) -> Result<Addresses, ListenError> {
        // Port 0 turns TCP off.
        let resolve = |port| match port {
            0 => Ok(Vec::new()),
            port => tcp::resolve(&config.bind, port),
        };
        Ok(Addresses { plain: resolve(config.port)?, tls: resolve(config.tls.port)? })
    }

    /// Listens on these TCP addresses instead of the previous ones, in the current tokio runtime.
    /// If that fails, the previous ones are bound again.
    pub(crate) fn rebind_tcp(
        &mut self,
        addresses: &Addresses,
        config: &Config,
    ) -> Result<(), ListenError> {
        // The old sockets may occupy the same addresses, so they are closed first.
        let address = |old: &TcpPort| Some((old.listener.local_addr().ok()?, old.uses_tls));
        let before: Vec<_> = self.tcp.iter().filter_map(address).collect();
        self.tcp.clear();
        let rebound = listen(addresses, config.tcp.backlog);
        let (tcp, result) = match rebound {
            Ok(tcp) => (tcp, Ok(())),
            Err(error) => (listen_again(before, config.tcp.backlog), Err(error.into())),
        };
        self.tcp = tcp;
        result
    }

    /// The addresses that the server listens on, for the log.
    pub(crate) fn addresses(&self) -> Vec<String> {
        let tcp = self.tcp.iter().filter_map(|port| port.listener.local_addr().ok());
        let unix = self.unix.iter().map(|unix| unix.path().display().to_string());
        tcp.map(|address| address.to_string()).chain(unix).collect()
    }

    /// Ready when a client has connected.
    pub(crate) fn poll_accept(&mut self, context: &mut Context<'_>) -> Poll<io::Result<Arrival>> {
        let count = self.tcp.len() + usize::from(self.unix.is_some());
        for offset in 0..count {
            let at = (self.next + offset) % count;
            let polled = match self.tcp.get(at) {
                Some(tcp) => tcp.poll_accept(context),
                None => self.poll_unix(context),
            };
            if polled.is_ready() {
                self.next = at + 1;
                return polled;
            }
        }
        Poll::Pending
    }

    fn poll_unix(&self, context: &mut Context<'_>) -> Poll<io::Result<Arrival>> {
        let Some(unix) = &self.unix else { return Poll::Pending };
        unix.poll_accept(context).map_ok(|stream| {
            let (addr, stream) = (unix.client_address.clone(), Stream::Unix(stream));
            Arrival { stream, peer: None, laddr: addr.clone(), addr, uses_tls: false }
        })
    }

    /// Stops listening, and removes the file of the Unix socket.
    pub(crate) fn close(&mut self) {
        self.tcp.clear();
        self.unix = None;
    }
}

/// Listens on the addresses of both ports.
fn listen(addresses: &Addresses, backlog: u32) -> Result<Vec<TcpPort>, BindError> {
    let plain = tcp::listen_on_all(&addresses.plain, backlog)?;
    let tls = tcp::listen_on_all(&addresses.tls, backlog)?;
    let plain = plain.into_iter().map(|listener| TcpPort { listener, uses_tls: false });
    Ok(plain.chain(tls.into_iter().map(|listener| TcpPort { listener, uses_tls: true })).collect())
}

/// Binds the previous addresses again, after new ones could not be bound.
fn listen_again(addresses: Vec<(SocketAddr, bool)>, backlog: u32) -> Vec<TcpPort> {
    let again = addresses.into_iter().filter_map(|(address, uses_tls)| {
        let listener = tcp::listen(address, backlog);
        let listener = listener
            .inspect_err(|error| tracing::error!("Cannot listen on {address} again: {error}"));
        Some(TcpPort { listener: listener.ok()?, uses_tls })
    });
    again.collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::future::poll_fn;
    use std::net::Ipv4Addr;

    #[test]
    fn tcp_clients_do_not_starve_those_of_the_unix_socket() {
        let folder = tempfile::tempdir().expect("a directory");
        let path = folder.path().join("socket");
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        runtime.expect("a runtime").block_on(async {
            let tcp = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.expect("a port");
            let address = tcp.local_addr().expect("its address");
            let unix = UnixSocket::listen(&path, &Config::default()).expect("a socket");
            let mut listeners = Listeners {
                tcp: vec![TcpPort { listener: tcp, uses_tls: false }],
                unix: Some(unix),
                next: 0,
            };
            let connect = |_| std::net::TcpStream::connect(address).expect("a connection");
            let _tcp_clients = [0; 3].map(connect);
            let _unix_client =
                std::os::unix::net::UnixStream::connect(&path).expect("a connection");
            let mut of_unix = 0;
            for _ in 0..2 {
                let arrival = poll_fn(|context| listeners.poll_accept(context)).await;
                of_unix += usize::from(arrival.expect("a client").peer.is_none());
            }
            assert_eq!(of_unix, 1);
        });
    }
}
