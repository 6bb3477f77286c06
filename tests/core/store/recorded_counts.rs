//! An increment of a recorded counter reaches each node together with its minute, in a young
//! history and in one that has outgrown its packed form.

use crate::support::drains::Drains;
use crate::support::mesh::Mesh;
use headcount_base::decimal::Decimal;
use headcount_config::Config;
use headcount_crdt::Field;
use headcount_store::{HashEdit, KeyRef, Keys, MINUTE_MS, Missing, Mode, Resolution, Scope};
use proptest::prelude::*;

const NODES: usize = 3;
/// Numbers of other fields: none, a table, a table that keeps the bounds of its stamps, and a
/// history that is packed only until it is busy.
const AGES: [u32; 4] = [0, 140, 1_030, 40];
const DAY_MS: u64 = 86_400_000;

#[derive(Clone, Debug)]
enum Step {
    Count(usize, i64),
    Drain(usize),
    /// The second node merges what the first one has drained.
    Deliver(usize, usize),
    NextMinute,
    /// Gives the counter a deadline in so many milliseconds, or takes its deadline away.
    Expire(usize, Option<u64>),
    Collect,
    /// A client removes the present minute from the history, or the whole history.
    RemoveMinute(usize),
    RemoveHistory(usize),
}

fn ages() -> impl Strategy<Value = u32> {
    prop_oneof![4 => Just(AGES[0]), 2 => Just(AGES[1]), 1 => Just(AGES[2]), 3 => Just(AGES[3])]
}

fn step() -> impl Strategy<Value = Step> {
    let by = prop_oneof![8 => 1..200i64, 1 => -50..0i64, 1 => Just(1 << 40)];
    prop_oneof![
        10 => (0..NODES, by).prop_map(|(node, by)| Step::Count(node, by)),
        6 => (0..NODES).prop_map(Step::Drain),
        8 => (0..NODES, 0..NODES).prop_map(|(from, to)| Step::Deliver(from, to)),
        1 => Just(Step::NextMinute),
    ]
}

fn steps_with(other: impl Strategy<Value = Step> + 'static) -> impl Strategy<Value = Vec<Step>> {
    prop::collection::vec(prop_oneof![6 => step(), 1 => other], 1..80)
}

fn expiry() -> impl Strategy<Value = Step> {
    let after_ms = prop_oneof![Just(None), Just(Some(5)), Just(Some(30_000)), Just(Some(90_000))];
    prop_oneof![
        4 => (0..NODES, after_ms).prop_map(|(node, after_ms)| Step::Expire(node, after_ms)),
        2 => Just(Step::NextMinute),
        1 => Just(Step::Collect),
    ]
}

fn counter() -> KeyRef<'static> {
    KeyRef::new(0, b"views")
}

fn history() -> KeyRef<'static> {
    KeyRef::new(0, b"hc:history:{views}")
}

struct World {
    mesh: Mesh,
    config: Config,
    counted: i64,
}

impl World {
    /// Starts with a counter that all nodes have incremented.
    fn new(age: u32) -> World {
        World::with_prefix("views", age)
    }

    fn with_prefix(prefix: &str, age: u32) -> World {
        let mut world = World { mesh: Mesh::new(), config: Config::default(), counted: 0 };
        world.config.apply("history-prefix", &[prefix]).expect("a prefix");
        for node in &world.mesh.nodes {
            node.recording.configure(&world.config);
        }
        let mut keys = world.open(0);
        for field in 0..age {
            let add = |hash: &mut HashEdit<'_>| hash.add(&field.to_be_bytes(), 1);
            keys.edit_hash(history(), Missing::Create, add).expect("a hash");
        }
        drop(keys);
        for node in 0..NODES {
            world.run(&Step::Count(node, 1));
            world.mesh.spread();
        }
        world
    }

