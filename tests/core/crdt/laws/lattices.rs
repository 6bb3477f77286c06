//! Checks every type against the laws, in states that real operations have reached.

use crate::crdt::laws::cluster::{Cluster, START_MS, Subject, schedules};
use crate::crdt::laws::external_writers::{self, ExternalOp};
use crate::crdt::laws::hashes::{HashOp, apply_to_field};
use crate::crdt::laws::lists;
use crate::crdt::laws::sorted_sets::{SortedOp, apply_to_sorted};
use headcount_base::decimal::Decimal;
use headcount_base::{Replica, Stamp, Tag};
use headcount_crdt::hll;
use headcount_crdt::{
    Counter, CounterCell, Deadline, DeadlineRegister, End, FloatCell, FullMembers, Hash, Key, Kind,
    Limit, MemberDeadline, Register, Score, Set, SortedSet, Tombstones, Visible, Write,
};
use proptest::prelude::*;
use proptest::sample::Index;

/// Returns the result of merging `b` into `a`.
fn join<S: Subject>(a: &S, b: &S) -> S {
    let mut joined = a.clone();
    joined.merge(b);
    joined
}

pub fn check_laws<S: Subject>(a: &S, b: &S, c: &S) -> Result<(), TestCaseError> {
    let ab = join(a, b);
    prop_assert_eq!(&ab, &join(b, a), "commutative");
    prop_assert_eq!(&join(&ab, c), &join(a, &join(b, c)), "associative");
    prop_assert_eq!(&join(a, a), a, "idempotent");
    prop_assert_eq!(&join(&ab, a), &ab, "a merged state has nothing to learn from its parts");
    prop_assert_eq!(&join(b, &ab), &ab, "nor has a part anything of its own left");
    Ok(())
}

/// Checks the laws on states picked from a schedule, and that all replicas converge.
pub fn check<S: Subject>(
    steps: &[crate::crdt::laws::cluster::Step<S::Op>],
    picks: &[[Index; 3]],
) -> Result<(), TestCaseError> {
    let mut cluster = Cluster::<S>::run(steps);
    let reached = cluster.reached();
    for [a, b, c] in picks {
        check_laws(a.get(&reached), b.get(&reached), c.get(&reached))?;
    }
    cluster.converge();
    for node in &cluster.nodes[1..] {
        prop_assert_eq!(&node.state, &cluster.nodes[0].state, "converged means identical");
    }
    Ok(())
}

pub fn picks() -> impl Strategy<Value = Vec<[Index; 3]>> {
    prop::collection::vec(any::<[Index; 3]>(), 12)
}

macro_rules! laws {
    ($($name:ident: $subject:ty;)*) => {
        proptest! {
            $(#[test]
            fn $name(steps in schedules::<$subject>(40), picks in picks()) {
                check::<$subject>(&steps, &picks)?;
            })*
        }
    };
}

laws! {
    counter_cells_obey_the_laws: Owned<CounterCell>;
    float_cells_obey_the_laws: Owned<FloatCell>;
    registers_obey_the_laws: Register;
    deadline_registers_obey_the_laws: DeadlineRegister;
    counters_obey_the_laws: Counter;
    scores_obey_the_laws: Score;
    sets_obey_the_laws: Set;
    hashes_obey_the_laws: Hash;
    sorted_sets_obey_the_laws: SortedSet;
    limits_obey_the_laws: Limit;
    keys_obey_the_laws: Key;
}

/// A counter cell of the first node's first epoch. It is absent until the first increment.
#[derive(Clone, Debug, PartialEq)]
pub struct Owned<T>(Option<T>);

impl<T> Default for Owned<T> {
    fn default() -> Self {
        Owned(None)
    }
}

const OWNER: Replica = Replica { node: 1, epoch: 1 };

#[derive(Clone, Debug)]
pub enum CellOp {
    Add(i64),
    Reset,
}

