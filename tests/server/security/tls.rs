//! TLS for clients: certificates of both sides, and changes at run time.

use crate::support::certificates::Authority;
use crate::support::{Server, free_port, program, show};
use headcount_client::{Client, Reply};
use headcount_needs::needs;
use headcount_net::ClientTls;
use std::io;
use std::net::Ipv4Addr;
use std::process::Command;

/// A server that has a `tls-port` besides its port.
fn server(authority: &Authority, more: &[&str]) -> (Server, u16) {
    let port = free_port();
    let own = authority.flags();
    let own: Vec<&str> = own.iter().map(String::as_str).collect();
    let text = port.to_string();
    let flags = [&["--tls-port", &text, "--logfile", "log"], &own[..], more].concat();
    (Server::headcount(&flags), port)
}

fn connect(port: u16, tls: &ClientTls) -> io::Result<Client> {
    let client = Client::connect((Ipv4Addr::LOCALHOST, port))?;
    client.start_tls("localhost", tls.config().expect("certificates"))
}

/// With TLS 1.3, a client learns of a refusal only when it reads.
fn ping(port: u16, tls: &ClientTls) -> bool {
    let reply = connect(port, tls).and_then(|mut client| client.call(&["PING"]));
    reply.is_ok_and(|reply| show(&Ok(reply)) == "PONG")
}

fn configure(server: &Server, name: &str, value: &str) -> String {
    show(&server.connect().call(&["CONFIG", "SET", name, value]))
}

#[test]
fn large_requests_and_replies_arrive_whole() {
    let authority = Authority::new();
    let (server, port) = server(&authority, &[]);
    let mut client = connect(port, &authority.client(Some("server"))).expect("a connection");
    let text = "0123456789".repeat(2_000_000);
    assert_eq!(show(&client.call(&["SET", "text", &text])), "OK");
    for _ in 0..3 {
        let get: &[&str] = &["GET", "text"];
        client.send(&[get; 5]).expect("a server that reads");
        for _ in 0..5 {
            assert_eq!(client.receive().expect("a reply"), Reply::Bulk(text.clone().into()));
        }
    }
    assert_eq!(show(&server.connect().call(&["STRLEN", "text"])), "(integer) 20000000");
    assert_eq!(show(&client.call(&["QUIT"])), "OK");
    let end = client.receive().expect_err("the server has closed the connection");
    assert_eq!(end.to_string(), "unexpected end of file", "the server has said goodbye by TLS");
}

#[test]
fn clients_need_a_certificate_of_the_authority() {
    let (authority, other) = (Authority::new(), Authority::new());
    authority.sign("late", 2001);
    let (server, port) = server(&authority, &[]);
    let certificates = |name| authority.client(name);
    // The client trusts the server's authority, but has a certificate of another one.
    let foreign =
        ClientTls { ca_cert_file: certificates(None).ca_cert_file, ..other.client(Some("server")) };
    for (mode, of_none, of_wrong) in
        [("yes", false, false), ("optional", true, false), ("no", true, true)]
    {
        assert_eq!(configure(&server, "tls-auth-clients", mode), "OK");
        assert!(ping(port, &certificates(Some("server"))), "{mode}");
        assert_eq!(ping(port, &certificates(None)), of_none, "{mode}");
        assert_eq!(ping(port, &foreign), of_wrong, "{mode}");
        assert_eq!(ping(port, &certificates(Some("late"))), of_wrong, "{mode}: expired");
    }
    assert!(connect(port, &other.client(None)).is_err(), "the client does not know the server");
}

