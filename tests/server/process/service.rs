//! The server as a service: as a daemon, or started by a service manager.

use crate::support::{Running, eventually, free_port, patience, program};
use headcount_client::{Client, Reply};
use rustix::process::{Pid, Signal, kill_process, test_kill_process};
use std::fs;
use std::net::{Ipv4Addr, SocketAddr};
use std::os::unix::net::UnixDatagram;
use std::path::Path;
use std::process::{Command, Stdio};
use tempfile::TempDir;

/// Returns a command that starts the program as a daemon by its configuration file, with further
/// flags.
fn command(folder: &Path, port: u16, flags: &[&str]) -> Command {
    let text = format!(
        "port {port}\ndir {0}\ndaemonize yes\npidfile {0}/pid\nlogfile {0}/log\nappendonly no\n",
        folder.display()
    );
    fs::write(folder.join("a.conf"), text).expect("a file");
    let mut command = Command::new(program());
    command.arg(folder.join("a.conf")).args(flags).stdin(Stdio::null()).stdout(Stdio::null());
    command
}

fn is_up(port: u16) -> bool {
    let address = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
    let reply = Client::connect(address).and_then(|mut client| client.call(&["PING"]));
    matches!(reply, Ok(Reply::Simple(text)) if text == b"PONG")
}

/// The daemon's process. It is killed when this value is dropped, so also if the test panics.
struct Background(Pid);

impl Drop for Background {
    fn drop(&mut self) {
        // The process may have ended already.
        let _ = kill_process(self.0, Signal::KILL);
    }
}

#[test]
fn it_goes_to_the_background() {
    let folder = TempDir::new().expect("a folder");
    let port = free_port();
    let status = command(folder.path(), port, &[]).status().expect("it runs");
    assert!(status.success());
    let pid_file = folder.path().join("pid");
    let pid = || fs::read_to_string(&pid_file).ok()?.trim().parse().ok().and_then(Pid::from_raw);
    eventually("the process id is written", || pid().is_some());
    let process = Background(pid().expect("it is there"));
    eventually("it answers", || is_up(port));
    kill_process(process.0, Signal::TERM).expect("it runs");
    eventually("it has ended", || test_kill_process(process.0).is_err());
    assert!(!pid_file.exists());
    let log = fs::read_to_string(folder.path().join("log")).expect("the log");
    assert!(log.contains("Ready to accept connections"), "{log}");
}

#[test]
fn what_goes_wrong_in_the_background_is_in_the_log() {
    let folder = TempDir::new().expect("a folder");
    let taken = std::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("a port");
    let port = taken.local_addr().expect("an address").port();
    assert!(command(folder.path(), port, &[]).status().expect("it runs").success());
    let log = || fs::read_to_string(folder.path().join("log")).unwrap_or_default();
    eventually("the reason is logged", || log().contains(&port.to_string()));
}

/// Debian's unit starts the server with `redis.conf --supervised systemd --daemonize no`.
#[test]
fn systemd_hears_when_it_is_ready_and_when_it_stops() {
    for flags in [&["--supervised", "systemd", "--daemonize", "no"][..], &["--supervised", "auto"]]
    {
        let folder = TempDir::new().expect("a folder");
        let path = folder.path().join("notify");
        let socket = UnixDatagram::bind(&path).expect("a socket");
        socket.set_read_timeout(Some(patience())).expect("a timeout");
        let hears = |wanted: &str| {
            let mut buffer = [0; 512];
            loop {
                let length = socket.recv(&mut buffer).expect("a message");
                let text = String::from_utf8_lossy(&buffer[..length]).into_owned();
                if text.lines().any(|line| line == wanted) {
                    return;
                }
            }
        };
        let port = free_port();
        let mut command = command(folder.path(), port, flags);
        let mut server = Running(command.env("NOTIFY_SOCKET", &path).spawn().expect("it runs"));
        hears("READY=1");
        assert!(is_up(port));
        assert!(server.stop().success());
        hears("STOPPING=1");
    }
}
