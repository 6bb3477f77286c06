//! A command that runs with ONCE on several nodes counts once: at every moment and on every node,
//! whatever is deleted meanwhile.

mod periods;
mod refunds;

use crate::support::cpu_time::cpu_ns;
use crate::support::mesh::Mesh;
use headcount_base::Name;
use headcount_resp::Protocol;
use headcount_store::{
    ChangeHistory, Deadline, Increment, KeyRef, Keys, Keyspace, Missing, Mode, Scope, TOKENS,
    TokenRecord, once_tokens,
};
use proptest::prelude::*;
use std::collections::BTreeSet;

const NODES: usize = 3;
const TOKEN_COUNT: usize = 6;
const RETENTION_MS: u64 = 60_000;
/// Token *i* adds or subtracts `BASE` to the power of *i*, so a value shows how often each counts.
const BASE: i64 = 16;
/// What a command without a token adds.
const PLAIN: i64 = BASE.pow(TOKEN_COUNT as u32);
/// Fractions count in these units.
const UNIT: f64 = 0.25;

#[derive(Clone, Copy, Debug)]
enum Counted {
    String,
    Field,
    Score,
    Fraction,
    FieldFraction,
}

#[derive(Clone, Debug)]
enum Step {
    /// A node runs the command of a token, unless it has a record of it.
    Once(usize, usize),
    Count(usize),
    Delete(usize),
    /// The second node merges all that the first one has.
    Pull(usize, usize),
    /// The same with the tokens alone, as at the start of a round.
    PullTokens(usize, usize),
    /// A node loses all that it has derived from its keys.
    Restart(usize),
    /// All nodes get everything, and drop their tombstones.
    Collect,
    /// All nodes get everything, and so many seconds pass. No token so far is used again.
    Wait(u64),
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let step = prop_oneof![
        16 => (0..NODES, 0..TOKEN_COUNT).prop_map(|(node, token)| Step::Once(node, token)),
        4 => (0..NODES).prop_map(Step::Count),
        4 => (0..NODES).prop_map(Step::Delete),
        8 => (0..NODES, 0..NODES).prop_map(|(from, to)| Step::Pull(from, to)),
        2 => (0..NODES, 0..NODES).prop_map(|(from, to)| Step::PullTokens(from, to)),
        2 => (0..NODES).prop_map(Step::Restart),
        1 => Just(Step::Collect),
        2 => (0..100u64).prop_map(Step::Wait),
    ];
    prop::collection::vec(step, 1..40)
}

fn key() -> KeyRef<'static> {
    KeyRef::new(0, b"total")
}

fn amount_of(token: usize) -> i64 {
    (-BASE).pow(token as u32)
}

impl Counted {
    const ALL: [Counted; 5] = [
        Counted::String,
        Counted::Field,
        Counted::Score,
        Counted::Fraction,
        Counted::FieldFraction,
    ];

    fn add(self, keys: &mut Keys<'_>, by: i64) -> Increment {
        let name = Name::from_slice(b"m");
        let field = matches!(self, Counted::FieldFraction).then_some(&*name);
        let (before, sum) = (keys.tokens().own_fraction(key(), field), self.read(keys) + by);
        let fraction = (sum as f64 * UNIT).to_string();
        match self {
            Counted::String => keys.add(key(), by).map(|_| Some(Increment::String(by))),
            Counted::Field => keys
                .edit_hash(key(), Missing::Create, |hash| hash.add(b"m", by))
                .map(|_| Some(Increment::Field(name.clone(), by))),
            Counted::Score => keys
                .edit_sorted(key(), Missing::Create, |set| set.count_to(b"m", sum as f64))
                .map(|_| Some(Increment::Score(name.clone(), by as f64))),
            Counted::Fraction => keys.move_number_to(key(), &fraction).map(|_| None),
            Counted::FieldFraction => keys
                .edit_hash(key(), Missing::Create, |hash| hash.move_to(b"m", &fraction))
                .map(|_| None),
        }
        .expect("a count")
        .unwrap_or_else(|| keys.tokens().fraction_since(key(), field, before).expect("a fraction"))
    }

