//! One node of three restarts a thousand times without its latest writes, while all three count.
//! Every count that had reached another node counts once (rule R1 in `docs/design/replication.md`),
//! and the size of the state does not grow.

use crate::engines::{Node, at, dial, hand_over, settings};
use headcount_base::Replica;
use headcount_base::Stamp;
use headcount_crdt::MemberDeadline;
use headcount_replication::batch::{Deltas, EncodedStates};
use headcount_replication::replay::merge;
use headcount_replication::{
    ConnectionId, JournalRecord, JournalReplay, ReplicationEngine, ReplicationSettings, Saving,
    StateBlock,
};
use headcount_store::{ChangeHistory, DrainExtent, KeyRef, Keyspace, LoadPartition, Missing, Mode};

const RESTARTS: u64 = 1_000;
/// Number of restarts after which nothing may grow any more.
const FEW: u64 = 300;
const ROUND_MS: u64 = 6_000;
const TICK_MS: usize = 100;
const COUNTER: &[u8] = b"views";
const SET: &[u8] = b"online";
/// Number of members that are added and removed in turn.
const MEMBERS: u64 = 8;

/// A node with a log, which is replaced by a snapshot at every start.
struct Machine {
    node: Node,
    snapshot: Vec<JournalRecord>,
    states: Option<StateBlock>,
    log: Vec<JournalRecord>,
}

impl Machine {
    fn new(node: u32) -> Machine {
        let log = Vec::new();
        Machine::start(node, 0, Disk { snapshot: Vec::new(), states: None, log }, 0)
    }

    fn start(node: u32, start: u64, disk: Disk, ms: u64) -> Machine {
        crate::simulator::runner::fix_hash_seed();
        let epoch = 10 * start as u32 + node;
        let seeds = vec!["node-9:7000".to_owned()];
        let incarnation = u64::from(node);
        let settings =
            ReplicationSettings { survives: true, seeds, incarnation, ..settings(node, epoch) };
        let me = Replica { node, epoch };
        let keyspace = Keyspace::new(1, me, ChangeHistory::Replicated, at(ms).wall_ms.get());
        let mut engine = ReplicationEngine::new(settings, u64::from(epoch), at(ms));
        engine.logs.keep_journal();
        let (mut replay, now_ms) = (JournalReplay::default(), at(ms).wall_ms);
        let apply = |replay: &mut JournalReplay, records: &[JournalRecord]| {
            for JournalRecord { kind, payload } in records {
                replay.apply(&keyspace, *kind, payload, now_ms).expect("what was written");
            }
        };
        apply(&mut replay, &disk.snapshot);
        if let Some(StateBlock { count, bytes, stable }) = &disk.states {
            let states = EncodedStates { bytes, count: *count };
            merge(&keyspace, states, LoadPartition::WHOLE, now_ms).expect("what was saved");
            apply(&mut replay, stable.as_slice());
        }
        apply(&mut replay, &disk.log);
        if let Some(memory) = replay.into_replica_state() {
            engine.resume(&keyspace, memory, at(ms)).expect("the last memory");
        }
        keyspace.converter().rewrite_as(engine.membership.identity().writes_as(), now_ms.get());
        let Disk { snapshot, states, log } = disk;
        let mut machine = Machine { node: Node { engine, keyspace }, snapshot, states, log };
        machine.keep(ms);
        machine.save();
        machine
    }

    /// Ends the process and returns what its disk holds.
    fn halt(self) -> Disk {
        Disk { snapshot: self.snapshot, states: self.states, log: self.log }
    }

    /// Makes everything durable that the node has written so far.
    fn keep(&mut self, ms: u64) {
        let Node { engine, keyspace } = &mut self.node;
        engine.flush(keyspace, DrainExtent::Whole, at(ms));
        while let Some(group) = engine.take_record_group(keyspace, at(ms)) {
            self.log.extend(group.records);
            engine.note_durable(group.number);
        }
    }

    fn save(&mut self) {
        let Node { engine, keyspace } = &mut self.node;
        let mut saving = Saving::new(keyspace.last_stamp());
        for part in 0..keyspace.saver().parts() {
            let saved = keyspace.saver().save(
                0,
                part,
                |name, state, stable| {
                    saving.push(0, name, state, stable).then_some(()).ok_or("too large")
                },
                || Ok(()),
            );
            saved.expect("a small state");
        }
        (self.states, self.snapshot) = (Some(saving.take()), vec![engine.replica_state().record()]);
        self.log.clear();
    }

    fn count(&self, ms: u64) -> u64 {
        self.node.count(COUNTER, ms);
        1
    }

    fn meet(&self, round: u64, ms: u64) {
        let key = KeyRef::new(0, SET);
        let mut keys = self.node.keyspace.open(key, Mode::Exclusive, at(ms).wall_ms.get());
        let edited = keys.edit_set(key, Missing::Create, |set| {
            set.insert(&[(round % MEMBERS) as u8], MemberDeadline::Keep);
            set.remove(&[((round + 3) % MEMBERS) as u8]);
        });
        edited.expect("a set");
    }

    fn is_ready(&self) -> bool {
        self.node.engine.handles().readiness.is_ready()
    }

    /// The size of both keys' states and of the `ReplicaState` in bytes, and the counter's number
    /// of slots.
    fn sizes(&self) -> [usize; 3] {
        let mut deltas = Deltas::new(Stamp::NEVER);
        let state = |name| self.node.keyspace.states().get(0, name).expect("a key");
        let slots = state(COUNTER).generations()[0].counter().cells().len();
        deltas.push(0, COUNTER, &state(COUNTER));
        deltas.push(0, SET, &state(SET));
        [deltas.bytes(), self.node.engine.replica_state().record().payload.len(), slots]
    }
}

