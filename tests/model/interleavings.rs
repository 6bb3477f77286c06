//! Tests counting and locking under many thread interleavings, which shuttle chooses.

use headcount_base::{Replica, Stamp};
use headcount_crdt::{Deadline, Key, LocalContribution};
use headcount_store::{
    AccessError, AtomicCounter, Author, ChangeHistory, DirectAccess, DirectKey, DrainExtent,
    DrainTarget, KeyRef, Keyspace, MemberDeadline, Missing, Mode, Scope,
};
use shuttle::rand::{Rng, thread_rng};
use shuttle::{check_pct, check_random, thread};
use std::collections::BTreeMap;
use std::sync::Arc;

const NOW_MS: u64 = 1_000_000;

const ME: Replica = Replica { node: 1, epoch: 1 };

fn keyspace() -> Arc<Keyspace> {
    Arc::new(Keyspace::new(2, ME, ChangeHistory::None, NOW_MS))
}

/// Runs a test with both of shuttle's schedulers, random and PCT.
fn check(test: fn()) {
    check_random(test, 1_500);
    check_pct(test, 1_500, 3);
}

fn in_threads<R: Send + 'static>(works: Vec<Box<dyn FnOnce() -> R + Send>>) -> Vec<R> {
    let threads: Vec<_> = works.into_iter().map(thread::spawn).collect();
    threads.into_iter().map(|thread| thread.join().expect("no thread panics")).collect()
}

/// Runs INCRBY as the dispatcher does.
fn add(keyspace: &Keyspace, name: &[u8], by: i64, now_ms: u64) -> i64 {
    let key = KeyRef::new(0, name);
    let shared = keyspace.open(key, Mode::Shared, now_ms).add(key, by);
    let added = match shared {
        Err(AccessError::NeedsExclusive) => {
            keyspace.open(key, Mode::Exclusive, now_ms).add(key, by)
        }
        done => done,
    };
    added.expect("an integer")
}

/// Checks that some order of these steps (increment and reply) leads from 0 to `last`.
fn assert_orderly(steps: impl IntoIterator<Item = (i64, i64)>, last: i64) {
    let mut crossings = BTreeMap::<i64, i64>::new();
    for (by, reply) in steps {
        *crossings.entry(if by > 0 { reply - 1 } else { reply }).or_default() += by;
    }
    for (lower, upwards) in crossings {
        let expected =
            i64::from((0..last).contains(&lower)) - i64::from((last..0).contains(&lower));
        assert_eq!(upwards, expected, "between {lower} and {}", lower + 1);
    }
}

#[test]
fn a_tally_answers_in_one_order_and_knows_what_was_taken() {
    check(|| {
        let atomic_counter = Arc::new(AtomicCounter::new(0, 0));
        let count = |bys: [i64; 3]| {
            let atomic_counter = Arc::clone(&atomic_counter);
            let steps = move || bys.map(|by| (by, atomic_counter.add(by).expect("in range")));
            Box::new(steps) as Box<dyn FnOnce() -> [(i64, i64); 3] + Send>
        };
        let steps = in_threads(vec![count([1, -1, 1]), count([-1, -1, 1]), count([1, 1, -1])]);
        assert_eq!(atomic_counter.value(), 1);
        assert_eq!((atomic_counter.added(0), atomic_counter.subtracted()), (5, 4));
        assert_orderly(steps.into_iter().flatten(), 1);
        let slot = atomic_counter.to_cell(Stamp(1), 0);
        assert_eq!((slot.added(), slot.subtracted(), slot.value()), (5, 4, 1));
    });
}