fn cell_ops() -> BoxedStrategy<CellOp> {
    prop_oneof![
        4 => (-9i64..10).prop_map(CellOp::Add),
        1 => prop_oneof![Just(i64::MAX), Just(i64::MIN)].prop_map(CellOp::Add),
        1 => Just(CellOp::Reset),
    ]
    .boxed()
}

impl Subject for Owned<CounterCell> {
    type Op = CellOp;
    type World = ();

    fn ops() -> BoxedStrategy<CellOp> {
        cell_ops()
    }

    fn apply(&mut self, op: &CellOp, write: &Write, _: usize, (): &mut ()) {
        match op {
            CellOp::Add(by) if write.replica() == OWNER => {
                if self.0.as_ref().is_none_or(CounterCell::is_reset) {
                    self.0 = Some(CounterCell::new(write.stamp()));
                }
                self.0.iter_mut().for_each(|cell| cell.add(i128::from(*by)));
            }
            CellOp::Add(_) => {}
            CellOp::Reset => self.0.iter_mut().for_each(CounterCell::reset),
        }
    }

    fn merge(&mut self, other: &Self) {
        match (&mut self.0, &other.0) {
            (Some(mine), Some(theirs)) => mine.merge(theirs),
            (mine @ None, theirs) => *mine = theirs.clone(),
            _ => {}
        }
    }

    fn max_stamp(&self) -> Stamp {
        self.0.as_ref().map(CounterCell::opened).unwrap_or_default()
    }
}

impl Subject for Owned<FloatCell> {
    type Op = CellOp;
    type World = ();

    fn ops() -> BoxedStrategy<CellOp> {
        cell_ops()
    }

    fn apply(&mut self, op: &CellOp, write: &Write, _: usize, (): &mut ()) {
        match op {
            CellOp::Add(by) if write.replica() == OWNER => {
                if self.0.as_ref().is_none_or(FloatCell::is_reset) {
                    self.0 = Some(FloatCell::new(write.stamp()));
                }
                let by = Decimal::from(i128::from(*by));
                self.0.iter_mut().for_each(|cell| cell.add(&by));
            }
            CellOp::Add(_) => {}
            CellOp::Reset => self.0.iter_mut().for_each(FloatCell::reset),
        }
    }

    fn merge(&mut self, other: &Self) {
        match (&mut self.0, &other.0) {
            (Some(mine), Some(theirs)) => mine.merge(theirs),
            (mine @ None, theirs) => *mine = theirs.clone(),
            _ => {}
        }
    }

    fn max_stamp(&self) -> Stamp {
        self.0.as_ref().map(FloatCell::opened).unwrap_or_default()
    }
}

#[derive(Clone, Debug)]
pub enum RegisterOp {
    Write(u8),
    Reset,
}

impl Subject for Register {
    type Op = RegisterOp;
    type World = ();

    fn ops() -> BoxedStrategy<RegisterOp> {
        prop_oneof![3 => (0u8..9).prop_map(RegisterOp::Write), 1 => Just(RegisterOp::Reset)].boxed()
    }

    fn apply(&mut self, op: &RegisterOp, write: &Write, _: usize, (): &mut ()) {
        match op {
            RegisterOp::Write(value) => Register::write(self, write.tag, Box::new([*value])),
            RegisterOp::Reset => self.reset(),
        }
    }

    fn merge(&mut self, other: &Self) {
        Register::merge(self, other);
    }

    fn max_stamp(&self) -> Stamp {
        self.tag().stamp
    }
}

#[derive(Clone, Debug)]
pub enum DeadlineOp {
    Write(Option<u64>),
    Reset,
}

impl Subject for DeadlineRegister {
    type Op = DeadlineOp;
    type World = ();

    fn ops() -> BoxedStrategy<DeadlineOp> {
        let at_ms = prop::option::of(0u64..9).prop_map(DeadlineOp::Write);
        prop_oneof![3 => at_ms, 1 => Just(DeadlineOp::Reset)].boxed()
    }

