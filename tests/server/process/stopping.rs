//! What clients still get from a server that shuts down.

use crate::support::{Server, eventually};
use rustix::process::Signal;
use std::net::TcpStream;

#[test]
fn replies_that_exceed_the_socket_buffers_arrive() {
    let server = Server::headcount(&[]);
    let (mut client, value) = (server.connect(), "x".repeat(12 << 20));
    client.call(&["SET", "k", &value]).expect("SET");
    let expected = client.call(&["GET", "k"]).expect("GET");
    let mut slow = server.connect();
    slow.send(&[&["GETDEL", "k"]]).expect("a command sent");
    eventually("the command has run", || server.info("cmdstat_getdel").is_some());
    server.send_signal(Signal::TERM);
    eventually("the shutdown has begun", || TcpStream::connect(server.address()).is_err());
    assert!(slow.receive().is_ok_and(|reply| reply == expected));
    assert!(server.end().success());
}