#[test]
fn shared_sums_stay_far_from_their_end() {
    check(|| {
        const STEP: i64 = 1 << 48;
        let near = (1u64 << 62) - STEP as u64;
        let atomic_counter = Arc::new(AtomicCounter::new(0, near));
        let count = || {
            let atomic_counter = Arc::clone(&atomic_counter);
            let steps = move || (0..4).filter(|_| atomic_counter.add(-STEP).is_ok()).count();
            Box::new(steps) as Box<dyn FnOnce() -> usize + Send>
        };
        let counted: usize = in_threads(vec![count(), count(), count()]).into_iter().sum();
        assert_eq!(
            u128::from(atomic_counter.subtracted()),
            u128::from(near + counted as u64 * STEP as u64),
            "none is lost"
        );
        assert!(counted <= 2 + 3, "two steps to pass the bound, and one under way a thread");
        assert_eq!(
            atomic_counter.add(STEP + 1),
            Err(AccessError::NeedsExclusive),
            "too large a step"
        );
    });
}

/// A thread that holds the key exclusively sees exact sums of increments and decrements while other
/// threads count.
#[test]
fn an_exclusive_reader_finds_the_sums_exact() {
    check(|| {
        let keyspace = keyspace();
        add(&keyspace, b"k", 10, NOW_MS);
        let count = |by: i64| {
            let keyspace = Arc::clone(&keyspace);
            Box::new(move || {
                for _ in 0..3 {
                    add(&keyspace, b"k", by, NOW_MS);
                }
            }) as Box<dyn FnOnce() + Send>
        };
        let read = || {
            let keyspace = Arc::clone(&keyspace);
            Box::new(move || {
                for _ in 0..2 {
                    let key = KeyRef::new(0, b"k");
                    let mut keys = keyspace.open(key, Mode::Exclusive, NOW_MS);
                    let value = keys.add(key, 0).expect("an integer");
                    let state = keys.states().whole(key).expect("it is there");
                    let slots = state.generations()[0].counter().cells();
                    let slot = slots.map(|(_, slot)| slot.clone()).next().expect("a slot");
                    let (added, subtracted) = (slot.added() as i64, slot.subtracted() as i64);
                    assert_eq!(value, added - subtracted);
                    assert!((10..=13).contains(&added) && (0..=3).contains(&subtracted));
                }
            }) as Box<dyn FnOnce() + Send>
        };
        in_threads(vec![count(1), count(-1), read()]);
        assert_eq!(add(&keyspace, b"k", 0, NOW_MS), 10);
    });
}

/// An expired key is never incremented, no matter which thread removes it.
#[test]
fn what_has_ended_is_not_counted_on() {
    check(|| {
        let keyspace = keyspace();
        let key = KeyRef::new(0, b"k");
        let ends = Deadline::At(NOW_MS + 5);
        keyspace.open(key, Mode::Exclusive, NOW_MS).set_string(key, b"100", ends);
        add(&keyspace, b"k", 1, NOW_MS);
        let later_ms = NOW_MS + 5;
        let count = || {
            let keyspace = Arc::clone(&keyspace);
            Box::new(move || Some(add(&keyspace, b"k", 1, later_ms)))
                as Box<dyn FnOnce() -> Option<i64> + Send>
        };
        let reclaim = || {
            let keyspace = Arc::clone(&keyspace);
            Box::new(move || {
                keyspace.expirer().expire(later_ms, 10);
                None
            }) as Box<dyn FnOnce() -> Option<i64> + Send>
        };
        let mut replies = in_threads(vec![count(), count(), reclaim()]);
        replies.sort_unstable();
        assert_eq!(replies, [None, Some(1), Some(2)]);
    });
}

