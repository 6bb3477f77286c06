//! The proxy between two sockets of the test. Times have only lower bounds.

use std::io::{ErrorKind, Read, Write};
use std::net::{Ipv4Addr, Shutdown, SocketAddr, TcpListener, TcpStream};
use std::thread;
use std::time::{Duration, Instant};

use socket2::{Domain, Socket, Type};

use super::{Proxy, Way, source};
use crate::{eventually, patience};

const DELAY: Duration = Duration::from_millis(100);

/// A listener with a proxy in front of it.
struct Target {
    listener: TcpListener,
    proxy: Proxy,
}

impl Target {
    fn new(way: Way) -> Target {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("a port");
        let port = listener.local_addr().expect("an address").port();
        let proxy = Proxy::start(port).expect("a proxy");
        proxy.set(way);
        Target { listener, proxy }
    }

    fn dial(&self, node: usize) -> TcpStream {
        let socket = Socket::new(Domain::IPV4, Type::STREAM, None).expect("a socket");
        socket.bind(&SocketAddr::new(source(node), 0).into()).expect("a source address");
        socket.connect(&self.proxy.address().into()).expect("a connection");
        bounded(socket.into())
    }

    /// Returns the client's and the server's end of a connection from a node.
    fn connect(&self, node: usize) -> (TcpStream, TcpStream) {
        (self.dial(node), bounded(self.listener.accept().expect("a connection").0))
    }
}

fn bounded(stream: TcpStream) -> TcpStream {
    stream.set_read_timeout(Some(patience())).expect("a timeout");
    stream.set_write_timeout(Some(patience())).expect("a timeout");
    stream
}

/// Sends `count` bytes and closes that direction. Checks that exactly these bytes arrive.
fn transfer(mut from: &TcpStream, mut to: &TcpStream, count: usize) {
    let sent: Vec<u8> = (0..count).map(|at| (at % 251) as u8).collect();
    let mut received = Vec::new();
    thread::scope(|scope| {
        scope.spawn(|| to.read_to_end(&mut received).expect("the data"));
        from.write_all(&sent).and_then(|()| from.shutdown(Shutdown::Write)).expect("a receiver");
    });
    assert!(received == sent, "{} of {count} bytes have arrived", received.len());
}

fn is_closed(mut stream: &TcpStream) -> bool {
    let read = stream.read(&mut [0]).map_err(|error| error.kind());
    matches!(read, Ok(0) | Err(ErrorKind::ConnectionReset))
}

#[test]
fn both_directions_are_forwarded_to_their_ends_and_counted() {
    let target = Target::new(Way::Open);
    let (client, server) = target.connect(0);
    transfer(&client, &server, 7);
    transfer(&server, &client, 5_000_000);
    assert_eq!(target.proxy.bytes(), 5_000_007);
}

#[test]
fn bytes_are_counted_for_the_source_that_has_dialled() {
    let target = Target::new(Way::Open);
    let [(client, server), other] = [0, 1].map(|node| target.connect(node));
    transfer(&client, &server, 7);
    transfer(&server, &client, 20);
    transfer(&other.0, &other.1, 100);
    assert_eq!([0, 1, 2].map(|node| target.proxy.bytes_from(source(node))), [27, 100, 0]);
}

#[test]
fn a_cut_closes_the_old_and_new_connections_of_one_source() {
    let target = Target::new(Way::Open);
    let [(client, server), other] = [0, 1].map(|node| target.connect(node));
    target.proxy.set_from(source(0), Way::Reset);
    assert!(is_closed(&client) && is_closed(&server) && is_closed(&target.dial(0)));
    transfer(&other.0, &other.1, 10);
    target.proxy.set(Way::Open);
    let (client, server) = target.connect(0);
    transfer(&client, &server, 10);
}

#[test]
fn a_stall_holds_data_back_and_loses_none() {
    let target = Target::new(Way::Open);
    let (client, server) = target.connect(0);
    target.proxy.set(Way::Silent);
    let sending = thread::spawn(move || transfer(&client, &server, 10));
    thread::sleep(DELAY);
    assert!(!sending.is_finished() && target.proxy.bytes() == 0);
    target.proxy.set(Way::Open);
    sending.join().expect("all data");
}

#[test]
fn a_delay_applies_to_each_direction() {
    let target = Target::new(Way::Slow(DELAY));
    let (start, (client, server)) = (Instant::now(), target.connect(0));
    transfer(&client, &server, 300_000);
    transfer(&server, &client, 1);
    assert!(start.elapsed() >= 2 * DELAY);
}

#[test]
fn a_sender_does_not_wait_for_delayed_data_to_arrive() {
    let target = Target::new(Way::Slow(Duration::from_secs(86_400)));
    let (mut client, server) = target.connect(0);
    client.write_all(&vec![0; 1 << 20]).expect("a proxy that reads");
    eventually("all data is in flight", || target.proxy.bytes() == 1 << 20);
    drop(target);
    assert!(is_closed(&server));
}

#[test]
fn connections_from_one_source_share_their_bandwidth() {
    let target = Target::new(Way::Throttled { bytes_per_s: 100_000, delay: DELAY });
    let start = Instant::now();
    thread::scope(|scope| {
        for (client, server) in [0; 3].map(|node| target.connect(node)) {
            scope.spawn(move || transfer(&client, &server, 10_000));
        }
    });
    assert!(start.elapsed() >= Duration::from_millis(300) + DELAY);
}

#[test]
fn data_that_waits_for_bandwidth_passes_once_the_throttle_is_lifted() {
    let target = Target::new(Way::Throttled { bytes_per_s: 10, delay: Duration::ZERO });
    let (client, server) = target.connect(0);
    let sending = thread::spawn(move || transfer(&client, &server, 1 << 20));
    eventually("the transfer has begun", || target.proxy.bytes() > 0);
    target.proxy.set(Way::Open);
    sending.join().expect("all data");
}
