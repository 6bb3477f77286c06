//! Servers in three regions, with proxies between them.

use super::map::{self, REGIONS};
use crate::moves::give;
use crate::poll::{PATIENCE, until};
use crate::tools::server::{Program, Server};
use headcount_base::KEY_SLOTS;
use headcount_client::Client;
use headcount_testkit::certificates::Authority;
use headcount_testkit::proxy::{Network, source};
use headcount_testkit::{ALL_LOCAL, Kind, Launch, free_port};
use std::ffi::OsStr;
use std::io;
use std::thread::sleep;
use std::time::Duration;

const STEP: Duration = Duration::from_millis(100);
/// New nodes compare their data twice within this time.
const REST: Duration = Duration::from_secs(6);

/// How nodes of Headcount are set up.
#[derive(Clone, Copy)]
pub struct Plan<'p> {
    /// Each region has one node for each of these names of node groups, which may repeat.
    pub groups: &'p [&'p str],
    pub has_labels: bool,
    /// Whether the nodes are the voters of linearizable keys.
    pub has_voters: bool,
    /// The authority of the certificates, if the nodes use TLS with each other.
    pub tls: Option<&'p Authority>,
    pub flags: &'p [&'p str],
}

impl Plan<'_> {
    /// One node in each region.
    pub const THREE_NODES: Plan<'static> =
        Plan { groups: &["main"], has_labels: true, has_voters: false, tls: None, flags: &[] };
}

/// The servers are in the regions in turn, so the first three are in eu, us and ap.
pub struct Deployment {
    pub servers: Vec<Server>,
    /// Whether only the first server takes writes.
    pub is_redis: bool,
    network: Network,
}

impl Deployment {
    fn without_servers(count: usize, is_redis: bool) -> Deployment {
        let network = Network::new(count);
        for (from, to) in pairs(count) {
            network.set(from, to, map::link(region(from), region(to)));
        }
        Deployment { servers: Vec::new(), is_redis, network }
    }

    /// Starts nodes of Headcount, gives each node group the same number of slots, and waits until
    /// the nodes are at rest. The first node has the best `replica-priority`.
    pub fn headcount(plan: Plan<'_>) -> io::Result<Deployment> {
        let count = REGIONS.len() * plan.groups.len();
        let mut it = Deployment::without_servers(count, false);
        let addresses: Vec<String> =
            (0..count).map(|at| it.network.address(at).to_string()).collect();
        for (host, address) in addresses.iter().enumerate() {
            let (port, group) = (free_port(), plan.groups[host / REGIONS.len()]);
            it.network.lead_to(host, port);
            let mut launch =
                it.launch(Program::Headcount.launch(), plan.tls).flags(ALL_LOCAL).flags(
                    [
                        ["--cluster-port", &port.to_string()],
                        ["--cluster-announce", address],
                        ["--cluster-group", group],
                        ["--replica-priority", &(host + 1).to_string()],
                    ]
                    .concat(),
                );
            if host > 0 {
                launch = launch.flags(["--cluster-peer", &addresses[0]]);
            }
            if plan.has_labels {
                launch = launch.flags(["--cluster-region", REGIONS[region(host)]]);
            }
            if plan.has_voters {
                launch = launch.flags(["--linearizable-voters", &addresses.join(" ")]);
            }
            if plan.tls.is_some() {
                launch = launch.flags(["--tls-cluster", "yes"]);
            }
            it.servers.push(Server::start(launch.flags(plan.flags))?);
        }
        wait_for(&it.servers, "link=up", count - 1)?;
        it.divide_slots(plan.groups)?;
        sleep(REST);
        wait_for(&it.servers, "syncing=0", count - 1)?;
        Ok(it)
    }

    /// Starts Redis or Valkey with a primary in eu, and a replica in each other region.
    pub fn redis(program: &OsStr, tls: Option<&Authority>) -> io::Result<Deployment> {
        let mut it = Deployment::without_servers(REGIONS.len(), true);
        let primary_port = it.network.address(0).port().to_string();
        for host in 0..REGIONS.len() {
            let (port, tls_port) = (free_port(), free_port());
            it.network.lead_to(host, if tls.is_some() { tls_port } else { port });
            let mut launch = it.launch(Launch::new(Kind::Redis, program), tls).port(port);
            launch = launch.flags(["--repl-diskless-sync-delay", "0"]);
            if host > 0 {
                launch = launch.flags(["--replicaof", "127.0.0.1", &primary_port]);
            }
            if tls.is_some() {
                launch = launch.flags(["--tls-port", &tls_port.to_string()]);
                launch = launch.flags(["--tls-replication", "yes"]);
            }
            it.servers.push(Server::start(launch)?);
        }
        wait_for(&it.servers[..1], "state=online", REGIONS.len() - 1)?;
        wait_for(&it.servers[1..], "master_link_status:up", 1)?;
        Ok(it)
    }

    /// Adds the flags that the next server needs, whichever program it runs.
    fn launch(&self, launch: Launch, tls: Option<&Authority>) -> Launch {
        launch
            .flags(["--save", "", "--appendonly", "no", "--logfile", "/dev/null"])
            .flags(["--bind-source-addr", &source(self.servers.len()).to_string()])
            .flags(tls.map(Authority::flags).unwrap_or_default())
    }

    fn divide_slots(&self, groups: &[&str]) -> io::Result<()> {
        let first_slot = |nth: usize| KEY_SLOTS * nth / groups.len();
        for nth in (0..groups.len()).filter(|nth| groups[*nth] != groups[0]) {
            let slots = first_slot(nth)..first_slot(nth + 1);
            give(&self.servers[0], &self.servers[nth * REGIONS.len()], slots)?;
        }
        Ok(())
    }

    /// Opens a connection to each server.
    pub fn clients(&self) -> io::Result<Vec<Client>> {
        let connect = |server: &Server| {
            let mut client = Client::connect(server.address())?;
            client.set_timeout(Some(PATIENCE))?;
            Ok(client)
        };
        self.servers.iter().map(connect).collect()
    }

    /// Opens a connection to each server that takes writes.
    pub fn writers(&self) -> io::Result<Vec<Client>> {
        let mut clients = self.clients()?;
        clients.truncate(if self.is_redis { 1 } else { self.servers.len() });
        Ok(clients)
    }

    /// Returns the TCP payload that has crossed between regions so far.
    pub fn far_bytes(&self) -> u64 {
        let far = pairs(self.servers.len()).filter(|(from, to)| region(*from) != region(*to));
        far.map(|(from, to)| self.network.bytes_between(from, to)).sum()
    }
}

/// Waits until INFO has a text so many times on each of these servers.
fn wait_for(servers: &[Server], text: &str, count: usize) -> io::Result<()> {
    servers.iter().try_for_each(|server| {
        let holds = || Ok(server.info_section("replication")?.matches(text).count() == count);
        until(PATIENCE, STEP, holds)
    })
}

fn region(host: usize) -> usize {
    host % REGIONS.len()
}

fn pairs(hosts: usize) -> impl Iterator<Item = (usize, usize)> {
    (0..hosts).flat_map(move |from| (0..hosts).map(move |to| (from, to)))
}