/// Threads lock keys, whole databases and single shards, while one database is used for the first
/// time. A deadlock fails the test.
#[test]
fn no_two_scopes_wait_for_each_other() {
    check(|| {
        let keyspace = keyspace();
        let names: [&[u8]; 4] = [b"a", b"b", b"c", b"d"];
        let of_db = move |db| names.map(|name| KeyRef::new(db, name));
        let spawn = |work: fn(&Keyspace, [KeyRef<'static>; 4], [KeyRef<'static>; 4])| {
            let keyspace = Arc::clone(&keyspace);
            Box::new(move || work(&keyspace, of_db(0), of_db(1))) as Box<dyn FnOnce() + Send>
        };
        in_threads(vec![
            spawn(|keyspace, zero, one| {
                let mut keys = keyspace.open(&[one[0], zero[1], zero[2]], Mode::Exclusive, NOW_MS);
                keys.set_string(one[0], b"1", Deadline::Clear);
                keys.set_string(zero[1], b"1", Deadline::Clear);
                keys.set_string(zero[2], b"1", Deadline::At(NOW_MS + 1));
            }),
            spawn(|keyspace, zero, one| {
                let keys = keyspace.open(&[zero[1], one[0], zero[3]], Mode::Shared, NOW_MS);
                assert_eq!(keys.exists(one[0]), keys.exists(zero[1]), "both or neither");
            }),
            spawn(|keyspace, _, _| {
                // The first database may be used for the first time while this thread holds the
                // second.
                let whole = keyspace.open(Scope::All(&[1]), Mode::Exclusive, NOW_MS);
                let _ = (
                    whole.listing().len(0),
                    whole.listing().len(1),
                    whole.listing().random_name(0),
                );
            }),
            spawn(|keyspace, _, _| {
                let _ = keyspace.open(Scope::Scan, Mode::Shared, NOW_MS).listing().len(1);
                keyspace.expirer().expire(NOW_MS + 1, 10);
            }),
        ]);
    });
}

/// The keys of a peer that receives every drain, by database and name.
#[derive(Default)]
struct Peer(BTreeMap<(u16, Vec<u8>), Key>);

impl Peer {
    /// Receives a drain.
    fn hear(&mut self, keyspace: &Keyspace) {
        keyspace.drain(DrainTarget::Peers { now_ms: NOW_MS }, DrainExtent::Whole, &mut |drained| {
            let known = self.0.entry((drained.db, drained.name.to_vec())).or_default();
            let delta = drained.delta.to_key().expect("peers get states");
            known.merge(&delta, headcount_crdt::Tombstones::KEEP);
        });
    }

    fn own(&self, name: &[u8]) -> LocalContribution {
        self.0.get(&(0, name.to_vec())).map(|key| key.own(ME)).unwrap_or_default()
    }

    fn text(&self, db: u16, name: &[u8]) -> Option<Vec<u8>> {
        let base = self.0.get(&(db, name.to_vec()))?.generations()[0].counter().base();
        base.get().map(|(_, text)| text.to_vec())
    }
}

/// A round leaves the fingerprint of a counter unstored, and the increments have to recover it.
#[test]
fn the_digests_follow_the_first_increments_after_a_round() {
    check(|| {
        let keyspace = Arc::new(Keyspace::new(2, ME, ChangeHistory::Replicated, NOW_MS));
        let mut peer = Peer::default();
        let mut check_digest = |keyspace: &Keyspace| {
            peer.hear(keyspace);
            let fingerprint = peer.0[&(0, b"k".to_vec())].fingerprint(b"k", NOW_MS);
            assert_eq!(keyspace.digests().root(0), fingerprint);
        };
        add(&keyspace, b"k", 1, NOW_MS);
        check_digest(&keyspace);
        let count = |by: i64| {
            let keyspace = Arc::clone(&keyspace);
            Box::new(move || add(&keyspace, b"k", by, NOW_MS)) as Box<dyn FnOnce() -> i64 + Send>
        };
        in_threads(vec![count(2), count(4), count(-1)]);
        check_digest(&keyspace);
    });
}