    fn open(&self, node: usize) -> Keys<'_> {
        self.mesh.nodes[node].open(Scope::All(&[0]), Mode::Exclusive, self.mesh.now_ms)
    }

    fn run(&mut self, step: &Step) {
        self.mesh.now_ms += 1;
        match *step {
            Step::Count(node, by) => {
                let mut keys = self.open(node);
                let value = keys.add(counter(), by).expect("a counter");
                keys.history().record_count(counter(), by, value);
                drop(keys);
                self.counted += by;
            }
            Step::Drain(node) => self.mesh.drain(node),
            Step::Deliver(from, to) => self.mesh.deliver(from, to, usize::MAX),
            Step::NextMinute => self.mesh.now_ms += MINUTE_MS,
            Step::Expire(node, after_ms) => {
                self.open(node).set_deadline(counter(), after_ms.map(|it| self.mesh.now_ms + it));
            }
            Step::Collect => self.mesh.collect(&[true; NODES]),
            Step::RemoveMinute(node) => {
                let minute = format!("n{}", self.mesh.now_ms / MINUTE_MS);
                let remove = |hash: &mut HashEdit<'_>| hash.remove(minute.as_bytes());
                self.open(node).edit_hash(history(), Missing::Skip, remove).expect("a hash");
            }
            Step::RemoveHistory(node) => _ = self.open(node).delete(history()),
        }
    }

    /// The value of the counter, and the sum of its minutes.
    fn totals(&self, node: usize) -> [Decimal; 2] {
        let history =
            self.open(node).history().read(counter(), &self.config.recording).expect("a lock");
        let mut sum = Decimal::default();
        history.sums.at(Resolution::Minute).iter().for_each(|(_, minute)| sum += minute);
        [history.value.unwrap_or_default(), sum]
    }
}

proptest! {
    #[test]
    fn no_node_has_an_increment_without_its_minute(
        steps in prop::collection::vec(step(), 1..60),
        age in ages(),
        deadline in prop::option::of(Just(DAY_MS)),
    ) {
        let mut world = World::new(age);
        world.run(&Step::Expire(0, deadline));
        world.mesh.spread();
        for step in &steps {
            world.run(step);
            if let Step::Deliver(_, node) = *step {
                let [value, sum] = world.totals(node);
                prop_assert_eq!(value, sum);
            }
        }
        world.mesh.spread();
        for total in (0..NODES).flat_map(|node| world.totals(node)) {
            prop_assert_eq!(total, i128::from(world.counted).into());
        }
        world.mesh.check_equal()?;
    }

    /// Deadlines pass and are renewed on different nodes.
    #[test]
    fn a_counter_ends_with_the_same_value_whether_it_has_a_history_or_not(
        steps in steps_with(expiry()),
    ) {
        let mut worlds = ["views", "others"].map(|prefix| World::with_prefix(prefix, 0));
        for world in &mut worlds {
            steps.iter().for_each(|step| world.run(step));
            world.mesh.purge_expired();
        }
        for node in 0..NODES {
            let [[recorded, sum], [plain, _]] = worlds.each_ref().map(|world| world.totals(node));
            prop_assert_eq!((recorded, sum), (plain, i128::from(worlds[0].counted).into()));
        }
    }

    #[test]
    fn digests_follow_counts_and_removals(
        steps in steps_with(prop_oneof![
            4 => (0..NODES).prop_map(Step::RemoveMinute),
            1 => (0..NODES).prop_map(Step::RemoveHistory),
        ]),
        age in ages(),
    ) {
        let mut world = World::new(age);
        steps.iter().for_each(|step| world.run(step));
        world.mesh.spread();
        world.mesh.check_equal()?;
    }
}

/// The counter may expire on a peer before a new deadline arrives there.
#[test]
fn only_a_batch_with_a_new_deadline_repeats_the_counts_of_other_nodes() {
    let mut world = World::new(0);
    let (count, expire) = (Step::Count(1, 5), Step::Expire(1, Some(DAY_MS)));
    for (steps, expected) in
        [(&[&count, &expire][..], 3), (&[&count], 1), (&[&expire, &count], 3), (&[&count], 1)]
    {
        steps.iter().for_each(|step| world.run(step));
        let mut cells = 0;
        world.mesh.nodes[1].drain_states(world.mesh.now_ms, &mut |drained| {
            cells += drained.state.only_generation().map_or(0, |it| it.counter().cells().len());
        });
        assert_eq!(cells, expected, "{steps:?}");
    }
}

#[test]
fn a_batch_has_the_count_of_its_node_alone() {
    for age in AGES {
        let mut world = World::new(age);
        [5, 7].into_iter().for_each(|by| world.run(&Step::Count(1, by)));
        let (now_ms, mut sent) = (world.mesh.now_ms, Vec::new());
        let minute = format!("n{}", now_ms / MINUTE_MS).into_bytes();
        world.mesh.nodes[1].drain_states(now_ms, &mut |drained| {
            let only = drained.state.only_generation().expect("one generation");
            let field = only.members::<Field>().and_then(|hash| hash.get(&minute));
            let counter = field.map_or_else(|| only.counter().clone(), |it| it.to_counter());
            let cells: Vec<_> = counter.cells().map(|(by, cell)| (by.node, cell.added())).collect();
            sent.push(cells);
        });
        assert_eq!(sent, [[(2, 13)]; 2], "{age} fields");
    }
}