struct Disk {
    snapshot: Vec<JournalRecord>,
    states: Option<StateBlock>,
    log: Vec<JournalRecord>,
}

struct Three {
    machines: [Machine; 3],
    connections: Vec<(usize, usize, ConnectionId)>,
    last_connection_id: ConnectionId,
}

impl Three {
    fn connect(&mut self, a: usize, b: usize, ms: u64) {
        for (from, to) in [(a, b), (b, a)] {
            self.last_connection_id += 1;
            let [dialler, acceptor] = self.machines.get_disjoint_mut([from, to]).expect("two");
            let connection_id = self.last_connection_id;
            dial(&mut dialler.node, &mut acceptor.node, connection_id, ms).expect("it may come");
            self.connections.push((from, to, connection_id));
        }
    }

    /// Closes all connections of a node.
    fn cut(&mut self, node: usize, ms: u64) {
        for (from, to, connection_id) in
            self.connections.extract_if(.., |(a, b, _)| *a == node || *b == node)
        {
            self.machines[from].node.closed(&[connection_id], ms);
            self.machines[to].node.closed(&[connection_id], ms);
        }
    }

    fn exchange(&mut self, ms: u64, is_on: impl Fn(usize, usize) -> bool) {
        let mut handed = 1;
        while handed > 0 {
            handed = 0;
            for (from, to, connection_id) in
                self.connections.iter().filter(|(a, b, _)| is_on(*a, *b))
            {
                let [a, b] = self.machines.get_disjoint_mut([*from, *to]).expect("two");
                handed += hand_over(&mut a.node, &mut b.node, *connection_id, ms);
            }
        }
    }

    fn run(&mut self, times_ms: std::ops::Range<u64>) {
        for ms in times_ms.step_by(TICK_MS) {
            for machine in &mut self.machines {
                machine.node.tick(ms);
                machine.keep(ms);
            }
            self.exchange(ms, |_, _| true);
        }
    }
}

/// Starts the node without peers, lets it count once and kills it, so that one more epoch is used
/// that no other node has heard of.
fn start_alone(disk: Disk, start: u64, ms: u64) -> (Disk, u64) {
    let mut machine = Machine::start(1, start, disk, ms);
    (0..=2_000).step_by(100).for_each(|after_ms| machine.node.tick(ms + after_ms));
    assert!(machine.is_ready(), "nobody answers, and it takes a fresh epoch");
    let counted = machine.count(ms + 2_000);
    machine.keep(ms + 2_000);
    (machine.halt(), counted)
}

#[test]
fn trap_2_a_node_that_starts_a_thousand_times_keeps_no_more_than_one_that_started_a_few_times() {
    let mut three = Three {
        machines: [1, 2, 3].map(Machine::new),
        connections: Vec::new(),
        last_connection_id: 0,
    };
    let (mut counted, mut start) = (0, 0);
    let mut early = None;
    [(0, 1), (0, 2), (1, 2)].into_iter().for_each(|(a, b)| three.connect(a, b, 0));
    three.run(0..ROUND_MS);
    for round in 1..=RESTARTS {
        let ms = round * ROUND_MS;
        for machine in &three.machines {
            assert!(machine.is_ready(), "round {round}");
            counted += machine.count(ms);
            machine.meet(round + u64::from(machine.node.engine.settings().node.get()), ms);
        }
        three.machines.iter_mut().for_each(|machine| machine.node.tick(ms));
        // The first node's writes have reached one or both of the others, and the node has not made
        // them durable.
        three.exchange(ms, |from, to| (from, to) != (0, 2) || round % 3 == 0);
        // Counts that are not drained yet are lost in the restart.
        three.machines[0].count(ms);
        three.cut(0, ms);
        start += 1;
        let first = std::mem::replace(&mut three.machines[0], Machine::new(9));
        let mut disk = first.halt();
        if round % 10 == 0 {
            let (after, alone) = start_alone(disk, start, ms + 1);
            (disk, counted, start) = (after, counted + alone, start + 1);
        }
        three.machines[0] = Machine::start(1, start, disk, ms + 2_100);
        [(0, 1), (0, 2)].into_iter().for_each(|(a, b)| three.connect(a, b, ms + 2_100));
        three.run(ms + 2_100..ms + ROUND_MS);
        for machine in &three.machines {
            let shown = machine.node.value(COUNTER, ms + ROUND_MS - 1);
            assert_eq!(shown, counted.to_string(), "after restart {round}");
        }
        if round == FEW {
            early = Some([0, 1, 2].map(|node| three.machines[node].sizes()));
        }
    }
    let late = [0, 1, 2].map(|node| three.machines[node].sizes());
    println!("after {FEW} starts {early:?}, in the end {late:?}");
    for (early, late) in early.expect("sizes").into_iter().zip(late) {
        assert!(late[2] <= early[2] && late[2] <= 3 + 16, "slots: {early:?}, {late:?}");
        assert!(late[0] <= early[0] + 40, "states: {early:?}, {late:?}");
        assert!(late[1] <= early[1] + 40, "memory: {early:?}, {late:?}");
    }
}

#[test]
fn a_node_that_never_meets_another_takes_a_bounded_number_of_epochs() {
    let mut first = Machine::new(1);
    first.meet(0, 0);
    first.keep(0);
    let mut disk = first.halt();
    for start in 1..=40 {
        (disk, _) = start_alone(disk, start, start * ROUND_MS);
    }
    let machine = Machine::start(1, 41, disk, 41 * ROUND_MS);
    assert_eq!(machine.node.value(COUNTER, 41 * ROUND_MS), "40");
    let [_, _, slots] = machine.sizes();
    assert!(slots <= 16, "{slots} slots");
}
