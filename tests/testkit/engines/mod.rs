//! Replication engines whose frames a test delivers one by one.

pub mod mesh;

use headcount_base::{MonoMs, NodeId, UnixMs};
use headcount_crdt::Key;
use headcount_replication::{
    Arrival, ConnectionId, EncodedFrame, FrameReader, FrameWriter, InputFault, Now, PeerRefusal,
    ReplicaState, ReplicationEngine, ReplicationSettings,
};
use headcount_store::{ChangeHistory, KeyRef, Keyspace, Mode};

pub const WINDOW_BYTES: usize = 64 << 20;

pub struct Node {
    pub engine: ReplicationEngine,
    pub keyspace: Keyspace,
}

impl Node {
    /// Creates a node. `memory` is used as both its epoch and its node incarnation.
    pub fn new(node: u32, memory: u32, window_bytes: usize) -> Node {
        Node::with(ReplicationSettings { window_bytes, ..settings(node, memory) }, 0)
    }

    /// Creates a node that starts at the given time.
    pub fn with(settings: ReplicationSettings, ms: u64) -> Node {
        let me = settings.node.in_epoch(settings.epoch);
        let seed = u64::from(settings.node.get());
        Node {
            engine: ReplicationEngine::new(settings, seed, at(ms)),
            keyspace: Keyspace::new(1, me, ChangeHistory::Replicated, at(ms).wall_ms.get()),
        }
    }

    /// Starts a node with the state and the keys on its disk.
    pub fn restore(settings: ReplicationSettings, disk: &Disk, ms: u64) -> Node {
        let mut node = Node::with(settings.clone(), ms);
        for (name, state) in &disk.states {
            node.keyspace.merge_delta(0, name, state, at(ms).wall_ms.get());
        }
        node.engine = ReplicationEngine::restore(settings, disk.memory.clone(), 1, at(ms));
        node
    }

    /// Makes the node's state and the named keys durable. To be called after a tick.
    pub fn persist(&mut self, names: &[&[u8]]) -> Disk {
        let memory = self.engine.replica_state();
        self.engine.logs.persisted(&memory);
        let state = |name: &&[u8]| Some((name.to_vec(), self.keyspace.states().get(0, name)?));
        Disk { memory, states: names.iter().filter_map(state).collect() }
    }

    pub fn tick(&mut self, ms: u64) {
        self.engine.tick(&self.keyspace, at(ms));
    }

    /// Whether the engine asks for a tick.
    pub fn is_due(&self, ms: u64) -> bool {
        self.engine.next_wake_ms() <= at(ms).mono_ms
            || self.keyspace.has_dirty() && self.engine.ticks.drain_ms() <= at(ms).mono_ms
    }

    pub fn count(&self, name: &[u8], ms: u64) {
        let key = KeyRef::new(0, name);
        let mut keys = self.keyspace.open(key, Mode::Exclusive, at(ms).wall_ms.get());
        keys.add(key, 1).expect("a counter");
    }

    pub fn delete(&self, name: &[u8], ms: u64) {
        let key = KeyRef::new(0, name);
        self.keyspace.open(key, Mode::Exclusive, at(ms).wall_ms.get()).delete(key);
    }

    /// Has a key expire `in_ms` milliseconds later.
    pub fn expire(&self, name: &[u8], ms: u64, in_ms: u64) {
        let key = KeyRef::new(0, name);
        let mut keys = self.keyspace.open(key, Mode::Exclusive, at(ms).wall_ms.get());
        keys.set_deadline(key, Some((at(ms).wall_ms + in_ms).get()));
    }

    pub fn value(&self, name: &[u8], ms: u64) -> String {
        let key = KeyRef::new(0, name);
        let keys = self.keyspace.open(key, Mode::Exclusive, at(ms).wall_ms.get());
        let text = keys.string(key).expect("a string");
        text.map(|text| String::from_utf8_lossy(&text).into_owned()).unwrap_or_default()
    }

    pub fn tombstones(&self, ms: u64) -> u64 {
        self.engine.status(at(ms)).with_keys(&self.keyspace).tombstones_waiting
    }

    pub fn closed(&mut self, connections: &[ConnectionId], ms: u64) {
        connections.iter().for_each(|connection| self.engine.closed(*connection, at(ms)));
    }
}

