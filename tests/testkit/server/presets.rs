//! Servers with the flags that most tests want.

use std::process::Command;
use std::time::Duration;

use headcount_needs::has;

use super::{Kind, Launch, Server};
use crate::{faketime, program};

/// Whether the tests that check Headcount also check their expected values against redis-server.
pub const HAS_REDIS: bool = has!("redis-server");

/// Flags that Headcount is started with unless a test sets them itself. It gets several serving
/// threads on every machine, so that they contend for locks. Nothing is kept on disk, so nothing
/// has to be loaded. `tests/server/durability` tests persistence.
const OWN_FLAGS: [[&str; 2]; 4] =
    [["--io-threads", "3"], ["--dir", "."], ["--appendonly", "no"], ["--save", ""]];

/// Flags with which every command runs on its client's node, and no node waits for another. Tests
/// and benchmarks of replication use them, so that any write can meet any other in a merge.
pub const ALL_LOCAL: [&str; 6] =
    ["--local-prefix", "*", "--single-server-view", "no", "--primary-quorum", "no"];

impl Server {
    /// Starts Headcount with additional flags.
    pub fn headcount(flags: &[&str]) -> Server {
        if std::env::var("HEADCOUNT_TESTS_AGAINST").is_ok_and(|name| name == "redis") {
            return Server::redis(flags);
        }
        Server::headcount_from(&program(), flags)
    }

    /// Starts a certain build of Headcount, such as an earlier release, with additional flags.
    pub fn headcount_from(program: &str, flags: &[&str]) -> Server {
        start_headcount(Launch::new(Kind::Headcount, program), flags)
    }

    /// Starts Headcount with a wall clock that is behind by this much. The test has to be marked
    /// with `#[needs("libfaketime")]`.
    pub fn headcount_in_the_past(behind: Duration, flags: &[&str]) -> Server {
        let mut command = Command::new(program());
        command.env("LD_PRELOAD", faketime().expect("libfaketime"));
        command.env("FAKETIME", format!("-{}", behind.as_secs())).env("DONT_FAKE_MONOTONIC", "1");
        start_headcount(Launch::with_command(Kind::Headcount, command), flags)
    }

    /// Starts Headcount with this text as its configuration file.
    pub fn headcount_with_file(text: &str) -> Server {
        start_headcount(Launch::new(Kind::Headcount, program()).config(text), &[])
    }

    /// Starts redis-server. The test has to be marked with `#[needs("redis-server")]`.
    pub fn redis(flags: &[&str]) -> Server {
        let quiet = ["--save", "", "--appendonly", "no", "--loglevel", "warning"];
        start(Launch::new(Kind::Redis, "redis-server"), &[&quiet, flags].concat())
    }

    /// Starts redis-server with this text as its configuration file.
    pub fn redis_with_file(text: &str) -> Server {
        start(Launch::new(Kind::Redis, "redis-server").config(text), &[])
    }

    /// Starts Headcount, and redis-server if it is installed, with this configuration file.
    pub fn both_with_file(text: &str) -> Vec<Server> {
        let redis = HAS_REDIS.then(|| Server::redis_with_file(text));
        [Server::headcount_with_file(text)].into_iter().chain(redis).collect()
    }
}

fn start_headcount(launch: Launch, flags: &[&str]) -> Server {
    let own = OWN_FLAGS.into_iter().filter(|[name, _]| !flags.contains(name)).flatten();
    start(launch, &flags.iter().copied().chain(own).collect::<Vec<_>>())
}

fn start(launch: Launch, flags: &[&str]) -> Server {
    let started = launch.flags(flags).flags(["--enable-debug-command", "yes"]).start();
    let server = started.unwrap_or_else(|error| panic!("the server did not start: {error}"));
    // Other programs and HTTP requests would get LOADING. A node of a cluster is not waited for,
    // because it loads until it has met its peers.
    if server.loads() && !flags.contains(&"--cluster-port") {
        server.connect();
    }
    server
}

/// Runs a test's script against Headcount, and against redis-server if it is installed.
pub fn against_both(flags: &[&str], script: impl Fn(&Server)) {
    script(&Server::headcount(flags));
    if HAS_REDIS {
        println!("Headcount passed; now the same script against redis-server");
        script(&Server::redis(flags));
    }
}
