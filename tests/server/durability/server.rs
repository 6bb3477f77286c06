//! A server whose directory outlives its process.

use crate::support::{Kind, Launch, Server, eventually, free_port, patience, print, program};
use headcount_client::{Client, Reply};
use rustix::process::Signal;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::process::{Command, ExitStatus, Stdio};
use tempfile::TempDir;

/// A directory, and the server that runs in it, if any.
pub struct DurableServer {
    server: Option<Server>,
    pub directory: TempDir,
    flags: Vec<String>,
    pub port: u16,
}

impl DurableServer {
    pub fn new(flags: &[&str]) -> DurableServer {
        let flags = flags.iter().map(|flag| (*flag).to_owned()).collect();
        let directory = TempDir::new().expect("a temporary directory");
        DurableServer { directory, flags, port: free_port(), server: None }
    }

    pub fn path(&self) -> &Path {
        self.directory.path()
    }

    /// Sets the flags for the next start.
    pub fn set_flags(&mut self, flags: &[&str]) {
        self.flags = flags.iter().map(|flag| (*flag).to_owned()).collect();
    }

    /// Starts the server and waits until it answers with its data.
    pub fn start(&mut self) {
        self.spawn();
        eventually("it answers with its data", || {
            let has_ended = self.server.as_ref().is_some_and(Server::has_ended);
            assert!(!has_ended, "it ended: {:?}", self.last_words());
            let ping = Client::connect(self.address()).and_then(|mut it| it.call(&["PING"]));
            matches!(ping, Ok(Reply::Simple(_)))
        });
    }

    pub fn spawn(&mut self) {
        assert!(self.server.is_none(), "it runs already");
        let is_said = self.flags.iter().any(|flag| flag == "--appendonly");
        let log: &[&str] = if is_said { &[] } else { &["--appendonly", "yes"] };
        // A write beyond the file size limit must fail instead of killing the process.
        let mut shell = Command::new("sh");
        shell.args(["-c", "trap '' XFSZ; exec \"$0\" \"$@\"", &program()]).stderr(Stdio::piped());
        let launch = Launch::with_command(Kind::Headcount, shell)
            .flags(["--dir", "."])
            .flags(&self.flags)
            .flags(log)
            .flags(["--io-threads", "2", "--enable-debug-command", "yes"])
            .port(self.port)
            .directory(self.path());
        self.server = Some(launch.spawn().expect("a process"));
    }

    pub fn address(&self) -> SocketAddr {
        SocketAddr::from((Ipv4Addr::LOCALHOST, self.port))
    }

    pub fn connect(&self) -> Client {
        let mut client = Client::connect(self.address()).expect("a connection");
        client.set_timeout(Some(patience())).expect("a timeout");
        client
    }

    /// Returns the reply to a command as redis-cli shows it.
    pub fn ask(&self, command: &[&str]) -> String {
        print::redis_cli(&self.connect().call(command).expect("a reply"))
    }

    pub fn signal(&mut self, signal: Signal) -> ExitStatus {
        self.server.take().expect("a process").signal(signal)
    }

    /// Limits the size of the files that the server writes, or removes the limit.
    pub fn limit_files(&self, bytes: Option<u64>) {
        self.server.as_ref().expect("a process").limit_files(bytes);
    }

    /// Waits for the process to end.
    pub fn end(&mut self) -> ExitStatus {
        self.server.take().expect("a process").end()
    }

    /// Waits for the process to end, and returns its last output.
    pub fn last_words(&mut self) -> (ExitStatus, String) {
        self.server.take().expect("a process").last_words()
    }
}
