//! A command that runs with ONCE on several nodes counts once, whichever nodes cancel the repeated
//! counts, in whichever order, and whatever is deleted meanwhile.

use crate::store_replication::mesh::Mesh;
use headcount_base::Name;
use headcount_store::{Increment, KeyRef, Keys, Missing, Mode, Retries, Scope, TOKENS};
use proptest::prelude::*;
use std::collections::BTreeSet;

const NODES: usize = 3;
const TOKEN_COUNT: usize = 6;
const RETENTION_MS: u64 = 60_000;

#[derive(Clone, Copy, Debug)]
enum Counted {
    String,
    Field,
    Score,
}

#[derive(Clone, Debug)]
enum Step {
    /// A node runs the command of a token, unless it knows that another one has.
    Once(usize, usize),
    Count(usize),
    Delete(usize),
    /// The second node merges all that the first one has.
    Pull(usize, usize),
    Cancel(usize),
    /// A node loses what it has worked out about retries.
    Restart(usize),
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let step = prop_oneof![
        8 => (0..NODES, 0..TOKEN_COUNT).prop_map(|(node, token)| Step::Once(node, token)),
        2 => (0..NODES).prop_map(Step::Count),
        1 => (0..NODES).prop_map(Step::Delete),
        4 => (0..NODES, 0..NODES).prop_map(|(from, to)| Step::Pull(from, to)),
        4 => (0..NODES).prop_map(Step::Cancel),
        1 => (0..NODES).prop_map(Step::Restart),
    ];
    prop::collection::vec(step, 1..40)
}

fn key() -> KeyRef<'static> {
    KeyRef::new(0, b"total")
}

impl Counted {
    fn add(self, keys: &mut Keys<'_>, by: i64) -> Increment {
        let name = Name::from_slice(b"m");
        match self {
            Counted::String => keys.add(key(), by).map(|_| Increment::String(by)),
            Counted::Field => keys
                .edit_hash(key(), Missing::Create, |hash| hash.add(b"m", by))
                .map(|_| Increment::Field(name, by)),
            Counted::Score => keys
                .edit_sorted(key(), Missing::Create, |set| {
                    set.count_to(b"m", set.score(b"m").unwrap_or(0.0) + by as f64);
                })
                .map(|_| Increment::Score(name, by as f64)),
        }
        .expect("a count")
    }

    fn read(self, keys: &Keys<'_>) -> i64 {
        let number = |text: &[u8]| String::from_utf8_lossy(text).parse().expect("a number");
        match self {
            Counted::String => keys.string(key()).expect("a string").map(|text| number(&text)),
            Counted::Field => {
                keys.hash(key()).expect("a hash").and_then(|it| it.get(b"m").map(|it| number(&it)))
            }
            Counted::Score => {
                keys.sorted(key()).expect("a set").and_then(|it| it.score(b"m")).map(|it| it as i64)
            }
        }
        .unwrap_or(0)
    }
}

/// The nodes, and an oracle that knows increments only.
struct World {
    mesh: Mesh,
    counted: Counted,
    retries: [Retries; NODES],
    /// Each increment with its token, in the order in which they were made.
    increments: Vec<(Option<usize>, i64)>,
    /// The increments that each node has.
    seen: [BTreeSet<usize>; NODES],
    deleted: BTreeSet<usize>,
}

impl World {
    fn new(counted: Counted) -> World {
        let (retries, seen, deleted) = Default::default();
        World { mesh: Mesh::new(), counted, retries, increments: Vec::new(), seen, deleted }
    }

    fn count(&mut self, node: usize, token: Option<usize>, by: i64) {
        let now_ms = self.mesh.now_ms;
        let mut keys =
            self.mesh.nodes[node].open(Scope::All(&[0, TOKENS]), Mode::Exclusive, now_ms);
        let amount = self.counted.add(&mut keys, by);
        if let Some(token) = token {
            keys.note_count(&[token as u8], b"", key(), amount, now_ms + RETENTION_MS);
        }
        self.seen[node].insert(self.increments.len());
        self.increments.push((token, by));
    }

