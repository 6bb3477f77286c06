//! Groups of servers that replicate the same data.

use super::poll::{PATIENCE, until};
use super::tools::load::Load;
use super::tools::process;
use super::tools::server::Server;
use headcount_client::{Client, Reply};
use headcount_testkit::proxy::Proxy;
use headcount_testkit::{ALL_LOCAL, free_port};
use std::io;
use std::net::SocketAddr;
use std::time::Duration;

/// All servers write a log. They do not rewrite it, because Redis does that in a child process,
/// whose time would not be counted.
pub const LOG: [&str; 6] =
    ["--appendonly", "yes", "--appendfsync", "everysec", "--auto-aof-rewrite-percentage", "0"];

/// Poll interval while waiting for replication to finish.
const STEP: Duration = Duration::from_millis(5);

/// Replication scheme of a group.
enum Kind {
    /// Headcount nodes, all of which accept writes.
    Nodes,
    /// A redis-server that accepts writes, and its replicas.
    Replicas,
}

/// A group of servers. If its nodes can be partitioned, `proxies` holds the proxy in front of each
/// cluster-port.
pub struct Group {
    kind: Kind,
    pub servers: Vec<Server>,
    pub proxies: Vec<Proxy>,
}

impl Group {
    /// Starts a redis-server with replicas, all with these flags.
    ///
    /// # Errors
    /// Fails if a server does not start.
    pub fn redis(replicas: usize, flags: &[&str]) -> io::Result<Group> {
        // This keeps Redis from delaying the first synchronization to wait for more replicas,
        // because Headcount does not wait either.
        let master = Server::redis_with(&[flags, &["--repl-diskless-sync-delay", "0"]].concat())?;
        let port = master.address().port().to_string();
        let mut servers = vec![master];
        for _ in 0..replicas {
            let flags = [flags, &["--replicaof", "127.0.0.1", &port]].concat();
            servers.push(Server::redis_with(&flags)?);
        }
        let group = Group::of_redis(servers);
        until(PATIENCE, STEP, || {
            let master = group.servers[0].info_section("replication")?;
            Ok(master.matches("state=online").count() == replicas)
        })?;
        // Redis reports replication offsets only after the first write.
        group.servers[0].call(&["SET", "there", "1"])?;
        group.settle()?;
        Ok(group)
    }

    /// Takes over Redis servers that are running, of which the first is a primary.
    pub fn of_redis(servers: Vec<Server>) -> Group {
        Group { kind: Kind::Replicas, servers, proxies: Vec::new() }
    }

    /// Starts a single node. `with_cluster_port` lets it prepare for peers although there are none.
    ///
    /// # Errors
    /// Fails if the node does not start.
    pub fn alone(with_cluster_port: bool, flags: &[&str]) -> io::Result<Group> {
        let port = free_port().to_string();
        let port_flags = if with_cluster_port { vec!["--cluster-port", &port] } else { vec![] };
        let servers = vec![Server::headcount_with(&[&port_flags, flags].concat())?];
        Ok(Group { kind: Kind::Nodes, servers, proxies: Vec::new() })
    }

    /// Starts nodes that are connected directly.
    ///
    /// # Errors
    /// Fails if a node does not start or the nodes do not connect.
    pub fn nodes(count: usize, flags: &[&str]) -> io::Result<Group> {
        Group::nodes_with(&vec![flags; count])
    }

    /// Starts one node with each of these lists of flags.
    ///
    /// # Errors
    /// Fails in the same cases as [`Group::nodes`].
    pub fn nodes_with(each: &[&[&str]]) -> io::Result<Group> {
        let mut group = Group { kind: Kind::Nodes, servers: Vec::new(), proxies: Vec::new() };
        let mut first = None;
        for flags in each {
            let port = free_port();
            let seed = *first.get_or_insert(port);
            let seeds = if seed == port { vec![] } else { vec![seed] };
            group.servers.push(start_node(port, port, &seeds, flags)?);
        }
        group.wait_for_links()?;
        group.wait_for_data()?;
        Ok(group)
    }

