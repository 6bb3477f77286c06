//! A small blocking client for the subcommands, the tests and the benchmarks.
//!
//! Requests are encoded by the crate `redis-protocol`. Replies are assembled from the tokens of
//! [`headcount_resp::ReplyToken`].
#![warn(unreachable_pub)]

mod reply;

pub use reply::{Reply, read_reply};

use std::collections::VecDeque;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{TcpStream, ToSocketAddrs};
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use redis_protocol::resp2::encode::extend_encode_borrowed;
use redis_protocol::resp2::types::BorrowedFrame;
use rustls::pki_types::ServerName;
use rustls::{ClientConfig, ClientConnection, StreamOwned};

/// Default time that a read or write may block before it fails. See [`Client::set_timeout`].
pub(crate) const DEFAULT_TIMEOUT: Duration = Duration::from_secs(30);

/// A connection to a server. It uses RESP2, or RESP3 after [`Client::hello3`].
pub struct Client {
    stream: BufReader<ClientSocket>,
    pushes: VecDeque<Reply>,
}

impl Client {
    /// Connects over TCP.
    pub fn connect(address: impl ToSocketAddrs) -> io::Result<Client> {
        let stream = TcpStream::connect(address)?;
        stream.set_nodelay(true)?;
        Client::over(ClientSocket::Tcp(stream))
    }

    /// Connects over TCP to the first address that accepts the connection. Each attempt may take up
    /// to `timeout`.
    ///
    /// # Errors
    /// Returns the error for the last address.
    pub fn connect_within(address: impl ToSocketAddrs, timeout: Duration) -> io::Result<Client> {
        let mut failure = io::Error::from(io::ErrorKind::AddrNotAvailable);
        for address in address.to_socket_addrs()? {
            match TcpStream::connect_timeout(&address, timeout) {
                Ok(stream) => {
                    stream.set_nodelay(true)?;
                    return Client::over(ClientSocket::Tcp(stream));
                }
                Err(error) => failure = error,
            }
        }
        Err(failure)
    }

    /// Connects to a Unix domain socket.
    pub fn connect_unix(path: impl AsRef<Path>) -> io::Result<Client> {
        Client::over(ClientSocket::Unix(UnixStream::connect(path)?))
    }

    /// Continues with TLS on a connection on which nothing was sent. `name` has to be one of those
    /// in the server's certificate.
    ///
    /// # Errors
    /// The handshake fails, or the connection is a Unix socket.
    pub fn start_tls(self, name: &str, config: Arc<ClientConfig>) -> io::Result<Client> {
        let ClientSocket::Tcp(mut stream) = self.stream.into_inner() else {
            return Err(io::ErrorKind::Unsupported.into());
        };
        let name = ServerName::try_from(name.to_owned()).map_err(io::Error::other)?;
        let mut session = ClientConnection::new(config, name).map_err(io::Error::other)?;
        while session.is_handshaking() {
            session.complete_io(&mut stream)?;
        }
        Client::over(ClientSocket::Tls(Box::new(StreamOwned::new(session, stream))))
    }

    fn over(stream: ClientSocket) -> io::Result<Client> {
        stream.set_timeout(Some(DEFAULT_TIMEOUT))?;
        let stream = BufReader::new(stream);
        Ok(Client { stream, pushes: VecDeque::new() })
    }

    /// Sets how long a read or write may block. `None` removes the limit.
    ///
    /// # Errors
    /// Returns `InvalidInput` for a timeout of zero.
    pub fn set_timeout(&mut self, timeout: Option<Duration>) -> io::Result<()> {
        self.stream.get_ref().set_timeout(timeout)
    }

    /// Sends a command and waits for its reply, which may be [`Reply::Error`].
    ///
    /// Push messages that arrive before the reply are kept for [`Client::take_push`].
    ///
    /// # Errors
    /// Fails if the connection broke or timed out, or if the reply is not valid RESP or exceeds the
    /// limits.
    pub fn call<A: AsRef<[u8]>>(&mut self, command: &[A]) -> io::Result<Reply> {
        self.send(&[command])?;
        loop {
            match self.receive()? {
                push @ Reply::Push(_) => self.pushes.push_back(push),
                reply => return Ok(reply),
            }
        }
    }

    /// Sends a pipeline of commands in one write. The caller then has to call [`Client::receive`]
    /// for each reply.
    ///
    /// # Errors
    /// Fails if the connection broke, or if the server stops reading.
    pub fn send<A: AsRef<[u8]>>(&mut self, commands: &[&[A]]) -> io::Result<()> {
        let mut request = BytesMut::new();
        for command in commands {
            encode_command(&mut request, command)?;
        }
        self.send_raw(&request)
    }

    /// Sends raw bytes, which may also be inline commands, incomplete commands or invalid data.
    ///
    /// # Errors
    /// Fails if the connection broke, or if the server stops reading.
    pub fn send_raw(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.stream.get_mut().write_all(bytes)
    }

    /// Waits for the next reply or push message.
    ///
    /// # Errors
    /// Fails in the same cases as [`Client::call`]. The error is `UnexpectedEof` if the server
    /// closed the connection.
    pub fn receive(&mut self) -> io::Result<Reply> {
        read_reply(&mut self.stream)
    }

    /// Returns the raw input, for data that is not RESP. No reply may be outstanding.
    pub fn input(&mut self) -> &mut impl BufRead {
        &mut self.stream
    }

    /// Returns the oldest push message that [`Client::call`] has kept.
    pub fn take_push(&mut self) -> Option<Reply> {
        self.pushes.pop_front()
    }

    /// Switches to RESP3 and returns the server's reply to HELLO.
    pub fn hello3(&mut self) -> io::Result<Reply> {
        self.call(&["HELLO", "3"])
    }
}

fn encode_command<A: AsRef<[u8]>>(request: &mut BytesMut, command: &[A]) -> io::Result<()> {
    let words: Vec<_> =
        command.iter().map(|word| BorrowedFrame::BulkString(word.as_ref())).collect();
    extend_encode_borrowed(request, &BorrowedFrame::Array(&words), false)
        .map_err(io::Error::other)?;
    Ok(())
}

enum ClientSocket {
    Tcp(TcpStream),
    Unix(UnixStream),
    Tls(Box<StreamOwned<ClientConnection, TcpStream>>),
}

impl ClientSocket {
    fn set_timeout(&self, timeout: Option<Duration>) -> io::Result<()> {
        let tcp = match self {
            ClientSocket::Tcp(stream) => stream,
            ClientSocket::Tls(stream) => &stream.sock,
            ClientSocket::Unix(stream) => {
                stream.set_read_timeout(timeout)?;
                return stream.set_write_timeout(timeout);
            }
        };
        tcp.set_read_timeout(timeout)?;
        tcp.set_write_timeout(timeout)
    }
}

impl Read for ClientSocket {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        match self {
            ClientSocket::Tcp(stream) => stream.read(buffer),
            ClientSocket::Unix(stream) => stream.read(buffer),
            ClientSocket::Tls(stream) => stream.read(buffer),
        }
    }
}

impl Write for ClientSocket {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match self {
            ClientSocket::Tcp(stream) => stream.write(bytes),
            ClientSocket::Unix(stream) => stream.write(bytes),
            ClientSocket::Tls(stream) => stream.write(bytes),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        match self {
            ClientSocket::Tcp(stream) => stream.flush(),
            ClientSocket::Unix(stream) => stream.flush(),
            ClientSocket::Tls(stream) => stream.flush(),
        }
    }
}
