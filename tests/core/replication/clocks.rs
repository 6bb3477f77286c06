//! Wall clocks that are wrong for a while: whose writes are accepted at which moment, and which of
//! two writes wins.

use crate::engines::{self, Node, at};
use headcount_crdt::Deadline;
use headcount_replication::{Arrival, ConnectionId, EncodedFrame, FrameReader, InputFault, Now};
use headcount_store::{KeyRef, Mode};
use std::collections::BTreeMap;
use std::ops::Range;

const HOUR_MS: u64 = 3_600_000;

/// A node whose wall clock may run ahead.
struct Clocked {
    node: Node,
    ahead_ms: u64,
}

impl Clocked {
    fn new(id: u32, ahead_ms: u64) -> Clocked {
        Clocked { node: Node::new(id, 1, engines::WINDOW_BYTES), ahead_ms }
    }

    fn now(&self, ms: u64) -> Now {
        Now::new(at(ms).wall_ms + self.ahead_ms, at(ms).mono_ms)
    }

    fn tick(&mut self, ms: u64) {
        let now = self.now(ms);
        self.node.engine.tick(&self.node.keyspace, now);
    }

    fn count(&self, ms: u64) {
        self.node.count(b"n", ms + self.ahead_ms);
    }

    fn set(&self, text: &[u8], ms: u64) {
        let key = KeyRef::new(0, b"text");
        let mut keys = self.node.keyspace.open(key, Mode::Exclusive, self.now(ms).wall_ms.get());
        keys.set_string(key, text, Deadline::Clear);
    }

    fn shows(&self, ms: u64) -> [String; 2] {
        [&b"n"[..], b"text"].map(|name| self.node.value(name, ms + self.ahead_ms))
    }

    fn receive(
        &mut self,
        connection: ConnectionId,
        frame: &EncodedFrame,
        ms: u64,
    ) -> Result<(), InputFault> {
        let mut reader = FrameReader::new(1 << 30);
        reader.push(&frame.encode(0));
        let frame = reader.next_frame().expect("a good frame").expect("a whole one");
        let now = self.now(ms);
        self.node.engine.receive(&self.node.keyspace, connection, &frame, now).map(drop)
    }

    fn next_frame(&mut self, connection: ConnectionId) -> Option<EncodedFrame> {
        self.node.engine.next_frame(connection)
    }
}

/// Nodes that dial each other again after a connection was closed.
struct Mesh {
    nodes: Vec<Clocked>,
    /// Connections by the indexes of the dialling and the accepting node.
    connections: BTreeMap<(usize, usize), ConnectionId>,
    last_connection: ConnectionId,
    /// Number of connections that were closed because of stamps from the future.
    refused: usize,
}

impl Mesh {
    fn new(nodes: Vec<Clocked>) -> Mesh {
        Mesh { nodes, connections: BTreeMap::new(), last_connection: 0, refused: 0 }
    }

    fn run(&mut self, times_ms: Range<u64>) {
        for ms in times_ms.step_by(50) {
            for at in 0..self.nodes.len() {
                self.nodes[at].tick(ms);
                for (connection, _) in self.nodes[at].node.engine.peers.take_closings() {
                    self.close(connection, ms);
                }
            }
            let pairs = (0..self.nodes.len())
                .flat_map(|from| (0..self.nodes.len()).map(move |to| (from, to)));
            let pairs: Vec<_> = pairs.filter(|(from, to)| from != to).collect();
            pairs.iter().for_each(|pair| self.connect(*pair, ms));
            while pairs.iter().map(|pair| self.hand_over(*pair, ms)).sum::<usize>() > 0 {}
        }
    }

    fn connect(&mut self, pair: (usize, usize), ms: u64) {
        if self.connections.contains_key(&pair) {
            return;
        }
        self.last_connection += 1;
        let (connection, [from, to]) = (self.last_connection, [pair.0, pair.1]);
        let nodes = &mut self.nodes;
        let (greeting, answer) =
            (nodes[from].node.engine.greeting(), nodes[to].node.engine.greeting());
        let (from_now, to_now) = (nodes[from].now(ms), nodes[to].now(ms));
        let resume = nodes[to]
            .node
            .engine
            .accept(connection, greeting, Arrival::Direct, to_now)
            .expect("it is let in");
        let address = answer.address.clone();
        let opened = nodes[from].node.engine.opened(connection, &address, answer, resume, from_now);
        opened.expect("it is wanted");
        self.connections.insert(pair, connection);
    }