    fn read(self, keys: &Keys<'_>) -> i64 {
        let number = |text: &[u8]| String::from_utf8_lossy(text).parse::<f64>().expect("a number");
        let value = match self {
            Counted::String | Counted::Fraction => {
                keys.string(key()).expect("a string").map(|text| number(&text))
            }
            Counted::Field | Counted::FieldFraction => {
                keys.hash(key()).expect("a hash").and_then(|it| it.get(b"m").map(|it| number(&it)))
            }
            Counted::Score => keys.sorted(key()).expect("a set").and_then(|it| it.score(b"m")),
        };
        let has_fractions = matches!(self, Counted::Fraction | Counted::FieldFraction);
        (value.unwrap_or(0.0) / if has_fractions { UNIT } else { 1.0 }) as i64
    }
}

/// The nodes, and an oracle that knows only which increments each node has seen, and seen deleted.
struct World {
    mesh: Mesh,
    counted: Counted,
    /// Whether tokens are in pages, or have keys of their own.
    has_pages: bool,
    /// Whether each node gives its counts short periods, and for how long it keeps its tokens.
    has_short_periods: [bool; NODES],
    retentions_ms: [u64; NODES],
    /// The number of increments at the last [`Step::Wait`].
    waited_after: usize,
    /// The token of each increment, in the order in which they were made.
    increments: Vec<Option<usize>>,
    seen: [BTreeSet<usize>; NODES],
    deleted: [BTreeSet<usize>; NODES],
}

impl World {
    fn new(counted: Counted) -> World {
        let (seen, deleted) = Default::default();
        World {
            mesh: Mesh::new(),
            counted,
            has_pages: true,
            has_short_periods: [true; NODES],
            retentions_ms: [RETENTION_MS; NODES],
            waited_after: 0,
            increments: Vec::new(),
            seen,
            deleted,
        }
    }

