//! The cluster port of a running server, as unauthenticated peers see it.

use std::io::{Read, Write};
use std::net::{Ipv4Addr, TcpStream};
use std::time::{Duration, Instant};

use crate::support::{Server, eventually, free_port, patience};
use headcount_base::NodeId;
use headcount_replication::handshake::{
    HANDSHAKE_LIMIT_BYTES, HandshakeClient, HandshakeError, TunnelRequest,
};
use headcount_replication::{EncodedFrame, FrameReader, Greeting, PeerFrame};
use rustix::process::Signal;

/// Maximum duration of a handshake.
const HANDSHAKE: Duration = Duration::from_secs(5);

/// A server with a cluster port, and its log.
struct Node {
    server: Server,
    cluster_port: u16,
}

impl Node {
    fn start(flags: &[&str]) -> Node {
        let cluster_port = free_port();
        let port = cluster_port.to_string();
        let all = [&["--cluster-port", &port, "--logfile", "log", "--loglevel", "debug"], flags];
        Node { server: Server::headcount(&all.concat()), cluster_port }
    }

    fn connect(&self) -> RawClient {
        let stream = TcpStream::connect((Ipv4Addr::LOCALHOST, self.cluster_port)).expect("a peer");
        stream.set_read_timeout(Some(patience())).expect("a timeout");
        RawClient { stream, reader: FrameReader::new(HANDSHAKE_LIMIT_BYTES), sent: 0 }
    }

    fn log(&self) -> String {
        std::fs::read_to_string(self.server.path("log")).expect("a log")
    }

    fn logs(&self, text: &str) {
        eventually(&format!("the log says {text:?}"), || self.log().contains(text));
    }

    /// Checks that the server still serves clients.
    fn serves(&self) {
        assert_eq!(
            crate::support::show(&self.server.connect().call(&["INCR", "key"])),
            "(integer) 1"
        );
    }
}

struct RawClient {
    stream: TcpStream,
    reader: FrameReader,
    sent: u32,
}

impl RawClient {
    fn send(&mut self, frame: &EncodedFrame) {
        self.stream.write_all(&frame.encode(self.sent)).expect("it takes what is sent");
        self.sent += 1;
    }

    /// Proves that it knows the secret, and is admitted.
    fn join(&mut self, secret: &[u8], node: u32) {
        let dialler = dialler(secret, node);
        self.send(&dialler.hello());
        let challenge = self.receive().expect("a challenge");
        let (challenged, proof) = dialler.challenged(&challenge).expect("a good one");
        self.send(&proof);
        let welcome = self.receive().expect("a welcome");
        challenged.answered(&welcome).expect("it is let in");
    }

    /// Returns the next frame, or `None` if the server has closed the connection.
    fn receive(&mut self) -> Option<PeerFrame> {
        let mut buffer = [0; 1000];
        loop {
            if let Some(frame) = self.reader.next_frame().expect("good frames") {
                return Some(frame);
            }
            match self.stream.read(&mut buffer) {
                Ok(0) => return None,
                Ok(count) => self.reader.push(&buffer[..count]),
                Err(error) if error.kind() == std::io::ErrorKind::ConnectionReset => return None,
                Err(error) => panic!("neither an answer nor the end: {error}"),
            }
        }
    }
}

fn dialler(secret: &[u8], node: u32) -> HandshakeClient {
    let address = "127.0.0.1:1".to_owned();
    let greeting = Greeting {
        node: NodeId::new(node),
        epoch: 1,
        incarnation: 1,
        address,
        clients: headcount_replication::ClientAddress::default(),
        connection_number: 1,
        databases: 16,
        met: Vec::new(),
        boot_id: headcount_replication::BootId::default(),
        kept: 0,
        epochs: Vec::new(),
        is_outdated: false,
        lineage: None,
    };
    HandshakeClient::new(secret, [7; 32], greeting)
}

