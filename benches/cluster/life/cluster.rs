//! Three server processes, with proxies between them.

use super::node::Node;
use super::{Side, commands};
use crate::poll::{PATIENCE, until};
use crate::regions::map;
use headcount_testkit::life::{Answer, Cluster, Command, Fault, NODES, Usage};
use headcount_testkit::print::text;
use headcount_testkit::proxy::{Network, Way};
use rustix::process::Signal;
use std::io;
use std::thread::sleep;
use std::time::{Duration, Instant};

/// 100 Mbit/s, and the delay between two zones of a region.
const LINK: Way = Way::Throttled { bytes_per_s: 12_500_000, delay: Duration::from_millis(1) };
/// Number of addresses in the network. The last one is for the node that replaces another.
const HOSTS: usize = NODES + 1;
/// The region of each address. The node that is replaced is the second.
const HOST_REGIONS: [usize; HOSTS] = [0, 1, 2, 1];

/// Where the three servers are.
#[derive(Clone, Copy)]
pub enum Layout {
    /// In three zones of one region, without labels.
    Zones,
    Regions,
}

impl Layout {
    fn link(self, from: usize, to: usize) -> Way {
        match self {
            Layout::Zones => LINK,
            Layout::Regions => map::link(HOST_REGIONS[from], HOST_REGIONS[to]),
        }
    }

    /// Returns the flag that tells a server its region, with a leading space, if it needs one.
    fn label(self, side: &Side, host: usize) -> String {
        match (self, side) {
            (Layout::Regions, Side::Headcount) => {
                format!(" --cluster-region {}", map::REGIONS[HOST_REGIONS[host]])
            }
            _ => String::new(),
        }
    }

    fn connect_all_but(self, network: &Network, cut_off: Option<usize>) {
        for (from, to) in (0..HOSTS).flat_map(|from| (0..HOSTS).map(move |to| (from, to))) {
            let is_cut = cut_off.is_some_and(|host| host == from || host == to);
            network.set(from, to, if is_cut { Way::Reset } else { self.link(from, to) });
        }
    }
}

pub struct RealCluster<'s> {
    side: &'s Side,
    layout: Layout,
    nodes: Vec<Node<'s>>,
    /// The nodes that were replaced. What they have used still counts.
    replaced: Vec<Node<'s>>,
    /// The ids of the first three nodes; empty for Redis.
    ids: Vec<String>,
    network: Network,
    started: Instant,
}

impl<'s> RealCluster<'s> {
    /// Starts the servers, and waits until they are connected and serve clients. Each gets its
    /// `flags`, which begin with a space.
    pub fn start(
        side: &'s Side,
        layout: Layout,
        flags: [&str; NODES],
    ) -> io::Result<RealCluster<'s>> {
        let network = Network::new(HOSTS);
        layout.connect_all_but(&network, None);
        let flags = |host: usize| layout.label(side, host) + flags[host];
        let nodes = (0..NODES).map(|host| Node::start(side, &network, host, &flags(host)));
        let mut nodes = nodes.collect::<io::Result<Vec<_>>>()?;
        let mut ids = Vec::new();
        for (host, node) in nodes.iter_mut().enumerate() {
            let (link, count) = match (side, host) {
                (Side::Headcount, _) => ("link=up", NODES - 1),
                (Side::Redis(_), 0) => ("state=online", NODES - 1),
                (Side::Redis(_), _) => ("master_link_status:up", 1),
            };
            until(PATIENCE, Duration::from_millis(100), || {
                let info = node.info("default")?;
                Ok(info.matches(link).count() == count && info.contains("\nloading:0"))
            })?;
            if !side.is_redis() {
                ids.push(text(&node.administer(&["CLUSTER", "MYID"])?));
            }
        }
        let started = Instant::now();
        Ok(RealCluster { side, layout, nodes, replaced: Vec::new(), ids, network, started })
    }

    fn replace(&mut self, node: usize) -> io::Result<()> {
        if let Some(id) = self.ids.get(node) {
            self.nodes[(node + 1) % NODES].administer(&["CLUSTER", "FORGET", id])?;
        }
        let label = self.layout.label(self.side, HOSTS - 1);
        let new = Node::start(self.side, &self.network, HOSTS - 1, &label)?;
        self.replaced.push(std::mem::replace(&mut self.nodes[node], new));
        Ok(())
    }
}

impl Cluster for RealCluster<'_> {
    fn now_ms(&self) -> u64 {
        self.started.elapsed().as_millis() as u64
    }

    fn wait_until(&mut self, at_ms: u64) -> io::Result<()> {
        sleep(Duration::from_millis(at_ms).saturating_sub(self.started.elapsed()));
        self.nodes.iter_mut().try_for_each(Node::continue_restart)
    }

    fn primary(&self) -> Option<usize> {
        self.side.is_redis().then_some(0)
    }

    fn call(&mut self, node: usize, commands: &[(&str, Command<'_>)]) -> io::Result<Answer> {
        let (side, now_ms) = (self.side, self.now_ms());
        let answer =
            self.nodes[node].ask(|client| commands::call(client, side, commands, now_ms))?;
        Ok(answer.unwrap_or(Answer::Unavailable))
    }

    fn apply(&mut self, fault: Fault, node: usize) -> io::Result<()> {
        match fault {
            Fault::Pause => self.nodes[node].signal(Signal::STOP),
            Fault::Resume => self.nodes[node].signal(Signal::CONT),
            Fault::Kill => self.nodes[node].signal(Signal::KILL),
            Fault::Restart => self.nodes[node].signal(Signal::TERM),
            Fault::Start => self.nodes[node].spawn()?,
            Fault::Cut => self.layout.connect_all_but(&self.network, Some(node)),
            Fault::Heal => self.layout.connect_all_but(&self.network, None),
            Fault::Replace => self.replace(node)?,
        }
        Ok(())
    }

    fn set_link(&mut self, is_broken: bool) -> io::Result<()> {
        for (from, to) in [(0, NODES - 1), (NODES - 1, 0)] {
            let way = if is_broken { Way::Silent } else { self.layout.link(from, to) };
            self.network.set(from, to, way);
        }
        Ok(())
    }

    fn usage(&mut self) -> io::Result<Usage> {
        let mut all = Usage { peer_bytes: self.network.bytes(), ..Usage::default() };
        for node in self.nodes.iter_mut().chain(&mut self.replaced) {
            let one = node.usage()?;
            all.cpu_ns += one.cpu_ns;
            all.disk_bytes += one.disk_bytes;
            all.allocated_bytes = all.allocated_bytes.max(one.allocated_bytes);
            all.resident_bytes = all.resident_bytes.max(one.resident_bytes);
            all.peak_bytes = all.peak_bytes.max(one.peak_bytes);
        }
        Ok(all)
    }
}
