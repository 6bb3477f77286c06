//! A cluster of three Headcount voters.

use super::clients;
use super::compare::{Load, Side};
use super::tools::server::Server;
use headcount_client::Reply;
use headcount_testkit::free_port;
use headcount_testkit::tally::Sum;
use std::io;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

const START_TIMEOUT: Duration = Duration::from_secs(60);

pub struct Voters {
    servers: Vec<Server>,
}

impl Voters {
    /// Starts the voters and waits until they respond.
    ///
    /// # Errors
    /// Fails if a voter does not start or the voters do not connect.
    pub fn start() -> io::Result<Voters> {
        let ports = [free_port(), free_port(), free_port()].map(|port| port.to_string());
        let addresses = ports.each_ref().map(|port| format!("127.0.0.1:{port}")).join(" ");
        let start = |port: &String| {
            let durable = ["--appendonly", "yes", "--linearizable-prefix", "exact:"];
            let peers = ["--cluster-peer", &addresses, "--linearizable-voters", &addresses];
            Server::headcount_with(&[&durable[..], &peers, &["--cluster-port", port]].concat())
        };
        let voters = Voters { servers: ports.iter().map(start).collect::<io::Result<_>>()? };
        let begun = Instant::now();
        for server in &voters.servers {
            while server.call(&["GET", "exact:none"])? != Reply::Null {
                if begun.elapsed() > START_TIMEOUT {
                    return Err(io::ErrorKind::TimedOut.into());
                }
            }
        }
        Ok(voters)
    }
}

impl Side for Voters {
    fn run(&self, load: &Load) -> io::Result<Sum> {
        let addresses: Vec<SocketAddr> = self.servers.iter().map(Server::address).collect();
        clients::run(load, &addresses)
    }

    fn cpu_ns(&self) -> io::Result<u64> {
        self.servers.iter().map(Server::cpu_ns).sum()
    }
}