#[test]
fn who_is_no_peer_is_closed_and_told_nothing() {
    let node = Node::start(&["--cluster-secret", "secret"]);
    for bytes in ["PING\r\n".as_bytes(), b"\xC1", &[0xC1; 100], &[0xC2; 16], &[0; 5000]] {
        let mut client = node.connect();
        // The server may close the connection before it has read everything.
        let _ = client.stream.write_all(bytes);
        let _ = client.stream.shutdown(std::net::Shutdown::Write);
        assert_eq!(client.receive(), None, "{bytes:?}");
    }
    node.logs("data that is not from a Headcount node");
    node.logs("a frame of format version 2, while this node reads version 1");
    node.serves();
}

#[test]
fn an_unauthenticated_client_that_says_too_much_is_closed() {
    let node = Node::start(&[]);
    let mut client = node.connect();
    let noise = (0..HANDSHAKE_LIMIT_BYTES as u64 + 1)
        .map(|n| xxhash_rust::xxh3::xxh3_64(&n.to_le_bytes()) as u8);
    client.send(&EncodedFrame::new(0xF0, noise.collect()));
    assert_eq!(client.receive(), None);
    node.logs(&format!("more than the limit of {HANDSHAKE_LIMIT_BYTES}"));
    node.serves();
}

#[test]
fn an_unauthenticated_client_that_says_nothing_is_closed_in_time() {
    let node = Node::start(&[]);
    let begun = Instant::now();
    let (mut silent, mut slow) = (node.connect(), node.connect());
    slow.send(&dialler(b"", 7).hello());
    assert!(slow.receive().is_some(), "a challenge");
    assert_eq!(silent.receive(), None);
    assert_eq!(slow.receive(), None);
    assert!(begun.elapsed() >= HANDSHAKE, "{:?}", begun.elapsed());
    node.logs("no answer in time");
    node.serves();
}

#[test]
fn a_wrong_secret_is_refused_with_a_reason_in_the_log() {
    let node = Node::start(&["--cluster-secret", "secret"]);
    let mut client = node.connect();
    let dialler = dialler(b"guess", 7);
    client.send(&dialler.hello());
    let challenge = client.receive().expect("a challenge");
    let (challenged, proof) = dialler.challenged(&challenge).expect("a good one");
    client.send(&proof);
    let answer = client.receive().expect("a refusal");
    assert_eq!(challenged.answered(&answer), Err(HandshakeError::Secret));
    assert_eq!(client.receive(), None);
    node.logs("the nodes have different values of cluster-secret");
    assert!(!node.log().contains("guess"));
    node.serves();
}

#[test]
fn a_bad_frame_closes_the_link_with_a_reason_in_the_log_and_nothing_else() {
    let node = Node::start(&["--cluster-secret", "secret"]);
    let good = EncodedFrame::new(9, b"payload".to_vec()).encode(2);
    let with = |at: usize, byte: u8| {
        let mut bytes = good.clone();
        bytes[at] = byte;
        bytes
    };
    let cases = [
        (with(0, 0xC2), "a frame of format version 2, while this node reads version 1"),
        (with(20, b'?'), "a damaged frame"),
        (with(11, 0x7F), "bytes, more than the limit of"),
        (EncodedFrame::new(9, Vec::new()).encode(3), "frame 3 instead of frame 2"),
        (good.clone(), "invalid data: a frame of an unknown kind"),
        (EncodedFrame::new(1, b"\xFF".to_vec()).encode(2), "invalid data: a control message"),
        (
            EncodedFrame::new(2, b"\xFF".to_vec()).encode(2),
            "invalid data: a frame without a header",
        ),
    ];
    // Each case uses its own node id, so that each has its own line in the log.
    for (id, (bytes, reason)) in (100..).zip(cases) {
        let mut peer = node.connect();
        peer.join(b"secret", id);
        peer.stream.write_all(&bytes).expect("it takes what is sent");
        assert_eq!(peer.receive(), None, "{reason}");
        node.logs(&format!("From peer {id:08x} (127.0.0.1:1): disconnected: "));
        node.logs(reason);
    }
    node.serves();
}

