//! Nodes in regions, in virtual time. A broken link drops everything, without telling anybody.

use crate::engines::{Node, at, settings};
use crate::life::network::Connection;
use crate::random::Random;
use crate::simulator::runner::fix_hash_seed;
use headcount_base::NodeId;
use headcount_replication::{
    Arrival, ConnectionId, InputFault, Place, ReplicationSettings, Status, Tunnel,
};
use headcount_store::{KeyRef, Keys, Mode};
use std::collections::{BTreeMap, BTreeSet};

/// The time from one region to another. The round trips are 80, 160 and 240 ms.
const WAYS_MS: [[u64; 3]; 3] = [[1, 40, 120], [40, 1, 80], [120, 80, 1]];
/// 100 Mbit/s.
const BYTES_PER_MS: u64 = 12_500;
/// The time after which a dial that gets no answer fails.
const CONNECT_MS: u64 = 1_000;
/// The headers of an IP packet with TCP, and those of its acknowledgement.
const PACKET_BYTES: usize = 2 * 52;
const SEGMENT_BYTES: usize = 1_448;

/// A connection, and the nodes that it passes, from the dialler to the acceptor.
struct Wire {
    connection: Connection,
    path: Vec<usize>,
}

/// A dial in progress.
struct Attempt {
    path: Vec<usize>,
    address: String,
    tunnel: Option<Tunnel>,
    /// When the handshake ends, or the dial fails.
    ends_ms: u64,
    gets_through: bool,
}

pub struct World {
    pub now_ms: u64,
    /// Each node that has been started; `None` once it is killed.
    nodes: Vec<Option<Node>>,
    ids: Vec<u32>,
    regions: Vec<usize>,
    has_labels: bool,
    wires: BTreeMap<ConnectionId, Wire>,
    attempts: Vec<Attempt>,
    /// The closings of which a node has not learned yet: node, connection, and the path to it.
    closings: Vec<(usize, ConnectionId, Vec<usize>)>,
    cuts: BTreeSet<[usize; 2]>,
    pub random: Random,
    /// The IP bytes that have entered each region.
    pub bytes_into: [usize; 3],
    /// The number of handshakes, and of tunnels that were asked for.
    pub handshakes: u64,
    pub tunnels_asked: u64,
}

impl World {
    /// Starts a node in each of these regions, and waits until they are at rest.
    pub fn start(seed: u64, regions: &[usize], has_labels: bool) -> World {
        fix_hash_seed();
        let mut world = World {
            now_ms: 0,
            nodes: Vec::new(),
            ids: Vec::new(),
            regions: Vec::new(),
            has_labels,
            wires: BTreeMap::new(),
            attempts: Vec::new(),
            closings: Vec::new(),
            cuts: BTreeSet::new(),
            random: Random::new(seed, 1),
            bytes_into: [0; 3],
            handshakes: 0,
            tunnels_asked: 0,
        };
        regions.iter().for_each(|region| _ = world.add(*region));
        world.run(8_000);
        assert!((0..regions.len()).all(|node| world.serves(node)));
        world
    }

    /// Starts an empty node that knows only the first one, and returns its number.
    pub fn add(&mut self, region: usize) -> usize {
        self.ids.push(self.random.next() as u32);
        self.regions.push(region);
        self.nodes.push(None);
        self.start_again(self.nodes.len() - 1);
        self.nodes.len() - 1
    }

    /// Starts a node without data.
    pub fn start_again(&mut self, node: usize) {
        let settings = ReplicationSettings {
            seeds: Vec::from_iter((node > 0).then(|| address_of(self.ids[0]))),
            incarnation: at(self.now_ms).wall_ms.get(),
            node_timeout_ms: 5_000,
            sync_interval_ms: 10_000,
            unsent_kept_ms: 1_000,
            ..settings(self.ids[node], self.random.next() as u32)
        };
        let mut started = Node::with(settings, self.now_ms);
        let region = if self.has_labels { format!("r{}", self.regions[node]) } else { "".into() };
        started.engine.leadership.notices.set_place(Place { region, ..Place::default() });
        self.nodes[node] = Some(started);
    }

    pub fn kill(&mut self, node: usize) {
        self.nodes[node] = None;
        let wires = self.wires.iter().filter(|(_, wire)| wire.path.contains(&node));
        for id in Vec::from_iter(wires.map(|(id, _)| *id)) {
            self.close(id, node);
        }
    }

    /// Breaks the link between two regions.
    pub fn cut(&mut self, one: usize, other: usize) {
        self.cuts.extend([[one, other], [other, one]]);
    }

