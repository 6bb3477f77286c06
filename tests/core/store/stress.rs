//! Several threads use one store: no write is lost, no reader sees half of a write, and no thread
//! waits for ever. The tests are bounded by the number of operations, not by time.

use crate::support::drains::Drains;
use headcount_base::{Replica, Stamp, Tag};
use headcount_config::MaxmemoryPolicy;
use headcount_crdt::{Deadline, Key, MemberDeadline, Tombstones, Write};
use headcount_store::{AccessError, ChangeHistory, KeyRef, Keyspace, Missing, Mode, Scope};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

const START_MS: u64 = 1_000_000;
const THREADS: usize = 4;

fn keyspace(history: ChangeHistory) -> Keyspace {
    node(1, history)
}

fn node(node: u32, history: ChangeHistory) -> Keyspace {
    Keyspace::new(3, Replica { node, epoch: 1 }, history, START_MS)
}

/// Runs INCRBY as the dispatcher does: first with shared access, and again with exclusive access if
/// that is refused.
fn add(keyspace: &Keyspace, key: KeyRef<'_>, by: i64) -> Result<i64, AccessError> {
    match keyspace.open(key, Mode::Shared, START_MS).add(key, by) {
        Err(AccessError::NeedsExclusive) => {}
        done => return done,
    }
    keyspace.open(key, Mode::Exclusive, START_MS).add(key, by)
}

fn read(keyspace: &Keyspace, key: KeyRef<'_>) -> i64 {
    let keys = keyspace.open(key, Mode::Exclusive, START_MS);
    let text = keys.string(key).expect("a string").expect("it is there").to_vec();
    String::from_utf8_lossy(&text).parse().expect("an integer")
}

/// Runs `work` with the number of each thread, and collects the results.
fn in_threads<R: Send>(work: impl Fn(usize) -> R + Sync) -> Vec<R> {
    thread::scope(|scope| {
        let work = &work;
        let threads: Vec<_> = (0..THREADS).map(|n| scope.spawn(move || work(n))).collect();
        threads.into_iter().map(|thread| thread.join().expect("no thread panics")).collect()
    })
}

#[test]
fn no_increment_is_lost_and_no_reply_is_given_twice() {
    const EACH: usize = 20_000;
    const NAMES: [&[u8]; 3] = [b"hot", b"warm", b"a key with a name that is long"];
    for history in [ChangeHistory::None, ChangeHistory::Replicated] {
        let keyspace = keyspace(history);
        // One key starts as a string, which the first INCR turns into a counter.
        let warm = KeyRef::new(0, NAMES[1]);
        keyspace.open(warm, Mode::Exclusive, START_MS).set_string(warm, b"0", Deadline::Clear);
        let replies = in_threads(|thread| {
            let turn = |n: usize| (n + thread) % NAMES.len();
            let count = |n| {
                (turn(n), add(&keyspace, KeyRef::new(0, NAMES[turn(n)]), 1).expect("an integer"))
            };
            (0..EACH).map(count).collect::<Vec<_>>()
        });
        for (index, name) in NAMES.iter().enumerate() {
            let of_key = replies.iter().flatten().filter(|(key, _)| *key == index);
            let mut values: Vec<i64> = of_key.map(|(_, value)| *value).collect();
            values.sort_unstable();
            let expected: Vec<i64> = (1..=values.len() as i64).collect();
            assert!(values == expected, "every value once");
            assert_eq!(read(&keyspace, KeyRef::new(0, name)), values.len() as i64);
        }
    }
}

