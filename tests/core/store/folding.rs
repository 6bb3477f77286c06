//! States from before and after a fold count once, and collections of many writers stay small.

use headcount_base::{Replica, Stamp};
use headcount_crdt::{Fold, FoldStep, Key, MemberDeadline, RetiredWriters};
use headcount_store::{
    BackupState, ChangeHistory, DrainExtent, DrainTarget, FoldScan, KeyRef, Keys, Keyspace,
    Missing, Mode, NotMerged,
};

const NAME: &[u8] = b"k";
const NOW_MS: u64 = 1_000_000;

/// Adds a number to a count, and returns the result.
type Add = fn(&mut Keys<'_>, KeyRef<'_>, i64) -> i64;

const SHAPES: [Add; 3] = [
    |keys, key, by| keys.add(key, by).expect("a counter"),
    |keys, key, by| {
        keys.edit_hash(key, Missing::Create, |it| it.add(b"f", by).ok())
            .ok()
            .flatten()
            .flatten()
            .expect("a hash")
    },
    |keys, key, by| {
        let edited = keys.edit_sorted(key, Missing::Create, |set| {
            let to = set.score(b"m").unwrap_or(0.0) + by as f64;
            set.count_to(b"m", to);
            to as i64
        });
        edited.ok().flatten().expect("a sorted set")
    },
];

fn writer(node: u32) -> Replica {
    Replica { node, epoch: 1 }
}

fn empty() -> Keyspace {
    Keyspace::new(1, writer(9_999), ChangeHistory::Replicated, 0)
}

fn run<R>(store: &Keyspace, at_ms: u64, command: impl FnOnce(&mut Keys<'_>, KeyRef<'_>) -> R) -> R {
    let key = KeyRef::new(0, NAME);
    let result = command(&mut store.open(key, Mode::Exclusive, at_ms), key);
    store.drain(DrainTarget::Peers { now_ms: at_ms }, DrainExtent::Whole, &mut |_| {});
    result
}

fn backup(store: &Keyspace) -> (Key, u64) {
    let mut state = store.states().get(0, NAME).expect("the key");
    state.collect_all(NOW_MS);
    (state, store.last_stamp().ms() + 1)
}

/// Lets four writers add 1 each, and folds twice. Returns a backup from after each step, with its
/// value.
fn backups(add: Add) -> Vec<((Key, u64), i64)> {
    let (store, mut backups) = (empty(), Vec::new());
    for node in 1..=4 {
        let at_ms = u64::from(node) * 1_000;
        store.converter().rewrite_as(writer(node), at_ms);
        let value = run(&store, at_ms, |keys, key| add(keys, key, 1));
        backups.push((backup(&store), value));
        let fold = Fold { writers: RetiredWriters::new((1..node).map(writer)), id: 4 * node };
        for foldable in FoldScan::default().step(&store, &fold, usize::MAX, at_ms) {
            for step in [FoldStep::Propose, FoldStep::Commit] {
                foldable.fold(&store, step, &fold, at_ms);
                backups.push((backup(&store), value));
            }
        }
        let (collected, _) = backup(&store);
        store.drop_key(0, NAME);
        store.merge_delta(0, NAME, &collected, at_ms);
    }
    assert!(backups.len() >= 8, "two folds");
    backups
}

fn merge(
    store: &Keyspace,
    backup: &(Key, u64),
    admitted: Result<(), ()>,
) -> Result<(), NotMerged<()>> {
    run(store, NOW_MS, |keys, key| {
        keys.restorer().merge(key, BackupState::new(backup.0.clone(), backup.1), &[], |_| admitted)
    })
}

#[test]
fn backups_of_any_two_ages_count_once_beside_new_increments() {
    for add in SHAPES {
        let all = backups(add);
        for ((first, one), (second, other)) in
            all.iter().flat_map(|it| all.iter().map(move |other| (it, other)))
        {
            let store = empty();
            store.observe(Stamp::at_ms(NOW_MS));
            assert_eq!(merge(&store, first, Ok(())), Ok(()));
            run(&store, NOW_MS, |keys, key| add(keys, key, 100));
            assert_eq!(merge(&store, second, Ok(())), Ok(()));
            let sum = run(&store, NOW_MS, |keys, key| add(keys, key, 0));
            assert_eq!(sum, 100 + one.max(other), "{first:?}\n{second:?}");
        }
    }
}

#[test]
fn a_backup_is_stale_only_if_it_has_more_than_was_folded() {
    for add in SHAPES {
        let (all, store, lost) = (backups(add), empty(), empty());
        store.merge_delta(0, NAME, &all.last().expect("a backup").0.0, NOW_MS);
        for (older, _) in &all {
            assert_eq!(merge(&store, older, Err(())), Ok(()), "{older:?}");
        }
        lost.converter().rewrite_as(writer(1), 0);
        lost.merge_delta(0, NAME, &all[0].0.0, NOW_MS);
        (0..5).for_each(|_| _ = run(&lost, NOW_MS, |keys, key| add(keys, key, 1)));
        assert_eq!(merge(&store, &backup(&lost), Err(())), Err(NotMerged::NotAdmitted(())));
    }
}

#[test]
fn a_hash_whose_fields_have_many_writers_takes_at_most_twice_the_memory() {
    let memory = |writers: u32, fields: u32| {
        let store = empty();
        let name = |field: u32| format!("visitor:{field:05}").into_bytes();
        for field in 0..fields {
            let at_ms = NOW_MS + 1_000 * u64::from(field);
            store.converter().rewrite_as(writer(1 + field * writers / fields), at_ms);
            let edit = |keys: &mut Keys<'_>, key: KeyRef<'_>| {
                keys.edit_hash(key, Missing::Create, |hash| match field % 2 {
                    0 => hash.set(&name(field), b"7", MemberDeadline::Keep),
                    _ => hash.add(&name(field), 7) == Ok(7),
                })
            };
            assert_eq!(run(&store, at_ms, edit), Ok(Some(true)));
        }
        let fold = Fold { writers: RetiredWriters::new((1..writers).map(writer)), id: 0 };
        assert!(FoldScan::default().step(&store, &fold, usize::MAX, NOW_MS).is_empty());
        run(&store, NOW_MS, |keys, key| {
            let hash = keys.hash(key).ok().flatten().expect("a hash");
            assert!((0..fields).all(|field| hash.get(&name(field)).as_deref() == Some(b"7")));
            keys.memory_bytes(key).ok().flatten().expect("the key")
        })
    };
    for (writers, fields) in [(10, 10), (63, 63), (64, 64), (300, 300), (1_000, 5_000)] {
        let (fresh, aged) = (memory(3, fields), memory(writers, fields));
        assert!(aged <= 2 * fresh, "{fields} fields take {aged} bytes instead of {fresh}");
    }
}
