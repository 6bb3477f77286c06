//! The server as a process: signals, log file, limit of open files, sockets and health check.

mod service;
mod stopping;

use crate::support::{self, Kind, Launch, Server, eventually, program, show};
use headcount_client::{Client, Reply};
use rustix::process::Signal;
use std::fs;
use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::os::unix::net::UnixListener;
use std::process::{Command, Output, Stdio};
use std::thread;
use std::time::{Duration, Instant};

/// Runs the program until it ends.
fn run(arguments: &[&str]) -> Output {
    let mut command = Command::new(program());
    command.args(arguments).env_remove("REDISCLI_AUTH").stdin(Stdio::null());
    command.output().expect("the program to run")
}

fn said(output: &Output) -> String {
    [&output.stdout[..], &output.stderr].map(String::from_utf8_lossy).concat()
}

#[test]
fn signals_that_are_no_request_to_end_leave_it_running() {
    let server = Server::headcount(&["--appendonly", "yes", "--logfile", "log"]);
    let mut client = server.connect();
    for signal in [Signal::HUP, Signal::USR1, Signal::USR2, Signal::ALARM, Signal::XFSZ, Signal::IO]
    {
        assert_eq!(show(&client.call(&["INCR", "a"])).chars().next(), Some('('));
        server.send_signal(signal);
    }
    let noted = ["SIGHUP", "SIGUSR1", "SIGUSR2"].map(|name| format!("notice Received {name}\n"));
    let log = server.path("log");
    eventually("all were noted", || {
        let log = fs::read_to_string(&log).expect("the log");
        noted.iter().all(|line| log.contains(line))
    });
    assert_eq!(show(&client.call(&["INCR", "a"])), "(integer) 7");
}

#[test]
fn signals_that_ask_it_to_end_keep_the_data() {
    for signal in [
        Signal::TERM,
        Signal::INT,
        Signal::QUIT,
        #[cfg(target_os = "linux")]
        Signal::POWER,
        Signal::XCPU,
    ] {
        let folder = tempfile::TempDir::new().expect("a folder");
        let dir = folder.path().to_str().expect("a path");
        let flags = ["--appendonly", "yes", "--appendfsync", "no", "--dir", dir];
        let server = Server::headcount(&flags);
        let mut client = server.connect();
        (0..20).for_each(|_| drop(client.call(&["INCR", "a"]).expect("a reply")));
        assert!(server.signal(signal).success(), "{signal:?}");
        let again = Server::headcount(&flags);
        assert_eq!(show(&again.connect().call(&["GET", "a"])), "\"20\"", "{signal:?}");
    }
}

#[test]
fn a_log_file_that_was_moved_appears_again() {
    let server = Server::headcount(&["--logfile", "log"]);
    let log = server.path("log");
    fs::rename(&log, server.path("log.1")).expect("the log");
    // A logrotate recipe sends SIGHUP after it has renamed the log.
    server.send_signal(Signal::HUP);
    eventually("there is a new log", || {
        fs::read_to_string(&log).is_ok_and(|text| text.contains("SIGHUP"))
    });
}

#[test]
fn text_of_clients_stays_on_its_line() {
    let server = Server::headcount(&["--logfile", "log"]);
    let mut client = server.connect();
    let forged = "2026-01-01T00:00:00Z notice forged";
    let script = format!(
        "redis.log(redis.LOG_WARNING, 'a\\r\\n{forged}\\27[2J') return {{err='A\\r\\n+OK'}}"
    );
    assert_eq!(show(&client.call(&["EVAL", &script, "0"])), "(error) A  +OK");
    let log = fs::read_to_string(server.path("log")).expect("the log");
    assert!(log.contains(&format!("a\\r\\n{forged}\\x1b[2J\n")), "{log}");
    assert!(!log.lines().any(|line| line.starts_with(forged)), "{log}");
    assert_eq!(
        show(&client.call(&["INFO", "errorstats"])),
        r##""# Errorstats\r\nerrorstat_A:count=1\r\n""##
    );
    let unknown = show(&client.call(&["no\r\n+OK"]));
    assert!(unknown.starts_with("(error) ERR unknown command 'no  +OK'"), "{unknown}");
}

