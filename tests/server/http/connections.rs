//! Health checks are answered whatever holds connections, so that no healthy node is restarted.

use super::{get, request, server, status};
use crate::support::certificates::Authority;
use crate::support::{Server, eventually, free_port, patience, show, slowness};
use headcount_needs::needs;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use socket2::{Domain, Socket, Type};
use std::collections::BTreeSet;
use std::io::{BufRead, BufReader, ErrorKind, Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::process::{Command, Stdio};
use std::time::Duration;

/// More connections than the server keeps.
const MANY: usize = 1_300;

/// Opens many connections, each with this beginning of a request.
fn hold(port: u16, beginning: &str) -> Vec<TcpStream> {
    let Rlimit { maximum, .. } = getrlimit(Resource::Nofile);
    setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum }).expect("more open files");
    let open = |_| {
        let socket = Socket::new(Domain::IPV4, Type::STREAM, None).expect("a socket");
        // So the system takes little of what is not read.
        socket.set_recv_buffer_size(4 << 10).expect("a small buffer");
        let server = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
        socket.connect(&server.into()).expect("a connection");
        let mut stream = TcpStream::from(socket);
        stream.set_read_timeout(Some(patience())).expect("a timeout");
        // The server may have closed the connection for another one.
        let _ = stream.write_all(beginning.as_bytes());
        stream
    };
    (0..MANY).map(open).collect()
}

fn assert_healthy(port: u16, what: &str) {
    for path in ["/health", "/ready", "/metrics"] {
        assert_eq!(get(port, path).0, 200, "{path} with {what}");
    }
}

#[test]
fn clients_that_hold_connections_do_not_starve_health_checks() {
    let (_server, port) = server(&[]);
    for (what, beginning) in [
        ("silent clients", ""),
        ("slow headers", "GET /counter HTTP/1.1\r\nHost: loc"),
        ("idle connections", "GET /counter HTTP/1.1\r\nHost: localhost\r\n\r\n"),
        (
            "bodies that never arrive",
            "POST /increment HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: 9\r\n\r\n",
        ),
        ("slow readers", &"GET /openapi.json HTTP/1.1\r\nHost: localhost\r\n\r\n".repeat(10)),
    ] {
        let held = hold(port, beginning);
        if beginning.starts_with("GET") && beginning.ends_with("\r\n\r\n") {
            // A client holds its connection once its response has begun. A debug build needs
            // seconds of CPU time to get that far with all of them.
            for stream in &held {
                let peeked = stream.peek(&mut [0]).map_err(|error| error.kind());
                assert_ne!(peeked, Err(ErrorKind::WouldBlock), "{what} get no response");
            }
        }
        assert_healthy(port, what);
        drop(held);
    }
}

