//! Clients that do not come from a listener. This process connects some itself, through a pair of
//! sockets, so that the HTTP server uses the permissions, locks and durability of any other client.
//! Others are nodes that forward the commands of their own clients.

use headcount_net::{Socket, Stream};
use headcount_replication::handshake::Forwarder;
use std::io;
use std::os::unix::net::UnixStream;
use tokio::sync::mpsc;

/// Maximum number of connections that the acceptor has not accepted yet. Beyond it, `connect`
/// waits.
const WAITING_MAX: usize = 64;

/// The server's end of a connection that does not come from a listener.
pub struct InternalClient {
    pub socket: Socket,
    pub origin: Origin,
}

/// The sender of the requests on a connection that does not come from a listener.
pub enum Origin {
    /// This process, for the client with this address, which CLIENT LIST shows.
    Process(String),
    /// This process, for a client that only monitors the server, such as the dashboard.
    Monitoring(String),
    Node(Forwarder),
}

/// Connects clients of this process to its own server.
#[derive(Clone)]
pub struct InternalConnector {
    sender: mpsc::Sender<InternalClient>,
    /// Makes the origin of a client from its address.
    origin: fn(String) -> Origin,
}

impl InternalConnector {
    /// Returns a connector, and the receiver from which the acceptor takes the connections.
    pub fn new() -> (InternalConnector, mpsc::Receiver<InternalClient>) {
        let (sender, receiver) = mpsc::channel(WAITING_MAX);
        (InternalConnector { sender, origin: Origin::Process }, receiver)
    }

    /// Returns a connector for clients whose commands stay out of the slow log.
    pub fn for_monitoring(&self) -> InternalConnector {
        InternalConnector { sender: self.sender.clone(), origin: Origin::Monitoring }
    }

    /// Connects, and returns the client's end of the connection, which does not block.
    ///
    /// # Errors
    /// The system refuses the sockets, or the server is shutting down.
    pub async fn connect(&self, addr: String) -> io::Result<UnixStream> {
        self.pair((self.origin)(addr)).await
    }

    /// As [`InternalConnector::connect`], for another node that forwards commands.
    pub async fn connect_for(&self, forwarder: Forwarder) -> io::Result<Stream> {
        Stream::adopt(Socket::Unix(self.pair(Origin::Node(forwarder)).await?))
    }

    /// Hands over the connection of another node that forwards commands.
    ///
    /// # Errors
    /// The server is shutting down.
    pub async fn hand_over(&self, forwarder: Forwarder, socket: Socket) -> io::Result<()> {
        self.send(InternalClient { socket, origin: Origin::Node(forwarder) }).await
    }

    async fn pair(&self, origin: Origin) -> io::Result<UnixStream> {
        let (mine, socket) = UnixStream::pair()?;
        mine.set_nonblocking(true)?;
        socket.set_nonblocking(true)?;
        let socket = Socket::Unix(socket);
        self.send(InternalClient { socket, origin }).await?;
        Ok(mine)
    }

    async fn send(&self, client: InternalClient) -> io::Result<()> {
        let closed = |_| io::Error::from(io::ErrorKind::ConnectionRefused);
        self.sender.send(client).await.map_err(closed)
    }
}