/// The replies to increments and decrements by one fit into a single order exactly if each border
/// between two values is crossed as often upwards as downwards, except for the borders between the
/// first value and the last.
#[test]
fn steps_up_and_down_can_be_put_in_an_order() {
    let keyspace = keyspace(ChangeHistory::None);
    let key = KeyRef::new(0, b"k");
    let replies = in_threads(|thread| {
        let mut random = SmallRng::seed_from_u64(thread as u64);
        let mut step = |_| {
            let by = if random.random_bool(0.5) { 1 } else { -1 };
            (by, add(&keyspace, key, by).expect("an integer"))
        };
        (0..20_000).map(&mut step).collect::<Vec<(i64, i64)>>()
    });
    let last = read(&keyspace, key);
    // Upward crossings minus downward ones, by the lower value of each border.
    let mut crossings = BTreeMap::<i64, i64>::new();
    for (by, reply) in replies.into_iter().flatten() {
        let lower = if by > 0 { reply - 1 } else { reply };
        *crossings.entry(lower).or_default() += by;
    }
    for (lower, upwards) in crossings {
        let expected =
            i64::from((0..last).contains(&lower)) - i64::from((last..0).contains(&lower));
        assert_eq!(upwards, expected, "between {lower} and {}", lower + 1);
    }
    // The state that a peer would be sent has the same sum.
    let state =
        keyspace.open(key, Mode::Exclusive, START_MS).states().whole(key).expect("it is there");
    let slot =
        state.generations()[0].counter().cells().next().expect("this replica's cell").1.clone();
    assert_eq!(slot.value(), i128::from(last));
    assert_eq!(slot.added() + slot.subtracted(), 20_000 * THREADS as u128);
}

#[test]
fn nobody_sees_half_of_a_write_to_two_keys() {
    let keyspace = keyspace(ChangeHistory::None);
    let pair = [KeyRef::new(0, b"left"), KeyRef::new(2, b"right")];
    let write = |value: i64| {
        let mut keys = keyspace.open(&pair, Mode::Exclusive, START_MS);
        let text = value.to_string();
        pair.iter().for_each(|key| keys.set_string(*key, text.as_bytes(), Deadline::Clear));
        if value % 3 == 0 {
            pair.iter().for_each(|key| assert_eq!(keys.add(*key, 1), Ok(value + 1)));
        }
    };
    write(1);
    in_threads(|thread| {
        for round in 0..20_000 {
            if thread < 2 {
                write((round * 2 + thread) as i64);
                continue;
            }
            // Keys that are named in another order are locked in the same order.
            let keys = keyspace.open(&[pair[1], pair[0]], Mode::Shared, START_MS);
            let text = |key| keys.string(key).expect("a string").expect("it is there").to_vec();
            assert_eq!(text(pair[0]), text(pair[1]));
        }
    });
}

/// A merge from a peer changes the base and the cells together, and a reader must see both changes
/// or neither. Every complete value here is a multiple of 1001, and its parts are not.
#[test]
fn a_merge_does_not_tear_a_reader() {
    let keyspace = keyspace(ChangeHistory::Replicated);
    let key = KeyRef::new(0, b"k");
    let done = AtomicBool::new(false);
    add(&keyspace, key, 1_001).expect("a new key");
    let check = |value: i64| assert_eq!(value % 1_001, 0, "torn");
    let merge = || {
        let mut theirs = Key::default();
        for round in 1..5_000 {
            let stamp = Stamp::at_ms(START_MS + 10 * round);
            for (count, part) in [(round as i128, 0), (1_000 * round as i128, 1)] {
                let tag = Tag::new(Stamp(stamp.0 + part), Replica { node: 2, epoch: 1 });
                let write = Write::new(START_MS, tag, Tombstones::KEEP);
                match part {
                    0 => theirs.set_string(&write, count.to_string().as_bytes(), Deadline::Clear),
                    _ => theirs.add(&write, count),
                }
            }
            keyspace.merge_delta(0, key.name, &theirs, START_MS);
        }
        done.store(true, Ordering::Release);
    };
    in_threads(|thread| match thread {
        0 => merge(),
        1 => {
            while !done.load(Ordering::Acquire) {
                check(add(&keyspace, key, 1_001).expect("an integer"));
            }
        }
        _ => {
            while !done.load(Ordering::Acquire) {
                let keys = keyspace.open(key, Mode::Shared, START_MS);
                let text = keys.string(key).expect("a string").expect("it is there").to_vec();
                check(String::from_utf8_lossy(&text).parse().expect("an integer"));
            }
        }
    });
    check(read(&keyspace, key));
}

