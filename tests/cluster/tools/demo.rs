//! `headcount demo`, driven by keys from a pipe.

use crate::support::{Running, eventually, free_port, program};
use headcount_client::{Client, Reply};
use rustix::process::Signal;
use std::fs::{self, File};
use std::io::Write;
use std::net::{TcpListener, TcpStream, UdpSocket};
use std::process::{Command, Stdio};
use tempfile::{NamedTempFile, TempDir};

struct Demo {
    process: Running,
    output: NamedTempFile,
    /// The working directory and the temporary directory of the demo.
    directory: TempDir,
    ports: Vec<u16>,
}

impl Demo {
    fn spawn(arguments: &str) -> Demo {
        let directory = TempDir::new().expect("a directory");
        let output = NamedTempFile::new().expect("a file");
        let append = || File::options().append(true).open(output.path()).expect("a file");
        let mut command = Command::new(program());
        command.args(format!("demo --port 0 --http-port 0 {arguments}").split_whitespace());
        command.current_dir(directory.path()).env("TMPDIR", directory.path());
        command.stdin(Stdio::piped()).stdout(append()).stderr(append());
        Demo {
            process: Running(command.spawn().expect("a demo")),
            output,
            directory,
            ports: vec![],
        }
    }

    fn start(arguments: &str) -> Demo {
        let mut demo = Demo::spawn(arguments);
        demo.word_after("Ready. ");
        let port = |node| demo.word_after(&format!("node {node}  redis-cli -p ")).parse();
        demo.ports = (1..=3).map(|node| port(node).expect("a port")).collect();
        demo
    }

    fn text(&self) -> String {
        fs::read_to_string(self.output.path()).expect("the output")
    }

    fn word_after(&self, start: &str) -> String {
        eventually(start, || self.text().contains(start) || self.process.has_ended());
        let text = self.text();
        let (_, rest) = text.split_once(start).expect(&text);
        rest.split_whitespace().next().expect("a word").to_owned()
    }

    fn press(&mut self, keys: &str, message: &str) -> String {
        let input = self.process.0.stdin.as_mut().expect("a pipe");
        input.write_all(keys.as_bytes()).expect("a demo that reads");
        self.word_after(message)
    }

    fn call(&self, node: usize, command: &str) -> Option<Reply> {
        let mut client = Client::connect(("127.0.0.1", self.ports[node - 1])).ok()?;
        client.call(&command.split(' ').collect::<Vec<_>>()).ok()
    }

    fn count(&self, node: usize, key: &str) -> Option<u64> {
        let Reply::Bulk(digits) = self.call(node, &format!("GET {key}"))? else { return None };
        String::from_utf8_lossy(&digits).parse().ok()
    }

    fn has_left_nothing(&self) -> bool {
        fs::read_dir(self.directory.path()).expect("a directory").next().is_none()
            && self.ports.iter().all(|port| TcpStream::connect(("127.0.0.1", *port)).is_err())
    }
}

#[test]
fn every_page_view_counts_through_a_kill_and_a_partition() {
    let mut demo = Demo::start("");
    eventually("there is traffic", || demo.count(2, "demo:views").is_some());
    demo.press("2c", "Node 3 is cut ");
    assert_eq!(demo.call(2, "PING"), None);
    eventually("node 3 is alone", || demo.call(3, "WAIT 1 1") == Some(Reply::Integer(0)));
    assert_eq!(demo.call(3, "INCRBY sold 40"), Some(Reply::Integer(40)));
    for node in [1, 3] {
        let before = demo.count(node, "demo:views");
        eventually("both sides count", || demo.count(node, "demo:views") > before);
    }
    assert_eq!(demo.call(1, "INCRBY sold 2"), Some(Reply::Integer(2)));

    let sent = demo.press("c2p", "paused after ").replace(',', "").parse().expect("a number");
    for node in 1..=3 {
        eventually("the counts add up", || {
            (demo.count(node, "demo:views"), demo.count(node, "sold")) == (Some(sent), Some(42))
        });
    }
    demo.press("q", "Ready. ");
    assert!(demo.process.end().success());
    assert!(demo.has_left_nothing());
}

#[test]
fn no_signal_leaves_anything_behind() {
    for signal in [Signal::INT, Signal::KILL] {
        let mut demo = Demo::start("-- --requirepass secret");
        assert!(!demo.has_left_nothing());
        demo.process.send_signal(signal);
        assert_eq!(demo.process.end().success(), signal == Signal::INT);
        eventually("nothing is left", || demo.has_left_nothing());
    }
}

#[test]
fn all_three_levels_can_be_tried() {
    let flags = "--linearizable-prefix stock: --primary-prefix lock: --primary-quorum yes";
    let mut demo = Demo::start(&format!("--no-traffic -- {flags}"));
    // The end of the input does not end the demo.
    demo.process.0.stdin = None;
    assert_eq!(demo.call(1, "DBSIZE"), Some(Reply::Integer(0)));
    for key in ["stock:1", "lock:1"] {
        for (node, count) in [(1, 1), (2, 2), (3, 3)] {
            assert_eq!(demo.call(node, &format!("INCR {key}")), Some(Reply::Integer(count)));
        }
    }
}

/// A port is not bound before its node has started, nor while that is down.
#[test]
fn neither_the_kernel_nor_another_demo_gives_the_ports_away() {
    const FIRST_EPHEMERAL: u16 = 32_768;
    let demo = Demo::start("--no-traffic");
    for &port in &demo.ports {
        assert!(port < FIRST_EPHEMERAL && UdpSocket::bind(("127.0.0.1", port)).is_err(), "{port}");
    }
}

#[test]
fn a_demo_that_cannot_start_says_why() {
    let port = free_port();
    let _taken = TcpListener::bind(("127.0.0.1", port)).expect("a port");
    for (arguments, reason) in [
        (&*format!("--port {port}"), "Choose others by --port"),
        ("-- --dir elsewhere", "The demo chooses `dir`"),
        ("-- --maxmemory lots", "maxmemory"),
        ("-- status", "flags of the server"),
        ("-- --aclfile missing.acl", "missing.acl"),
        ("-- --user default off", "the default user"),
    ] {
        let mut demo = Demo::spawn(arguments);
        assert_eq!(demo.process.end().code(), Some(1), "{arguments}");
        assert!(demo.text().contains(reason), "{arguments}: {}", demo.text());
        assert!(demo.has_left_nothing(), "{arguments}");
    }
}