#[test]
fn a_peer_that_says_nothing_more_is_no_trouble() {
    let node = Node::start(&[]);
    let mut peer = node.connect();
    peer.join(b"", 7);
    // Only the first part of a frame is sent.
    let frame = EncodedFrame::new(2, vec![1; 1000]).encode(2);
    peer.stream.write_all(&frame[..500]).expect("it takes what is sent");
    node.serves();
    drop(peer);
    node.logs("From peer 00000007 (127.0.0.1:1): disconnected: the peer has closed it");
    assert!(node.server.signal(Signal::TERM).success());
}

#[test]
fn many_silent_clients_keep_nobody_out() {
    join_among_silent_clients();
}

#[test]
#[ignore = "a benchmark, which needs an optimised build and a quiet machine"]
fn benchmark_a_peer_does_not_wait_for_silent_clients_to_time_out() {
    let took = join_among_silent_clients();
    assert!(took < HANDSHAKE, "{took:?}");
}

/// Checks that the node closes silent connections to make room, and returns how long a peer takes
/// to join.
fn join_among_silent_clients() -> Duration {
    let node = Node::start(&[]);
    let begun = Instant::now();
    let silent: Vec<_> = (0..300).map(|_| node.connect()).collect();
    let mut peer = node.connect();
    peer.join(b"", 7);
    let took = begun.elapsed();
    node.logs("Too many connections to the cluster-port have not authenticated");
    node.logs("it had not authenticated when too many others connected");
    drop(silent);
    node.serves();
    took
}

#[test]
fn a_node_that_starts_gets_the_data_of_peers_beset_by_silent_clients() {
    let old = Node::start(&[]);
    assert_eq!(crate::support::show(&old.server.connect().call(&["INCR", "key"])), "(integer) 1");
    let _silent: Vec<_> = (0..300).map(|_| old.connect()).collect();
    let new = Node::start(&["--cluster-peer", &format!("127.0.0.1:{}", old.cluster_port)]);
    let count = || crate::support::show(&new.server.connect().call(&["GET", "key"]));
    eventually("it answers", || !count().contains("LOADING"));
    assert_eq!(count(), "\"1\"", "not before it has the data");
}

#[test]
fn a_short_secret_is_warned_of() {
    let node = Node::start(&["--cluster-secret", "0123456789abcdef"]);
    assert!(!node.log().contains("cluster-secret is short"));
    let set = ["CONFIG", "SET", "cluster-secret", "secret"];
    assert_eq!(crate::support::show(&node.server.connect().call(&set)), "OK");
    node.logs("cluster-secret is short (6 bytes)");
    let node = Node::start(&["--cluster-secret", "0123456789abcde"]);
    node.logs("cluster-secret is short (15 bytes)");
}

#[test]
fn a_node_keeps_its_id_over_a_restart() {
    let folder = tempfile::TempDir::new().expect("a folder");
    let (dir, port) = (folder.path().to_str().expect("UTF-8"), free_port().to_string());
    let flags = ["--dir", dir, "--cluster-port", &port];
    let start = |more: &[&str]| {
        let server = Server::headcount(&[&flags[..], more].concat());
        assert!(server.signal(Signal::TERM).success());
        let kept = std::fs::read_to_string(folder.path().join(format!("node-{port}.id")));
        let kept = kept.expect("the file of the id");
        let (node, memory) = kept.split_once('\n').expect("two lines");
        (node.to_owned(), memory.to_owned())
    };
    let (first, second) = (start(&[]), start(&[]));
    assert!(first.0.starts_with("node ") && first.0.len() == 13, "{first:?}");
    assert_eq!(first.0, second.0);
    // The server keeps no data, so each start is another incarnation of the node.
    assert_ne!(first.1, second.1);
    assert_eq!(start(&["--cluster-node-id", "2a"]).0, "node 0000002a");
}

