//! Scripts run beside other commands on several threads: none waits for ever, and none sees half of
//! a script's effects.

use crate::support::collecting::Collecting;
use crate::support::drains::{DrainedState, Drains};
use headcount_base::Replica;
use headcount_crdt::Deadline;
use headcount_store::{ChangeHistory, DrainExtent, KeyRef, Keyspace, Mode, Scope};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

const START_MS: u64 = 1_700_000_000_000;
const NAMES: [&[u8]; 6] = [b"a", b"b", b"c", b"d", b"e", b"f"];
const TURNS: usize = 2_000;

fn key(at: usize) -> KeyRef<'static> {
    KeyRef::new((at % 2) as u16, NAMES[at % NAMES.len()])
}

fn keyspace() -> Keyspace {
    Keyspace::new(4, Replica { node: 1, epoch: 1 }, ChangeHistory::Replicated, START_MS)
}

/// Moves an amount between two keys, which the script locks in any order. In between, their sum is
/// wrong.
fn transfer(keyspace: &Keyspace, from: usize, to: usize) {
    let Some(mut keys) = keyspace.try_open(Scope::Script, Mode::Exclusive, START_MS) else {
        return;
    };
    keys.lock(key(from));
    let _ = keys.add(key(from), -7);
    keys.lock(key(to));
    let _ = keys.add(key(to), 7);
}

fn sum(keyspace: &Keyspace) -> i64 {
    let all: [_; NAMES.len()] = std::array::from_fn(key);
    let keys = keyspace.open(&all, Mode::Exclusive, START_MS);
    let read = |at: usize| keys.string(key(at)).ok().flatten().map(|text| text.to_vec());
    let values = (0..NAMES.len()).filter_map(read);
    values.map(|text| String::from_utf8_lossy(&text).parse::<i64>().expect("a number")).sum()
}

#[test]
fn scripts_and_all_others_go_on() {
    let keyspace = keyspace();
    let (ends, drained) = (AtomicBool::new(false), AtomicU64::new(0));
    std::thread::scope(|scope| {
        let background = scope.spawn(|| {
            while !ends.load(Ordering::Relaxed) {
                {
                    let _beside = keyspace.locks.block_scripts();
                    keyspace.drain_states(START_MS, &mut |_| {
                        drained.fetch_add(1, Ordering::Relaxed);
                    });
                }
                keyspace.expirer().expire(START_MS, 100);
                std::thread::yield_now();
            }
        });
        let workers: Vec<_> = (0..4usize)
            .map(|thread| {
                let keyspace = &keyspace;
                scope.spawn(move || {
                    for turn in 0..TURNS {
                        match (turn + thread) % 8 {
                            0..4 => transfer(keyspace, turn * 5 + thread, turn * 3 + 1),
                            4 => assert_eq!(sum(keyspace), 0),
                            5 => {
                                let mut keys = keyspace.open(key(turn), Mode::Exclusive, START_MS);
                                let _ = keys.add(key(turn), 0);
                            }
                            6 => {
                                let browse = keyspace.open(Scope::Scan, Mode::Shared, START_MS);
                                assert!(browse.listing().len(0) <= NAMES.len());
                            }
                            _ => {
                                if let Some(mut keys) =
                                    keyspace.try_open(Scope::Script, Mode::Exclusive, START_MS)
                                {
                                    keys.lock(Scope::All(&[2, 3]));
                                    keys.lock(&[key(0), key(1), key(2)]);
                                }
                            }
                        }
                    }
                })
            })
            .collect();
        workers.into_iter().for_each(|worker| worker.join().expect("no panic"));
        ends.store(true, Ordering::Relaxed);
        background.join().expect("no panic");
    });
    assert_eq!(sum(&keyspace), 0);
    assert!(drained.load(Ordering::Relaxed) > 0);
}