/// Starts a server with a low limit of open files.
fn with_open_files(limit: u32) -> Server {
    let mut shell = Command::new("sh");
    shell.args(["-c", &format!("ulimit -n {limit} && exec \"$0\" \"$@\""), &program()]);
    let flags = ["--logfile", "log", "--dir", ".", "--io-threads", "4"];
    Launch::with_command(Kind::Headcount, shell).flags(flags).spawn().expect("a shell")
}

#[test]
fn idle_clients_leave_descriptors_for_the_disk() {
    let server = with_open_files(200);
    eventually("it is ready", || server.log().contains("Ready to accept"));
    let lowered = "maxclients is 136 instead of 10000, because the limit of open files is 200";
    assert!(server.log().contains(lowered), "{}", server.log());
    let connect = || Client::connect(("127.0.0.1", server.port)).expect("a connection");
    let mut first = connect();
    eventually("it has loaded", || show(&first.call(&["PING"])) == "PONG");
    let mut others: Vec<Client> = (1..136).map(|_| connect()).collect();
    let last = others.last_mut().expect("a client");
    assert_eq!(show(&last.call(&["PING"])), "PONG");
    assert_eq!(show(&connect().receive()), "(error) ERR max number of clients reached");
    assert_eq!(show(&first.call(&["SAVE"])), "OK");
    assert_eq!(show(&first.call(&["INCR", "a"])), "(integer) 1");
    let refused = show(&first.call(&["CONFIG", "SET", "maxclients", "137"]));
    assert!(refused.ends_with("number of clients, try with 136"), "{refused}");
    assert_eq!(show(&first.call(&["CONFIG", "SET", "maxclients", "100"])), "OK");
}

#[test]
fn too_few_descriptors_for_any_client_are_refused() {
    let server = with_open_files(60);
    assert!(!server.end().success());
}

#[test]
fn a_unix_socket_takes_no_file_from_anybody() {
    let folder = tempfile::TempDir::new().expect("a folder");
    let path = |name: &str| folder.path().join(name).to_str().expect("a path").to_owned();
    fs::write(path("file"), "mine").expect("a file");
    let _other = UnixListener::bind(path("live")).expect("a socket");
    for (name, why) in [("file", "a file of another kind"), ("live", "another server does")] {
        let flags = ["--port", "0", "--appendonly", "no", "--unixsocket", &path(name)];
        let refused = run(&flags);
        assert!(!refused.status.success());
        let said = said(&refused);
        assert!(said.contains(why) && said.contains(&path(name)), "{said}");
    }
    assert_eq!(fs::read_to_string(path("file")).expect("the file"), "mine");
}

#[test]
fn ping_logs_in() {
    let server = Server::headcount(&["--requirepass", "secret"]);
    server.connect().call(&["AUTH", "secret"]).expect("a reply");
    let port = server.port.to_string();
    let ping = |options: &[&str]| run(&[&["ping", "--port", &port], options].concat());
    for options in
        [&["--pass", "secret"][..], &["-a", "secret"], &["--user", "default", "-a", "secret"]]
    {
        let output = ping(options);
        assert!(output.status.success() && said(&output) == "PONG\n", "{}", said(&output));
    }
    for user in [&[][..], &["--user", "default"]] {
        let mut command = Command::new(program());
        command.args(["ping", "-p", &port]).args(user).env("REDISCLI_AUTH", "secret");
        assert!(command.output().expect("the program to run").status.success(), "{user:?}");
    }
    for (options, why) in [(&[][..], "needs a password"), (&["-a", "no"], "WRONGPASS")] {
        let output = ping(options);
        assert_eq!(output.status.code(), Some(1));
        assert!(said(&output).contains(why), "{}", said(&output));
    }
    let open = Server::headcount(&[]);
    assert!(run(&["ping", "--port", &open.port.to_string(), "-a", "needless"]).status.success());
}