    /// Starts nodes that are connected through proxies, so that they can be partitioned.
    ///
    /// # Errors
    /// Fails in the same cases as [`Group::nodes`].
    pub fn nodes_behind_proxies(count: usize, flags: &[&str]) -> io::Result<Group> {
        let mut group = Group { kind: Kind::Nodes, servers: Vec::new(), proxies: Vec::new() };
        for _ in 0..count {
            group.join_behind_proxy(flags)?;
        }
        group.wait_for_links()?;
        group.wait_for_data()?;
        Ok(group)
    }

    /// Adds a node behind a proxy and returns when it is running.
    ///
    /// # Errors
    /// Fails if the node does not start.
    pub fn join_behind_proxy(&mut self, flags: &[&str]) -> io::Result<()> {
        let port = free_port();
        let proxy = Proxy::start(port)?;
        let seeds: Vec<u16> = self.proxies.iter().take(1).map(Proxy::port).collect();
        self.servers.push(start_node(port, proxy.port(), &seeds, flags)?);
        self.proxies.push(proxy);
        Ok(())
    }

    /// Returns the addresses of the servers that accept writes.
    pub fn writers(&self) -> Vec<SocketAddr> {
        let count = match self.kind {
            Kind::Nodes => self.servers.len(),
            Kind::Replicas => 1,
        };
        self.servers.iter().take(count).map(Server::address).collect()
    }

    /// Runs a load and waits until all servers have received all of its writes.
    ///
    /// # Errors
    /// Fails if a server ends or returns an error.
    pub fn take(&self, load: &Load<'_>) -> io::Result<()> {
        load.run(&self.writers())?;
        self.settle()
    }

    /// Sends a load to one server, and returns the CPU time of all per request, in µs.
    ///
    /// # Errors
    /// Fails in the same cases as [`Group::take`].
    pub fn cost_us(&self, server: usize, load: &Load<'_>) -> io::Result<f64> {
        self.settle()?;
        let before_ns = self.cpu_ns()?;
        load.run(&[self.servers[server].address()])?;
        self.settle()?;
        Ok((self.cpu_ns()? - before_ns) as f64 / 1_000.0 / load.requests as f64)
    }

    /// Waits until all servers have received all writes.
    ///
    /// # Errors
    /// Fails if a server ends or this takes too long.
    pub fn settle(&self) -> io::Result<()> {
        until(PATIENCE, STEP, || match self.kind {
            Kind::Nodes => Ok(self.reports()?.iter().all(|report| has_all_confirmed(report))),
            Kind::Replicas => self.replicas_have_all(),
        })
    }

    /// Waits like [`Group::settle`], but by WAIT, which costs the servers less CPU time than polls.
    ///
    /// # Errors
    /// Fails in the same cases as [`Group::settle`].
    pub fn confirm(&self) -> io::Result<()> {
        let others = self.servers.len() - 1;
        let wait = ["WAIT", &others.to_string(), &PATIENCE.as_millis().to_string()];
        for writer in self.writers() {
            let mut client = Client::connect(writer)?;
            client.set_timeout(Some(PATIENCE * 2))?;
            // WAIT covers the connection's last write, and so all that the server took before it.
            client.call(&["SET", "confirmed", "1"])?;
            if !matches!(client.call(&wait)?, Reply::Integer(count) if count == others as i64) {
                return Err(io::Error::other("the servers have not confirmed all writes"));
            }
        }
        Ok(())
    }

    /// Waits until no node compares its data with a peer's.
    ///
    /// # Errors
    /// Fails in the same cases as [`Group::settle`].
    pub fn wait_for_comparisons(&self) -> io::Result<()> {
        until(PATIENCE, STEP, || Ok(self.sum_of_peers("syncing")? == 0))
    }

    fn replicas_have_all(&self) -> io::Result<bool> {
        let reports = self.reports()?;
        let written = field(&reports[0], "master_repl_offset");
        Ok(reports[1..].iter().all(|report| field(report, "slave_repl_offset") == written))
    }

    /// Waits until every node is connected to every other node.
    ///
    /// # Errors
    /// Fails in the same cases as [`Group::settle`].
    pub fn wait_for_links(&self) -> io::Result<()> {
        let others = self.servers.len() - 1;
        let linked = |report: &String| report.matches("link=up").count() == others;
        until(PATIENCE, Duration::from_millis(2), || Ok(self.reports()?.iter().all(linked)))
    }