#[test]
fn who_meets_a_script_that_takes_too_long_gives_up() {
    let keyspace = keyspace();
    let mut script =
        keyspace.try_open(Scope::Script, Mode::Exclusive, START_MS).expect("nobody else is there");
    script.lock(key(0));
    keyspace.locks.overrun().begin(Instant::now(), Some(Duration::ZERO));
    assert!(keyspace.try_open(key(0), Mode::Shared, START_MS).is_none());
    assert!(keyspace.try_open(&[key(0), key(3)], Mode::Shared, START_MS).is_none());
    assert!(keyspace.try_open(Scope::Scan, Mode::Shared, START_MS).is_none());
    assert!(keyspace.try_open(Scope::All(&[]), Mode::Exclusive, START_MS).is_none());
    assert!(keyspace.try_open(Scope::Script, Mode::Exclusive, START_MS).is_none());
    assert!(keyspace.open_nowait(Scope::Script, Mode::Exclusive, START_MS).is_none());
    assert_eq!(keyspace.expirer().expire(START_MS, 10), 0);
    assert!(keyspace.try_open(key(1), Mode::Shared, START_MS).is_some(), "it holds another");
    drop(script);
    assert!(keyspace.try_open(&[key(0), key(3)], Mode::Shared, START_MS).is_some());
}

#[test]
fn expired_keys_are_noted_while_a_script_waits() {
    let keyspace = keyspace();
    {
        let mut keys = keyspace.open(key(0), Mode::Exclusive, START_MS);
        keys.add(key(0), 1).expect("a counter");
        keys.set_deadline(key(0), Some(START_MS + 10));
    }
    std::thread::scope(|scope| {
        let _beside_scripts = keyspace.locks.block_scripts();
        scope.spawn(|| drop(keyspace.try_open(Scope::Script, Mode::Exclusive, START_MS)));
        while keyspace.locks.block_scripts_now().is_some() {
            std::thread::yield_now();
        }
        assert!(keyspace.expire_all(START_MS + 10));
        assert_eq!(keyspace.close_gc_cycle(START_MS + 10).1.len(), 1);
    });
}

/// Sets its flag when it is dropped.
struct Ending<'a>(&'a AtomicBool);

impl Drop for Ending<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

const PAIRS: [[&[u8]; 2]; 2] = [[b"script:1", b"script:2"], [b"mset:1", b"mset:2"]];

/// Sets both keys of a pair, either as a script that takes some time in between, or as MSET.
fn set_pair(keyspace: &Keyspace, pair: [&[u8]; 2], value: &[u8], is_script: bool) {
    let both = pair.map(|name| KeyRef::new(0, name));
    if !is_script {
        let mut keys = keyspace.open(&both, Mode::Exclusive, START_MS);
        return both.iter().for_each(|key| keys.set_string(*key, value, Deadline::Clear));
    }
    let Some(mut keys) = keyspace.try_open(Scope::Script, Mode::Exclusive, START_MS) else {
        return;
    };
    for key in both {
        keys.lock(key);
        keys.set_string(key, value, Deadline::Clear);
        std::thread::sleep(Duration::from_millis(3));
    }
}