/// Starts a listener that sends `reply` to one connection, and returns its port.
fn answering(reply: &'static str) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let port = listener.local_addr().expect("its address").port();
    thread::spawn(move || {
        let (mut client, _) = listener.accept().expect("a client");
        let _ = client.read(&mut [0; 100]);
        let _ = client.write_all(reply.as_bytes());
    });
    port.to_string()
}

#[test]
fn ping_tells_a_server_that_loads_from_one_that_is_not_there() {
    let loading = run(&["ping", "--port", &answering("-LOADING data\r\n")]);
    assert_eq!(loading.status.code(), Some(3));
    assert!(said(&loading).contains("is loading its data"), "{}", said(&loading));
    let full = run(&["ping", "--port", &answering("-MISCONF Errors writing\r\n")]);
    assert_eq!(full.status.code(), Some(1));
    assert!(said(&full).contains("refuses writes: MISCONF Errors writing"), "{}", said(&full));
    let port = support::free_port().to_string();
    let nobody = run(&["ping", "--port", &port]);
    assert_eq!(nobody.status.code(), Some(1));
    let expected = format!("Cannot connect to 127.0.0.1:{port}: Connection refused.");
    assert!(said(&nobody).starts_with(&expected), "{}", said(&nobody));
    let other = run(&["ping", "--port", &answering("HTTP/1.1 400 Bad Request\r\n")]);
    assert!(said(&other).contains("does not answer like a Redis server"), "{}", said(&other));
}

#[test]
fn nobody_keeps_it_from_ending() {
    end_with_stuck_clients();
}

#[test]
#[ignore = "a benchmark, which needs an optimised build and a quiet machine"]
fn benchmark_stuck_clients_delay_the_end_by_less_than_five_seconds() {
    let took = end_with_stuck_clients();
    assert!(took < Duration::from_secs(5), "{took:?}");
}

/// Checks that the server ends although its clients never finish, and returns how long it takes.
fn end_with_stuck_clients() -> Duration {
    let server = Server::headcount(&["--appendonly", "yes"]);
    let mut client = server.connect();
    client.call(&["INCR", "a"]).expect("a reply");
    client.send(&[&["BLPOP", "never", "0"]]).expect("a request");
    // One client never reads its replies, and another never completes its request.
    let mut greedy = TcpStream::connect(server.address()).expect("a connection");
    greedy.write_all(&b"COMMAND DOCS\r\n".repeat(200)).expect("requests");
    let mut slow = TcpStream::connect(server.address()).expect("a connection");
    slow.write_all(b"*2\r\n$3\r\nGET\r\n").expect("half a request");
    thread::sleep(Duration::from_millis(100));
    let begun = Instant::now();
    assert!(server.signal(Signal::TERM).success());
    begun.elapsed()
}

#[test]
fn the_log_can_be_read_by_programs() {
    let server = Server::headcount(&["--log-format", "json", "--logfile", "log"]);
    let line = |format: &str| {
        let changed = server.connect().call(&["CONFIG", "SET", "log-format", format]);
        assert_eq!(changed.expect("a reply"), Reply::Simple("OK".into()));
        let script = "redis.log(redis.LOG_WARNING, 'a \"b\"\\n{c}')";
        assert!(server.connect().call(&["EVAL", script, "0"]).is_ok());
        let log = std::fs::read_to_string(server.path("log")).expect("a log");
        let line = log.lines().rfind(|line| line.contains("{c}")).expect("the message");
        // The time has 27 characters.
        let at = line.find("20").expect("a time");
        format!("{}…{}", &line[..at], &line[at + 27..])
    };
    let message = "\"a \\\"b\\\"\\\\n{c}\"";
    assert_eq!(
        line("json"),
        format!("{{\"time\":\"…\",\"level\":\"warning\",\"message\":{message}}}")
    );
    assert_eq!(line("logfmt"), format!("time=… level=warning message={message}"));
    assert_eq!(line("legacy"), "… warning a \"b\"\\n{c}");
}
