//! Configuration files as shipped by Redis, Valkey and Debian, without their comments
//! (`tests/fixtures/stock_configuration`).

use crate::support::{Running, Server, eventually, free_port, print, program};
use headcount_client::Client;
use headcount_config::{Config, lines, table};
use headcount_tools::cli::{self, Invocation};
use std::ffi::OsString;
use std::fs;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use tempfile::TempDir;

fn folder() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/stock_configuration")
}

fn files() -> Vec<PathBuf> {
    let entries = fs::read_dir(folder()).expect("the fixtures");
    let mut files: Vec<PathBuf> = entries.map(|entry| entry.expect("a file").path()).collect();
    files.sort();
    assert!(files.len() >= 11, "{files:?}");
    files
}

fn parse(file: &Path) -> Config {
    match cli::parse([OsString::from(file)], &b""[..]) {
        Ok(Invocation::Serve(config, _)) => *config,
        other => panic!("{}: {other:?}", file.display()),
    }
}

#[test]
fn every_stock_file_is_accepted() {
    files().iter().for_each(|file| drop(parse(file)));
}

#[test]
fn every_default_is_answered() {
    let file = folder().join("all-defaults.conf");
    let config = parse(&file);
    let text = fs::read(&file).expect("the file");
    for line in lines(&text) {
        let [name, value @ ..] = &line.words.expect("quotes")[..] else { panic!("a name") };
        let value = value.join(&b' ');
        let [(_, answer)] = &config.get(&[name], |_, _| false)[..] else {
            panic!("CONFIG GET {} has no answer", String::from_utf8_lossy(name));
        };
        let directive = table::find(name).expect("it is known");
        let mut again = Config::default();
        let set = directive.set(&mut again, &[answer]).or_else(|_| {
            let words: Vec<&[u8]> = answer.split(|byte| *byte == b' ').collect();
            directive.set(&mut again, &words)
        });
        assert_eq!(set, Ok(()), "{} {answer:?} {value:?}", directive.name);
        assert_eq!(directive.show(&again), *answer, "{}", directive.name);
    }
}

#[test]
fn a_server_starts_with_every_stock_file() {
    for file in files() {
        let text = fs::read_to_string(&file).expect("the file");
        // Flags replace the lines that name folders of the machine.
        let own = ["dir ", "logfile ", "pidfile ", "daemonize "];
        let kept: Vec<&str> =
            text.lines().filter(|line| !own.iter().any(|name| line.starts_with(name))).collect();
        let server = Server::headcount_with_file(&kept.join("\n"));
        let reply = server.connect().call(&["PING"]).expect("a reply");
        assert_eq!(print::text(&reply), "PONG", "{}", file.display());
    }
}

/// Debian's file has `appendonly no` and no save points, so Redis's default save points apply.
#[test]
fn a_stock_file_keeps_the_data_over_a_restart() {
    let folder = TempDir::new().expect("a folder");
    let file = self::folder().join("redis-7.0-debian-12.conf");
    let directory = folder.path().to_str().expect("text");
    let own = ["--dir", directory, "--daemonize", "no", "--pidfile", "", "--logfile", ""];
    for expected in ["1", "2"] {
        let port = free_port();
        let mut command = Command::new(program());
        command.arg(&file).args(own).args(["--port", &port.to_string()]).stdout(Stdio::null());
        let mut server = Running(command.spawn().expect("it runs"));
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
        let mut reply = String::new();
        eventually("it counts", || {
            let counted = Client::connect(address).and_then(|mut it| it.call(&["INCR", "visits"]));
            reply = counted.map(|counted| print::redis_cli(&counted)).unwrap_or_default();
            reply.starts_with("(integer)")
        });
        assert!(server.stop().success());
        assert_eq!(reply, format!("(integer) {expected}"));
    }
}
