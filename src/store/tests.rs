//! A lent set ends up as one whose renewals took turns.

use crate::access::{DirectAccess, DirectKey, Missing};
use crate::changes::{DrainExtent, DrainTarget};
use crate::key::KeyRef;
use crate::locks::WaitPolicy;
use crate::scope::{Author, Mode};
use crate::table::{ChangeHistory, Keyspace, ShardLock};
use headcount_base::Replica;
use headcount_crdt::{Key, MemberDeadline};

const START_MS: u64 = 1_000_000;
const MEMBERS: u32 = 17_000;

fn online() -> KeyRef<'static> {
    KeyRef::new(0, b"online")
}

fn lock(keyspace: &Keyspace) -> &ShardLock {
    keyspace.shard(keyspace.lock_of(online()))
}

/// Runs SADDEX directly, and returns the number of new members; `None` if it needs a scope.
fn beat(keyspace: &Keyspace, member: u32, now_ms: u64, at_ms: u64) -> Option<usize> {
    let (access, mut added) =
        (DirectAccess { author: Author::default(), will_write: true, now_ms }, None);
    let add = |member: &[u8; 4], key: &mut DirectKey<'_>| {
        added = key.add_members(&[member], MemberDeadline::Set(Some(at_ms))).ok();
        added.is_some()
    };
    keyspace.write_directly(access, &[(online(), member.to_le_bytes())], |it| Some(it), add);
    added
}

fn drained(keyspace: &Keyspace) -> Vec<Key> {
    let mut deltas = Vec::new();
    let target = DrainTarget::Peers { now_ms: START_MS };
    keyspace.drain(target, DrainExtent::Whole, &mut |it| deltas.extend(it.delta.to_key()));
    deltas
}

/// Two equal nodes with a large set that is dirty. That of the first is lent.
fn twins(history: ChangeHistory) -> [Keyspace; 2] {
    let twins = [(); 2].map(|()| {
        let keyspace = Keyspace::new(1, Replica { node: 1, epoch: 1 }, history, START_MS);
        let deadline = MemberDeadline::Set(Some(START_MS + 60_000));
        let mut keys = keyspace.open(online(), Mode::Exclusive, START_MS);
        let filled = keys.edit_set(online(), Missing::Create, |set| {
            (0..MEMBERS).for_each(|member| _ = set.insert(&member.to_le_bytes(), deadline));
        });
        assert!(filled.is_ok());
        drop(keys);
        drained(&keyspace);
        assert_eq!(beat(&keyspace, 0, START_MS, START_MS + 60_000), Some(0));
        keyspace
    });
    lock(&twins[0]).lend(lock(&twins[0]).write(), &twins[0], online());
    assert!(lock(&twins[0]).is_lent());
    twins
}

fn assert_same([lent, other]: &[Keyspace; 2]) {
    assert_eq!(lent.states().get(0, b"online"), other.states().get(0, b"online"));
    assert_eq!(drained(lent), drained(other));
    assert_eq!(lent.digests().of_slots(0), other.digests().of_slots(0));
}

#[test]
fn renewals_need_the_shard_only_shared_and_have_the_usual_result() {
    for history in [ChangeHistory::None, ChangeHistory::Replicated] {
        let twins = twins(history);
        let of_another_thread = lock(&twins[0]).lock_to_renew(&twins[0].locks);
        for (turn, member) in (0..2_000).zip((0..MEMBERS).step_by(7).cycle()) {
            let now_ms = START_MS + 5 * turn;
            twins
                .iter()
                .for_each(|it| assert_eq!(beat(it, member, now_ms, now_ms + 60_000), Some(0)));
        }
        drop(of_another_thread);
        assert_same(&twins);
        beat(&twins[0], 0, START_MS + 10_000, START_MS + 90_000);
        lock(&twins[0]).lend(lock(&twins[0]).write(), &twins[0], online());
        assert!(lock(&twins[0]).is_lent(), "a loan that has paid is repeated at once");
    }
}

#[test]
fn a_new_member_or_an_earlier_deadline_ends_the_loan() {
    for (member, at_ms, added) in [(MEMBERS, START_MS + 90_000, 1), (5, START_MS + 10, 0)] {
        let twins = twins(ChangeHistory::Replicated);
        assert_eq!(beat(&twins[0], member, START_MS, at_ms), Some(added));
        assert!(!lock(&twins[0]).is_lent());
        let keys = twins[0].open(online(), Mode::Exclusive, at_ms - 1);
        let set = keys.set(online()).expect("a set").expect("members");
        assert_eq!(set.deadline(&member.to_le_bytes()), Some(Some(at_ms)));
    }
}

#[test]
fn the_last_heartbeat_of_a_pipeline_has_the_latest_stamp() {
    let [keyspace, _] = &twins(ChangeHistory::Replicated);
    let access = DirectAccess { author: Author::default(), will_write: true, now_ms: START_MS };
    let mut stamps = Vec::new();
    let add = |at_ms: &u64, key: &mut DirectKey<'_>| {
        let added = key.add_members(&[&[5, 0, 0, 0]], MemberDeadline::Set(Some(*at_ms)));
        stamps.push(keyspace.last_stamp());
        added == Ok(0)
    };
    let requests = [70_000, 80_000].map(|ms| (online(), START_MS + ms));
    assert_eq!(keyspace.write_directly(access, &requests, |_| None, add), 2);
    assert!(stamps[0] < stamps[1] && lock(keyspace).is_lent());
}

#[test]
fn a_member_that_has_expired_is_not_renewed_unnoticed() {
    let twins = twins(ChangeHistory::Replicated);
    assert_eq!(beat(&twins[0], 5, START_MS + 60_000, START_MS + 90_000), None);
}

#[test]
fn every_other_way_to_lock_the_shard_finds_the_set_whole() {
    let [keyspace, _] = &twins(ChangeHistory::Replicated);
    let (lock, locks) = (lock(keyspace), &keyspace.locks);
    assert!(lock.peek().is_none() && lock.is_lent());
    let ways: [&dyn Fn() -> Option<bool>; 6] = [
        &|| Some(lock.read()).map(|_held| lock.is_lent()),
        &|| Some(lock.write()).map(|_held| lock.is_lent()),
        &|| lock.try_read().map(|_held| lock.is_lent()),
        &|| lock.try_write().map(|_held| lock.is_lent()),
        &|| lock.read_within(locks, WaitPolicy::Never).map(|_held| lock.is_lent()),
        &|| lock.write_within(locks, WaitPolicy::Never).map(|_held| lock.is_lent()),
    ];
    for way in ways {
        assert_eq!(way(), Some(false));
        // A loan without renewals has not paid, so some occasions are passed over.
        let passed = (0..100).take_while(|_| {
            lock.lend(lock.write(), keyspace, online());
            !lock.is_lent()
        });
        assert_eq!(passed.count(), 9);
    }
}
