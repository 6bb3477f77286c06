//! A server with a directory and ports that outlast its processes.

use super::Side;
use super::meter::Meter;
use crate::group::field;
use crate::poll::PATIENCE;
use crate::tools::process;
use headcount_client::{Client, Reply};
use headcount_testkit::life::Usage;
use headcount_testkit::print::text;
use headcount_testkit::proxy::{Network, source};
use headcount_testkit::{ALL_LOCAL, Server, free_port};
use rustix::process::Signal;
use std::io;
use std::net::Ipv4Addr;
use tempfile::TempDir;

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    Running,
    Paused,
    /// The process shuts down, and the next one starts when it has ended.
    Restarting,
    Killed,
}

pub struct Node<'s> {
    side: &'s Side,
    flags: String,
    port: u16,
    server: Option<Server>,
    state: State,
    client: Option<Client>,
    meter: Meter,
    directory: TempDir,
}

impl<'s> Node<'s> {
    /// Starts an empty server at an address of the network. The one at the first address is the
    /// primary of Redis, or the peer that new nodes dial.
    pub fn start(
        side: &'s Side,
        network: &Network,
        host: usize,
        more_flags: &str,
    ) -> io::Result<Node<'s>> {
        let (port, first) = (free_port(), network.address(0));
        let mut flags =
            "--appendonly yes --appendfsync everysec --dir . --bind 127.0.0.1".to_owned();
        flags += &format!(" --logfile /dev/null --bind-source-addr {}", source(host));
        flags += more_flags;
        if side.is_redis() {
            network.lead_to(host, port);
            // Headcount does not wait for more nodes before a full sync either.
            flags += " --repl-diskless-sync-delay 0";
            if host > 0 {
                flags += &format!(" --replicaof {} {}", first.ip(), first.port());
            }
        } else {
            let (cluster_port, announced) = (free_port(), network.address(host));
            network.lead_to(host, cluster_port);
            flags += &format!(" --cluster-port {cluster_port} --cluster-announce {announced} ");
            flags += &ALL_LOCAL.join(" ");
            if host > 0 {
                flags += &format!(" --cluster-peer {first}");
            }
        }
        let (state, meter, directory) = (State::Killed, Meter::default(), TempDir::new()?);
        let mut node =
            Node { side, flags, port, server: None, state, client: None, meter, directory };
        node.spawn()?;
        Ok(node)
    }

    /// Starts a process, and does not wait for it.
    pub fn spawn(&mut self) -> io::Result<()> {
        if let Some(ended) = self.server.take() {
            self.meter.cpu_ns(ended.pid())?;
        }
        let launch = self.side.launch().flags(self.flags.split(' ')).flags(["--save", ""]);
        self.server = Some(launch.port(self.port).directory(self.directory.path()).spawn()?);
        (self.state, self.client) = (State::Running, None);
        Ok(())
    }

    /// Sends a signal. SIGTERM begins a restart.
    pub fn signal(&mut self, signal: Signal) {
        self.server().send_signal(signal);
        self.state = match signal {
            Signal::STOP => State::Paused,
            Signal::TERM => State::Restarting,
            Signal::KILL => State::Killed,
            _ => State::Running,
        };
    }

    pub fn continue_restart(&mut self) -> io::Result<()> {
        let is_due = self.state == State::Restarting && self.server().has_ended();
        if is_due { self.spawn() } else { Ok(()) }
    }

    fn server(&self) -> &Server {
        self.server.as_ref().expect("a node that has been started")
    }

    /// Uses the node's connection. Returns `None` if the node does not run or listen yet.
    pub fn ask<R>(
        &mut self,
        exchange: impl FnOnce(&mut Client) -> io::Result<R>,
    ) -> io::Result<Option<R>> {
        if self.state != State::Running {
            return Ok(None);
        }
        if self.client.is_none() {
            if self.server().has_ended() {
                return Err(io::Error::other(format!("a server has ended: {}", self.flags)));
            }
            self.client = Client::connect((Ipv4Addr::LOCALHOST, self.port)).ok();
            self.client.iter_mut().try_for_each(|client| client.set_timeout(Some(PATIENCE)))?;
        }
        self.client.as_mut().map(exchange).transpose()
    }

    /// Runs a command that has to succeed.
    pub fn administer(&mut self, words: &[&str]) -> io::Result<Reply> {
        match self.ask(|client| client.call(words))? {
            Some(Reply::Error(_)) | None => Err(io::Error::other(format!("{words:?} has failed"))),
            Some(reply) => Ok(reply),
        }
    }

    /// Returns a section of INFO, which is empty if the node does not answer.
    pub fn info(&mut self, section: &str) -> io::Result<String> {
        Ok(self.ask(|client| Ok(text(&client.call(&["INFO", section])?)))?.unwrap_or_default())
    }

    pub fn usage(&mut self) -> io::Result<Usage> {
        let pid = self.server().pid();
        let mut usage = Usage {
            cpu_ns: self.meter.cpu_ns(pid)?,
            disk_bytes: self.meter.disk_bytes(self.directory.path()),
            ..Usage::default()
        };
        if self.state == State::Running {
            let info = self.info("memory")?;
            let allocated = field(&info, "used_memory").and_then(|it| it.parse().ok());
            usage.allocated_bytes = allocated.unwrap_or(0);
            usage.resident_bytes = process::resident_bytes(pid)?;
            usage.peak_bytes = process::take_peak_bytes(pid)?;
        }
        Ok(usage)
    }
}
