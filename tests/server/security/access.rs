//! Nobody gets around the passwords: not as a peer, by a file, or as a user of the machine.

mod certificates;
mod files;

use crate::support::certificates::Authority;
use crate::support::{Kind, Launch, Server, eventually, free_port, program, show};
use headcount_client::Client;
use rustix::process::Signal;
use std::fs;
use std::process::Command;
use tempfile::NamedTempFile;

const NO_SECRET: &str = "it needs a cluster-secret";

fn call(client: &mut Client, command: &str) -> String {
    let words = command.split(' ').map(|word| word.trim_matches('"'));
    show(&client.call(&words.collect::<Vec<_>>()))
}

/// Returns what a server says that does not start with these flags.
#[track_caller]
fn refusal(flags: &[&str]) -> String {
    let mut shell = Command::new("sh");
    shell.args(["-c", "exec \"$@\" >log 2>&1", "sh", &program()]);
    let server = Launch::with_command(Kind::Headcount, shell).flags(flags);
    let server = server.spawn().expect("a program");
    eventually("it ends or serves", || server.has_ended() || server.log().contains("Ready to"));
    assert!(server.has_ended(), "{flags:?}: {}", server.log());
    server.log()
}

fn acl_file(text: &str) -> (NamedTempFile, String) {
    let file = NamedTempFile::new().expect("a file");
    fs::write(&file, text).expect("a file");
    let path = file.path().display().to_string();
    (file, path)
}

#[test]
fn a_node_that_restricts_its_clients_does_not_start_without_a_secret() {
    let ((_file, path), port) = (acl_file("user default on >a +@all"), free_port().to_string());
    for flags in [
        &["--requirepass", "a"][..],
        &["--user", "default", "off"],
        &["--user", "default", "on", "nopass", "~*", "&*", "+@read"],
        &["--aclfile", &path],
    ] {
        assert!(refusal(&[flags, &["--cluster-port", &port]].concat()).contains(NO_SECRET));
    }
}

#[test]
fn a_node_without_a_secret_does_not_begin_to_restrict_its_clients() {
    let ((file, path), port) = (acl_file("user ann on >a"), free_port().to_string());
    let (authority, tls_port) = (Authority::new(), free_port().to_string());
    let tls = authority.flags();
    let flags = ["--cluster-port", &port, "--aclfile", &path, "--tls-port", &tls_port];
    let flags = flags.into_iter().chain(tls.iter().map(String::as_str));
    let server = Server::headcount(&flags.collect::<Vec<_>>());
    let mut admin = server.connect();
    fs::write(&file, "user default on >a ~* &* +@all").expect("a file");
    // Without a plain port, each client needs a certificate.
    let changes = [
        "CONFIG SET requirepass a",
        "ACL SETUSER default >a",
        "ACL SETUSER default -flushall",
        "ACL LOAD",
        "CONFIG SET port 0",
    ];
    for change in changes {
        assert!(call(&mut admin, change).contains(NO_SECRET), "{change}");
    }
    assert_eq!(call(&mut server.connect(), "FLUSHALL"), "OK", "nothing has changed");
    assert_eq!(call(&mut admin, "CONFIG SET requirepass a cluster-secret b"), "OK");
    for change in changes {
        assert_eq!(call(&mut admin, change), "OK", "{change}");
    }
    assert!(call(&mut admin, "CONFIG SET cluster-secret \"\"").contains(NO_SECRET));
}

#[test]
fn no_description_of_users_cancels_requirepass() {
    let assert_closed = |server: &Server| {
        let mut client = server.connect();
        assert!(call(&mut client, "GET a").contains("NOAUTH"));
        assert_eq!(call(&mut client, "AUTH a"), "OK");
        client
    };
    let open = "user default on nopass ~* &* +@all";
    assert_closed(&Server::headcount_with_file(&format!("requirepass a\n{open}")));
    for text in ["", "user ann on >b", open] {
        let (_file, path) = acl_file(text);
        let server = Server::headcount(&["--aclfile", &path, "--requirepass", "a"]);
        assert_eq!(call(&mut assert_closed(&server), "ACL LOAD"), "OK");
        assert_closed(&server);
    }
    let (_file, path) = acl_file("user default on >b");
    assert!(refusal(&["--aclfile", &path, "--requirepass", "a"]).contains("not among"));
}

#[test]
fn a_password_that_was_revoked_stays_so_after_a_rewrite() {
    let mut server = Server::headcount_with_file("requirepass old");
    let mut admin = server.connect();
    for command in ["AUTH old", "ACL SETUSER default >new <old", "CONFIG REWRITE"] {
        assert_eq!(call(&mut admin, command), "OK", "{command}");
    }
    server.send_signal(Signal::TERM);
    eventually("it has ended", || server.has_ended());
    server.start_again();
    assert!(call(&mut server.connect(), "AUTH old").contains("WRONGPASS"));
    assert_eq!(call(&mut server.connect(), "AUTH new"), "OK");
}

#[test]
fn an_empty_acl_file_admits_nobody() {
    let (file, path) = acl_file("user default on >a ~* &* +@all");
    let server = Server::headcount(&["--aclfile", &path]);
    let mut admin = server.connect();
    assert_eq!(call(&mut admin, "AUTH a"), "OK");
    fs::write(&file, "# Nothing.\n").expect("a file");
    assert!(call(&mut admin, "ACL LOAD").contains("has no users"));
    assert!(call(&mut server.connect(), "GET a").contains("NOAUTH"));
    assert!(refusal(&["--aclfile", &path]).contains("has no users"));
}

#[test]
fn times_beyond_those_of_the_system_drop_no_connection() {
    let [one, two] = [free_port(), free_port()].map(|port| port.to_string());
    let long = ["--tcp-keepalive", "86400", "--cluster-node-timeout", "86400000"];
    let first = Server::headcount(&[&long[..], &["--cluster-port", &one]].concat());
    let peer = ["--cluster-port", &two, "--cluster-peer", &format!("127.0.0.1:{one}")];
    let second = Server::headcount(&[&long[..], &peer].concat());
    assert_eq!(call(&mut first.connect(), "SET a 1"), "OK");
    eventually("the peer has it", || call(&mut second.connect(), "GET a") == "\"1\"");
}