#[test]
fn no_change_escapes_the_drains() {
    check(|| {
        let keyspace = Arc::new(Keyspace::new(2, ME, ChangeHistory::Replicated, NOW_MS));
        add(&keyspace, b"k", 1, NOW_MS);
        let count = |by: i64| {
            let keyspace = Arc::clone(&keyspace);
            Box::new(move || {
                for _ in 0..3 {
                    add(&keyspace, b"k", by, NOW_MS);
                }
                None
            }) as Box<dyn FnOnce() -> Option<Peer> + Send>
        };
        let told = Arc::clone(&keyspace);
        let drain = Box::new(move || {
            let mut peer = Peer::default();
            (0..3).for_each(|_| peer.hear(&told));
            Some(peer)
        });
        let peers = in_threads(vec![count(1), count(-1), drain]);
        let mut peer = peers.into_iter().flatten().next().expect("the one that was told");
        peer.hear(&keyspace);
        let own = peer.own(b"k");
        assert_eq!((own.added, own.subtracted), (4, 3));
        assert!(!keyspace.has_dirty() && keyspace.keys_dirty() == 0);
    });
}

/// Threads that wait for each other's heartbeats get the set on loan. Readers and drains end that.
#[test]
fn no_heartbeat_escapes_readers_and_drains() {
    const MEMBERS: u8 = 130;
    const AT_MS: u64 = NOW_MS + 60_000;
    let test = || {
        let keyspace = Arc::new(Keyspace::new(1, ME, ChangeHistory::Replicated, NOW_MS));
        (0..MEMBERS).for_each(|member| beat(&keyspace, member, AT_MS));
        let beats = |first: u8| {
            let keyspace = Arc::clone(&keyspace);
            Box::new(move || {
                (1..=3).for_each(|turn| beat(&keyspace, first + turn % 2, AT_MS + u64::from(turn)));
                assert_eq!(deadline(&keyspace, first + 1), Some(AT_MS + 3));
                None
            }) as Box<dyn FnOnce() -> Option<Peer> + Send>
        };
        let (told, mut peer) = (Arc::clone(&keyspace), Peer::default());
        peer.hear(&keyspace);
        let drain = Box::new(move || {
            peer.hear(&told);
            Some(peer)
        });
        let peers = in_threads(vec![beats(0), beats(2), beats(4), drain]);
        let mut peer = peers.into_iter().flatten().next().expect("the one that was told");
        peer.hear(&keyspace);
        assert_eq!(peer.0.remove(&(0, b"online".to_vec())), keyspace.states().get(0, b"online"));
        (0..6).for_each(|it| {
            assert_eq!(deadline(&keyspace, it), Some(AT_MS + 2 + u64::from(it % 2)))
        });
    };
    check_random(test, 60);
}

/// Runs SADDEX as the dispatcher does.
fn beat(keyspace: &Keyspace, member: u8, at_ms: u64) {
    let (key, deadline) = (KeyRef::new(0, b"online"), MemberDeadline::Set(Some(at_ms)));
    let access = DirectAccess { author: Author::default(), will_write: true, now_ms: NOW_MS };
    let add = |it: &[u8; 1], key: &mut DirectKey<'_>| key.add_members(&[it], deadline).is_ok();
    if keyspace.write_directly(access, &[(key, [member])], |it| Some(it), add) == 0 {
        let mut keys = keyspace.open(key, Mode::Exclusive, NOW_MS);
        keys.edit_set(key, Missing::Create, |set| set.insert(&[member], deadline)).expect("a set");
    }
}

fn deadline(keyspace: &Keyspace, member: u8) -> Option<u64> {
    let key = KeyRef::new(0, b"online");
    keyspace.open(key, Mode::Shared, NOW_MS).set(key).expect("a set")?.deadline(&[member])?
}

