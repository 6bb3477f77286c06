//! An increment of a recorded counter reaches each node together with its minute, in a young
//! history and in one that has outgrown its packed form.

use crate::drains::Drains;
use crate::store_replication::mesh::Mesh;
use headcount_base::decimal::Decimal;
use headcount_config::Config;
use headcount_crdt::{Field, Kind};
use headcount_store::{KeyRef, Keys, MINUTE_MS, Missing, Mode, Resolution, Scope};
use proptest::prelude::*;
use std::sync::atomic::Ordering::Relaxed;

const NODES: usize = 3;
const HISTORY: &[u8] = b"hc:history:{views}";
/// Numbers of other fields: none, a table, and a table that keeps the bounds of its stamps.
const AGES: [u32; 3] = [0, 140, 1_030];

#[derive(Clone, Debug)]
enum Step {
    Count(usize, i64),
    Drain(usize),
    /// The second node merges what the first one has drained.
    Deliver(usize, usize),
    NextMinute,
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let by = prop_oneof![8 => 1..200i64, 1 => -50..0i64, 1 => Just(1 << 40)];
    let step = prop_oneof![
        10 => (0..NODES, by).prop_map(|(node, by)| Step::Count(node, by)),
        6 => (0..NODES).prop_map(Step::Drain),
        8 => (0..NODES, 0..NODES).prop_map(|(from, to)| Step::Deliver(from, to)),
        1 => Just(Step::NextMinute),
    ];
    prop::collection::vec(step, 1..60)
}

fn counter() -> KeyRef<'static> {
    KeyRef::new(0, b"views")
}

struct World {
    mesh: Mesh,
    config: Config,
    counted: i64,
}

impl World {
    /// Starts with a counter that all nodes have incremented.
    fn new(age: u32) -> World {
        let mut world = World { mesh: Mesh::new(), config: Config::default(), counted: 0 };
        world.config.apply("history-prefix", &["views"]).expect("a prefix");
        for node in &world.mesh.nodes {
            node.recording.configure(&world.config);
            node.recording.members_read_lone_minutes.store(true, Relaxed);
        }
        let mut keys = world.open(0);
        for field in 0..age {
            let add = |hash: &mut headcount_store::HashEdit<'_>| hash.add(&field.to_be_bytes(), 1);
            keys.edit_hash(KeyRef::new(0, HISTORY), Missing::Create, add).expect("a hash");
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
                keys.record_count(counter(), by, value);
                drop(keys);
                self.counted += by;
            }
            Step::Drain(node) => self.mesh.drain(node),
            Step::Deliver(from, to) => self.mesh.deliver(from, to, usize::MAX),
            Step::NextMinute => self.mesh.now_ms += MINUTE_MS,
        }
    }

    /// The value of the counter, and the sum of its minutes.
    fn totals(&self, node: usize) -> [Decimal; 2] {
        let history = self.open(node).history(counter(), &self.config.recording).expect("a lock");
        let mut sum = Decimal::default();
        history.sums.at(Resolution::Minute).values().for_each(|minute| sum += minute);
        [history.value.unwrap_or_default(), sum]
    }
}

proptest! {
    #[test]
    fn no_node_has_an_increment_without_its_minute(
        steps in steps(),
        age in prop_oneof![6 => Just(AGES[0]), 3 => Just(AGES[1]), 1 => Just(AGES[2])],
    ) {
        let mut world = World::new(age);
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
}

/// A removed node needs the baseline to tell which of its counts the cluster lacks.
#[test]
fn a_batch_has_the_count_of_its_node_alone_and_its_baseline() {
    for age in AGES {
        let mut world = World::new(age);
        [5, 7].into_iter().for_each(|by| world.run(&Step::Count(1, by)));
        let (now_ms, mut sent) = (world.mesh.now_ms, Vec::new());
        let minute = format!("n{}", now_ms / MINUTE_MS).into_bytes();
        world.mesh.nodes[1].drain_states(now_ms, &mut |drained| {
            let only = drained.state.only_incarnation().expect("one incarnation");
            let field = only.members::<Field>().and_then(|hash| hash.get(&minute));
            let counter = field.map_or_else(|| only.counter().clone(), |it| it.to_counter());
            let before = drained.baseline.member(Kind::Hash, &minute).unwrap_or(&drained.baseline);
            let cells: Vec<_> = counter.cells().map(|(by, cell)| (by.node, cell.added())).collect();
            sent.push((cells, before.added));
        });
        assert_eq!(sent, [(vec![(2, 13)], 1), (vec![(2, 13)], 1)], "{age} fields");
    }
}
