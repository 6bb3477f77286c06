//! A full mesh of engines, with one connection that can be slow.

use super::{Node, at, deliver, dial};
use headcount_replication::message::{ControlMessage, KIND_CONTROL};
use headcount_replication::{ConnectionId, EncodedFrame, PeerRefusal};
use std::collections::{BTreeSet, VecDeque};

const NODES_MAX: usize = 1_000;

/// All nodes in the order in which they joined.
#[derive(Default)]
pub struct Mesh {
    pub nodes: Vec<Node>,
    slow: Option<Slow>,
}

/// A connection on which frames are held back, from the first frame of a kind on.
struct Slow {
    connection: ConnectionId,
    kind: u8,
    on_its_way: VecDeque<EncodedFrame>,
}

/// A frame that was delivered, with the positions of its sender and its receiver.
pub struct Sent {
    pub from: usize,
    pub to: usize,
    pub frame: EncodedFrame,
}

impl Sent {
    pub fn bytes(&self) -> usize {
        self.frame.encode(0).len()
    }

    /// The control message in the frame; `None` for other frames, and for compressed ones.
    pub fn message(&self) -> Option<ControlMessage> {
        ControlMessage::read(self.frame.payload()).filter(|_| self.frame.kind() == KIND_CONTROL)
    }
}

impl Mesh {
    /// Adds a node and connects it with all others.
    pub fn join(&mut self, node: Node, ms: u64) {
        let newcomer = self.nodes.len();
        self.nodes.push(node);
        (0..newcomer).for_each(|other| self.connect(newcomer, other, ms));
    }

    /// Replaces a node by its next process, which has no connections yet.
    pub fn restart(&mut self, node: usize, process: Node, ms: u64) {
        self.nodes[node] = process;
        for other in (0..self.nodes.len()).filter(|other| *other != node) {
            self.nodes[other].closed(&[connection(node, other), connection(other, node)], ms);
        }
    }

    /// Cuts a node off from all others. What it has just sent is lost.
    pub fn cut_off(&mut self, node: usize, ms: u64) {
        for other in (0..self.nodes.len()).filter(|other| *other != node) {
            let connections = [connection(node, other), connection(other, node)];
            self.slow.take_if(|slow| connections.contains(&slow.connection));
            while self.nodes[node].engine.next_frame(connections[0]).is_some() {}
            self.nodes[node].closed(&connections, ms);
            self.nodes[other].closed(&connections, ms);
        }
    }

    /// Closes both connections between two nodes.
    pub fn cut(&mut self, one: usize, other: usize, ms: u64) {
        for node in [one, other] {
            self.nodes[node].closed(&[connection(one, other), connection(other, one)], ms);
        }
    }

    /// Has `from` dial `to`, which may refuse it.
    pub fn dial(&mut self, from: usize, to: usize, ms: u64) -> Result<(), PeerRefusal> {
        let (dialler, acceptor) = pair(&mut self.nodes, from, to);
        dial(dialler, acceptor, connection(from, to), ms)
    }

    /// Connects two nodes in both directions.
    pub fn connect(&mut self, one: usize, other: usize, ms: u64) {
        for [from, to] in [[other, one], [one, other]] {
            let (dialler, acceptor) = pair(&mut self.nodes, from, to);
            dial(dialler, acceptor, connection(from, to), ms).expect("it may come");
        }
    }

    /// Holds back the next frame of this kind that `from` sends to `to`, and all frames after it.
    /// Meanwhile the receiver sees a few bytes arrive now and then.
    pub fn slow_down(&mut self, from: usize, to: usize, kind: u8) {
        let on_its_way = VecDeque::new();
        self.slow = Some(Slow { connection: connection(from, to), kind, on_its_way });
    }

    /// Delivers the frames that were held back, and returns their number.
    pub fn speed_up(&mut self, ms: u64) -> usize {
        let Some(slow) = self.slow.take() else {
            return 0;
        };
        let to = &mut self.nodes[slow.connection as usize % NODES_MAX];
        slow.on_its_way.iter().for_each(|frame| deliver(frame, to, slow.connection, ms));
        slow.on_its_way.len()
    }

    /// Runs all nodes over a range of time.
    pub fn run(&mut self, times_ms: std::ops::Range<u64>) {
        for ms in times_ms.step_by(50) {
            self.nodes.iter_mut().for_each(|node| node.tick(ms));
            self.exchange_all(ms);
            if let Some(slow) = self.slow.as_ref().filter(|slow| !slow.on_its_way.is_empty()) {
                self.nodes[slow.connection as usize % NODES_MAX].engine.peers.transferred(
                    slow.connection,
                    1,
                    at(ms),
                );
            }
        }
    }

