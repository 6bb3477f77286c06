//! The launcher, tested with redis-server, since Cargo builds Headcount only for its own package.

use std::net::TcpStream;
use std::process::Command;

use headcount_needs::needs;
use rustix::process::Signal;

use crate::{Kind, Launch, Server, show};

/// This test shows as ignored where [`crate::against_both`] leaves out redis-server.
#[needs("redis-server")]
#[test]
fn tests_against_both_servers_include_redis() {
    assert!(Server::redis(&[]).info("redis_version").is_some());
}

#[needs("redis-server")]
#[test]
fn a_killed_server_starts_again_with_its_data() {
    let mut server = Server::redis(&["--appendonly", "yes", "--appendfsync", "always"]);
    assert_eq!(show(&server.connect().call(&["INCR", "n"])), "(integer) 1");
    server.send_signal(Signal::KILL);
    server.start_again();
    assert_eq!(show(&server.connect().call(&["INCR", "n"])), "(integer) 2");
}

#[needs("redis-server")]
#[test]
fn a_frozen_server_leaves_nothing_behind() {
    let server = Server::redis(&[]);
    let (address, directory) = (server.address(), server.path("."));
    server.send_signal(Signal::STOP);
    assert!(!server.has_ended());
    drop(server);
    assert!(TcpStream::connect(address).is_err() && !directory.exists());
}

#[test]
fn a_failed_start_reports_the_exit_status_and_the_log() {
    let mut command = Command::new("sh");
    command.args(["-c", "echo no space >log; exit 3"]);
    let error = Launch::with_command(Kind::Headcount, command).start().err().expect("an error");
    assert!(error.to_string().ends_with("exit status: 3\nno space\n"), "{error}");
}
