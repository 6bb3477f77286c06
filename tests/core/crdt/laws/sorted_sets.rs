//! The operations on sorted sets that the laws are checked with, and the merge rules stated over
//! sets of events instead of states.

use crate::crdt::laws::cluster::{Cluster, START_MS, Subject, schedules};
use crate::crdt::laws::lattices::member_deadlines;
use headcount_base::{Stamp, Tag};
use headcount_crdt::{
    FullMembers, Key, MemberDeadline, Mergeable, Score, ScoreRule, SortedSet, Tombstones, Write,
};
use proptest::prelude::*;
use std::collections::{BTreeMap, BTreeSet};

#[derive(Clone, Debug)]
pub enum ScoreOp {
    WriteBy(ScoreRule, f64),
    Write(f64),
    Count(f64),
    Reset,
}

fn finite() -> impl Strategy<Value = f64> {
    let special = vec![0.1, 0.2, -0.0, 1e17, 1e300, -1e300, f64::MAX, 5e-324];
    let special = prop::sample::select(special);
    prop_oneof![3 => (-9i32..10).prop_map(f64::from), 2 => special, 1 => -1e9..1e9f64]
}

fn scores() -> impl Strategy<Value = f64> {
    let infinite = prop::sample::select(vec![f64::INFINITY, f64::NEG_INFINITY]);
    prop_oneof![4 => finite(), 1 => infinite]
}

impl Subject for Score {
    type Op = ScoreOp;
    type World = ();

    fn ops() -> BoxedStrategy<ScoreOp> {
        prop_oneof![
            4 => finite().prop_map(ScoreOp::Count),
            3 => scores().prop_map(ScoreOp::Write),
            1 => scores().prop_map(|score| ScoreOp::WriteBy(ScoreRule::Highest, score)),
            1 => scores().prop_map(|score| ScoreOp::WriteBy(ScoreRule::Lowest, score)),
            1 => Just(ScoreOp::Reset),
        ]
        .boxed()
    }

    /// Whatever was merged before, the writer sees the score that a single Redis would have
    /// computed from what the writer saw.
    fn apply(&mut self, op: &ScoreOp, write: &Write, _: usize, (): &mut ()) {
        let to = match (op, self.get()) {
            (ScoreOp::Reset, _) => return self.reset(),
            (ScoreOp::Count(by), Some(seen)) => seen + by,
            (ScoreOp::Count(score) | ScoreOp::Write(score) | ScoreOp::WriteBy(_, score), _) => {
                *score
            }
        };
        match op {
            ScoreOp::Count(_) if !to.is_nan() => self.count_to(write.tag, to),
            ScoreOp::WriteBy(rule, _) => self.write_by(*rule, write.tag, to),
            ScoreOp::Write(_) => Score::write(self, write.tag, to),
            _ => return,
        }
        assert_eq!(self.get().map(f64::to_bits), Some(to.to_bits()));
    }

    fn merge(&mut self, other: &Self) {
        Mergeable::merge(self, other);
    }

    fn max_stamp(&self) -> Stamp {
        Mergeable::max_stamp(self)
    }
}

#[derive(Clone, Debug)]
pub enum SortedOp {
    Write(u8, f64, MemberDeadline),
    Count(u8, f64),
    Expire(u8, Option<u64>),
    Remove(u8),
    Settle,
    Reset,
}

impl Subject for SortedSet {
    type Op = SortedOp;
    type World = ();

    fn ops() -> BoxedStrategy<SortedOp> {
        let name = 0u8..5;
        let at_ms = prop::option::of((0u64..300).prop_map(|ms| START_MS + ms));
        prop_oneof![
            4 => (name.clone(), scores(), member_deadlines())
                .prop_map(|(name, score, at)| SortedOp::Write(name, score, at)),
            4 => (name.clone(), finite()).prop_map(|(name, by)| SortedOp::Count(name, by)),
            2 => (name.clone(), at_ms).prop_map(|(name, at)| SortedOp::Expire(name, at)),
            2 => name.prop_map(SortedOp::Remove),
            1 => Just(SortedOp::Settle),
            1 => Just(SortedOp::Reset),
        ]
        .boxed()
    }