    fn open(&self, node: usize) -> Keys<'_> {
        self.mesh.nodes[node].open(Scope::All(&[0, TOKENS]), Mode::Exclusive, self.mesh.now_ms)
    }

    fn count(&mut self, node: usize, token: Option<usize>, by: i64) {
        self.mesh.nodes[node].set_upgraded_peers(self.has_short_periods[node]);
        let (mut keys, expires_at_ms) =
            (self.open(node), self.mesh.now_ms + self.retentions_ms[node]);
        let name = token.map(usize::to_le_bytes);
        let is_known = |name: [u8; size_of::<usize>()]| {
            !keys.tokens().find(&name).is_empty()
                || keys.exists(once_tokens::shared(&name)) == Ok(true)
        };
        if name.is_some_and(is_known) {
            return;
        }
        let amount = self.counted.add(&mut keys, by);
        match name {
            Some(name) if self.has_pages => {
                let record = TokenRecord::new(b"", 0, Protocol::Resp2, Vec::new());
                keys.tokens().add(
                    &name,
                    record,
                    Some(headcount_store::Counted::new(key(), amount)),
                    expires_at_ms,
                );
            }
            Some(name) => {
                keys.set_string(once_tokens::shared(&name), b"", Deadline::At(expires_at_ms));
                keys.tokens().note_count(
                    &name,
                    b"",
                    headcount_store::Counted::new(key(), amount),
                    expires_at_ms,
                );
            }
            None => {}
        }
        drop(keys);
        self.seen[node].insert(self.increments.len());
        self.increments.push(token);
    }

    /// Merges keys in the order in which a frame or a round does.
    fn pull(theirs: &Keyspace, mine: &Keyspace, has_counter: bool, now_ms: u64) {
        let tokens = theirs.open(Scope::Scan, Mode::Shared, now_ms);
        let names = tokens.listing().scan(TOKENS, 0, 100_000, &mut |_, _| true).names;
        drop(tokens);
        let merge = |db, name: &[u8]| {
            theirs
                .states()
                .get(db, name)
                .iter()
                .for_each(|it| _ = mine.merge_delta(db, name, it, now_ms));
        };
        names.iter().for_each(|name| merge(TOKENS, name));
        mine.retries().find_repeats(now_ms);
        if has_counter {
            merge(0, key().name);
        }
    }

    fn run(&mut self, step: &Step) {
        self.mesh.now_ms += 1;
        let (now_ms, nodes) = (self.mesh.now_ms, &self.mesh.nodes);
        match *step {
            Step::Once(_, token) if self.increments[..self.waited_after].contains(&Some(token)) => {
            }
            Step::Once(node, token) => self.count(node, Some(token), amount_of(token)),
            Step::Count(node) => self.count(node, None, PLAIN),
            Step::Delete(node) => {
                self.open(node).delete(key());
                self.deleted[node].extend(&self.seen[node]);
            }
            Step::Pull(from, to) => {
                World::pull(&nodes[from], &nodes[to], true, now_ms);
                for known in [&mut self.seen, &mut self.deleted] {
                    known[to] = &known[to] | &known[from];
                }
            }
            Step::PullTokens(from, to) => World::pull(&nodes[from], &nodes[to], false, now_ms),
            Step::Restart(node) => {
                self.mesh.drain(node);
                let old = &self.mesh.nodes[node];
                let new =
                    Keyspace::new(old.databases(), old.me(), ChangeHistory::Replicated, now_ms);
                new.set_stamps_deadlines(true);
                World::pull(old, &new, true, now_ms);
                self.mesh.nodes[node] = new;
            }
            Step::Collect => {
                self.spread();
                self.mesh.collect(&[true; NODES]);
            }
            Step::Wait(seconds) => {
                self.spread();
                self.waited_after = self.increments.len();
                self.mesh.now_ms += seconds * 1_000;
                self.mesh.purge_expired();
                self.finish_merges();
            }
        }
    }

    /// Does what the engine does after a frame.
    fn finish_merges(&self) {
        for node in &self.mesh.nodes {
            node.retries().cancel_repeats(self.mesh.now_ms);
            node.retries().expire_repeats(|| 0, self.mesh.now_ms);
            node.retries().record_repeats(self.mesh.now_ms);
        }
    }

    fn spread(&mut self) {
        for (from, to) in [(0, 1), (1, 2), (2, 0), (0, 1)] {
            self.run(&Step::Pull(from, to));
            self.finish_merges();
        }
        self.mesh.spread();
    }

    fn value(&self, node: usize) -> i64 {
        self.counted.read(&self.open(node))
    }

    /// A command counts if the node has one of its runs, and knows of no deletion that had seen
    /// one. A deletion that has happened elsewhere may show already.
    fn check(&self, node: usize) -> Result<(), TestCaseError> {
        let has =
            |known: &BTreeSet<usize>, token| known.iter().any(|at| self.increments[*at] == token);
        let mut left = self.value(node);
        for token in 0..TOKEN_COUNT {
            let digit = (left + BASE / 2).rem_euclid(BASE) - BASE / 2;
            left = (left - digit) / BASE;
            let most = has(&self.seen[node], Some(token)) && !has(&self.deleted[node], Some(token));
            let least = most && !self.deleted.iter().any(|it| has(it, Some(token)));
            let times = digit * amount_of(token).signum();
            let right = i64::from(least)..=i64::from(most);
            prop_assert!(right.contains(&times), "node {node}: token {token} counts {times} times");
        }
        let live = self.seen[node].difference(&self.deleted[node]);
        prop_assert_eq!(left as usize, live.filter(|at| self.increments[**at].is_none()).count());
        Ok(())
    }

    fn play(&mut self, steps: &[Step]) -> Result<(), TestCaseError> {
        for step in steps {
            self.run(step);
            (0..NODES).try_for_each(|node| self.check(node))?;
            self.finish_merges();
            (0..NODES).try_for_each(|node| self.check(node))?;
        }
        Ok(())
    }
}