    fn run(&mut self, step: &Step) {
        self.mesh.now_ms += 1;
        let now_ms = self.mesh.now_ms;
        match *step {
            Step::Once(node, token) => {
                if !self.seen[node].iter().any(|at| self.increments[*at].0 == Some(token)) {
                    self.count(node, Some(token), (-10i64).pow(token as u32 + 2));
                }
            }
            Step::Count(node) => self.count(node, None, 1),
            Step::Delete(node) => {
                self.mesh.nodes[node].open(key(), Mode::Exclusive, now_ms).delete(key());
                self.deleted.extend(&self.seen[node]);
            }
            Step::Pull(from, to) => {
                let [theirs, mine] = [from, to].map(|node| &self.mesh.nodes[node]);
                let tokens = theirs.open(Scope::Scan, Mode::Shared, now_ms);
                let tokens = tokens.scan(TOKENS, 0, 100_000, &mut |_, _| true).names;
                let names = tokens.iter().map(|name| (TOKENS, &**name)).chain([(0, key().name)]);
                for (db, name) in names {
                    let state = theirs.state(db, name);
                    state.iter().for_each(|state| _ = mine.merge_delta(db, name, state, now_ms));
                }
                let seen = self.seen[from].clone();
                self.seen[to].extend(seen);
            }
            Step::Cancel(node) => self.retries[node].step(&self.mesh.nodes[node], now_ms),
            Step::Restart(node) => self.retries[node] = Retries::default(),
        }
    }

    /// The sum of the increments that were neither deleted nor repeated later.
    fn expected(&self) -> i64 {
        let counts = self.increments.iter().enumerate().filter(|(at, (token, _))| {
            let mut later = self.increments[at + 1..].iter();
            !self.deleted.contains(at) && (token.is_none() || later.all(|it| it.0 != *token))
        });
        counts.map(|(_, (_, by))| by).sum()
    }

    fn values(&self) -> [i64; NODES] {
        let keys =
            self.mesh.nodes.each_ref().map(|it| it.open(key(), Mode::Exclusive, self.mesh.now_ms));
        keys.map(|keys| self.counted.read(&keys))
    }
}

proptest! {
    /// In the end one node alone cancels, as if the others ran a release that cannot.
    #[test]
    fn a_command_that_was_repeated_counts_once(
        steps in steps(),
        counted in prop::sample::select(&[Counted::String, Counted::Field, Counted::Score]),
        last in 0..NODES,
    ) {
        let mut world = World::new(counted);
        steps.iter().for_each(|step| world.run(step));
        world.mesh.spread();
        world.run(&Step::Cancel(last));
        world.mesh.spread();
        prop_assert_eq!(world.values(), [world.expected(); NODES]);
        world.mesh.collect(&[true; NODES]);
        for node in 0..NODES {
            world.run(&Step::Cancel(node));
            prop_assert!(!world.mesh.nodes[node].has_dirty(), "nothing is left to be cancelled");
        }
        prop_assert_eq!(world.values(), [world.expected(); NODES]);
    }
}

#[test]
fn any_number_of_duplicate_increments_takes_one_cell() {
    let mut world = World::new(Counted::String);
    for token in 0..200 {
        for node in 0..2 {
            world.mesh.now_ms += 1;
            world.count(node, Some(token), 3);
        }
    }
    world.mesh.spread();
    (0..NODES).for_each(|node| world.run(&Step::Cancel(node)));
    world.mesh.spread();
    assert_eq!(world.values(), [600; NODES]);
    let state = world.mesh.nodes[2].state(0, key().name).expect("a key");
    assert_eq!(state.incarnations()[0].counter().cells().len(), 3);
}

/// The records of repeated counts expire, and later ones must not replace their sum.
#[test]
fn counts_that_are_repeated_days_apart_are_all_cancelled() {
    let mut world = World::new(Counted::String);
    for day in 1..=3 {
        world.mesh.now_ms += 2 * 86_400_000;
        [Step::Once(0, day), Step::Once(1, day)].iter().for_each(|step| world.run(step));
        world.mesh.spread();
        world.run(&Step::Cancel(2));
        world.mesh.spread();
        assert_eq!(world.values(), [world.expected(); NODES]);
    }
}

/// A node cancels a count before it hears of the deadline that the client has set after its retry.
#[test]
fn a_cancellation_leaves_the_deadline_of_a_field() {
    let mut world = World::new(Counted::Field);
    [Step::Once(0, 0), Step::Once(1, 0), Step::Pull(1, 0)].iter().for_each(|step| world.run(step));
    let (now_ms, at_ms) = (world.mesh.now_ms, Some(world.mesh.now_ms + RETENTION_MS));
    let mut keys = world.mesh.nodes[1].open(key(), Mode::Exclusive, now_ms);
    let is_set = keys.edit_hash(key(), Missing::Create, |hash| hash.set_deadline(b"m", at_ms));
    assert_eq!(is_set, Ok(Some(true)));
    drop(keys);
    world.run(&Step::Cancel(0));
    world.mesh.spread();
    assert_eq!(world.values(), [world.expected(); NODES]);
    for node in &world.mesh.nodes {
        let keys = node.open(key(), Mode::Exclusive, now_ms);
        let hash = keys.hash(key()).expect("a hash").expect("the key");
        assert_eq!(hash.deadline(b"m"), Some(at_ms));
    }
}