    /// Runs all nodes over a range of time, and ticks each only when it asks for it. Returns the
    /// number of ticks.
    pub fn run_on_demand(&mut self, times_ms: std::ops::Range<u64>) -> usize {
        let mut ticks = 0;
        for ms in times_ms {
            loop {
                self.exchange_all(ms);
                let Some(node) = self.nodes.iter_mut().find(|node| node.is_due(ms)) else {
                    break;
                };
                node.tick(ms);
                // Nothing answers at the addresses of nodes that are cut off.
                node.engine.dials(at(ms));
                ticks += 1;
            }
        }
        ticks
    }

    fn exchange_all(&mut self, ms: u64) {
        while self.exchange(ms) > 0 {}
    }

    /// Ticks the nodes that ask for it, and delivers what all have to send by then, but not yet the
    /// replies. Returns the number of bytes.
    pub fn step(&mut self, ms: u64) -> usize {
        self.step_and_list(ms).iter().map(Sent::bytes).sum()
    }

    /// Like [`Mesh::step`], but returns the frames.
    pub fn step_and_list(&mut self, ms: u64) -> Vec<Sent> {
        self.tick_due(ms);
        let sent = self.take_frames(0..self.nodes.len());
        self.deliver_all(&sent, ms);
        sent
    }

    /// Like [`Mesh::step`], but replies are delivered too, until there are none.
    pub fn step_with_replies(&mut self, ms: u64) {
        let mut senders = self.tick_due(ms);
        while !senders.is_empty() {
            let sent = self.take_frames(senders);
            self.deliver_all(&sent, ms);
            senders = sent.iter().map(|sent| sent.to).collect();
        }
    }

    /// Ticks the nodes that ask for it, and returns their positions.
    fn tick_due(&mut self, ms: u64) -> BTreeSet<usize> {
        let due: BTreeSet<usize> =
            (0..self.nodes.len()).filter(|node| self.nodes[*node].is_due(ms)).collect();
        due.iter().for_each(|node| self.nodes[*node].tick(ms));
        due
    }

    fn take_frames(&mut self, senders: impl IntoIterator<Item = usize>) -> Vec<Sent> {
        let mut sent = Vec::new();
        for from in senders {
            let engine = &mut self.nodes[from].engine;
            let waiting =
                engine.peers.outgoing_ids().filter_map(|it| engine.connection_with_frames(it.0));
            for connection in waiting.collect::<Vec<_>>() {
                let (frames, to) = (
                    std::iter::from_fn(|| engine.next_frame(connection)),
                    connection as usize % NODES_MAX,
                );
                sent.extend(frames.map(|frame| Sent { from, to, frame }));
            }
        }
        sent
    }

    fn deliver_all(&mut self, sent: &[Sent], ms: u64) {
        for Sent { from, to, frame } in sent {
            deliver(frame, &mut self.nodes[*to], connection(*from, *to), ms);
        }
    }

    /// Delivers everything that the nodes have to send, and returns the number of frames.
    fn exchange(&mut self, ms: u64) -> usize {
        let mut arrived = 0;
        let count = self.nodes.len();
        let ways = (0..count).flat_map(|from| (0..count).map(move |to| (from, to)));
        for (from, to) in ways.filter(|(from, to)| from != to) {
            let connection = connection(from, to);
            while let Some(frame) = self.nodes[from].engine.next_frame(connection) {
                let slow = self.slow.as_mut().filter(|slow| slow.connection == connection);
                match slow.filter(|slow| slow.kind == frame.kind() || !slow.on_its_way.is_empty()) {
                    Some(slow) => slow.on_its_way.push_back(frame),
                    None if super::try_to_deliver(&frame, &mut self.nodes[to], connection, ms) => {
                        arrived += 1;
                    }
                    None => {
                        [from, to].iter().for_each(|it| self.nodes[*it].closed(&[connection], ms))
                    }
                }
            }
        }
        arrived
    }
}

/// The number of the connection on which `from` dials `to`.
fn connection(from: usize, to: usize) -> ConnectionId {
    (NODES_MAX * (from + 1) + to) as ConnectionId
}

fn pair(nodes: &mut [Node], one: usize, other: usize) -> (&mut Node, &mut Node) {
    let [one, other] = nodes.get_disjoint_mut([one, other]).expect("two nodes");
    (one, other)
}
