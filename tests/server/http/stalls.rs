//! Health checks are answered while the command of another request blocks its thread.

use super::{get, run, server};
use crate::support::{eventually, patience};
use std::io::{BufRead, BufReader, Write};
use std::net::{Ipv4Addr, TcpStream};
use std::time::Duration;

fn connect(port: u16) -> TcpStream {
    TcpStream::connect((Ipv4Addr::LOCALHOST, port)).expect("a connection")
}

/// Sends a request, and returns whether its response begins within `time`.
fn is_answered(mut stream: &TcpStream, path: &str, headers: &str, time: Duration) -> bool {
    let request = format!("GET {path} HTTP/1.1\r\nHost: localhost\r\n{headers}\r\n");
    stream.write_all(request.as_bytes()).expect("a server that reads");
    stream.set_read_timeout(Some(time)).expect("a timeout");
    stream.peek(&mut [0]).is_ok()
}

/// Opens a connection whose first request was a health check.
fn after_health_check(port: u16) -> TcpStream {
    let stream = connect(port);
    assert!(is_answered(&stream, "/health", "", patience()));
    let mut lines = BufReader::new(&stream).lines();
    assert!(lines.any(|line| line.expect("a line").starts_with('{')));
    stream
}

/// Repeats a request on new connections until it has to wait, and then asks for the health.
fn assert_healthy_while_waiting(port: u16, open: fn(u16) -> TcpStream, path: &str, headers: &str) {
    let mut waiting = None;
    eventually("the request waits", || {
        !is_answered(waiting.insert(open(port)), path, headers, Duration::from_secs(1))
    });
    for path in ["/health", "/ready?for=reads"] {
        assert_eq!(get(port, path).0, 200, "{path}");
    }
}

#[test]
fn a_command_that_waits_for_a_lock_does_not_hold_up_health_checks() {
    for open in [connect, after_health_check] {
        let (server, port) = server(&[]);
        run(&server, "INCR a");
        let mut client = server.connect();
        client.send(&[&["DEBUG", "STALL", "600"]]).expect("a server that reads");
        assert_healthy_while_waiting(port, open, "/keys", "");
    }
}

#[test]
fn a_scrape_whose_login_waits_for_eviction_does_not_hold_up_health_checks() {
    let flags = "--busy-reply-threshold 600000 --maxmemory 64mb --maxmemory-policy allkeys-lru \
        --user ann on >secret +@all";
    let (server, port) = server(&Vec::from_iter(flags.split(' ')));
    run(&server, "INCR a");
    let mut client = server.connect();
    let fills = "redis.call('SETRANGE', 'large', 80000000, 'x') while true do end";
    client.send(&[&["EVAL", fills, "0"]]).expect("a server that reads");
    assert_healthy_while_waiting(port, connect, "/metrics", "Authorization: Bearer ann:secret\r\n");
}