    /// Waits until all nodes have fetched the data and serve clients.
    fn wait_for_data(&self) -> io::Result<()> {
        let loading = || self.servers.iter().map(|server| server.info("loading"));
        until(PATIENCE, STEP, || {
            Ok(loading().collect::<io::Result<Vec<_>>>()?.iter().all(|it| it == "0"))
        })
    }

    fn reports(&self) -> io::Result<Vec<String>> {
        self.servers.iter().map(|server| server.info_section("replication")).collect()
    }

    /// Runs a command on every server.
    ///
    /// # Errors
    /// Fails if a server does not respond or returns an error.
    pub fn call_all(&self, words: &[&str]) -> io::Result<()> {
        for server in &self.servers {
            if let Reply::Error(text) = server.call(words)? {
                return Err(io::Error::other(String::from_utf8_lossy(&text).into_owned()));
            }
        }
        Ok(())
    }

    /// Opens a connection to every server.
    ///
    /// # Errors
    /// Fails if a server cannot be reached.
    pub fn clients(&self) -> io::Result<Vec<Client>> {
        self.servers.iter().map(|server| Client::connect(server.address())).collect()
    }

    /// Returns the CPU time that all servers have used so far, in nanoseconds.
    ///
    /// # Errors
    /// Fails if a server has ended.
    pub fn cpu_ns(&self) -> io::Result<u64> {
        self.servers.iter().map(Server::cpu_ns).sum()
    }

    /// Returns how often the threads of all servers have been woken up so far.
    ///
    /// # Errors
    /// Fails if a server has ended.
    pub fn wakeups(&self) -> io::Result<u64> {
        self.servers.iter().map(|server| process::wakeups(server.pid())).sum()
    }

    /// Returns the number of bytes that the servers have sent to each other, according to INFO.
    ///
    /// # Errors
    /// Fails if a server does not respond.
    pub fn wire_bytes(&self) -> io::Result<u64> {
        match self.kind {
            Kind::Replicas => {
                let sent = self.servers[0].info("total_net_repl_output_bytes")?;
                sent.parse().map_err(io::Error::other)
            }
            Kind::Nodes => self.sum_of_peers("bytes_out"),
        }
    }

    /// Returns the sum of a field that INFO reports for each peer, over all nodes.
    ///
    /// # Errors
    /// Fails if a node does not respond.
    pub fn sum_of_peers(&self, part: &str) -> io::Result<u64> {
        Ok(self.reports()?.iter().flat_map(|report| of_peers(report, part)).sum())
    }

    /// Returns the sum of a field of INFO over all nodes.
    ///
    /// # Errors
    /// Fails if a node does not respond.
    pub fn sum_of(&self, name: &str) -> io::Result<u64> {
        let reports = self.reports()?;
        Ok(reports.iter().filter_map(|report| field(report, name)?.parse::<u64>().ok()).sum())
    }
}

fn start_node(port: u16, announced: u16, seeds: &[u16], flags: &[&str]) -> io::Result<Server> {
    let address = |port: u16| format!("127.0.0.1:{port}");
    let mut words = vec!["--cluster-port".to_owned(), port.to_string()];
    words.extend(["--cluster-announce".to_owned(), address(announced)]);
    words.extend(["--enable-debug-command".to_owned(), "local".to_owned()]);
    for seed in seeds {
        words.extend(["--cluster-peer".to_owned(), address(*seed)]);
    }
    words.extend(ALL_LOCAL.iter().chain(flags).map(|flag| (*flag).to_owned()));
    Server::headcount_with(&words.iter().map(String::as_str).collect::<Vec<_>>())
}

fn has_all_confirmed(report: &str) -> bool {
    // A node without a cluster-port does not report this field.
    field(report, "keys_waiting").is_none_or(|waiting| waiting == "0")
        && of_peers(report, "unconfirmed_batches").all(|batches| batches == 0)
}

/// Returns a field of a section of INFO.
pub fn field<'r>(report: &'r str, name: &str) -> Option<&'r str> {
    report.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':'))
}

/// Returns the values of a field in the lines that INFO has for the peers.
fn of_peers<'r>(report: &'r str, part: &'r str) -> impl Iterator<Item = u64> + 'r {
    let peers = report.lines().filter(|line| line.contains(":node="));
    peers.filter_map(move |line| {
        let parts = line.split(',');
        let value = parts.filter_map(|text| text.strip_prefix(part)?.strip_prefix('=')).next();
        value?.parse().ok()
    })
}
