//! Tests the oracle against states that are merged directly, without replication. A failure here is
//! a defect of the oracle or of the merge.

use crate::random::Random;
use crate::simulator::allowances::Tolerance;
use crate::simulator::clients::Client;
use crate::simulator::generate::{Commands, Mix};
use crate::simulator::keys::{DATABASES, KEY_IDS, key_of, show};
use crate::simulator::oracle::{Author, Choice, History, Origin, expect};
use crate::simulator::reading::{look, state};
use crate::simulator::runner;
use headcount_base::Replica;
use headcount_store::{ChangeHistory, Keyspace};

const START_MS: u64 = 1_700_000_000_000;
const NODES: usize = 3;
const TTL_MAX_MS: u64 = 400;
/// Time after which every deadline within reach has passed.
const LATER_MS: u64 = 10_000;

fn merge(nodes: &[Keyspace], [from, to]: [usize; 2], clocks_ms: [u64; 2]) {
    for key_id in 0..KEY_IDS {
        let told = state(&nodes[from], key_id, clocks_ms[0]);
        let key = key_of(key_id);
        nodes[to].merge_delta(key.db, key.name, &told, clocks_ms[1]);
    }
}

fn run(seed: u64) -> Result<(), String> {
    let mut random = Random::new(seed, 0);
    let replica = |node: usize| Replica { node: node as u32 + 1, epoch: 1 };
    let nodes: Vec<Keyspace> = (0..NODES)
        .map(|node| Keyspace::new(DATABASES, replica(node), ChangeHistory::Replicated, START_MS))
        .collect();
    let skew_ms: Vec<u64> = (0..NODES).map(|_| random.below(200)).collect();
    // The oracle of the other types does not read states.
    let mix = Mix { typed: 0, ..Mix::ALL };
    let commands = Commands::new(&mut random, mix, 5, TTL_MAX_MS);
    let (mut history, mut last_stamps) = (History::default(), [0; NODES]);
    let mut now_ms = START_MS;
    for _ in 0..60 {
        now_ms += random.below(60);
        let node = random.index(NODES);
        if random.chance(400) {
            let to = random.index(NODES);
            merge(&nodes, [node, to], [node, to].map(|it| now_ms + skew_ms[it]));
            continue;
        }
        let author = Author {
            origin: Origin { process: node, epoch: 1, drain: 0 },
            replica: replica(node),
            now_ms: now_ms + skew_ms[node],
            is_alone: false,
        };
        let mut client = Client {
            keyspace: &nodes[node],
            history: &mut history,
            tolerance: &Tolerance::default(),
            author,
            last_stamp: &mut last_stamps[node],
            delivers_in_order: true,
            kept_deadlines: Vec::new(),
        };
        client.run(&commands.draw(&mut random))?;
        assert_eq!(client.kept_deadlines, [], "a whole state has the value with its deadline");
    }
    for _ in 0..2 {
        for (from, to) in [(0, 1), (1, 2), (2, 0), (1, 0), (2, 1), (0, 2)] {
            merge(&nodes, [from, to], [now_ms; 2]);
        }
    }
    for at_ms in [now_ms + 200, now_ms + LATER_MS] {
        for key_id in history.key_ids() {
            let expected = match history.has_deadlines(key_id) {
                true => look(&nodes[0], key_id, at_ms)?,
                false => expect(&history, key_id, Choice::PLAIN).view(&history),
            };
            for keyspace in &nodes {
                let seen = look(keyspace, key_id, at_ms)?;
                if seen != expected {
                    return Err(format!("{} shows {seen:?}, not {expected:?}", show(key_id)));
                }
            }
        }
    }
    Ok(())
}

#[test]
fn states_merged_directly_are_what_the_oracle_says() {
    runner::fix_hash_seed();
    for seed in 0..400 {
        run(seed).unwrap_or_else(|error| panic!("seed {seed}: {error}"));
    }
}
