//! DBSIZE and INFO follow every change of the keys, although they visit only some shards.

use headcount_base::Replica;
use headcount_crdt::Deadline;
use headcount_store::{ChangeHistory, KeyRef, Keyspace, Mode, Scope};
use proptest::prelude::*;
use std::collections::BTreeMap;

const NOW_MS: u64 = 1_000_000;

#[derive(Clone, Copy, Debug)]
enum Step {
    Set { db: u16, name: u8, expires: bool },
    Delete { db: u16, name: u8 },
    Flush { db: u16 },
    Swap,
    Count,
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        10 => (0..2u16, 0..20u8, any::<bool>())
            .prop_map(|(db, name, expires)| Step::Set { db, name, expires }),
        5 => (0..2u16, 0..20u8).prop_map(|(db, name)| Step::Delete { db, name }),
        1 => (0..2u16).prop_map(|db| Step::Flush { db }),
        1 => Just(Step::Swap),
        5 => Just(Step::Count),
    ]
}

proptest! {
    #[test]
    fn counts_follow_writes_flushes_and_swaps(
        steps in prop::collection::vec(step(), 0..60),
        has_peers in any::<bool>(),
    ) {
        let history = if has_peers { ChangeHistory::Replicated } else { ChangeHistory::None };
        let keyspace = Keyspace::new(2, Replica { node: 1, epoch: 1 }, history, NOW_MS);
        let all = || keyspace.open(Scope::All(&[0, 1]), Mode::Exclusive, NOW_MS);
        // For each database, whether each of its keys has a deadline.
        let mut expected: [BTreeMap<u8, bool>; 2] = Default::default();
        for step in steps.into_iter().chain([Step::Count]) {
            match step {
                Step::Set { db, name, expires } => {
                    let deadline = if expires { Deadline::At(2 * NOW_MS) } else { Deadline::Clear };
                    all().set_string(KeyRef::new(db, &[name]), b"value", deadline);
                    expected[usize::from(db)].insert(name, expires);
                }
                Step::Delete { db, name } => {
                    all().delete(KeyRef::new(db, &[name]));
                    expected[usize::from(db)].remove(&name);
                }
                Step::Flush { db } => {
                    all().databases().flush(db);
                    expected[usize::from(db)].clear();
                }
                Step::Swap => {
                    all().databases().swap(0, 1);
                    expected.swap(0, 1);
                }
                Step::Count => {
                    let stats = keyspace.stats(NOW_MS);
                    for (db, keys) in (0..).zip(&expected) {
                        let found = stats.databases.iter().find(|it| it.db == db);
                        let found = found.map_or((0, 0), |it| (it.keys, it.with_deadline));
                        let with_deadline = keys.values().filter(|expires| **expires).count();
                        prop_assert_eq!(found, (keys.len(), with_deadline));
                        prop_assert_eq!(all().listing().len(db), keys.len());
                    }
                }
            }
        }
    }
}

#[test]
fn a_count_does_not_wait_for_a_shard_whose_keys_are_the_same() {
    let keyspace = Keyspace::new(1, Replica { node: 1, epoch: 1 }, ChangeHistory::None, NOW_MS);
    let key = KeyRef::new(0, b"key");
    keyspace.open(key, Mode::Exclusive, NOW_MS).set_string(key, b"old", Deadline::Clear);
    assert_eq!(keyspace.visible_keys(0), 1);
    let mut held = keyspace.open(key, Mode::Exclusive, NOW_MS);
    held.set_string(key, b"new", Deadline::Clear);
    assert_eq!(keyspace.visible_keys(0), 1);
}
