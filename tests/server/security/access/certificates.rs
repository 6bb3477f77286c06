//! What certificates say: a client's user, a peer's name, and when they end.

use super::{call, refusal};
use crate::support::certificates::Authority;
use crate::support::{Server, eventually, free_port, program};
use headcount_client::Client;
use std::net::Ipv4Addr;
use std::process::Command;

fn start(authority: &Authority, flags: &str) -> Server {
    let own = authority.flags();
    let own = own.iter().map(String::as_str).chain(["--logfile", "log"]);
    Server::headcount(&own.chain(flags.split_whitespace()).collect::<Vec<_>>())
}

/// The replies are those of Redis 8.8 and Valkey 9.1. Only Valkey has `URI`.
#[test]
fn a_client_is_the_user_that_its_certificate_names() {
    let (authority, port) = (Authority::new(), free_port());
    let users = "--user reader on ~* +@read +acl|whoami --user gone off +@all \
        --user urn:reader on +acl|whoami";
    let flags = format!("--tls-port {port} --tls-auth-clients-user CN --requirepass a {users}");
    let server = start(&authority, &flags);
    let mut admin = server.connect();
    assert_eq!(call(&mut admin, "AUTH a"), "OK");
    let connect = |name| {
        authority.sign(name, 2999);
        let tls = authority.client(Some(name)).config().expect("certificates");
        let client = Client::connect((Ipv4Addr::LOCALHOST, port)).expect("a connection");
        client.start_tls("localhost", tls).expect("a handshake")
    };
    let mut reader = connect("reader");
    assert_eq!(call(&mut reader, "ACL WHOAMI"), "\"reader\"");
    assert_eq!(call(&mut reader, "GET a"), "(nil)");
    assert!(call(&mut reader, "FLUSHALL").contains("NOPERM"));
    assert_eq!(call(&mut admin, "CLIENT KILL USER reader"), "(integer) 1");
    let mut reader = connect("reader");
    assert_eq!(call(&mut reader, "RESET"), "RESET");
    assert!(call(&mut reader, "GET a").contains("NOAUTH"));
    for name in ["gone", "unknown"] {
        assert!(call(&mut connect(name), "GET a").contains("NOAUTH"), "{name}");
        let log = call(&mut admin, "ACL LOG 1");
        assert!(log.contains("\"tls-cert\"") && log.contains(&format!("\"{name}\"")), "{log}");
    }
    assert!(call(&mut admin, "INFO stats").contains("acl_access_denied_tls_cert:2"));
    assert_eq!(call(&mut admin, "CONFIG SET tls-auth-clients-user URI"), "OK");
    assert_eq!(call(&mut connect("reader"), "ACL WHOAMI"), "\"urn:reader\"");
    assert_eq!(call(&mut admin, "CONFIG SET tls-auth-clients-user off"), "OK");
    assert!(call(&mut connect("reader"), "GET a").contains("NOAUTH"));
}

#[test]
fn a_peer_needs_one_of_the_expected_names() {
    let (authority, [one, two]) = (Authority::new(), [free_port(), free_port()]);
    let node = |own, other, more| {
        let peer = format!("--cluster-port {own} --cluster-peer 127.0.0.1:{other}");
        start(&authority, &format!("--tls-cluster yes {peer} {more}"))
    };
    let strict = node(one, two, "--tls-expected-peer-name db.example.org");
    let other = node(two, one, "");
    eventually("it refuses the peer that dials, and the peer that it dials", || {
        let log = strict.log();
        let refusals: Vec<_> = log.lines().filter(|it| it.contains("NotValidForName")).collect();
        [true, false].iter().all(|is_incoming| {
            refusals.iter().any(|line| line.contains("Refused a peer") == *is_incoming)
        })
    });
    assert!(!call(&mut other.connect_early(), "INFO replication").contains("link=up"));
    let both = ["CONFIG", "SET", "tls-expected-peer-name", "db.example.org localhost"];
    strict.connect_early().call(&both).expect("a reply");
    eventually("they meet", || {
        call(&mut other.connect_early(), "INFO replication").contains("link=up")
    });
}

#[test]
fn ciphers_that_are_not_supported_stop_the_start() {
    let (authority, port) = (Authority::new(), free_port().to_string());
    let own = authority.flags();
    let flags = own.iter().map(String::as_str).chain(["--tls-port", &port, "--tls-ciphers", "RC4"]);
    assert!(refusal(&flags.collect::<Vec<_>>()).contains("selects no supported suite"));
}

#[test]
fn the_end_of_a_client_certificate_or_an_authority_is_reported() {
    let authority = Authority::new();
    authority.sign("late", 2001);
    let [certificate, key] = ["late.crt", "late.key"].map(|name| authority.path(name));
    let client = format!("--tls-client-cert-file {certificate} --tls-client-key-file {key}");
    for (flags, directive) in [
        (client, "tls-client-cert-file"),
        (format!("--tls-ca-cert-file {certificate}"), "tls-ca-cert-file"),
    ] {
        let server = start(&authority, &format!("--tls-cluster yes {flags}"));
        let name = format!("It is CN=late in {directive}");
        eventually("the log names it", || server.log().contains(&name));
        eventually("it is a problem", || {
            let arguments = ["status", "--port", &server.port.to_string()];
            let output = Command::new(program()).args(arguments).output().expect("a program");
            String::from_utf8_lossy(&output.stdout).contains("The TLS certificate has expired")
        });
    }
}
