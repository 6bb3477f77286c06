//! `headcount status` on a server without peers. `tests/cluster/tools/overview.rs` has clusters.

use crate::support::{Running, Server, eventually, free_port, program, show};
use headcount_client::{Reply, read_reply};
use rustix::process::Signal;
use serde_json::Value;
use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::process::{Command, Stdio};

fn command(port: u16, flags: &[&str]) -> Command {
    let mut command = Command::new(program());
    command.args(["status", "--port", &port.to_string()]).args(flags).env_remove("REDISCLI_AUTH");
    command
}

/// Returns the exit code, the output and the errors.
fn status(port: u16, flags: &[&str]) -> (Option<i32>, String, String) {
    let output = command(port, flags).output().expect("the program to run");
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    (output.status.code(), text(&output.stdout), text(&output.stderr))
}

#[test]
fn the_exit_code_says_whether_all_is_well() {
    let server = Server::headcount(&["--appendonly", "no", "--save", ""]);
    let mut client = server.connect();
    assert_eq!(show(&client.call(&["MSET", "a", "1", "b", "2"])), "OK");
    let (code, screen, errors) = status(server.port, &[]);
    assert_eq!((code, &*errors), (Some(0), ""), "{screen}");
    assert!(
        screen.starts_with("All is well\n\nHINT      The data is kept in memory only"),
        "{screen}"
    );
    assert!(screen.contains("\n1 node: 2 keys, "), "{screen}");
    assert!(screen.contains(&format!("\n127.0.0.1:{}  up ", server.port)), "{screen}");

    assert_eq!(show(&client.call(&["CONFIG", "SET", "maxmemory", "1"])), "OK");
    let (code, screen, errors) = status(server.port, &[]);
    assert_eq!((code, &*errors), (Some(1), ""), "{screen}");
    assert!(screen.starts_with("CRITICAL  Writes are refused: memory is full"), "{screen}");
    assert!(screen.contains("CONFIG SET maxmemory"), "{screen}");
}

#[test]
fn a_user_needs_only_info() {
    let server = Server::headcount(&["--appendfsync", "no"]);
    let mut client = server.connect();
    assert_eq!(show(&client.call(&["ACL", "SETUSER", "ann", "on", ">pass", "+info"])), "OK");
    assert_eq!(show(&client.call(&["CONFIG", "SET", "requirepass", "secret"])), "OK");
    assert_eq!(status(server.port, &["--user", "ann", "--pass", "pass"]).0, Some(0));
    let (code, screen, errors) = status(server.port, &[]);
    assert_eq!((code, &*screen), (Some(1), ""));
    assert!(errors.contains("needs a password"), "{errors}");
}

#[test]
fn json_is_printed_even_without_an_answer() {
    let (code, output, errors) = status(free_port(), &["--json"]);
    let output: Value = serde_json::from_str(&output).expect("JSON");
    assert_eq!((code, output["status"].as_str()), (Some(1), Some("unknown")));
    assert!(errors.starts_with("Cannot connect to "), "{errors}");
}

#[test]
fn watching_outlasts_a_restart() {
    let mut server = Server::headcount(&["--appendfsync", "no"]);
    let child = command(server.port, &["--watch", "--json"]).stdout(Stdio::piped()).spawn();
    let mut watching = Running(child.expect("the program to run"));
    let mut lines = BufReader::new(watching.0.stdout.take().expect("a pipe")).lines();
    let mut await_status = |wanted: &str| {
        eventually(wanted, || {
            let line = lines.next().expect("a further line").expect("text");
            serde_json::from_str::<Value>(&line).expect("JSON")["status"] == wanted
        });
    };
    await_status("ok");
    server.send_signal(Signal::KILL);
    await_status("unknown");
    server.start_again();
    await_status("ok");
}

#[test]
fn a_server_of_a_release_before_0_5_0_is_refused() {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let port = listener.local_addr().expect("an address").port();
    let mock = std::thread::spawn(move || {
        let mut client = BufReader::new(listener.accept().expect("a client").0);
        while let Ok(Reply::Array(_)) = read_reply(&mut client) {
            let text = "headcount_version:0.1.0\r\n";
            write!(client.get_mut(), "${}\r\n{text}\r\n", text.len()).expect("a reply");
        }
    });
    let (code, _, errors) = status(port, &[]);
    mock.join().expect("the mock to end");
    assert!(code == Some(1) && errors.contains("runs a release before 0.5.0"), "{errors}");
}

#[test]
fn a_frozen_node_is_given_up() {
    let server = Server::headcount(&[]);
    server.send_signal(Signal::STOP);
    let asked = [&[][..], &["--tls", "--insecure"]].map(|flags| {
        let child = command(server.port, flags).stderr(Stdio::null()).spawn();
        Running(child.expect("the program to run"))
    });
    for mut asked in asked {
        eventually("it gives up", || asked.0.try_wait().expect("a child").is_some());
        assert_eq!(asked.0.wait().expect("a child").code(), Some(1));
    }
    server.send_signal(Signal::CONT);
}

#[test]
fn info_has_the_overview_only_by_name() {
    let server = Server::headcount(&[]);
    let has_it = |section| show(&server.connect().call(&["INFO", section])).contains("health:{");
    assert_eq!(["HEALTH", "default", "all", "everything"].map(has_it), [true, false, false, false]);
}
