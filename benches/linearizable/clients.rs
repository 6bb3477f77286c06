//! Simulates clients that each wait for the reply to an INCR before they send the next one. All of
//! them run on one thread with as few system calls as possible, because the thread competes with
//! the servers for CPU time.

use super::compare::Load;
use super::tools::load::Request;
use headcount_testkit::tally::{LatencyStats, Sum};
use mio::net::TcpStream;
use mio::{Events, Interest, Poll, Token};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use std::collections::VecDeque;
use std::io::{self, Read, Write};
use std::net::SocketAddr;
use std::time::{Duration, Instant};

/// Runs a load against the servers at `addresses`, over which the connections are spread evenly.
///
/// # Errors
/// Fails if a server cannot be reached, closes a connection or returns anything but an integer.
pub fn run(load: &Load, addresses: &[SocketAddr]) -> io::Result<Sum> {
    let mut poll = Poll::new()?;
    let mut connections = Vec::new();
    for address in addresses.iter().cycle().take(load.connections()) {
        let mut connection = Connection::open(*address)?;
        let token = Token(connections.len());
        poll.registry().register(&mut connection.stream, token, Interest::READABLE)?;
        connections.push(connection);
    }
    let mut count = Count {
        request: Request::new(&["INCR", "exact:#"]),
        keys: load.keys,
        random: SmallRng::seed_from_u64(1),
        output: Vec::new(),
        input: vec![0; 64 * 1024],
        tally: LatencyStats::default(),
    };
    for (at, connection) in connections.iter_mut().enumerate() {
        count.ask(connection, load.clients_of(at))?;
    }
    let (mut events, end) = (Events::with_capacity(1024), Instant::now() + load.span);
    loop {
        let left = end.saturating_duration_since(Instant::now());
        if left == Duration::ZERO {
            return Ok(count.tally.sum());
        }
        poll.poll(&mut events, Some(left))?;
        for event in &events {
            let connection = &mut connections[event.token().0];
            let answered = count.hear(connection)?;
            count.ask(connection, answered)?;
        }
    }
}

/// State that all clients share.
struct Count {
    request: Request,
    keys: usize,
    random: SmallRng,
    output: Vec<u8>,
    input: Vec<u8>,
    tally: LatencyStats,
}

impl Count {
    /// Sends a request for each of `clients` clients of a connection, in a single write.
    fn ask(&mut self, connection: &mut Connection, clients: usize) -> io::Result<()> {
        self.output.clear();
        let now = Instant::now();
        for _ in 0..clients {
            self.request.write(self.random.random_range(0..self.keys), &mut self.output);
            connection.asked.push_back(now);
        }
        // The socket's buffer has enough room, because each client has at most one request in
        // progress.
        connection.stream.write_all(&self.output)
    }

    /// Reads the replies that have arrived and returns how many there are.
    fn hear(&mut self, connection: &mut Connection) -> io::Result<usize> {
        let mut answered = 0;
        loop {
            let count = match connection.stream.read(&mut self.input) {
                Ok(0) => return Err(io::ErrorKind::UnexpectedEof.into()),
                Ok(count) => count,
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => return Ok(answered),
                Err(error) => return Err(error),
            };
            let (input, now) = (&self.input[..count], Instant::now());
            for &byte in input {
                if connection.is_at_start && byte != b':' {
                    return Err(io::Error::other(String::from_utf8_lossy(input).into_owned()));
                }
                connection.is_at_start = byte == b'\n';
                if connection.is_at_start {
                    let asked = connection.asked.pop_front();
                    let asked = asked.ok_or_else(|| io::Error::other("a reply too many"))?;
                    self.tally.add(now - asked);
                    answered += 1;
                }
            }
            if count < self.input.len() {
                return Ok(answered);
            }
        }
    }
}

/// A connection with the requests that are in progress on it.
struct Connection {
    stream: TcpStream,
    /// Time at which each request was sent.
    asked: VecDeque<Instant>,
    /// Whether the next byte begins a reply.
    is_at_start: bool,
}

impl Connection {
    fn open(address: SocketAddr) -> io::Result<Connection> {
        let stream = std::net::TcpStream::connect(address)?;
        stream.set_nodelay(true)?;
        stream.set_nonblocking(true)?;
        let stream = TcpStream::from_std(stream);
        Ok(Connection { stream, asked: VecDeque::new(), is_at_start: true })
    }
}