/// What a node has made durable.
pub struct Disk {
    memory: ReplicaState,
    states: Vec<(Vec<u8>, Key)>,
}

/// Settings of a node that knows no seed addresses. `memory` is its epoch and its node incarnation.
pub fn settings(node: u32, memory: u32) -> ReplicationSettings {
    ReplicationSettings {
        node: NodeId::new(node),
        epoch: memory,
        incarnation: memory.into(),
        address: format!("node-{node}:7000"),
        group: "main".to_owned(),
        seeds: Vec::new(),
        tick_ms: 5,
        window_bytes: WINDOW_BYTES,
        // Tests make gaps by a small window.
        unsent_kept_ms: 0,
        garbage_budget_bytes: 16 << 20,
        folds_writers: true,
        page: headcount_replication::PageSize::USUAL,
        sync_interval_ms: 5_000,
        scrub_interval_ms: u64::MAX,
        forget_after_ms: u64::MAX,
        max_stamp_ahead_ms: 60_000,
        clock_warning_ms: 500,
        syncs_before_sending: false,
        node_timeout_ms: 3_000,
        databases: 1,
        survives: false,
    }
}

pub fn at(ms: u64) -> Now {
    Now::new(UnixMs::new(1_000_000 + ms), MonoMs::new(ms))
}

pub fn dial(
    from: &mut Node,
    to: &mut Node,
    connection: ConnectionId,
    ms: u64,
) -> Result<(), PeerRefusal> {
    let address = to.engine.settings().address.clone();
    let (mine, theirs) = (from.engine.greeting(), to.engine.greeting());
    match to.engine.accept(connection, mine, Arrival::Direct, at(ms)) {
        Ok(resume) => from.engine.opened(connection, &address, theirs, resume, at(ms)),
        Err(refusal) => {
            from.engine.refused(&address, Some(refusal.clone()), at(ms));
            Err(refusal)
        }
    }
}

/// Delivers everything that `from` has to send, and returns the number of frames.
pub fn hand_over(from: &mut Node, to: &mut Node, connection: ConnectionId, ms: u64) -> usize {
    std::iter::from_fn(|| hand_over_one(from, to, connection, ms).then_some(())).count()
}

/// Delivers the next frame that `from` has to send. Returns whether there was one.
pub fn hand_over_one(from: &mut Node, to: &mut Node, connection: ConnectionId, ms: u64) -> bool {
    let frame = from.engine.next_frame(connection);
    frame.iter().for_each(|frame| deliver(frame, to, connection, ms));
    frame.is_some()
}

/// Returns the bytes of frames that are written together.
pub fn encode<'f>(
    writer: &mut FrameWriter,
    frames: impl IntoIterator<Item = &'f EncodedFrame>,
) -> Vec<u8> {
    let mut bytes = Vec::new();
    for frame in frames {
        writer.push(frame, &mut |piece| bytes.extend_from_slice(&piece));
    }
    writer.flush(&mut |piece| bytes.extend_from_slice(&piece));
    bytes
}

/// Delivers a frame that was sent on `connection`.
pub fn deliver(frame: &EncodedFrame, to: &mut Node, connection: ConnectionId, ms: u64) {
    assert!(try_to_deliver(frame, to, connection, ms), "the connection is closed");
}

/// Like [`deliver`], but returns false if the receiver has closed the connection.
fn try_to_deliver(frame: &EncodedFrame, to: &mut Node, connection: ConnectionId, ms: u64) -> bool {
    let mut reader = FrameReader::new(1 << 30);
    reader.push(&frame.encode(0));
    let frame = reader.next_frame().expect("a good frame").expect("a whole one");
    match to.engine.receive(&to.keyspace, connection, &frame, at(ms)) {
        Err(InputFault::Superseded) => false,
        received => received.map(|_| true).expect("it is understood"),
    }
}

/// Runs two nodes that are connected by `connections` over a range of time.
pub fn run(
    a: &mut Node,
    b: &mut Node,
    connections: [ConnectionId; 2],
    times_ms: std::ops::Range<u64>,
) {
    for ms in times_ms.step_by(50) {
        a.tick(ms);
        b.tick(ms);
        while hand_over(a, b, connections[0], ms) + hand_over(b, a, connections[1], ms) > 0 {}
    }
}
