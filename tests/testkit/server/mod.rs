//! Server processes. [`Launch`] starts them all, and `presets` has the flags that most tests want.

mod launch;
mod presets;
#[cfg(test)]
mod tests;

pub use launch::{CONFIG_FILE, Launch};
pub use presets::{ALL_LOCAL, HAS_REDIS, against_both};

use std::ffi::OsStr;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::process::{Command, ExitStatus};

use headcount_client::{Client, Reply};
use rustix::process::Signal;
use tempfile::TempDir;

use crate::{Running, eventually, patience, print, wait_until};

/// The product that a server runs. Valkey counts as Redis.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    Headcount,
    Redis,
}

/// A server process with a port of its own. Dropping the value ends the process, also when a test
/// panics.
pub struct Server {
    pub kind: Kind,
    pub port: u16,
    /// The command that has started the process.
    command: Box<Command>,
    process: Running,
    directory: PathBuf,
    /// The directory, unless the caller has chosen it. It is removed after the process has ended.
    _temporary: Option<TempDir>,
}

impl Server {
    /// Waits until the process answers on its port.
    fn await_answer(&mut self) -> io::Result<()> {
        let why = match wait_until("it answers", || self.has_ended() || self.answers()) {
            Ok(()) if self.has_ended() => format!("it ended with {}", self.process.end()),
            Ok(()) => return Ok(()),
            Err(why) => why,
        };
        Err(io::Error::other(format!("{:?}: {why}\n{}", self.command, self.log())))
    }

    /// Whether this process, and no other one, answers on its port.
    pub fn answers(&self) -> bool {
        match Client::connect(self.address()).and_then(|mut it| it.call(&["INFO", "server"])) {
            // A server that requires a password replies NOAUTH.
            Ok(Reply::Error(_)) => true,
            Ok(info) => print::text(&info).contains(&format!("process_id:{}\r", self.pid())),
            Err(_) => false,
        }
    }

    /// Whether the server may have to load data from its peers or its disk before it answers
    /// clients.
    fn loads(&self) -> bool {
        let flags: Vec<&OsStr> = self.command.get_args().collect();
        flags.windows(2).any(|flag| flag[0] == "--cluster-port" || flag == ["--appendonly", "yes"])
    }

    pub fn address(&self) -> SocketAddr {
        SocketAddr::from((Ipv4Addr::LOCALHOST, self.port))
    }

    /// Connects once the server answers clients.
    pub fn connect(&self) -> Client {
        let mut client = self.connect_early();
        if self.loads() {
            eventually("it has loaded", || !is_loading(&client.call(&["PING"])));
        }
        client
    }

    /// Connects, even if the server is still loading.
    pub fn connect_early(&self) -> Client {
        let mut client = Client::connect(self.address()).expect("a connection");
        client.set_timeout(Some(patience())).expect("a timeout");
        client
    }

    /// Returns the path of a file in the server's working directory.
    pub fn path(&self, name: &str) -> PathBuf {
        self.directory.join(name)
    }

    /// Returns what a server with the flag `--logfile log` has logged so far.
    pub fn log(&self) -> String {
        std::fs::read_to_string(self.path("log")).unwrap_or_default()
    }

    pub fn pid(&self) -> u32 {
        self.process.0.id()
    }

    pub fn has_ended(&self) -> bool {
        self.process.has_ended()
    }

    /// The text of one INFO field. Tests poll it, so the costly sections are only asked for if the
    /// default ones lack the field.
    pub fn info(&self, field: &str) -> Option<String> {
        let mut client = self.connect_early();
        ["default", "everything"].into_iter().find_map(|sections| {
            let info = print::text(&client.call(&["INFO", sections]).expect("INFO"));
            let value = info.lines().find_map(|line| line.strip_prefix(field)?.strip_prefix(':'));
            value.map(str::to_owned)
        })
    }

    /// The Redis version that the server reports, such as (7, 2).
    pub fn version(&self) -> (u32, u32) {
        let version = self.info("redis_version").expect("redis_version");
        let mut parts = version.split('.').map(|part| part.parse().expect("a number"));
        (parts.next().expect("major"), parts.next().expect("minor"))
    }

    /// Sends a signal and waits for the process to end.
    pub fn signal(self, signal: Signal) -> ExitStatus {
        self.send_signal(signal);
        self.end()
    }

    /// Sends a signal. KILL crashes the server, TERM shuts it down, and STOP freezes it until CONT.
    pub fn send_signal(&self, signal: Signal) {
        self.process.send_signal(signal);
    }

    /// Limits the size of the files that the server writes, or removes the limit.
    #[cfg(target_os = "linux")]
    pub fn limit_files(&self, bytes: Option<u64>) {
        use rustix::process::{Pid, Resource, Rlimit, prlimit};
        let limit = Rlimit { current: bytes, maximum: None };
        prlimit(Some(Pid::from_child(&self.process.0)), Resource::Fsize, limit).expect("a limit");
    }

    /// Only Linux can change the limits of another process.
    #[cfg(not(target_os = "linux"))]
    pub fn limit_files(&self, _: Option<u64>) {
        panic!(r#"this test lacks #[needs("linux")]"#);
    }

    /// Waits for the process to end, and starts it again with the same ports and directory.
    pub fn start_again(&mut self) {
        self.process.end();
        self.process = Running(self.command.spawn().expect("the program that has run before"));
        self.await_answer().unwrap_or_else(|why| panic!("the server did not start again: {why}"));
    }

    /// Waits for the process to end by itself.
    pub fn end(mut self) -> ExitStatus {
        self.process.end()
    }

    /// Waits for the process to end by itself. Also returns its standard error, which its command
    /// must have set to a pipe.
    pub fn last_words(mut self) -> (ExitStatus, String) {
        let pipe = self.process.0.stderr.take().expect("a pipe");
        (self.end(), io::read_to_string(pipe).expect("the messages"))
    }
}

fn is_loading(reply: &io::Result<Reply>) -> bool {
    matches!(reply, Ok(Reply::Error(text)) if text.starts_with(b"LOADING "))
}
