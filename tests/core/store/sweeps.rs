//! The keyspace knows when the next sweep has work, and sweeps miss nothing that has expired.

use crate::support::collecting::Collecting;
use headcount_base::Replica;
use headcount_crdt::{Deadline, MemberDeadline};
use headcount_store::{ChangeHistory, KeyRef, Keyspace, Missing, Mode, Scope};
use proptest::prelude::*;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use std::collections::BTreeMap;

const START_MS: u64 = 1_000_000;

fn keyspace(history: ChangeHistory) -> Keyspace {
    Keyspace::new(2, Replica { node: 1, epoch: 1 }, history, START_MS)
}

fn set(keyspace: &Keyspace, name: &[u8], deadline: Deadline, now_ms: u64) {
    let key = KeyRef::new(0, name);
    keyspace.open(key, Mode::Exclusive, now_ms).set_string(key, b"1", deadline);
}

#[test]
fn the_next_expiry_follows_keys_and_members() {
    let keyspace = keyspace(ChangeHistory::None);
    let sweep = |after_ms| {
        (keyspace.expirer().expire(START_MS + after_ms, 100), keyspace.expirer().next_expiry_ms())
    };
    set(&keyspace, b"stays", Deadline::Clear, START_MS);
    assert_eq!(sweep(0), (0, None));
    set(&keyspace, b"session", Deadline::At(START_MS + 50), START_MS);
    assert_eq!(keyspace.expirer().next_expiry_ms(), Some(START_MS + 50));
    let key = KeyRef::new(1, b"online");
    let added =
        keyspace.open(key, Mode::Exclusive, START_MS).edit_set(key, Missing::Create, |set| {
            set.insert(b"user", MemberDeadline::Set(Some(START_MS + 20)))
        });
    assert!(added.is_ok());
    assert_eq!(sweep(19), (0, Some(START_MS + 20)));
    assert_eq!(sweep(20), (2, Some(START_MS + 50)));
    // The sweep at the old time finds the extended deadline.
    set(&keyspace, b"session", Deadline::At(START_MS + 90), START_MS + 30);
    assert_eq!(sweep(50), (1, Some(START_MS + 90)));
    assert_eq!(sweep(90), (1, None));
    assert_eq!((keyspace.visible_keys(0), keyspace.visible_keys(1)), (1, 0));
}

/// A sweep that visited a shard would wait for ever, because this thread holds all of them.
#[test]
fn a_sweep_without_work_visits_no_shard() {
    let keyspace = keyspace(ChangeHistory::None);
    set(&keyspace, b"session", Deadline::At(START_MS + 50), START_MS);
    assert_eq!(keyspace.expirer().expire(START_MS, 100), 0);
    let _all = keyspace.open(Scope::All(&[]), Mode::Exclusive, START_MS);
    assert_eq!(keyspace.expirer().expire(START_MS + 49, 100), 0);
    assert!(keyspace.expire_all(START_MS + 49));
}

#[test]
fn sweeps_beside_writes_lose_no_deadline() {
    let keyspace = keyspace(ChangeHistory::None);
    for round in 1..=300 {
        let now_ms = START_MS + 10 * round;
        set(&keyspace, b"expired", Deadline::At(now_ms), now_ms - 1);
        std::thread::scope(|scope| {
            scope.spawn(|| keyspace.expirer().expire(now_ms, 100));
            scope.spawn(|| keyspace.expire_all(now_ms));
            set(&keyspace, &round.to_le_bytes(), Deadline::At(now_ms + 5), now_ms);
            assert!(keyspace.expirer().next_expiry_ms().is_some_and(|at_ms| at_ms <= now_ms + 5));
        });
        keyspace.expirer().expire(now_ms + 5, 100);
        assert_eq!(keyspace.visible_keys(0), 0, "round {round}");
    }
}

proptest! {
    /// There are enough keys for several leaves in each shard's expiry tree, between which removals
    /// move entries.
    #[test]
    fn sweeps_reclaim_exactly_what_has_expired(
        seed in any::<u64>(),
        budget in 1usize..200,
        kept in any::<bool>(),
    ) {
        let keyspace = keyspace(if kept { ChangeHistory::Replicated } else { ChangeHistory::None });
        let (mut random, mut deadlines) = (SmallRng::seed_from_u64(seed), BTreeMap::new());
        for now_ms in START_MS..START_MS + 20 {
            for _ in 0..if now_ms == START_MS { 5_000 } else { 100 } {
                let name = random.random_range(0..5_000u16).to_le_bytes();
                let (key, at_ms) = (KeyRef::new(0, &name), now_ms + random.random_range(1..25));
                let mut keys = keyspace.open(key, Mode::Exclusive, now_ms);
                if random.random_ratio(1, 5) {
                    keys.delete(key);
                    deadlines.remove(&name);
                } else {
                    keys.set_string(key, b"1", Deadline::At(at_ms));
                    deadlines.insert(name, at_ms);
                }
            }
            while keyspace.expirer().expire(now_ms + 1, budget) >= budget {}
            deadlines.retain(|_, at_ms| *at_ms > now_ms + 1);
            prop_assert_eq!(keyspace.visible_keys(0), deadlines.len() as u64);
            let next_ms = keyspace.expirer().next_expiry_ms().unwrap_or(u64::MAX);
            prop_assert!(next_ms > now_ms + 1 && deadlines.values().all(|at_ms| next_ms <= *at_ms));
        }
    }
}
