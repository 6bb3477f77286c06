//! Heartbeats that take the short way leave a set as the general way does, on every node.

use headcount_base::limit::Reservation;
use headcount_base::{Replica, Stamp, Tag};
use headcount_crdt::wire::{Decoder, Encoder};
use headcount_crdt::{
    Compact, DeadlineRegister, DecodedState, Delta, HeldAmounts, LimitHolder, MemberDeadline,
    Members, MembersDelta, Tombstones, Write,
};
use proptest::prelude::*;
use std::collections::{BTreeMap, VecDeque};

const START_MS: u64 = 1_700_000_000_000;
const NODES: usize = 3;
/// Nothing expires during a run.
const LIFE_MS: u64 = 1_000_000;

#[derive(Clone, Copy, Debug)]
enum Op {
    /// A heartbeat for a member. Its deadline is this many milliseconds earlier than usual.
    Beat(u8, u64),
    Drain,
    /// The oldest delta of that node arrives.
    Receive(usize),
}

fn ops() -> impl Strategy<Value = Vec<(usize, u64, Op)>> {
    let op = prop_oneof![
        6 => (0u8..3).prop_map(|name| Op::Beat(name, 0)),
        1 => (0u8..3, 0u64..100_000).prop_map(|(name, earlier_ms)| Op::Beat(name, earlier_ms)),
        4 => Just(Op::Drain),
        8 => (0..NODES).prop_map(Op::Receive),
    ];
    // Pauses of any length give stamps and deadlines encodings of any length.
    let pause_ms = prop_oneof![0u64..2, 0u64..300, 0u64..5000];
    prop::collection::vec((0..NODES, pause_ms, op), 1..120)
}

#[derive(Default)]
struct Nodes {
    sets: [Compact<()>; NODES],
    has_written: [bool; NODES],
    /// The deltas on their way, by receiver and sender.
    sent: [[VecDeque<Vec<u8>>; NODES]; NODES],
    /// The deadline of each member's last heartbeat.
    expected: BTreeMap<u8, u64>,
    now_ms: u64,
    writes: u64,
    /// How many writes and merges have taken the short way.
    shortened: [usize; 2],
}

fn replica(node: usize) -> Replica {
    Replica { node: node as u32 + 1, epoch: 1 }
}

fn assert_same(one: &Compact<()>, other: &Compact<()>) {
    assert_eq!(*one.clone().into_full(), *other.clone().into_full());
    assert_eq!(one.digest(), other.digest());
}

impl Nodes {
    fn with_members(members: u8) -> Nodes {
        let mut nodes = Nodes { now_ms: START_MS, ..Nodes::default() };
        (0..members).for_each(|name| nodes.apply(0, Op::Beat(name, 0)));
        nodes.spread();
        nodes
    }

    fn apply(&mut self, node: usize, op: Op) {
        match op {
            Op::Beat(name, earlier_ms) => self.beat(node, name, self.now_ms + LIFE_MS - earlier_ms),
            Op::Drain => self.drain(node),
            Op::Receive(sender) => self.receive(node, sender),
        }
    }

    fn beat(&mut self, node: usize, name: u8, at_ms: u64) {
        self.writes += 1;
        let stamp = Stamp::new(self.now_ms, self.writes).expect("a stamp");
        let write = Write::new(self.now_ms, Tag::new(stamp, replica(node)), Tombstones::KEEP);
        let (set, deadline) = (&mut self.sets[node], MemberDeadline::Set(Some(at_ms)));
        let mut general = set.clone();
        general.change(&write, &[name], deadline, |()| {});
        match set.renew(&write, &[name], deadline) {
            Some(()) => self.shortened[0] += 1,
            None => _ = set.change(&write, &[name], deadline, |()| {}),
        }
        assert_same(set, &general);
        self.has_written[node] = true;
        self.expected.insert(name, at_ms);
    }

    fn drain(&mut self, node: usize) {
        if !std::mem::take(&mut self.has_written[node]) {
            return;
        }
        let (set, mut out) = (&mut self.sets[node], Encoder::new(Stamp::at_ms(self.now_ms)));
        if set.begin_delta(replica(node), true) {
            out.delta(&Delta::Members(Tag::NEVER, DeadlineRegister::default(), &*set));
            set.finish_delta();
        } else {
            let delta = set.take_delta(replica(node)).take::<()>().expect("a delta");
            out.delta(&Delta::Members(Tag::NEVER, DeadlineRegister::default(), &*delta));
        }
        let bytes = out.finish();
        for receiver in (0..NODES).filter(|receiver| *receiver != node) {
            self.sent[receiver][node].push_back(bytes.to_vec());
        }
    }