    /// Delivers all waiting frames of a connection and returns how many the receiver accepted.
    fn hand_over(&mut self, pair: (usize, usize), ms: u64) -> usize {
        let Some(connection) = self.connections.get(&pair).copied() else { return 0 };
        let mut taken = 0;
        while let Some(frame) = self.nodes[pair.0].next_frame(connection) {
            match self.nodes[pair.1].receive(connection, &frame, ms) {
                Ok(()) => taken += 1,
                Err(fault) => {
                    assert_eq!(fault, InputFault::StampAhead);
                    self.refused += 1;
                    self.close(connection, ms);
                    break;
                }
            }
        }
        taken
    }

    fn close(&mut self, connection: ConnectionId, ms: u64) {
        self.connections.retain(|_, known| *known != connection);
        for node in &mut self.nodes {
            let now = node.now(ms);
            node.node.engine.closed(connection, now);
        }
    }

    fn all_show(&self, expected: [&str; 2], ms: u64) {
        for (at, node) in self.nodes.iter().enumerate() {
            assert_eq!(node.shows(ms), expected, "node {at}");
        }
    }
}

#[test]
fn a_clock_that_jumps_ahead_changes_no_stamps() {
    let mut mesh = Mesh::new(vec![Clocked::new(1, 0), Clocked::new(2, 0)]);
    mesh.run(0..1_000);
    mesh.nodes[1].ahead_ms = HOUR_MS;
    mesh.nodes[1].count(1_000);
    mesh.nodes[1].set(b"ahead", 1_000);
    let last_ms = mesh.nodes[1].node.keyspace.last_stamp().ms();
    assert!(last_ms < at(2_000).wall_ms.get(), "{last_ms}");
    mesh.run(1_000..3_000);
    mesh.nodes[0].set(b"later", 3_000);
    mesh.nodes[1].ahead_ms = 0;
    mesh.run(3_000..4_000);
    mesh.all_show(["1", "later"], 4_000);
    assert_eq!(mesh.refused, 0);
}

#[test]
fn writes_of_a_clock_that_was_ahead_are_accepted_once_it_is_right() {
    let mut mesh = Mesh::new(vec![Clocked::new(1, 0), Clocked::new(2, HOUR_MS)]);
    // The node has not heard any other clock yet, so nothing limits its stamps.
    mesh.nodes[1].count(0);
    mesh.nodes[1].set(b"ahead", 0);
    mesh.run(0..5_000);
    assert!(mesh.refused > 0);
    assert_eq!(mesh.nodes[0].shows(5_000), ["", ""]);
    mesh.nodes[1].ahead_ms = 0;
    mesh.run(5_000..7_000);
    mesh.all_show(["1", "ahead"], 7_000);
    // A node that has merged the stamp gives later ones.
    mesh.nodes[0].set(b"later", 7_000);
    mesh.nodes[1].count(7_000);
    mesh.run(7_000..8_000);
    mesh.all_show(["2", "later"], 8_000);
}

#[test]
fn nodes_whose_clocks_were_all_ahead_go_on_together() {
    let mut mesh = Mesh::new(vec![Clocked::new(1, HOUR_MS), Clocked::new(2, HOUR_MS)]);
    mesh.run(0..1_000);
    mesh.nodes[0].set(b"ahead", 1_000);
    mesh.run(1_000..2_000);
    mesh.nodes.iter_mut().for_each(|node| node.ahead_ms = 0);
    mesh.nodes[1].set(b"later", 2_000);
    mesh.nodes[0].count(2_000);
    mesh.run(2_000..3_000);
    mesh.all_show(["1", "later"], 3_000);
    assert_eq!(mesh.refused, 0);
}