    fn apply(&mut self, op: &DeadlineOp, write: &Write, _: usize, (): &mut ()) {
        match op {
            DeadlineOp::Write(at_ms) => DeadlineRegister::write(self, write.tag, *at_ms),
            DeadlineOp::Reset => self.reset(),
        }
    }

    fn merge(&mut self, other: &Self) {
        DeadlineRegister::merge(self, other);
    }

    fn max_stamp(&self) -> Stamp {
        self.tag().stamp
    }
}

#[derive(Clone, Debug)]
pub enum CounterOp {
    Add(i64),
    AddHundredths(i64),
    Write(i64),
    Reset,
}

impl Subject for Counter {
    type Op = CounterOp;
    type World = ();

    fn ops() -> BoxedStrategy<CounterOp> {
        prop_oneof![
            4 => (-9i64..10).prop_map(CounterOp::Add),
            1 => prop_oneof![Just(i64::MAX), Just(i64::MIN)].prop_map(CounterOp::Add),
            2 => (1i64..99).prop_map(CounterOp::AddHundredths),
            1 => any::<i64>().prop_map(CounterOp::Write),
            1 => Just(CounterOp::Reset),
        ]
        .boxed()
    }

    fn apply(&mut self, op: &CounterOp, write: &Write, _: usize, (): &mut ()) {
        match op {
            CounterOp::Add(by) => self.add(write.tag, i128::from(*by)),
            CounterOp::AddHundredths(by) => {
                let by = Decimal::parse(format!("0.{by:02}").as_bytes()).expect("a decimal");
                self.add_decimal(write.tag, &by);
            }
            CounterOp::Write(value) => {
                Counter::write(self, write.tag, value.to_string().as_bytes());
            }
            CounterOp::Reset => self.reset(),
        }
    }

    fn merge(&mut self, other: &Self) {
        Counter::merge(self, other);
    }

    fn max_stamp(&self) -> Stamp {
        Counter::max_stamp(self)
    }
}

#[derive(Clone, Debug)]
pub enum SetOp {
    Insert(u8, MemberDeadline),
    Expire(u8, Option<u64>),
    Remove(u8),
    Settle,
    Reset,
}

pub fn member_deadlines() -> impl Strategy<Value = MemberDeadline> {
    let at_ms = (0u64..300).prop_map(|ms| START_MS + ms);
    prop_oneof![
        3 => Just(MemberDeadline::Keep),
        2 => prop::option::of(at_ms.clone()).prop_map(MemberDeadline::Set),
        1 => at_ms.prop_map(MemberDeadline::IfNew),
    ]
}

impl Subject for Set {
    type Op = SetOp;
    type World = ();

    fn ops() -> BoxedStrategy<SetOp> {
        prop_oneof![
            6 => (0u8..5, member_deadlines()).prop_map(|(name, at)| SetOp::Insert(name, at)),
            3 => (0u8..5, prop::option::of(deadlines()))
                .prop_map(|(name, at_ms)| SetOp::Expire(name, at_ms)),
            3 => (0u8..5).prop_map(SetOp::Remove),
            1 => Just(SetOp::Settle),
            1 => Just(SetOp::Reset),
        ]
        .boxed()
    }

    fn apply(&mut self, op: &SetOp, write: &Write, _: usize, (): &mut ()) {
        self.purge_expired(write.now_ms, Tombstones::KEEP);
        match op {
            SetOp::Insert(name, deadline) => {
                let was_in = self.contains(&[*name]);
                assert_eq!(self.insert(write, &[*name], *deadline), !was_in);
            }
            SetOp::Expire(name, at_ms) if self.contains(&[*name]) => {
                self.change(write, &[*name], MemberDeadline::Change(*at_ms), |()| {});
            }
            SetOp::Remove(name) => {
                let was_in = self.contains(&[*name]);
                assert_eq!(self.remove(&[*name], Tombstones::KEEP), was_in);
            }
            SetOp::Settle | SetOp::Expire(..) => {}
            SetOp::Reset => self.reset(Tombstones::KEEP),
        }
    }

