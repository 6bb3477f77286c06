//! Runs the commands of the Dockerfile in a private network, as a container engine would.

use crate::network::Network;
use crate::support::certificates::Authority;
use crate::support::{Running, eventually, program};
use crate::{ROOT, output_of};
use headcount_needs::needs;
use std::fs;
use std::process::{Command, Stdio};
use tempfile::TempDir;

/// Returns the words of an instruction such as `ENTRYPOINT`, for another volume than `/data`.
fn instruction(name: &str, volume: &str) -> Vec<String> {
    let text = fs::read_to_string(format!("{ROOT}/packaging/Dockerfile")).expect("a Dockerfile");
    let line = text.lines().find(|line| line.starts_with(name)).expect(name);
    let words: Vec<String> =
        serde_json::from_str(&line[line.find('[').expect("a list")..]).expect("JSON");
    let local = |word: String| match &*word {
        "headcount" => program(),
        _ => word.replace("/data", volume),
    };
    words.into_iter().map(local).collect()
}

struct Container {
    network: Network,
    volume: TempDir,
}

impl Container {
    fn new() -> Container {
        let volume = TempDir::new().expect("a directory");
        Container { network: Network::new(volume.path()).expect("a network"), volume }
    }

    fn command(&self, name: &str, arguments: &str) -> Command {
        let volume = self.volume.path().to_string_lossy();
        let mut command = self.network.command();
        command.env("PATH", std::env::var_os("PATH").unwrap_or_default());
        command.args(instruction(name, &volume));
        command.args(arguments.replace("/data", &volume).split_whitespace());
        command
    }

    fn run(&self, arguments: &str) -> Result<String, String> {
        output_of(&mut self.command("ENTRYPOINT", arguments))
    }

    fn serve(&self, arguments: &str) -> Running {
        let mut command = self.command("ENTRYPOINT", arguments);
        Running(command.stdout(Stdio::null()).spawn().expect("a server"))
    }

    fn health(&self) -> Result<String, String> {
        output_of(&mut self.command("HEALTHCHECK", ""))
    }
}

#[needs("user-namespaces")]
#[test]
fn the_command_may_be_a_subcommand_or_another_program() {
    let container = Container::new();
    for (arguments, printed) in [
        ("--help", "--maxmemory"),
        ("--version", "Headcount server v="),
        ("headcount -v", "Headcount server v="),
        ("help status", "--watch"),
        ("status --help", "--watch"),
        ("echo one -- --two", "one -- --two"),
    ] {
        assert!(container.run(arguments).expect(arguments).contains(printed), "{arguments}");
    }
    for (arguments, reason) in [("stauts", "no subcommand"), ("/data/my.conf", "can't open config")]
    {
        assert!(container.run(arguments).expect_err(arguments).contains(reason), "{arguments}");
    }
}

#[needs("user-namespaces", "redis-cli")]
#[test]
fn a_file_overrides_the_defaults_and_flags_override_the_file() {
    for name in ["", "headcount", "redis-server"] {
        let container = Container::new();
        let volume = container.volume.path();
        fs::write(volume.join("settings"), "http-port 8080\nmaxclients 50\n").expect("a file");
        let mut server = container.serve(&format!("{name} /data/settings --maxclients 60"));
        eventually("it is healthy", || container.health().is_ok());
        let dir = volume.to_string_lossy();
        for (directive, value) in
            [("dir", &*dir), ("bind", "* -::*"), ("http-port", "8080"), ("maxclients", "60")]
        {
            let reply = container.run(&format!("redis-cli CONFIG GET {directive}"));
            assert_eq!(reply, Ok(format!("{directive}\n{value}\n")));
        }
        assert!(server.stop().success());
        container.run("check /data").expect("intact data");
    }
}

#[needs("user-namespaces")]
#[test]
fn the_health_check_needs_no_setup() {
    let authority = Authority::new();
    let tls = format!("--port 0 --tls-port 6379 {}", authority.flags().join(" "));
    for flags in [
        "",
        "--requirepass secret",
        "--requirepass secret --maxmemory 1",
        "--requirepass secret --port 7000 --http-port 0",
        "--user default off --bind 127.0.0.9 --http-bind 127.0.0.8 --http-port 80",
        "--port 0 --unixsocket server.sock --http-port 0",
        "--port 6380",
        "--rename-command PING hidden",
        &tls,
        &format!("{tls} --tls-protocols TLSv1.2"),
        &format!("{tls} --tls-auth-clients no --http-port 0"),
    ] {
        let container = Container::new();
        let server = container.serve(flags);
        eventually(&format!("it is healthy with {flags}"), || container.health().is_ok());
        container.health().expect(flags);
        drop(server);
        container.health().expect_err(flags);
    }
}

#[needs("user-namespaces")]
#[test]
fn a_node_that_waits_for_its_data_is_not_healthy() {
    let waits = "--cluster-port 7379 --cluster-peer 127.0.0.1:9 --cluster-node-timeout 3600000";
    for flags in ["", "--requirepass secret --cluster-secret other"] {
        let container = Container::new();
        let _server = container.serve(&format!("{waits} {flags}"));
        eventually("it is loading", || container.health().expect_err(flags).contains("loading"));
        // Docker knows no other code for a failure.
        let status = container.command("HEALTHCHECK", "").output().expect("a check").status;
        assert_eq!(status.code(), Some(1));
    }
}

/// Without HTTP, only a check that logs in can tell.
#[needs("user-namespaces")]
#[test]
fn the_health_check_logs_in_with_the_file_of_the_password() {
    let container = Container::new();
    fs::write(container.volume.path().join("password"), "secret\n").expect("a file");
    let _server = container.serve(
        "--requirepass-file /data/password --cluster-secret other --http-port 0 \
         --cluster-port 7379 --cluster-peer 127.0.0.1:9 --cluster-node-timeout 3600000",
    );
    eventually("it is loading", || container.health().is_err_and(|it| it.contains("loading")));
}
