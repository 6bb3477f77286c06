//! One node of the demo: its process, and the demo's connection to it.

use super::plan::NodePlan;
use super::scratch::Scratch;
use super::{DemoError, NODE_COUNT};
use headcount_client::{Client, Reply};
use headcount_resp::ErrorCode;
use std::fs::{self, File};
use std::io;
use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

const REPLY_TIMEOUT: Duration = Duration::from_secs(10);

pub(super) struct DemoNode<'s> {
    pub(super) plan: NodePlan,
    pub(super) is_cut_off: bool,
    scratch: &'s Scratch,
    process: Option<Child>,
    client: Option<Client>,
}

impl<'s> DemoNode<'s> {
    pub(super) fn new(plan: NodePlan, scratch: &'s Scratch) -> DemoNode<'s> {
        DemoNode { plan, is_cut_off: false, scratch, process: None, client: None }
    }

    pub(super) fn is_running(&self) -> bool {
        self.process.is_some()
    }

    pub(super) fn start(&mut self) -> Result<(), DemoError> {
        let log = File::options().create(true).append(true).open(self.log_path())?;
        let mut command = Command::new(std::env::current_exe()?);
        command.args(&self.plan.flags).arg("--dir").arg(self.directory());
        command.args(["--cluster-secret", &self.secret(self.is_cut_off)]);
        command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log);
        self.process = Some(self.scratch.spawn(&mut command)?);
        Ok(())
    }

    /// Kills the node, or starts it again. Returns a message for the user.
    pub(super) fn stop_or_start(&mut self) -> Result<String, DemoError> {
        let number = self.plan.number;
        if self.is_running() {
            self.kill();
            return Ok(format!("Node {number} is stopped, by kill -9."));
        }
        self.start()?;
        Ok(format!("Node {number} starts, and fetches what it has missed."))
    }

    /// Cuts the node off from its peers, or reconnects it. Returns a message for the user.
    pub(super) fn cut_or_reconnect(&mut self) -> Result<String, DemoError> {
        if self.is_running() {
            self.call(&["CONFIG", "SET", "cluster-secret", &self.secret(!self.is_cut_off)])?;
        }
        self.is_cut_off = !self.is_cut_off;
        let number = self.plan.number;
        Ok(match self.is_cut_off {
            true => {
                format!("Node {number} is cut off, by a wrong secret. Both sides keep counting.")
            }
            false => format!("Node {number} is reconnected. The counts of both sides add up."),
        })
    }

    /// Fails once if the process has ended by itself.
    pub(super) fn check_process(&mut self) -> Result<(), DemoError> {
        let Some(process) = &mut self.process else { return Ok(()) };
        let Some(status) = process.try_wait()? else { return Ok(()) };
        self.kill();
        let log = fs::read_to_string(self.log_path()).unwrap_or_default();
        let message = log.lines().next_back().unwrap_or_default().to_owned();
        Err(DemoError::Ended { number: self.plan.number, status, message })
    }

    /// Fails unless the node serves clients and replicates to all others.
    pub(super) fn check_ready(&mut self) -> Result<(), DemoError> {
        let peer_count = NODE_COUNT - 1;
        self.call(&["PING"])?;
        match self.call(&["WAIT", &peer_count.to_string(), "1"])? {
            Reply::Integer(count) if usize::try_from(count) == Ok(peer_count) => Ok(()),
            _ => Err(self.not_ready("it is not connected to the others".to_owned())),
        }
    }

    /// Runs a command. An error reply is an error, too.
    pub(super) fn call(&mut self, command: &[&str]) -> Result<Reply, DemoError> {
        match self.exchange(command).map_err(|error| self.not_ready(error.to_string()))? {
            Reply::Error(text) => {
                let reason = String::from_utf8_lossy(&text).into_owned();
                Err(match ErrorCode::of(&text) {
                    Some(ErrorCode::NoAuth | ErrorCode::NoPermission | ErrorCode::Generic) => {
                        DemoError::Refused { number: self.plan.number, reason }
                    }
                    _ => self.not_ready(reason),
                })
            }
            reply => Ok(reply),
        }
    }

    /// Sends a command and reads its reply. A connection that fails is not used again.
    fn exchange(&mut self, command: &[&str]) -> io::Result<Reply> {
        let mut client = self.client.take().map_or_else(|| self.connect(), Ok)?;
        let reply = client.call(command)?;
        self.client = Some(client);
        Ok(reply)
    }

    fn connect(&self) -> io::Result<Client> {
        // Another server may have taken the port of a stopped node.
        if !self.is_running() {
            return Err(io::ErrorKind::NotConnected.into());
        }
        let mut client =
            Client::connect_within((Ipv4Addr::LOCALHOST, self.plan.port), REPLY_TIMEOUT)?;
        client.set_timeout(Some(REPLY_TIMEOUT))?;
        if let Some(password) = &self.plan.password {
            client.call(&[&b"AUTH"[..], &password[..]])?;
        }
        Ok(client)
    }

    fn not_ready(&self, reason: String) -> DemoError {
        DemoError::NotReady { number: self.plan.number, reason }
    }

    /// A node with a secret of its own loses all connections to its peers. Unlike a firewall rule,
    /// that needs no privileges.
    fn secret(&self, is_cut_off: bool) -> String {
        format!("{}{}", self.plan.secret, if is_cut_off { self.plan.number } else { 0 })
    }

    fn directory(&self) -> PathBuf {
        self.scratch.path().join(format!("node{}", self.plan.number))
    }

    fn log_path(&self) -> PathBuf {
        self.directory().with_extension("log")
    }

    fn kill(&mut self) {
        self.client = None;
        if let Some(mut process) = self.process.take() {
            // Both calls fail only if the process has ended already.
            let _ = process.kill();
            let _ = process.wait();
        }
    }
}

impl Drop for DemoNode<'_> {
    fn drop(&mut self) {
        self.kill();
    }
}