proptest! {
    #[test]
    fn a_command_that_was_repeated_counts_once(
        steps in steps(),
        counted in prop::sample::select(&Counted::ALL),
        has_pages in prop::bool::weighted(0.7),
        has_short_periods in prop::array::uniform3(prop::bool::weighted(0.7)),
        retentions_ms in prop::array::uniform3(prop::sample::select(&[9_000, RETENTION_MS, 200_000])),
    ) {
        let mut world = World { has_pages, has_short_periods, retentions_ms, ..World::new(counted) };
        world.play(&steps)?;
        world.play(&[Step::Collect, Step::Restart(0), Step::Collect])?;
        world.mesh.check_equal()?;
    }
}

/// Plays steps with each kind of counter, and with tokens in both forms.
fn replay(steps: &[Step]) {
    for (counted, has_pages) in Counted::ALL.into_iter().flat_map(|it| [(it, true), (it, false)]) {
        let outcome = World { has_pages, ..World::new(counted) }.play(steps);
        outcome.unwrap_or_else(|error| panic!("{counted:?}, in pages: {has_pages}: {error}"));
    }
}

#[test]
fn a_run_is_cancelled_if_another_one_was_flushed() {
    use Step::*;
    replay(&[Once(0, 0), Once(1, 0), Delete(0), Pull(1, 0), Pull(0, 1)]);
    replay(&[Once(1, 0), Once(0, 0), Delete(0), Pull(1, 0), Pull(0, 1)]);
}

#[test]
fn a_retry_does_not_bring_a_deleted_counter_back() {
    use Step::*;
    for (counted, first) in Counted::ALL.into_iter().flat_map(|it| [(it, 0), (it, 1)]) {
        let mut world = World::new(counted);
        let runs = [Once(first, 0), Once(1 - first, 0), Once(first, 1), Once(1 - first, 1)];
        world.play(&runs).and_then(|()| world.play(&[Delete(0), Pull(1, 0)])).expect("no count");
        assert_eq!(world.open(0).exists(key()), Ok(false), "{counted:?}");
        world.spread();
        assert!((0..NODES).all(|node| world.open(node).exists(key()) == Ok(false)), "{counted:?}");
    }
}

/// A meter with one busy counter has some retries all day.
#[test]
fn the_cost_of_a_repeated_command_does_not_grow_with_earlier_ones() {
    for counted in [Counted::String, Counted::Fraction] {
        let (mut world, mut tokens) = (World::new(counted), 0..);
        let mut repeat = |rounds: usize, of_each: usize| {
            let costs = (0..rounds).map(|_| {
                for token in tokens.by_ref().take(of_each) {
                    (0..2).for_each(|node| world.count(node, Some(token), 1));
                }
                world.mesh.now_ms += 1;
                world.mesh.drain(1);
                let before_ns = cpu_ns();
                world.mesh.deliver(1, 0, usize::MAX);
                world.mesh.nodes[0].retries().cancel_repeats(world.mesh.now_ms);
                cpu_ns() - before_ns
            });
            costs.min().expect("a round")
        };
        let [early_ns, _, late_ns] = [(30, 1), (1, 3_000), (30, 1)].map(|(a, b)| repeat(a, b));
        assert!(late_ns < 5 * early_ns, "{counted:?}: {early_ns} ns, then {late_ns} ns");
        assert_eq!(world.value(0), 3_060);
    }
}

#[test]
fn no_run_is_cancelled_for_a_record_without_its_count() {
    use Step::*;
    replay(&[Once(0, 0), Once(1, 0), PullTokens(1, 0), Delete(0), Pull(0, 1), Pull(1, 0)]);
}