    pub fn heal(&mut self) {
        self.cuts.clear();
    }

    pub fn node(&self, node: usize) -> &Node {
        self.nodes[node].as_ref().expect("a running node")
    }

    pub fn serves(&self, node: usize) -> bool {
        self.node(node).engine.handles().readiness.is_ready()
    }

    pub fn status(&self, node: usize) -> Status {
        self.node(node).engine.status(at(self.now_ms))
    }

    /// The node through which one reaches another.
    pub fn relay(&self, from: usize, to: usize) -> Option<usize> {
        let peers = self.status(from).peers;
        let relay = peers.iter().find(|peer| peer.node.get() == self.ids[to])?.relay?;
        self.ids.iter().position(|id| *id == relay.get())
    }

    pub fn with_key<R>(
        &self,
        node: usize,
        name: &str,
        command: impl FnOnce(&mut Keys<'_>, KeyRef<'_>) -> R,
    ) -> R {
        let (key, now_ms) = (KeyRef::new(0, name.as_bytes()), at(self.now_ms).wall_ms.get());
        command(&mut self.node(node).keyspace.open(key, Mode::Exclusive, now_ms), key)
    }

    pub fn run(&mut self, for_ms: u64) {
        self.run_with(for_ms, |_| {});
    }

    /// Runs for some time, and calls `act` in each millisecond.
    pub fn run_with(&mut self, for_ms: u64, mut act: impl FnMut(&mut World)) {
        for _ in 0..for_ms {
            self.now_ms += 1;
            act(self);
            self.deliver();
            let now_ms = self.now_ms;
            for attempt in Vec::from_iter(self.attempts.extract_if(.., |it| it.ends_ms <= now_ms)) {
                self.end_attempt(&attempt);
            }
            (0..self.nodes.len()).for_each(|node| self.tick(node));
            self.send();
        }
    }

    fn is_open(&self, path: &[usize]) -> bool {
        path.windows(2).all(|hop| !self.cuts.contains(&[hop[0], hop[1]].map(|it| self.regions[it])))
    }

    fn way_ms(&self, path: &[usize]) -> u64 {
        path.windows(2).map(|hop| WAYS_MS[self.regions[hop[0]]][self.regions[hop[1]]]).sum()
    }

    fn at_address(&self, address: &str) -> usize {
        self.ids.iter().position(|id| address_of(*id) == address).expect("the address of a node")
    }

    fn tick(&mut self, node: usize) {
        let Some(running) = &mut self.nodes[node] else { return };
        let (mut dials, mut tunnels) = (Vec::new(), Vec::new());
        if running.is_due(self.now_ms) {
            running.tick(self.now_ms);
            dials = running.engine.dials(at(self.now_ms));
            tunnels = running.engine.due_tunnels(at(self.now_ms));
        }
        for (id, _) in running.engine.peers.take_closings() {
            self.close(id, node);
        }
        for dial in dials {
            self.begin_attempt(vec![node, self.at_address(&dial.address)], dial.address, None);
        }
        for tunnel in tunnels {
            self.tunnels_asked += 1;
            let [relay, to] =
                [&tunnel.relay_address, &tunnel.address].map(|it| self.at_address(it));
            self.begin_attempt(vec![node, relay, to], tunnel.address.clone(), Some(tunnel));
        }
    }

    /// A connection takes three round trips, and a tunnel three more to its relay.
    fn begin_attempt(&mut self, path: Vec<usize>, address: String, tunnel: Option<Tunnel>) {
        let now = at(self.now_ms);
        let is_refused = tunnel.as_ref().is_some_and(|tunnel| {
            let relay = self.nodes[path[1]].as_mut();
            relay.is_none_or(|it| it.engine.peers.address_for(tunnel.request, now).is_none())
        });
        let is_running = path.iter().all(|node| self.nodes[*node].is_some());
        let takes_ms = match (is_refused || !is_running, self.is_open(&path)) {
            (true, _) if self.is_open(&path[..2]) => 6 * self.way_ms(&path[..2]),
            (false, true) => 6 * self.way_ms(&path) + 6 * self.way_ms(&path[..path.len() - 1]),
            _ => CONNECT_MS,
        };
        let gets_through = !is_refused && is_running && self.is_open(&path);
        let ends_ms = self.now_ms + takes_ms;
        self.attempts.push(Attempt { path, address, tunnel, ends_ms, gets_through });
    }