    fn merge(&mut self, other: &Self) {
        Set::merge(self, other, Tombstones::KEEP);
    }

    fn max_stamp(&self) -> Stamp {
        FullMembers::max_stamp(self)
    }
}

#[derive(Clone, Debug)]
pub enum KeyOp {
    Add(i64),
    MoveTo(&'static str),
    SetString(&'static str, Deadline),
    Insert(u8, MemberDeadline),
    ExpireMember(u8, Option<u64>),
    Remove(u8),
    Field(HashOp),
    Sorted(SortedOp),
    Push(End),
    Pop(End),
    Expire(Option<u64>),
    Delete,
    SetBit(u32, bool),
    Raise(u16, u8),
    External(ExternalOp, u64),
}

fn deadlines() -> impl Strategy<Value = u64> {
    (0u64..400).prop_map(|ms| START_MS + ms)
}

/// What nodes write themselves.
pub fn own_ops() -> BoxedStrategy<KeyOp> {
    let strings = prop::sample::select(vec!["7", "-3", "1.5", "text", ""]);
    let ends = prop_oneof![
        Just(Deadline::Keep),
        Just(Deadline::Clear),
        deadlines().prop_map(Deadline::At)
    ];
    prop_oneof![
        5 => (-9i64..10).prop_map(KeyOp::Add),
        2 => prop::sample::select(vec!["0.5", "-2.25", "10"]).prop_map(KeyOp::MoveTo),
        2 => (strings, ends).prop_map(|(string, ends)| KeyOp::SetString(string, ends)),
        3 => (0u8..4, member_deadlines()).prop_map(|(name, at)| KeyOp::Insert(name, at)),
        2 => (0u8..4, prop::option::of(deadlines()))
            .prop_map(|(name, at_ms)| KeyOp::ExpireMember(name, at_ms)),
        2 => (0u8..4).prop_map(KeyOp::Remove),
        4 => Hash::ops().prop_map(KeyOp::Field),
        4 => SortedSet::ops().prop_map(KeyOp::Sorted),
        4 => prop::sample::select(vec![End::Left, End::Right]).prop_map(KeyOp::Push),
        3 => prop::sample::select(vec![End::Left, End::Right]).prop_map(KeyOp::Pop),
        3 => prop::option::weighted(0.8, deadlines()).prop_map(KeyOp::Expire),
        2 => Just(KeyOp::Delete),
        2 => (0u32..20, any::<bool>()).prop_map(|(place, bit)| KeyOp::SetBit(place, bit)),
        2 => (0u16..4, 1u8..5).prop_map(|(at, rank)| KeyOp::Raise(at, rank)),
    ]
    .boxed()
}

impl Subject for Key {
    type Op = KeyOp;
    type World = ();

    fn ops() -> BoxedStrategy<KeyOp> {
        let of_external_writers =
            external_writers::ops().prop_map(|(op, age_ms)| KeyOp::External(op, age_ms));
        prop_oneof![5 => own_ops(), 1 => of_external_writers].boxed()
    }

    fn apply(&mut self, op: &KeyOp, write: &Write, _: usize, (): &mut ()) {
        self.purge_expired(write.now_ms, Tombstones::KEEP);
        let kind = self.kind(write.now_ms);
        match op {
            KeyOp::Add(by) if matches!(kind, None | Some(Kind::String)) => {
                self.add(write, i128::from(*by))
            }
            KeyOp::MoveTo(string) if matches!(kind, None | Some(Kind::String)) => {
                let to = Decimal::parse(string.as_bytes()).expect("a decimal");
                let moved = self.move_number_to(write, &to, string.as_bytes());
                assert!(!moved || visible(self.string(write.now_ms).as_ref()) == *string);
            }
            KeyOp::SetString(string, ends) => {
                self.set_string(write, string.as_bytes(), *ends);
                if !matches!(ends, Deadline::At(at_ms) if *at_ms <= write.now_ms) {
                    assert_eq!(visible(self.string(write.now_ms).as_ref()), *string);
                }
            }
            KeyOp::Insert(name, deadline) if matches!(kind, None | Some(Kind::Set)) => {
                self.insert(write, &[*name], *deadline);
            }
            KeyOp::ExpireMember(name, at_ms) if kind == Some(Kind::Set) => {
                self.expire_member::<()>(write, &[*name], *at_ms);
            }
            KeyOp::Remove(name) if kind == Some(Kind::Set) => {
                self.remove(write, &[*name]);
                assert!(self.sets(write.now_ms).all(|set| !set.contains(&[*name])));
            }
            KeyOp::Field(op) if matches!(kind, None | Some(Kind::Hash)) => {
                apply_to_field(self, op, write);
            }
            KeyOp::SetBit(place, bit) if kind.is_none_or(|kind| kind == Kind::String) => {
                self.put_bits(write, [(*place, *bit)]);
                let string = self.string(write.now_ms).map(Visible::into_bytes).unwrap_or_default();
                let byte = string.get(*place as usize / 8).copied();
                assert_eq!(byte.map(|byte| byte >> (7 - place % 8) & 1 != 0), Some(*bit));
            }
            KeyOp::Raise(at, rank) if kind.is_none_or(|kind| kind == Kind::String) => {
                let string = self.string(write.now_ms).map(Visible::into_bytes);
                if string.is_none_or(|string| hll::form(&string).is_ok()) {
                    self.raise_registers(write, [(*at, *rank)]);
                }
            }
            KeyOp::Sorted(op) if matches!(kind, None | Some(Kind::SortedSet)) => {
                apply_to_sorted(self, op, write);
            }
            KeyOp::Push(end) if matches!(kind, None | Some(Kind::List)) => {
                lists::push_to(self, *end, write);
            }
            KeyOp::Pop(end) if kind == Some(Kind::List) => lists::pop_from(self, *end, write),
            KeyOp::Expire(at_ms) if kind.is_some() => self.set_deadline(write, *at_ms),
            KeyOp::External(op, age_ms) => external_writers::apply(self, op, *age_ms, write),
            KeyOp::Delete => {
                self.delete(write);
                assert_eq!(self.kind(write.now_ms), None);
            }
            _ => {}
        }
    }

    fn merge(&mut self, other: &Self) {
        Key::merge(self, other, Tombstones::KEEP);
    }

    fn max_stamp(&self) -> Stamp {
        Key::max_stamp(self)
    }
}

pub fn visible(string: Option<&Visible<'_>>) -> String {
    match string {
        None => "(nil)".into(),
        Some(Visible::Integer(value)) => value.to_string(),
        Some(Visible::Bytes(string)) => String::from_utf8_lossy(string).into_owned(),
        Some(Visible::Number(string)) => string.clone(),
        Some(Visible::Composed(string)) => String::from_utf8_lossy(string).into_owned(),
    }
}

/// Removing expired members changes what users see, but not what the set knows, so the two states
/// are equal.
#[test]
fn a_set_equals_itself_settled() {
    let mut set = Set::default();
    let tag = Tag::new(Stamp::at_ms(START_MS), OWNER);
    let write = Write::new(START_MS, tag, Tombstones::KEEP);
    set.insert(&write, b"a", MemberDeadline::Set(Some(START_MS + 5)));
    set.insert(&write, b"b", MemberDeadline::Keep);
    let before = set.clone();
    assert_eq!(set.purge_expired(START_MS + 5, Tombstones::KEEP), 1);
    assert_eq!(set.len(), 1);
    assert_eq!(set, before);
}