/// A peer that merges every drain, while others write, has every write in the end, and never has
/// half of a command.
#[test]
fn drains_tell_everything_and_no_half_of_a_command() {
    let (keyspace, peer) = (node(1, ChangeHistory::Replicated), node(2, ChangeHistory::Replicated));
    let hot = KeyRef::new(0, b"hot");
    let pair = [KeyRef::new(0, b"left"), KeyRef::new(2, b"right")];
    let running = AtomicBool::new(true);
    let tell = || {
        keyspace.drain_states(START_MS, &mut |drained| {
            peer.merge_delta(drained.db, drained.name, drained.state, START_MS);
        });
        let keys = peer.open(&pair, Mode::Shared, START_MS);
        let texts = pair.map(|key| keys.string(key).expect("a string").map(|text| text.to_vec()));
        assert_eq!(texts[0], texts[1]);
    };
    const EACH: i64 = 10_000;
    in_threads(|thread| match thread {
        0 => {
            while running.load(Ordering::Acquire) {
                tell();
            }
        }
        1 => {
            for value in 0..EACH {
                let mut keys = keyspace.open(&pair, Mode::Exclusive, START_MS);
                let text = value.to_string();
                pair.iter().for_each(|key| keys.set_string(*key, text.as_bytes(), Deadline::Clear));
            }
            running.store(false, Ordering::Release);
        }
        _ => (0..EACH).for_each(|_| assert!(add(&keyspace, hot, 1).is_ok())),
    });
    tell();
    assert_eq!(read(&peer, hot), 2 * EACH);
    assert_eq!(peer.digests().of_slots(0), keyspace.digests().of_slots(0));
}

/// Runs one random command of any kind.
fn anything(keyspace: &Keyspace, random: &mut SmallRng) {
    let now_ms = START_MS + random.random_range(0..200);
    let names: Vec<[u8; 1]> = (0..random.random_range(1..5)).map(|_| [random.random()]).collect();
    let refs: Vec<KeyRef<'_>> =
        names.iter().map(|name| KeyRef::new(random.random_range(0..3), name)).collect();
    let all = || refs.iter().copied();
    match random.random_range(0..100) {
        0..40 => {
            let mut keys = keyspace.open(refs[0], Mode::Shared, now_ms);
            let added = keys.add(refs[0], 1);
            drop(keys);
            if added == Err(AccessError::NeedsExclusive) {
                // INCR on a set is refused.
                let _ = keyspace.open(refs[0], Mode::Exclusive, now_ms).add(refs[0], 1);
            }
        }
        40..60 => {
            let mut keys = keyspace.open(&*refs, Mode::Exclusive, now_ms);
            let ends = Deadline::At(now_ms + random.random_range(1..100));
            all().for_each(|key| keys.set_string(key, b"1", ends));
        }
        60..70 => {
            let mut keys = keyspace.open(&*refs, Mode::Exclusive, now_ms);
            for key in all() {
                keys.delete(key);
                let ends = MemberDeadline::Set(Some(now_ms + random.random_range(1..100)));
                let done = keys.edit_set(key, Missing::Create, |set| set.insert(b"m", ends));
                assert!(done.is_ok());
            }
        }
        70..80 => {
            let keys = keyspace.open(&*refs, Mode::Shared, now_ms);
            // Access is refused while expired members remain.
            all().for_each(|key| assert!(keys.kind(key) != Err(AccessError::WrongType)));
        }
        80..90 => drop(keyspace.expirer().expire(now_ms, 100)),
        90..94 => drop(keyspace.evictor().evict(MaxmemoryPolicy::AllkeysLru, 5, now_ms)),
        94..96 => {
            let browse = keyspace.open(Scope::Scan, Mode::Shared, now_ms);
            let page = browse.listing().scan(1, 0, 50, &mut |_, _| true);
            assert!(page.names.len() <= 256);
            let _ =
                (browse.listing().random_name(2), browse.listing().len(0), keyspace.stats(now_ms));
        }
        96 => keyspace.open(Scope::All(&[0, 2]), Mode::Exclusive, now_ms).databases().swap(0, 2),
        97 => keyspace.open(Scope::All(&[]), Mode::Exclusive, now_ms).databases().flush(1),
        98 => {
            let whole = keyspace.open(Scope::All(&[]), Mode::Shared, now_ms);
            let _ =
                (whole.listing().len(0), whole.listing().random_name(1), whole.digester().digest());
        }
        _ => {
            let mut keys = keyspace.open(&*refs, Mode::Exclusive, now_ms);
            keys.copies().copy(refs[0], refs[refs.len() - 1]);
        }
    }
}

