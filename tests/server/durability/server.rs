//! A server whose directory outlives its process.

use crate::support::{eventually, free_port, patience, print, program};
use headcount_client::{Client, Reply};
use rustix::process::{Pid, Resource, Rlimit, Signal, kill_process, prlimit};
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};
use tempfile::TempDir;

/// A directory, and the server that runs in it, if any.
pub struct DurableServer {
    pub directory: TempDir,
    flags: Vec<String>,
    pub port: u16,
    child: Option<Child>,
}

impl DurableServer {
    pub fn new(flags: &[&str]) -> DurableServer {
        let flags = flags.iter().map(|flag| (*flag).to_owned()).collect();
        let directory = TempDir::new().expect("a temporary directory");
        DurableServer { directory, flags, port: free_port(), child: None }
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
            let ended = self.child.as_mut().expect("a process").try_wait().expect("a child");
            assert!(ended.is_none(), "it ended: {ended:?}");
            let ping = Client::connect(self.address()).and_then(|mut it| it.call(&["PING"]));
            matches!(ping, Ok(Reply::Simple(_)))
        });
    }

    pub fn spawn(&mut self) {
        assert!(self.child.is_none(), "it runs already");
        let is_said = self.flags.iter().any(|flag| flag == "--appendonly");
        let log: &[&str] = if is_said { &[] } else { &["--appendonly", "yes"] };
        // A write beyond the file size limit must fail instead of killing the process.
        let child = Command::new("sh")
            .args(["-c", "trap '' XFSZ; exec \"$0\" \"$@\"", &program()])
            .args(["--dir", "."])
            .args(&self.flags)
            .args(["--port", &self.port.to_string()])
            .args(log)
            .args(["--io-threads", "2", "--enable-debug-command", "yes"])
            .current_dir(self.directory.path())
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::piped())
            .spawn();
        self.child = Some(child.expect("a process"));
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
        let child = self.child.as_ref().expect("a process");
        let pid = i32::try_from(child.id()).ok().and_then(Pid::from_raw).expect("a process id");
        kill_process(pid, signal).expect("a process to signal");
        self.end()
    }

    /// Limits the size of the files that the server writes, or removes the limit.
    pub fn limit_files(&self, bytes: Option<u64>) {
        let child = self.child.as_ref().expect("a process");
        let pid = i32::try_from(child.id()).ok().and_then(Pid::from_raw);
        let limit = Rlimit { current: bytes, maximum: None };
        prlimit(pid, Resource::Fsize, limit).expect("a limit");
    }

    /// Waits for the process to end.
    pub fn end(&mut self) -> ExitStatus {
        let mut child = self.child.take().expect("a process");
        let start = Instant::now();
        while start.elapsed() < patience() {
            if let Some(status) = child.try_wait().expect("a child to ask about") {
                return status;
            }
            std::thread::sleep(Duration::from_millis(5));
        }
        let _ = child.kill();
        let _ = child.wait();
        panic!("the server did not stop");
    }

    /// Waits for the process to end, and returns its last output.
    pub fn last_words(&mut self) -> (ExitStatus, String) {
        let child = self.child.take().expect("a process");
        let output = child.wait_with_output().expect("its end");
        (output.status, String::from_utf8_lossy(&output.stderr).into_owned())
    }
}

impl Drop for DurableServer {
    fn drop(&mut self) {
        if let Some(child) = &mut self.child {
            // Both calls can fail only if the process has already ended.
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}