    fn apply(&mut self, op: &SortedOp, write: &Write, _: usize, (): &mut ()) {
        self.purge_expired(write.now_ms, Tombstones::KEEP);
        let keep = MemberDeadline::Keep;
        match op {
            SortedOp::Write(name, score, deadline) => {
                self.change(write, &[*name], *deadline, |value| value.write(write.tag, *score));
            }
            SortedOp::Expire(name, at_ms) if self.contains(&[*name]) => {
                self.change(write, &[*name], MemberDeadline::Set(*at_ms), |_| {});
            }
            SortedOp::Settle | SortedOp::Expire(..) => {}
            SortedOp::Count(name, by) => {
                let to =
                    self.get(&[*name]).and_then(|score| score.get()).map_or(*by, |seen| seen + by);
                if !to.is_nan() {
                    self.change(write, &[*name], keep, |value| value.count_to(write.tag, to));
                }
            }
            SortedOp::Remove(name) => {
                let was_in = self.contains(&[*name]);
                assert_eq!(self.remove(&[*name], Tombstones::KEEP), was_in);
            }
            SortedOp::Reset => {
                self.reset(Tombstones::KEEP);
                assert!(self.is_empty());
            }
        }
        check_order(self);
    }

    fn merge(&mut self, other: &Self) {
        SortedSet::merge(self, other, Tombstones::KEEP);
        check_order(self);
    }

    fn max_stamp(&self) -> Stamp {
        FullMembers::max_stamp(self)
    }
}

/// Checks that the index by score has exactly the members of the set, in the order of their scores.
fn check_order(set: &SortedSet) {
    let mut members: Vec<(f64, &[u8])> = set
        .iter()
        .map(|name| {
            (set.get(name).and_then(|score| score.get()).expect("a member has a score"), name)
        })
        .collect();
    members.sort_by(|a, b| a.partial_cmp(b).expect("no score is a NaN"));
    let order: Vec<(f64, &[u8])> =
        set.index().range(0..set.len()).map(|(name, score)| (score, name)).collect();
    assert_eq!(order, members);
    assert_eq!(set.index().range(0..usize::MAX).len(), set.len());
    for (rank, (score, name)) in members.into_iter().enumerate() {
        assert_eq!(set.index().rank(score, name), rank);
    }
    assert_eq!(set.digest(), set.digest_from_scratch());
}

pub fn apply_to_sorted(key: &mut Key, op: &SortedOp, write: &Write) {
    let now_ms = write.now_ms;
    match op {
        SortedOp::Write(name, score, deadline) => {
            let before = key.member_deadline_ms::<Score>(now_ms, &[*name]);
            key.write_score(write, &[*name], *score, *deadline);
            assert_eq!(key.score(now_ms, &[*name]), Some(*score));
            let after = match (deadline, before) {
                (
                    MemberDeadline::Set(at_ms)
                    | MemberDeadline::Change(at_ms)
                    | MemberDeadline::Repeat(at_ms),
                    _,
                ) => *at_ms,
                (_, Some(before)) => before,
                (MemberDeadline::IfNew(at_ms), None) => Some(*at_ms),
                (MemberDeadline::Keep, None) => None,
            };
            assert_eq!(key.member_deadline_ms::<Score>(now_ms, &[*name]), Some(after));
        }
        SortedOp::Expire(name, at_ms) => {
            let was_in = key.score(now_ms, &[*name]).is_some();
            assert_eq!(key.expire_member::<Score>(write, &[*name], *at_ms), was_in);
        }
        SortedOp::Settle => {}
        SortedOp::Count(name, by) => {
            let to = key.score(now_ms, &[*name]).map_or(*by, |seen| seen + by);
            if !to.is_nan() {
                key.count_score_to(write, &[*name], to);
                let seen = key.score(now_ms, &[*name]).expect("it is in");
                let is_close = seen == to || (seen - to).abs() <= to.abs().max(by.abs()) * 1e-9;
                assert!(is_close, "{seen} is not {to}");
            }
        }
        SortedOp::Remove(name) => {
            let was_in = key.score(now_ms, &[*name]).is_some();
            assert_eq!(key.remove_member::<Score>(write, &[*name]), was_in);
            assert_eq!(key.score(now_ms, &[*name]), None);
        }
        SortedOp::Reset => key.delete(write),
    }
}

/// What happened to a member, as far as a node or command knows.
#[derive(Clone, Debug, Default, PartialEq)]
struct Events {
    /// The i-th increment adds 4^i, so a lost or doubled one shows in the sum.
    counted: BTreeSet<u32>,
    written: BTreeMap<Tag, u32>,
    /// The events that a write or removal had seen.
    reset: BTreeSet<Event>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Event {
    Counted(u32),
    Written(Tag),
}

impl Events {
    fn reset(&mut self) {
        self.reset.extend(self.counted.iter().map(|event| Event::Counted(*event)));
        self.reset.extend(self.written.keys().map(|tag| Event::Written(*tag)));
    }