#[test]
fn commands_of_every_reach_get_through() {
    let (finished, waiting) = mpsc::channel();
    thread::spawn(move || {
        for history in [ChangeHistory::None, ChangeHistory::Replicated] {
            // New databases come into use while other threads lock whole databases.
            for round in 0..2 {
                let keyspace = keyspace(history);
                in_threads(|thread| {
                    let mut random = SmallRng::seed_from_u64(round * 10 + thread as u64);
                    (0..1_000).for_each(|_| anything(&keyspace, &mut random));
                });
                let (keys, counted) = {
                    let whole = keyspace.open(Scope::All(&[]), Mode::Exclusive, START_MS + 200);
                    let mut keys = 0;
                    (0..3).for_each(|db| whole.listing().for_each_name(db, &mut |_| keys += 1));
                    (keys, (0..3).map(|db| whole.listing().len(db)).sum::<usize>())
                };
                assert!(keys <= counted);
            }
        }
        finished.send(()).expect("the test is waiting");
    });
    let limit = Duration::from_secs(120) * headcount_testkit::slowness();
    assert_eq!(waiting.recv_timeout(limit), Ok(()), "a deadlock, or a thread that panicked");
}

/// Snapshots and anti-entropy read a counter under a shared lock, beside DECR. Merges keep the
/// highest sums, so one that was too high would stay for ever.
#[test]
fn a_state_that_is_read_beside_decrements_has_no_increments_too_many() {
    const DECREMENTS: i64 = 50_000;
    let key = KeyRef::new(0, b"gauge");
    let copy = |from: &Keyspace, to: &Keyspace| {
        to.merge_delta(0, key.name, &from.states().get(0, key.name).expect("a key"), START_MS);
    };
    // The counter is this node's alone, has another node's increment, or is based on a string of
    // this node or of another.
    for (writer, is_set) in [(0, false), (1, false), (0, true), (1, true)] {
        let nodes = [1, 2].map(|id| node(id, ChangeHistory::Replicated));
        let [own, peer] = &nodes;
        let mut keys = nodes[writer].open(key, Mode::Exclusive, START_MS);
        match is_set {
            true => keys.set_string(key, b"1", Deadline::Clear),
            false => assert_eq!(keys.add(key, 1), Ok(1)),
        }
        drop(keys);
        copy(&nodes[writer], &nodes[1 - writer]);
        thread::scope(|scope| {
            let decrements = scope.spawn(|| (0..DECREMENTS).all(|_| add(own, key, -1).is_ok()));
            while !decrements.is_finished() {
                copy(own, peer);
            }
        });
        copy(own, peer);
        assert_eq!([read(own, key), read(peer, key)], [1 - DECREMENTS; 2], "{writer}, {is_set}");
    }
}