#[test]
fn certificates_are_replaced_without_a_restart() {
    let authority = Authority::new();
    let (server, port) = server(&authority, &["--tls-auth-clients", "no"]);
    let mut old = connect(port, &authority.client(None)).expect("a connection");
    authority.sign("server", 2001);
    let path = authority.path("server.crt");
    assert_eq!(configure(&server, "tls-cert-file", &path), "OK");
    assert!(!ping(port, &authority.client(None)), "the new certificate has expired");
    assert_eq!(show(&old.call(&["PING"])), "PONG");
    let error = "(error) ERR CONFIG SET failed (possibly related to argument 'tls-cert-file') - \
        Unable to update TLS configuration. Check server logs.";
    assert_eq!(configure(&server, "tls-cert-file", "missing"), error);
    let log = std::fs::read_to_string(server.path("log")).expect("a log");
    assert!(log.contains("The TLS certificate has expired"), "{log}");
    assert!(log.contains("Cannot read missing"), "{log}");
    authority.sign("server", 2999);
    // Nothing changes if another directive of the same command fails.
    let taken = server.port.to_string();
    let both = ["CONFIG", "SET", "tls-cert-file", &path, "tls-port", &taken];
    assert!(show(&server.connect().call(&both)).contains("Unable to listen"));
    assert!(!ping(port, &authority.client(None)), "the old certificate is still used");
    assert_eq!(configure(&server, "tls-cert-file", &path), "OK");
    assert!(ping(port, &authority.client(None)));
    assert_eq!(configure(&server, "tls-port", "0"), "OK");
    assert!(!ping(port, &authority.client(None)));
}

#[test]
fn what_is_missing_is_named_at_the_start() {
    let authority = Authority::new();
    let start = |flags: &[&str]| {
        let output = Command::new(program())
            .args(["--port", "0", "--appendonly", "no", "--save", "", "--tls-port"])
            .arg(free_port().to_string())
            .args(flags)
            .current_dir(authority.folder.path())
            .output()
            .expect("the program");
        assert!(!output.status.success());
        String::from_utf8_lossy(&output.stderr).into_owned()
    };
    for (flags, reason) in [
        (&[][..], "No tls-cert-file configured!"),
        (&["--tls-cert-file", "server.crt"], "No tls-key-file configured!"),
        (
            &["--tls-cert-file", "server.key", "--tls-key-file", "server.key"],
            "There is no certificate in server.key",
        ),
        (
            &["--tls-cert-file", "server.crt", "--tls-key-file", "server.crt"],
            "There is no private key in server.crt",
        ),
        (&["--tls-protocols", "TLSv1.1"], "TLSv1 and TLSv1.1 are insecure"),
        (
            &["--tls-cert-file", "server.crt", "--tls-key-file", "server.key"],
            "Either tls-ca-cert-file or",
        ),
        (
            &[
                "--tls-cert-file",
                "server.crt",
                "--tls-key-file",
                "server.key",
                "--tls-ciphersuites",
                "TLS_X",
            ],
            "tls-ciphersuites: there is no TLS_X",
        ),
    ] {
        let error = start(flags);
        assert!(error.contains(reason), "{flags:?}: {error}");
    }
}

#[needs("redis-cli")]
#[test]
fn redis_cli_and_the_subcommands_connect() {
    let authority = Authority::new();
    let (_server, port) = server(&authority, &["--tls-protocols", "TLSv1.2"]);
    let (ca, certificate, key) =
        (authority.path("ca.crt"), authority.path("server.crt"), authority.path("server.key"));
    let port = port.to_string();
    let options = ["-p", &port, "--tls", "--cacert", &ca, "--cert", &certificate, "--key", &key];
    let run = |program: &str, before: &[&str], after: &[&str]| {
        let output = Command::new(program).args(before).args(options).args(after).output();
        output.map(|output| String::from_utf8_lossy(&output.stdout).into_owned())
    };
    assert_eq!(run(&program(), &["ping"], &[]).expect("the program"), "PONG\n");
    let screen = run(&program(), &["status"], &[]).expect("the program");
    assert!(screen.contains(&format!("\n127.0.0.1:{port}  up ")), "{screen}");
    assert_eq!(run("redis-cli", &[], &["INCRBY", "views", "5"]).expect("redis-cli"), "5\n");
}

#[test]
fn settings_of_tls_do_not_matter_without_its_port() {
    let server = Server::headcount(&["--tls-protocols", "TLSv1.1", "--tls-cert-file", "missing"]);
    assert_eq!(configure(&server, "tls-protocols", "TLSv1"), "OK");
    assert!(configure(&server, "tls-protocols", "TLSv9").contains("Invalid tls-protocols"));
}