#[test]
fn a_taken_cluster_port_is_told_at_the_start() {
    let taken = std::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("a port");
    let port = taken.local_addr().expect("its address").port().to_string();
    let folder = tempfile::TempDir::new().expect("a folder");
    let output = std::process::Command::new(env!("CARGO_BIN_EXE_headcount"))
        .args(["--port", "0", "--unixsocket", "sock", "--cluster-port", &port])
        .current_dir(folder.path())
        .output()
        .expect("it runs");
    assert!(!output.status.success());
    let expected = format!(
        "Could not create server TCP listening socket 127.0.0.1:{port}: Address already in use"
    );
    let error = String::from_utf8_lossy(&output.stderr);
    assert!(error.contains(&expected), "{error}");
}

/// Each of these unauthenticated clients names another version of the protocol, so no two errors
/// are the same.
#[test]
fn unauthenticated_clients_do_not_fill_the_log() {
    let node = Node::start(&["--cluster-secret", "secret", "--loglevel", "notice"]);
    for version in 0..100 {
        let mut client = node.connect();
        // A hello with the version as a varint.
        client.send(&EncodedFrame::new(0xF0, vec![0x80 | version, 1]));
        while client.receive().is_some() {}
    }
    let lines = || node.log().lines().filter(|line| line.contains("Refused a peer")).count();
    assert!((1..10).contains(&lines()), "{} lines", lines());
    // A wrong secret is a configuration error, which is shown all the same.
    let mut misconfigured = node.connect();
    let dialler = dialler(b"guess", 7);
    misconfigured.send(&dialler.hello());
    let challenge = misconfigured.receive().expect("a challenge");
    misconfigured.send(&dialler.challenged(&challenge).expect("a good one").1);
    node.logs("the nodes have different values of cluster-secret");
}

#[test]
fn only_a_member_gets_a_tunnel_and_only_to_a_member() {
    let relay = Node::start(&["--cluster-secret", "secret", "--cluster-node-id", "1"]);
    let seed = format!("127.0.0.1:{}", relay.cluster_port);
    let target = Node::start(&[
        "--cluster-secret",
        "secret",
        "--cluster-node-id",
        "2",
        "--cluster-peer",
        &seed,
    ]);
    let ask = |secret: &[u8], [origin, target]: [u32; 2], boot_nonce| {
        let (origin, target) = (NodeId::new(origin), NodeId::new(target));
        let request = TunnelRequest { origin, boot_nonce, target };
        let (mut client, dialler) =
            (relay.connect(), HandshakeClient::new(secret, [7; 32], request));
        client.send(&dialler.hello());
        let challenge = client.receive().expect("a challenge");
        let (challenged, proof) = dialler.challenged(&challenge).expect("a good one");
        client.send(&proof);
        challenged.admitted(&client.receive()?).ok()?;
        Some(RawClient { reader: FrameReader::new(HANDSHAKE_LIMIT_BYTES), sent: 0, ..client })
    };
    relay.connect().join(b"secret", 9);
    eventually("a member gets a tunnel", || ask(b"secret", [9, 2], 0).is_some());
    assert!(ask(b"guess", [9, 2], 0).is_none(), "without the secret");
    assert!(ask(b"secret", [8, 2], 0).is_none(), "for a node that is no member");
    assert!(ask(b"secret", [9, 2], 1).is_none(), "for another boot");
    for other in [1, 3, 9] {
        assert!(ask(b"secret", [9, other], 0).is_none(), "to node {other}");
    }
    let mut tunnel = ask(b"secret", [9, 2], 0).expect("a tunnel");
    tunnel.join(b"secret", 9);
    target.logs("From peer 00000009");
    relay.server.connect().call(&["CONFIG", "SET", "cluster-secret", "other"]).expect("a reply");
    assert_eq!(tunnel.receive(), None);
    relay.logs("No tunnel from node 00000009 to node 00000002: cluster-secret has changed");
}