/// A long-running script must not keep the writes of others from the peers and the log, and neither
/// peers nor log may get half of what the script did.
#[test]
fn drains_beside_a_script_tell_all_but_what_it_holds() {
    let (node, peer) = (keyspace(), keyspace());
    let text = |name: &[u8]| {
        let key = KeyRef::new(0, name);
        let keys = peer.open(key, Mode::Exclusive, START_MS);
        keys.string(key).ok().flatten().map(|text| text.to_vec())
    };
    let ends = AtomicBool::new(false);
    let mut told_beside = 0;
    std::thread::scope(|scope| {
        let write = |is_script: bool| {
            let (node, ends) = (&node, &ends);
            move || {
                for value in (b'a'..=b'z').cycle() {
                    if ends.load(Ordering::Relaxed) {
                        break;
                    }
                    set_pair(node, PAIRS[usize::from(!is_script)], &[value], is_script);
                }
            }
        };
        scope.spawn(write(true));
        scope.spawn(write(false));
        scope.spawn(|| {
            while !ends.load(Ordering::Relaxed) {
                let key = KeyRef::new(0, b"single");
                let _ = node.open(key, Mode::Exclusive, START_MS).add(key, 1);
            }
        });
        // Ends the writers even if an assertion fails.
        let _ending = Ending(&ends);
        // On a busy machine it may take many rounds until a drain runs beside a script.
        let mut rounds = 0;
        while rounds < 300 || told_beside == 0 && rounds < 100_000 {
            rounds += 1;
            let merge = &mut |drained: DrainedState<'_>| {
                peer.merge_delta(drained.db, drained.name, drained.state, START_MS);
            };
            let before = text(b"single");
            match node.locks.block_scripts_for(Duration::from_millis(1)) {
                Some(_beside_scripts) => node.drain_states(START_MS, merge),
                None => {
                    node.drain_extent(DrainExtent::BesideScript, START_MS, merge);
                    told_beside += usize::from(text(b"single") != before);
                }
            }
            for [one, other] in PAIRS {
                assert_eq!(text(one), text(other), "of {}", String::from_utf8_lossy(one));
            }
        }
    });
    assert!(told_beside > 0, "no drain told anything while a script ran");
    node.drain_states(START_MS, &mut |drained| {
        peer.merge_delta(drained.db, drained.name, drained.state, START_MS);
    });
    let key = KeyRef::new(0, b"single");
    let counted = node
        .open(key, Mode::Exclusive, START_MS)
        .string(key)
        .expect("a string")
        .map(|it| it.to_vec());
    assert_eq!(text(b"single"), counted);
}

/// A reply may leave beside a script only if the script holds no earlier write back.
#[test]
fn a_drain_beside_a_script_tells_whether_it_has_all_other_writes() {
    let (keyspace, key) = (keyspace(), KeyRef::new(1, b"held"));
    for has_earlier_write in [false, true] {
        let mut script =
            keyspace.try_open(Scope::Script, Mode::Exclusive, START_MS).expect("no other script");
        script.lock(key);
        script.set_string(key, b"x", Deadline::Clear);
        let other = KeyRef::new(0, b"other");
        keyspace.open(other, Mode::Exclusive, START_MS).set_string(other, b"x", Deadline::Clear);
        assert!(!keyspace.is_drained_beside_script());
        keyspace.drain_extent(DrainExtent::BesideScript, START_MS, &mut |_| {});
        assert_eq!(keyspace.is_drained_beside_script(), !has_earlier_write);
    }
}

/// What a script writes during a drain beside it has to be drained together later, like all that
/// it writes.
#[test]
fn a_script_that_writes_during_a_drain_is_not_told_by_halves() {
    let keyspace = keyspace();
    let (first, second) = (KeyRef::new(1, b"first"), KeyRef::new(2, b"second"));
    set_pair(&keyspace, PAIRS[1], b"x", false);
    let mut script =
        keyspace.try_open(Scope::Script, Mode::Exclusive, START_MS).expect("no other script");
    let mut told = 0;
    keyspace.drain_extent(DrainExtent::BesideScript, START_MS, &mut |_| {
        told += 1;
        for key in [first, second] {
            script.lock(key);
            script.set_string(key, b"x", Deadline::Clear);
        }
    });
    assert_eq!(told, 2, "the pair that was written before the script");
    drop(script);
    let mut script =
        keyspace.try_open(Scope::Script, Mode::Exclusive, START_MS).expect("no other script");
    script.lock(first);
    keyspace.drain_extent(DrainExtent::BesideScript, START_MS, &mut |drained| {
        panic!("half of the script: {}", String::from_utf8_lossy(drained.name));
    });
}
