//! A `linearizable-prefix` that is added, changed or removed hides no key.

use std::path::Path;
use std::process::{Command, Stdio};

use rustix::process::Signal;
use tempfile::TempDir;

use crate::support::{Kind, Launch, Server, eventually, free_port, program, show};

const PREFIX: &str = "--linearizable-prefix exact:";

fn spawn(dir: &Path, flags: &str) -> Server {
    let mut command = Command::new(program());
    command.stderr(Stdio::piped());
    let launch = Launch::with_command(Kind::Headcount, command).directory(dir);
    let launch = launch.flags(["--dir", ".", "--appendonly", "yes"]);
    launch.flags(flags.split_whitespace()).spawn().expect("a process")
}

fn start(dir: &Path, flags: &str) -> Server {
    let server = spawn(dir, flags);
    eventually("the server answers", || server.answers());
    server
}

fn call(server: &Server, line: &str) -> String {
    show(&server.connect().call(&line.split(' ').collect::<Vec<_>>()))
}

/// Starts a server, checks its replies to these commands, and stops it.
fn session(dir: &Path, flags: &str, steps: &[(&str, &str)]) {
    let server = start(dir, flags);
    steps.iter().for_each(|(line, reply)| assert_eq!(call(&server, line), *reply, "{line}"));
    assert!(server.signal(Signal::TERM).success());
}

fn assert_refused(dir: &Path, flags: &str, reason: &str) {
    let (status, error) = spawn(dir, flags).last_words();
    assert!(!status.success() && error.contains(reason), "{flags}: {status}, {error}");
}

#[test]
fn a_node_does_not_start_with_prefixes_that_would_hide_keys() {
    let folder = TempDir::new().expect("a folder");
    let dir = folder.path();
    session(dir, "", &[("MSET exact:invoice 145 exact:other 1", "OK")]);
    session(dir, "", &[("MOVE exact:other 3", "(integer) 1")]);
    assert_refused(dir, PREFIX, "keys with \"exact:\" in database 0 (2 in all)");
    session(dir, "", &[("RENAME exact:invoice old:invoice", "OK")]);
    assert_refused(dir, PREFIX, "keys with \"exact:\" in database 3 (1 in all)");
    session(dir, "", &[("SWAPDB 0 3", "OK"), ("DEL exact:other", "(integer) 1")]);
    session(dir, PREFIX, &[("SET exact:invoice 145", "OK")]);
    for flags in ["", "--linearizable-prefix other:"] {
        assert_refused(dir, flags, "Restore the old prefixes");
    }
    session(dir, PREFIX, &[("SETNX exact:invoice 146", "(integer) 0")]);
}

#[test]
fn keys_of_a_peer_without_the_prefix_are_not_hidden() {
    let folders = [(); 2].map(|()| TempDir::new().expect("a folder"));
    let (first, own) = (free_port(), free_port());
    let ordinary = start(folders[0].path(), &format!("--cluster-port {first}"));
    assert_eq!(call(&ordinary, "SET exact:early 145"), "OK");
    let flags = format!(
        "{PREFIX} --cluster-port {own} --cluster-peer 127.0.0.1:{first} \
         --linearizable-voters 127.0.0.1:{own}"
    );
    assert_refused(folders[1].path(), &flags, "keys with \"exact:\"");
    assert_eq!(call(&ordinary, "RENAME exact:early old:early"), "OK");
    let voter = start(folders[1].path(), &flags);
    assert_eq!(call(&voter, "SETNX exact:early 145"), "(integer) 1");

    assert_eq!(call(&ordinary, "SET exact:late 7"), "OK");
    eventually("the key has arrived", || call(&voter, "DBSIZE") == "(integer) 2");
    for line in ["GET exact:late", "SETNX exact:late 8", "RENAME exact:late exact:other"] {
        assert!(call(&voter, line).contains("ERR an ordinary key has this"), "{line}");
    }
    assert_eq!(call(&voter, "RENAME exact:late old:late"), "OK");
    assert_eq!(call(&voter, "GET old:late"), "\"7\"");
    assert_eq!(call(&voter, "SETNX exact:late 7"), "(integer) 1");
    assert!(call(&voter, "RENAME exact:late old:late").contains("does not work on linearizable"));
}

#[test]
fn a_node_with_a_prefix_does_not_ignore_the_data_of_redis() {
    let folder = TempDir::new().expect("a folder");
    let dir = folder.path();
    std::fs::write(dir.join("appendonly.aof"), "*2\r\n$4\r\nINCR\r\n$5\r\nviews\r\n")
        .expect("a file");
    assert_refused(dir, PREFIX, "Start once without the prefix");
    session(dir, "", &[("GET views", "\"1\"")]);
    session(dir, PREFIX, &[("GET views", "\"1\"")]);
}
