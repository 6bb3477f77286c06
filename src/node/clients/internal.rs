//! Connections that do not come from a listener: those on which other nodes forward the commands of
//! their own clients.

use headcount_net::{Socket, Stream};
use headcount_replication::handshake::Forwarder;
use std::io;
use std::os::unix::net::UnixStream;
use tokio::sync::mpsc;

/// Maximum number of connections that the acceptor has not accepted yet. Beyond it, the
/// connector waits.
const WAITING_MAX: usize = 64;

/// The server's end of a connection on which another node forwards commands.
pub struct InternalClient {
    pub socket: Socket,
    pub forwarder: Forwarder,
}

/// Hands connections from the peers' thread to the server.
#[derive(Clone)]
pub struct InternalConnector {
    sender: mpsc::Sender<InternalClient>,
}

impl InternalConnector {
    /// Returns a connector, and the receiver from which the acceptor takes the connections.
    pub fn new() -> (InternalConnector, mpsc::Receiver<InternalClient>) {
        let (sender, receiver) = mpsc::channel(WAITING_MAX);
        (InternalConnector { sender }, receiver)
    }

    /// Connects to the server for another node, and returns that node's end of the connection.
    ///
    /// # Errors
    /// The system refuses the sockets, or the server is shutting down.
    pub async fn connect_for(&self, forwarder: Forwarder) -> io::Result<Stream> {
        let (mine, socket) = UnixStream::pair()?;
        mine.set_nonblocking(true)?;
        socket.set_nonblocking(true)?;
        self.hand_over(forwarder, Socket::Unix(socket)).await?;
        Stream::adopt(Socket::Unix(mine))
    }

    /// Hands over the connection of another node that forwards commands.
    ///
    /// # Errors
    /// The server is shutting down.
    pub async fn hand_over(&self, forwarder: Forwarder, socket: Socket) -> io::Result<()> {
        let closed = |_| io::Error::from(io::ErrorKind::ConnectionRefused);
        self.sender.send(InternalClient { socket, forwarder }).await.map_err(closed)
    }
}
