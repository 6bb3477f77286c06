//! Nodes of the simulated world in three regions. A broken link drops everything silently.

use crate::random::Random;
use crate::simulator::plan::{Hardware, Plan, Setting};
use crate::simulator::runner::fix_hash_seed;
use crate::simulator::world::World;
use std::ops::{Deref, DerefMut};

/// The time from one region to another. The round trips are 80, 160 and 240 ms.
const WAYS_MS: [[u64; 3]; 3] = [[1, 40, 120], [40, 1, 80], [120, 80, 1]];
/// 100 Mbit/s.
const BYTES_PER_MS: u64 = 12_500;
/// The headers of an IP packet with TCP, and those of its acknowledgement.
const PACKET_BYTES: usize = 2 * 52;

pub struct Regions {
    world: World,
    /// The region of each node that has been started.
    regions: Vec<usize>,
    has_labels: bool,
    /// The pairs of regions whose link is broken.
    cuts: Vec<[usize; 2]>,
    pub random: Random,
}

impl Deref for Regions {
    type Target = World;

    fn deref(&self) -> &World {
        &self.world
    }
}

impl DerefMut for Regions {
    fn deref_mut(&mut self) -> &mut World {
        &mut self.world
    }
}

impl Regions {
    /// Starts a node without a disk in each of these regions, and waits until they are at rest.
    pub fn form(seed: u64, regions: &[usize], has_labels: bool) -> Regions {
        fix_hash_seed();
        let hardware =
            Hardware { bytes_per_ms: BYTES_PER_MS, handshake_trips: 3, ..Hardware::default() };
        let setting =
            Setting { regions: vec![0], durable: false, ..Setting::shipped(0, "", hardware) };
        let (world, random) =
            (World::new(&Plan::fixed(setting, seed, &[]), false), Random::new(seed, 1));
        let mut cluster =
            Regions { world, regions: Vec::new(), has_labels, cuts: Vec::new(), random };
        regions.iter().for_each(|region| _ = cluster.add(*region));
        cluster.pass(8_000);
        assert!((0..regions.len()).all(|node| cluster.serves(node)));
        cluster
    }

    /// Starts an empty node that knows only the first one, and returns its number.
    pub fn add(&mut self, region: usize) -> usize {
        let new = self.world.add_node();
        for (other, there) in self.regions.iter().enumerate() {
            // The network adds its usual delay of a millisecond.
            let way_ms = WAYS_MS[region][*there] - 1;
            self.world.network.ways_ms.extend([((new, other), way_ms), ((other, new), way_ms)]);
        }
        self.regions.push(region);
        self.cut_links();
        let node = &mut self.world.nodes[new];
        node.id = self.random.next() as u32;
        node.seeds = Vec::from_iter((new > 0).then_some(0));
        node.region = if self.has_labels { format!("r{region}") } else { String::new() };
        self.world.start(new);
        new
    }

    pub fn kill(&mut self, node: usize) {
        self.world.end(node, false).expect("a process ends");
    }

    /// Breaks the link between two regions.
    pub fn cut(&mut self, one: usize, other: usize) {
        self.cuts.extend([[one, other], [other, one]]);
        self.cut_links();
    }

    fn cut_links(&mut self) {
        let nodes = || self.regions.iter().copied().enumerate();
        for ((from, here), (to, there)) in nodes().flat_map(|a| nodes().map(move |b| (a, b))) {
            if self.cuts.contains(&[here, there]) {
                self.world.network.cut(from, to);
            }
        }
    }

    pub fn heal(&mut self) {
        self.cuts.clear();
        self.world.network.heal();
    }

    /// The node through which one reaches another.
    pub fn relay(&self, from: usize, to: usize) -> Option<usize> {
        let peers = self.status(from).peers;
        let relay = peers.iter().find(|peer| peer.node.get() == self.nodes[to].id)?.relay?;
        self.nodes.iter().position(|node| node.id == relay.get())
    }

    /// Returns the IP bytes that have entered each region since the last call.
    pub fn take_bytes_into(&mut self) -> [usize; 3] {
        let mut bytes_into = [0; 3];
        for ((from, to), traffic) in std::mem::take(&mut self.world.network.traffic) {
            if self.regions[from] != self.regions[to] {
                bytes_into[self.regions[to]] += traffic.bytes + traffic.packets * PACKET_BYTES;
            }
        }
        bytes_into
    }

    /// Runs for some time, and calls `act` in each millisecond.
    pub fn run_with(&mut self, for_ms: u64, mut act: impl FnMut(&mut Regions)) {
        for _ in 0..for_ms {
            self.pass(1);
            act(self);
        }
    }
}