#[test]
fn viewers_leave_room_for_others() {
    let (server, port) = server(&[]);
    let mut client = server.connect();
    let viewers = hold(port, "GET /events?key=seen HTTP/1.1\r\nHost: localhost\r\n\r\n");
    assert_healthy(port, "viewers");
    assert_eq!(status(port, "POST /counters/seen/increment", &[]), 200);
    let is_viewer = |mut stream: &TcpStream| {
        let mut status = [0; 12];
        stream.read_exact(&mut status).is_ok() && status.ends_with(b" 200")
    };
    assert_eq!(viewers.iter().filter(|stream| is_viewer(stream)).count(), 1_000);
    assert_eq!(get(port, "/events?key=seen").0, 503);
    let (status, _, text) =
        request(port, "GET /events?key=seen", &["Accept: text/event-stream"], "");
    assert_eq!(status, 200, "browsers do not come back after an error");
    assert!(text.contains("retry:10000") || text.contains("retry: 10000"), "{text}");
    // Who came first still sees each change.
    assert_eq!(show(&client.call(&["SET", "seen", "42"])), "OK");
    let first = viewers.into_iter().next().expect("a viewer");
    let mut lines = BufReader::new(first).lines().map(|line| line.expect("a line"));
    assert!(lines.any(|line| line.contains(r#""count":42"#)));
}

fn quiet_curl() -> Command {
    let mut curl = Command::new("curl");
    curl.args(["--silent", "--max-time", &(20 * slowness()).to_string()]);
    curl
}

#[needs("curl")]
#[test]
fn handshakes_that_are_never_finished_do_not_starve_health_checks() {
    let (authority, port) = (Authority::new(), free_port());
    let (shown, flags) = (port.to_string(), authority.flags());
    let mut all = vec!["--http-tls-port", shown.as_str()];
    all.extend(flags.iter().map(String::as_str));
    let _server = Server::headcount(&all);
    let _held = hold(port, "\x16\x03\x01");
    let url = format!("https://localhost:{port}/health");
    let certificate = authority.path("ca.crt");
    let output = quiet_curl().args(["--cacert", &certificate, &url]).output().expect("curl");
    assert_eq!(String::from_utf8_lossy(&output.stdout), "{\"status\":\"ok\"}\n");
}

#[test]
fn monitoring_works_while_maxclients_is_reached() {
    let (server, port) = server(&["--maxclients", "1"]);
    let mut client = server.connect();
    eventually("the first client is gone", || {
        let is_served = show(&client.call(&["PING"])) == "PONG";
        if !is_served {
            client = server.connect();
        }
        is_served
    });
    assert_healthy(port, "maxclients reached");
    let (status, _, text) = get(port, "/counter");
    assert_eq!(status, 503, "{text}");
    assert!(text.contains("maxclients"), "{text}");
    assert_browsers_retry(port, "maxclients");
}

#[test]
fn a_command_without_a_reply_has_an_unknown_outcome() {
    let (server, port) = server(&[]);
    let mut client = server.connect();
    assert_eq!(show(&client.call(&["CLIENT", "PAUSE", "600000", "WRITE"])), "OK");
    let asking = std::thread::spawn(move || request(port, "POST /counters/a/increment", &[], ""));
    eventually("the request waits", || server.info("blocked_clients").is_some_and(|it| it == "1"));
    client.call(&["CLIENT", "KILL", "TYPE", "normal"]).expect("a reply");
    let (status, _, text) = asking.join().expect("a response");
    assert!(status == 503 && text.contains("\"UNKNOWN "), "{status} {text}");
}

/// Checks that a browser is told to ask for live counts again, for this reason.
fn assert_browsers_retry(port: u16, reason: &str) {
    let (status, head, text) =
        request(port, "GET /events?key=a", &["Accept: text/event-stream"], "");
    assert_eq!(status, 200, "{text}");
    assert!(head.contains("content-type: text/event-stream"), "{head}");
    assert!(text.contains("retry:") && text.contains(reason), "{text}");
}

#[test]
fn browsers_ask_again_for_live_counts_while_a_script_is_busy() {
    let (server, port) = server(&["--busy-reply-threshold", "10"]);
    let mut client = server.connect();
    client
        .send(&[&["EVAL", "redis.call('GET', 'a') while true do end", "0"]])
        .expect("a server that reads");
    eventually("the server is busy", || get(port, "/counters/a").0 == 503);
    assert_browsers_retry(port, "BUSY");
}

#[test]
fn browsers_ask_again_for_live_counts_while_clients_are_paused() {
    let (server, port) = server(&[]);
    assert_eq!(show(&server.connect().call(&["CLIENT", "PAUSE", "600000", "ALL"])), "OK");
    assert_browsers_retry(port, "not answered in time");
}

/// Metrics wait for a script, but health checks do not.
#[test]
fn scripts_do_not_hold_up_health_checks() {
    let (server, port) = server(&["--busy-reply-threshold", "60000"]);
    assert!(server.connect().call(&["INCR", "a"]).is_ok());
    let mut client = server.connect();
    let endless = ["EVAL", "redis.call('GET', 'a') while true do end", "0"];
    client.send(&[&endless]).expect("a server that reads");
    eventually("the script holds the key", || {
        let mut other = server.connect();
        other.set_timeout(Some(Duration::from_secs(1))).expect("a timeout");
        other.call(&["INCR", "a"]).is_err()
    });
    let mut scraper = TcpStream::connect((Ipv4Addr::LOCALHOST, port)).expect("a connection");
    scraper
        .write_all(b"GET /metrics HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n")
        .expect("a server that reads");
    for path in ["/health", "/ready"] {
        assert_eq!(get(port, path).0, 200, "{path}");
    }
    let mut control = server.connect();
    eventually("the script ends", || show(&control.call(&["SCRIPT", "KILL"])) == "OK");
    let mut metrics = String::new();
    scraper.read_to_string(&mut metrics).expect("metrics");
    assert!(metrics.starts_with("HTTP/1.1 200"), "{metrics}");
}

/// Browsers allow only six connections to a host, so live counts in many tabs need HTTP/2.
#[needs("curl")]
#[test]
fn http2_has_many_streams_in_one_connection() {
    let (authority, port) = (Authority::new(), free_port());
    let (shown, flags) = (port.to_string(), authority.flags());
    let mut all = vec!["--http-tls-port", shown.as_str()];
    all.extend(flags.iter().map(String::as_str));
    let server = Server::headcount(&all);
    let certificate = authority.path("ca.crt");
    let mut curl = quiet_curl();
    curl.args(["-NZ", "--http2", "--cacert", &certificate, "-w", "%{num_connects} "]);
    for number in 0..20 {
        curl.arg(format!("https://localhost:{port}/events?key=tab{number}"));
    }
    let mut running = curl.stdout(Stdio::piped()).stderr(Stdio::null()).spawn().expect("curl");
    let mut output = BufReader::new(running.stdout.take().expect("its output"));
    let mut seen = BTreeSet::new();
    let mut line = String::new();
    while seen.len() < 20 && output.read_line(&mut line).is_ok_and(|length| length > 0) {
        if line.starts_with("data: ") {
            seen.insert(line.clone());
        }
        line.clear();
    }
    assert_eq!(seen.len(), 20, "{seen:?}");
    let clients = show(&server.connect().call(&["CLIENT", "LIST"]));
    let ports: BTreeSet<&str> = clients
        .split("addr=127.0.0.1:")
        .skip(1)
        .filter(|client| client.contains("cmd=get"))
        .filter_map(|client| client.split(' ').next())
        .collect();
    assert_eq!(ports.len(), 1, "all streams share a connection: {clients}");
    running.kill().expect("curl to end");
    let _ = running.wait();
    let mut client = server.connect();
    eventually("the streams have ended with their connection", || {
        !show(&client.call(&["CLIENT", "LIST"])).contains("cmd=get")
    });
}

/// Sends a request on a connection that stays open, and returns the status of its response.
fn status_on(connection: &mut BufReader<TcpStream>, login: &str) -> String {
    let head = format!("POST /counters/a/increment HTTP/1.1\r\nHost: localhost\r\n{login}\r\n");
    connection.get_mut().write_all(head.as_bytes()).expect("a server that reads");
    let mut lines = connection.lines().map(|line| line.expect("a line"));
    let status = lines.next().expect("a status");
    lines.find(|line| line.starts_with('{')).expect("a body");
    status.split(' ').nth(1).expect("a number").to_owned()
}

#[test]
fn no_request_inherits_the_login_of_an_earlier_one() {
    let (server, port) = server(&[]);
    let mut client = server.connect();
    let stream = TcpStream::connect((Ipv4Addr::LOCALHOST, port)).expect("a connection");
    stream.set_read_timeout(Some(patience())).expect("a timeout");
    let mut connection = BufReader::new(stream);
    let [old, new] = ["old", "new"].map(|it| format!("Authorization: Bearer ann:{it}\r\n"));
    for (command, login, expected) in [
        ("ACL SETUSER ann on >old ~* +@all", &*old, "200"),
        ("ACL SETUSER ann resetpass >new", &old, "401"),
        ("PING", &new, "200"),
        ("ACL SETUSER ann -@write", &new, "403"),
        ("PING", "", "200"),
        ("ACL SETUSER ann +@all off", &new, "401"),
        ("ACL SETUSER ann on", &new, "200"),
        ("ACL DELUSER ann", &new, "401"),
        ("CONFIG SET requirepass secret", "", "401"),
    ] {
        let reply = show(&client.call(&command.split(' ').collect::<Vec<_>>()));
        assert!(!reply.starts_with("(error)"), "{command}: {reply}");
        assert_eq!(status_on(&mut connection, login), expected, "after {command}");
    }
    assert_eq!(show(&client.call(&["GET", "a"])), "\"4\"");
    assert!(show(&client.call(&["ACL", "LOG"])).contains("\"auth\""), "failed logins are logged");
}

#[test]
fn fresh_metrics_need_a_password_that_was_set_since() {
    let (server, port) = server(&[]);
    assert_eq!(get(port, "/metrics").0, 200);
    assert_eq!(show(&server.connect().call(&["CONFIG", "SET", "requirepass", "secret"])), "OK");
    assert_eq!(get(port, "/metrics").0, 401);
}

/// The thread that answers health checks also executes the commands of other requests.
#[test]
fn requests_that_wait_for_a_script_do_not_hold_up_health_checks() {
    let (server, port) = server(&["--busy-reply-threshold", "0"]);
    let [mut listener, mut client] = [(); 2].map(|()| server.connect());
    listener.call(&["SUBSCRIBE", "begun"]).expect("a reply");
    let endless = "redis.call('get', 'a') redis.call('publish', 'begun', '') while true do end";
    client.send(&[&["EVAL", endless, "0"]]).expect("a server that reads");
    listener.receive().expect("the script holds the key");
    let count = move || status(port, "POST /counters/a/increment", &[]);
    let waiting = [(); 20].map(|()| std::thread::spawn(count));
    let mut control = server.connect();
    eventually("all requests wait", || {
        show(&control.call(&["CLIENT", "LIST"])).matches("cmd=incrby").count() == waiting.len()
    });
    assert_eq!(get(port, "/health").0, 200);
    assert_eq!(show(&control.call(&["SCRIPT", "KILL"])), "OK");
    assert_eq!(waiting.map(|request| request.join().expect("a response")), [200; 20]);
    assert_eq!(show(&control.call(&["GET", "a"])), "\"20\"");
}