/// The writes of one command to several shards are in the same drain, whatever other writes make
/// their keys dirty.
#[test]
fn what_is_written_together_is_drained_together() {
    check(|| {
        let keyspace = Arc::new(Keyspace::new(2, ME, ChangeHistory::Replicated, NOW_MS));
        let pair = [KeyRef::new(0, b"a"), KeyRef::new(1, b"b")];
        let write = move |keyspace: &Keyspace, text: &[u8]| {
            let mut keys = keyspace.open(&pair, Mode::Exclusive, NOW_MS);
            pair.iter().for_each(|key| keys.set_string(*key, text, Deadline::Clear));
        };
        write(&keyspace, b"0");
        let writer = Arc::clone(&keyspace);
        let one_by_one = Arc::clone(&keyspace);
        let told = Arc::clone(&keyspace);
        in_threads::<()>(vec![
            Box::new(move || [b"1", b"2"].iter().for_each(|text| write(&writer, *text))),
            Box::new(move || {
                for key in pair {
                    let mut keys = one_by_one.open(key, Mode::Exclusive, NOW_MS);
                    keys.set_deadline(key, Some(NOW_MS + 10));
                }
            }),
            Box::new(move || {
                let mut peer = Peer::default();
                for _ in 0..3 {
                    peer.hear(&told);
                    assert_eq!(peer.text(0, b"a"), peer.text(1, b"b"));
                }
            }),
        ]);
    });
}

/// Merges the states of two keys that one command of a peer has written, while other threads use
/// one or both keys. With `is_together` they are merged as the engine merges a batch.
fn merge_beside_readers(pair: [KeyRef<'static>; 2], is_together: bool) {
    let told = |number: &[u8]| {
        let peer =
            Keyspace::new(1, Replica { node: 2, epoch: 1 }, ChangeHistory::Replicated, NOW_MS);
        let mut keys = peer.open(&pair, Mode::Exclusive, NOW_MS);
        pair.iter().for_each(|key| keys.set_string(*key, number, Deadline::Clear));
        drop(keys);
        pair.map(|key| peer.states().get(0, key.name).expect("it was written"))
    };
    let keyspace = Arc::new(Keyspace::new(1, ME, ChangeHistory::Replicated, NOW_MS));
    let states = told(b"7");
    let [merging, reading, writing, one] = std::array::from_fn(|_| Arc::clone(&keyspace));
    in_threads::<()>(vec![
        Box::new(move || {
            let _beside = merging.locks.block_scripts();
            let _together = is_together.then(|| merging.merge_together());
            for (key, state) in pair.iter().zip(&states) {
                merging.merge_delta(0, key.name, state, NOW_MS);
            }
        }),
        Box::new(move || {
            let keys = reading.open(&pair, Mode::Shared, NOW_MS);
            assert_eq!(keys.exists(pair[0]), keys.exists(pair[1]), "MGET sees both or neither");
        }),
        Box::new(move || {
            let mut keys = writing.open(&pair, Mode::Exclusive, NOW_MS);
            let [first, second] = pair.map(|key| keys.add(key, 1));
            assert_eq!(first, second, "EXEC counts on both or neither");
            drop(keys);
            let _beside = writing.locks.block_scripts();
            writing.drain(DrainTarget::Peers { now_ms: NOW_MS }, DrainExtent::Whole, &mut |_| ());
        }),
        Box::new(move || {
            drop(one.open(pair[1], Mode::Exclusive, NOW_MS));
        }),
    ]);
}

/// Two keys out of more names than a database has shards here, so that in some runs both are in one
/// shard.
fn any_pair() -> [KeyRef<'static>; 2] {
    const NAMES: [&[u8]; 5] = [b"a", b"b", b"c", b"d", b"e"];
    let first = thread_rng().gen_range(0..NAMES.len());
    let second = (first + thread_rng().gen_range(1..NAMES.len())) % NAMES.len();
    [first, second].map(|at| KeyRef::new(0, NAMES[at]))
}

#[test]
fn what_a_peer_wrote_together_is_seen_together() {
    check(|| merge_beside_readers(any_pair(), true));
}

#[test]
#[should_panic(expected = "both or neither")]
fn states_that_are_merged_one_by_one_are_seen_in_halves() {
    check(|| merge_beside_readers(any_pair(), false));
}