/// The cancelling cell has to keep the first amount, although nothing shows any more why.
#[test]
fn a_run_stays_cancelled_after_the_flushed_one_was_collected() {
    use Step::*;
    replay(&[
        Once(0, 2),
        Once(1, 2),
        Delete(0),
        Collect,
        Restart(1),
        Restart(2),
        Once(1, 0),
        Once(2, 0),
        Collect,
    ]);
}

/// The reply of one run may be large, and that of another small.
#[test]
fn a_retry_is_recognised_across_the_forms_of_tokens() {
    for forms in [[true, false], [false, true]] {
        let mut world = World::new(Counted::String);
        for (node, has_pages) in forms.into_iter().enumerate() {
            world.has_pages = has_pages;
            world.run(&Step::Once(node, 0));
        }
        world.spread();
        assert_eq!([0, 1, 2].map(|node| world.value(node)), [1; NODES]);
    }
}

#[test]
fn any_number_of_duplicate_increments_takes_one_cell() {
    let mut world = World::new(Counted::String);
    for (token, node) in (0..200).flat_map(|token| [(token, 0), (token, 1)]) {
        world.mesh.now_ms += 1;
        world.count(node, Some(token), 3);
    }
    world.spread();
    assert_eq!([0, 1, 2].map(|node| world.value(node)), [600; NODES]);
    let state = world.mesh.nodes[2].states().get(0, key().name).expect("a key");
    assert_eq!(state.generations()[0].counter().cells().len(), 3);
}

/// The records of repeated counts expire, and later ones must not replace their sum.
#[test]
fn counts_that_are_repeated_days_apart_are_all_cancelled() {
    let mut world = World::new(Counted::String);
    for day in 1..=3 {
        world.mesh.now_ms += 2 * 86_400_000;
        world.play(&[Step::Once(0, day), Step::Once(1, day), Step::Collect]).expect("one count");
    }
}

/// The page of the first use outlasts its token.
#[test]
fn a_token_that_is_used_again_after_its_retention_counts_again() {
    let mut world = World::new(Counted::String);
    world.run(&Step::Once(0, 0));
    world.spread();
    world.mesh.now_ms += RETENTION_MS;
    world.run(&Step::Once(1, 0));
    world.spread();
    assert_eq!([0, 1, 2].map(|node| world.value(node)), [2; NODES]);
}

/// A node cancels a count before it hears of the deadline that the client has set after its retry.
#[test]
fn a_cancellation_leaves_the_deadline_of_a_field() {
    let mut world = World::new(Counted::Field);
    [Step::Once(0, 0), Step::Once(1, 0), Step::Pull(1, 0)].iter().for_each(|step| world.run(step));
    let at_ms = Some(world.mesh.now_ms + RETENTION_MS);
    let set = |hash: &mut headcount_store::HashEdit<'_>| hash.set_deadline(b"m", at_ms);
    assert_eq!(world.open(1).edit_hash(key(), Missing::Create, set), Ok(Some(true)));
    world.spread();
    for node in 0..NODES {
        assert_eq!(world.value(node), 1);
        let keys = world.open(node);
        let hash = keys.hash(key()).expect("a hash").expect("the key");
        assert_eq!(hash.deadline(b"m"), Some(at_ms));
    }
}

#[test]
fn expired_tokens_free_their_memory() {
    let mut world = World::new(Counted::String);
    (0..5_000).for_each(|token| world.count(0, Some(token), 1));
    world.spread();
    let usage = |world: &World| world.mesh.nodes[1].tokens().measure(world.mesh.now_ms);
    assert_eq!(usage(&world).tokens, 5_000);
    world.mesh.now_ms += RETENTION_MS + 1_000;
    world.mesh.purge_expired();
    assert_eq!((usage(&world).tokens, usage(&world).bytes), (0, 0));
}