    fn end_attempt(&mut self, Attempt { path, address, tunnel, gets_through, .. }: &Attempt) {
        let (now, from, to) = (at(self.now_ms), path[0], path[path.len() - 1]);
        let (gets_through, way_ms) = (*gets_through && self.is_open(path), self.way_ms(path));
        let Ok([Some(dialler), acceptor]) = self.nodes.get_disjoint_mut([from, to]) else { return };
        let is_wanted = tunnel.as_ref().is_none_or(|it| dialler.engine.peers.wants_tunnel(it));
        let mut refusal = None;
        if let Some(acceptor) = acceptor.as_mut().filter(|_| gets_through && is_wanted) {
            self.handshakes += 1;
            let (id, engine, other) = (self.handshakes, &mut dialler.engine, &mut acceptor.engine);
            let (mine, theirs) = (engine.greeting(), other.greeting());
            let opened = match tunnel {
                Some(tunnel) => (other.accept(id, mine, Arrival::Tunnel, now))
                    .and_then(|resume| engine.opened(id, &tunnel.address, theirs, resume, now))
                    .map(|()| engine.peers.note_tunnel(tunnel, now)),
                None => (other.accept(id, mine, Arrival::Direct, now))
                    .and_then(|it| engine.opened(id, address, theirs, it, now)),
            };
            if opened.is_ok() {
                let connection = Connection::new(from, to, way_ms, BYTES_PER_MS);
                self.wires.insert(id, Wire { connection, path: path.clone() });
                return;
            }
            acceptor.closed(&[id], self.now_ms);
            refusal = opened.err();
        }
        match tunnel {
            Some(tunnel) => dialler.engine.peers.note_failed_tunnel(tunnel),
            None => dialler.engine.refused(address, refusal, now),
        }
    }

    /// Has a node close a connection. Its ends learn of that when a packet can reach them.
    fn close(&mut self, id: ConnectionId, by: usize) {
        let Some(Wire { connection, path }) = self.wires.remove(&id) else {
            return self.nodes[by].iter_mut().for_each(|node| node.closed(&[id], self.now_ms));
        };
        let at = path.iter().position(|node| *node == by).expect("a node on the path");
        self.closings.push((connection.from, id, path[..=at].to_vec()));
        self.closings.push((connection.to, id, path[at..].to_vec()));
    }

    fn deliver(&mut self) {
        for (node, id, path) in std::mem::take(&mut self.closings) {
            match self.is_open(&path) {
                true => self.nodes[node].iter_mut().for_each(|it| it.closed(&[id], self.now_ms)),
                false => self.closings.push((node, id, path)),
            }
        }
        let is_due = |wire: &Wire| {
            wire.connection.next_arrival_ms().is_some_and(|at_ms| at_ms <= self.now_ms)
                && self.is_open(&wire.path)
        };
        for id in Vec::from_iter(self.wires.iter().filter(|it| is_due(it.1)).map(|it| *it.0)) {
            let connection = &mut self.wires.get_mut(&id).expect("a wire").connection;
            let (now, bytes) = (at(self.now_ms), connection.arrive(self.now_ms) as u64);
            let Some(Node { engine, keyspace }) = &mut self.nodes[connection.to] else { continue };
            engine.peers.transferred(id, bytes, now);
            while let Some(frame) = connection.reader.next_frame().expect("a good frame") {
                let received = engine.receive(keyspace, id, &frame, now);
                assert!(matches!(received, Ok(_) | Err(InputFault::Superseded)), "{received:?}");
            }
        }
    }

    fn send(&mut self) {
        for (id, Wire { connection, path }) in &mut self.wires {
            let Some(node) = &mut self.nodes[connection.from] else { continue };
            while connection.has_room() {
                let frames =
                    Vec::from_iter(std::iter::from_fn(|| node.engine.next_frame(*id)).take(32));
                if frames.is_empty() {
                    break;
                }
                let bundles = node.engine.peers.takes_bundles(NodeId::new(self.ids[connection.to]));
                (connection.writer.shortens, connection.writer.bundles) = (true, bundles);
                let bytes = connection.encode(&frames);
                connection.send(&bytes, self.now_ms);
                let ip_bytes = bytes.len() + bytes.len().div_ceil(SEGMENT_BYTES) * PACKET_BYTES;
                for hop in path.windows(2).filter(|it| self.regions[it[0]] != self.regions[it[1]]) {
                    self.bytes_into[self.regions[hop[1]]] += ip_bytes;
                }
            }
        }
    }
}

fn address_of(id: u32) -> String {
    format!("node-{id}:7000")
}
