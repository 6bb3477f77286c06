//! Real nodes whose wall clocks are wrong for a while.

use crate::support::{self, Kind, Launch, Server, eventually, faketime, free_port, patience, show};
use headcount_client::Client;
use headcount_needs::needs;
use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

/// A node with its own wall clock. It is killed when this value is dropped.
struct Machine(Server);

impl Machine {
    /// Starts a node. The file `clock` says by how much its wall clock is off.
    fn start(library: &Path, clock: &Path, cluster_port: u16, flags: &[&str]) -> Machine {
        let mut command = Command::new(support::program());
        command.env("LD_PRELOAD", library).env("FAKETIME_TIMESTAMP_FILE", clock);
        command.envs([("FAKETIME_NO_CACHE", "1"), ("DONT_FAKE_MONOTONIC", "1")]);
        let launch = Launch::with_command(Kind::Headcount, command)
            .flags(["--cluster-port", &cluster_port.to_string()])
            .flags(["--appendonly", "yes", "--appendfsync", "always"])
            .flags(flags)
            .directory(clock.parent().expect("a folder"));
        Machine(launch.spawn().expect("a node"))
    }

    fn call(&self, words: &[&str]) -> String {
        let client = Client::connect(self.0.address()).and_then(|mut client| {
            client.set_timeout(Some(patience()))?;
            client.call(words)
        });
        show(&client)
    }
}

#[needs("libfaketime")]
#[test]
fn a_clock_that_was_an_hour_ahead_for_two_seconds_leaves_no_trace() {
    let library = faketime().expect("libfaketime");
    let folder = tempfile::TempDir::new().expect("a folder");
    let clock = folder.path().join("clock");
    let set_clock = |offset: &str| fs::write(&clock, offset).expect("a file");
    let [cluster_port, peer] = [free_port(), free_port()];
    let start = || {
        let dialled = format!("127.0.0.1:{peer}");
        Machine::start(&library, &clock, cluster_port, &["--cluster-peer", &dialled])
    };
    let dialled = format!("127.0.0.1:{cluster_port}");
    let flags =
        ["--cluster-port", &peer.to_string(), "--cluster-peer", &dialled, "--logfile", "log"];
    let other = Server::headcount(&flags);
    let ask = |words: &[&str]| show(&other.connect().call(words));
    let log = || fs::read_to_string(other.path("log")).expect("a log");
    set_clock("+0");
    let machine = start();
    eventually("they hear each other", || {
        ask(&["INFO", "replication"]).contains(",link=up,") && machine.call(&["PING"]) == "PONG"
    });
    assert_eq!(machine.call(&["INCR", "n"]), "(integer) 1");
    eventually("the first count is there", || ask(&["GET", "n"]) == "\"1\"");
    set_clock("+3600");
    eventually("the jump is noticed", || log().contains(" ms ahead of this node's"));
    assert_eq!(machine.call(&["INCR", "n"]), "(integer) 2");
    assert_eq!(machine.call(&["SET", "text", "ahead"]), "OK");
    eventually("what was written meanwhile is there", || ask(&["GET", "text"]) == "\"ahead\"");
    std::thread::sleep(Duration::from_secs(1));
    set_clock("+0");
    eventually("it is over", || log().contains("agrees with this node's again"));
    // The node starts again with the data that it wrote during the jump.
    drop(machine);
    let machine = start();
    eventually("it answers", || machine.call(&["GET", "n"]) == "\"2\"");
    assert_eq!(machine.call(&["SET", "text", "again"]), "OK");
    eventually("it is heard", || ask(&["GET", "text"]) == "\"again\"");
    assert_eq!(ask(&["SET", "text", "last"]), "OK");
    eventually("the last one wins", || machine.call(&["GET", "text"]) == "\"last\"");
    assert_eq!(ask(&["GET", "n"]), "\"2\"");
    assert_eq!(log().matches(" ms ahead of").count(), 1, "{}", log());
}

/// After the jump keys live as long as they should, counts continue, and tokens are remembered.
#[needs("libfaketime")]
#[test]
fn linearizable_keys_survive_a_clock_that_was_far_ahead() {
    let library = faketime().expect("libfaketime");
    let folders = [(); 3].map(|()| tempfile::TempDir::new().expect("a folder"));
    let ports = [(); 3].map(|()| free_port());
    let voters = ports.map(|port| format!("127.0.0.1:{port}")).join(" ");
    let flags = ["--linearizable-prefix", "x:", "--linearizable-voters", &voters];
    let flags = [&flags[..], &["--cluster-peer", &voters]].concat();
    let clock = |node: usize| folders[node].path().join("clock");
    let set_clock = |node, offset: &str| fs::write(clock(node), offset).expect("a file");
    let nodes = [0, 1, 2].map(|node| {
        set_clock(node, "+0");
        Machine::start(&library, &clock(node), ports[node], &flags)
    });
    eventually("they serve", || nodes.iter().all(|node| node.call(&["GET", "x:none"]) == "(nil)"));
    let offset = |offset: &str| {
        eventually("the others see it", || {
            let told = nodes[0].call(&["INFO", "replication"]);
            told.matches(offset).count() == 1 && told.matches("clock_offset_ms=").count() == 2
        });
    };
    assert_eq!(nodes[1].call(&["ONCE", "before", "INCR", "x:n"]), "(integer) 1");
    set_clock(1, "+900");
    offset("clock_offset_ms=900");
    assert_eq!(nodes[1].call(&["ONCE", "ahead", "INCR", "x:n"]), "(integer) 2");
    assert_eq!(nodes[1].call(&["SET", "x:ends", "1", "PX", "1500"]), "OK");
    assert_eq!(nodes[1].call(&["GET", "x:ends"]), "\"1\"");
    assert_eq!(nodes[2].call(&["SET", "x:stays", "1", "EX", "100"]), "OK");
    assert_eq!(nodes[1].call(&["GET", "x:stays"]), "\"1\"");
    eventually("it ends", || nodes[2].call(&["GET", "x:ends"]) == "(nil)");
    set_clock(1, "+0");
    for (token, value) in [("before", 1), ("ahead", 2)] {
        let again = nodes[2].call(&["ONCE", token, "INCR", "x:n"]);
        assert_eq!(again, format!("(integer) {value}"));
    }
    for (node, value) in nodes.iter().zip(3..) {
        assert_eq!(node.call(&["INCR", "x:n"]), format!("(integer) {value}"));
        assert_eq!(node.call(&["EXPIRE", "x:n", "100"]), "(integer) 1");
    }
}