    fn receive(&mut self, node: usize, sender: usize) {
        let Some(bytes) = self.sent[node][sender].pop_front() else { return };
        let decoded = Decoder::new(&bytes).expect("a batch").state();
        let Ok(DecodedState::Members(.., delta)) = &decoded else { panic!("{decoded:?}") };
        let MembersDelta::Set(of_set) = delta else { panic!("{delta:?}") };
        let merge = |set: &mut Compact<()>| {
            assert!(set.merge_delta(delta, Tombstones::KEEP, true).expect("a set").is_contiguous);
        };
        let set = &mut self.sets[node];
        let mut general = set.clone();
        merge(&mut general);
        match set.merge_renewals(of_set, &mut false) {
            Some(()) => self.shortened[1] += 1,
            None => merge(set),
        }
        assert_same(set, &general);
    }

    /// Delivers everything, and checks that each member ends when its last heartbeat has said.
    fn spread(&mut self) {
        (0..NODES).for_each(|node| self.drain(node));
        for (node, sender) in (0..NODES * NODES).map(|pair| (pair / NODES, pair % NODES)) {
            while !self.sent[node][sender].is_empty() {
                self.receive(node, sender);
            }
        }
        for set in &self.sets {
            assert_eq!((set.len(), set.digest()), (self.expected.len(), self.sets[0].digest()));
            let mut purged = set.clone();
            let set = set.clone().into_full();
            for (name, at_ms) in &self.expected {
                assert_eq!(set.deadline_ms(&[*name]), Some(Some(*at_ms)));
            }
            let Some(&first_ms) = self.expected.values().min() else { continue };
            let _ = purged.purge_expired(first_ms, Tombstones::KEEP);
            assert_eq!(purged.len(), self.expected.values().filter(|it| **it > first_ms).count());
        }
    }
}

proptest! {
    #[test]
    fn a_member_ends_when_its_last_heartbeat_says(ops in ops()) {
        for members in [0, 3, 140] {
            let mut nodes = Nodes::with_members(members);
            for (node, pause_ms, op) in &ops {
                nodes.now_ms += pause_ms;
                nodes.apply(*node, *op);
            }
            nodes.spread();
        }
    }
}

#[test]
fn most_heartbeats_behind_a_load_balancer_take_the_short_way() {
    let mut nodes = Nodes::with_members(10);
    for turn in 0..600 {
        nodes.now_ms += 100;
        nodes.apply(turn % NODES, Op::Beat((turn % 10) as u8, 0));
        nodes.spread();
    }
    let [writes, merges] = nodes.shortened;
    assert!(writes >= 500 && merges >= 1000, "{writes} of 600 writes, {merges} of 1200 merges");
}

proptest! {
    /// LIMIT rewrites its window as a heartbeat does its member.
    #[test]
    fn a_window_is_rewritten_as_it_is_changed(
        requests in prop::collection::vec((0u64..3_000, 1u64..1_000, any::<bool>()), 2..40),
        keeps_tombstones in any::<bool>(),
    ) {
        let tombstones = if keeps_tombstones { Tombstones::KEEP } else { Tombstones::Drop };
        let (mut now_ms, mut buckets) = (START_MS, Vec::new());
        let name = LimitHolder::Window { replica: replica(0), opened: Stamp::at_ms(now_ms) }.to_name();
        let mut limits = [(); 2].map(|()| Compact::<HeldAmounts>::default());
        for (turn, (pause_ms, amount, is_drained)) in (0..).zip(requests) {
            now_ms += pause_ms;
            let tag = Tag::new(Stamp::new(now_ms, turn).expect("a stamp"), replica(0));
            let (write, reservation) = (Write::new(now_ms, tag, tombstones), Reservation { amount, expires_at_ms: now_ms + 10_000 });
            let (added, at_ms) = HeldAmounts::added(&buckets, reservation, now_ms);
            buckets = added.to_vec();
            let is_short = limits[0].overwrite(&write, &name, (&buckets, at_ms)).is_some();
            assert_eq!(is_short, turn > 0);
            for limit in &mut limits[usize::from(is_short)..] {
                let add = |held: &mut HeldAmounts| held.add(tag, reservation, now_ms);
                limit.change(&write, &name, MemberDeadline::Set(Some(at_ms)), add);
            }
            let [short, general] = limits.each_mut().map(|limit| {
                let is_sent = is_drained && keeps_tombstones;
                let delta = is_sent.then(|| limit.take_delta(replica(0)));
                (limit.clone().into_full(), limit.next_expiry_ms(), delta)
            });
            assert_eq!(short, general);
        }
    }
}