    fn merge(&mut self, other: &Events) {
        self.counted.extend(&other.counted);
        self.written.extend(&other.written);
        self.reset.extend(&other.reset);
    }

    fn score(&self) -> Option<f64> {
        let is_left = |event: &Event| !self.reset.contains(event);
        let mut written = self.written.iter().filter(|(tag, _)| is_left(&Event::Written(**tag)));
        let base = written.next_back().map(|(_, score)| f64::from(*score));
        let counted = self.counted.iter().filter(|event| is_left(&Event::Counted(**event)));
        let sum = counted.map(|event| 4f64.powi(*event as i32)).reduce(|a, b| a + b);
        match (base, sum) {
            (None, None) => None,
            (base, sum) => Some(base.unwrap_or(0.0) + sum.unwrap_or(0.0)),
        }
    }
}

/// The sums of more increments would not be exact.
const COUNTED_MAX: u32 = 24;

#[derive(Clone, Debug)]
enum RuleOp {
    Write(u8, u32),
    Count(u8),
    Remove(u8),
    Reset,
}

/// A sorted set, and the events of its members.
#[derive(Clone, Debug, Default, PartialEq)]
struct Ruled {
    set: SortedSet,
    events: BTreeMap<u8, Events>,
}

impl Ruled {
    fn check(&self) {
        let seen = |name: &u8| self.set.get(&[*name]).and_then(|score| score.get());
        for (name, events) in &self.events {
            assert_eq!(seen(name), events.score(), "{name}: {events:?}");
        }
        assert_eq!(self.set.len(), self.events.values().filter_map(Events::score).count());
    }
}

impl Subject for Ruled {
    type Op = RuleOp;
    type World = BTreeMap<u8, u32>;

    fn ops() -> BoxedStrategy<RuleOp> {
        let name = 0u8..2;
        prop_oneof![
            2 => (name.clone(), 0u32..3).prop_map(|(name, score)| RuleOp::Write(name, score)),
            6 => name.clone().prop_map(RuleOp::Count),
            2 => name.prop_map(RuleOp::Remove),
            1 => Just(RuleOp::Reset),
        ]
        .boxed()
    }

    fn apply(&mut self, op: &RuleOp, write: &Write, _: usize, world: &mut BTreeMap<u8, u32>) {
        let keep = MemberDeadline::Keep;
        match op {
            RuleOp::Write(name, score) => {
                let to = f64::from(*score);
                self.set.change(write, &[*name], keep, |value| value.write(write.tag, to));
                let events = self.events.entry(*name).or_default();
                events.reset();
                events.written.insert(write.tag, *score);
            }
            RuleOp::Count(name) => {
                let next = world.entry(*name).or_default();
                if *next == COUNTED_MAX {
                    return;
                }
                let by = 4f64.powi(*next as i32);
                let to = self.set.get(&[*name]).and_then(|score| score.get()).unwrap_or(0.0) + by;
                self.set.change(write, &[*name], keep, |value| value.count_to(write.tag, to));
                self.events.entry(*name).or_default().counted.insert(*next);
                *next += 1;
            }
            RuleOp::Remove(name) => {
                self.set.remove(&[*name], Tombstones::KEEP);
                self.events.entry(*name).or_default().reset();
            }
            RuleOp::Reset => {
                self.set.reset(Tombstones::KEEP);
                self.events.values_mut().for_each(Events::reset);
            }
        }
        self.check();
    }

    fn merge(&mut self, other: &Self) {
        self.set.merge(&other.set, Tombstones::KEEP);
        for (name, events) in &other.events {
            self.events.entry(*name).or_default().merge(events);
        }
        self.check();
    }

    fn max_stamp(&self) -> Stamp {
        FullMembers::max_stamp(&self.set)
    }
}

proptest! {
    /// Every acknowledged increment counts once, unless a command that had seen it removed or
    /// replaced the member.
    #[test]
    fn scores_are_what_the_merge_rules_say(steps in schedules::<Ruled>(60)) {
        let mut cluster = Cluster::<Ruled>::run(&steps);
        cluster.converge();
        for node in &cluster.nodes {
            node.state.check();
        }
    }
}
