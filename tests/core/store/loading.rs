//! What is read from disk enters the store by faster paths of its own. For all states, in any order
//! and any number of times, the result must be that of merging them one after the other.

mod backups;
mod rare_orders;

use crate::support::collecting::Collecting;
use crate::support::commands::{Command, DATABASES, NAMES, commands};
use crate::support::drains::Drains;
use headcount_base::{Name, Replica, Stamp, Tag};
use headcount_crdt::wire::{Decoder, Encoder};
use headcount_crdt::{DeadlineRegister, DecodedState, Generation, Key, KeyDelta, Plain, PlainCell};
use headcount_store::{ChangeHistory, KeyRef, Keyspace, LoadPartition, LoadedState, Mode, Scope};
use proptest::prelude::*;
use proptest::sample::Index;

const START_MS: u64 = 1_000_000;

/// The state of a key, or a part of it, with its database and name.
type State = (u16, Name, Key);

fn replica(node: u32) -> Replica {
    Replica { node, epoch: 1 }
}

fn keyspace(me: u32) -> Keyspace {
    keyspace_with(me, ChangeHistory::Replicated)
}

fn keyspace_with(me: u32, history: ChangeHistory) -> Keyspace {
    Keyspace::new(DATABASES, replica(me), history, START_MS)
}

#[derive(Clone, Debug)]
enum Step {
    Run {
        node: usize,
        command: Command,
    },
    /// A node emits what has changed, as for its log.
    Drain {
        node: usize,
    },
    /// A node emits all keys as a whole, as for a snapshot.
    Save {
        node: usize,
    },
    /// A node merges everything that was emitted so far.
    Hear {
        node: usize,
    },
    Wait {
        ms: u64,
    },
}

/// Generates steps on one key that a single node counts on. They take the fast paths, and also meet
/// the cases that these do not handle.
fn counting_steps() -> impl Strategy<Value = Vec<Step>> {
    let key = (0u16, 0usize);
    let command = prop_oneof![
        10 => (-9i64..10).prop_map(move |by| Command::Add(key, by)),
        2 => Just(Command::Delete(key)),
        1 => prop::option::of(1u64..200).prop_map(move |ms| Command::Expire(key, ms)),
        1 => prop::option::of(1u64..200).prop_map(move |ms| Command::Set(key, "5", ms)),
    ];
    let step = prop_oneof![
        6 => command.prop_map(|command| Step::Run { node: 0, command }),
        4 => Just(Step::Drain { node: 0 }),
        1 => (1u64..60).prop_map(|ms| Step::Wait { ms }),
    ];
    prop::collection::vec(step, 2..30)
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let node = 0usize..2;
    let step = prop_oneof![
        20 => (node.clone(), commands(NAMES.len()))
            .prop_map(|(node, command)| Step::Run { node, command }),
        6 => node.clone().prop_map(|node| Step::Drain { node }),
        2 => node.clone().prop_map(|node| Step::Save { node }),
        2 => node.prop_map(|node| Step::Hear { node }),
        3 => (1u64..120).prop_map(|ms| Step::Wait { ms }),
    ];
    prop::collection::vec(step, 1..50)
}

/// Runs the steps on two nodes. Returns the states that these emitted, and the time.
fn sent(steps: &[Step]) -> (Vec<State>, u64) {
    let nodes = [keyspace(1), keyspace(2)];
    let (mut sent, mut now_ms) = (Vec::new(), START_MS);
    for step in steps {
        now_ms += 1;
        let before = sent.len();
        match step {
            Step::Run { node, command } => command.run(&nodes[*node], now_ms),
            Step::Drain { node } => nodes[*node].drain_states(now_ms, &mut |drained| {
                sent.push((drained.db, Name::from_slice(drained.name), drained.state.clone()));
            }),
            Step::Save { node } => {
                for (db, part) in (0..DATABASES)
                    .flat_map(|db| (0..nodes[*node].saver().parts()).map(move |part| (db, part)))
                {
                    let save = nodes[*node].saver().save(
                        db,
                        part,
                        |name, state, _| {
                            sent.push((db, name.clone(), state.to_key().expect("a state")));
                            Ok::<(), ()>(())
                        },
                        || Ok(()),
                    );
                    save.expect("nothing to fail");
                }
            }
            Step::Hear { node } => {
                for (db, name, state) in &sent {
                    nodes[*node].merge_delta(*db, name, state, now_ms);
                }
            }
            Step::Wait { ms } => now_ms += ms,
        }
        // The order of keys differs between processes, but a seed has to repeat its case.
        sent[before..].sort_by_key(|(db, name, _)| (*db, name.to_vec()));
    }
    (sent, now_ms)
}

/// Encodes the states as a batch.
fn encoded(states: &[&State]) -> Vec<u8> {
    let mut batch = Encoder::new(Stamp::at_ms(START_MS));
    states.iter().for_each(|(_, _, state)| batch.key(state));
    batch.finish()
}

/// Loads a batch in parts. Returns whether some state did not fit.
fn load(keyspace: &Keyspace, states: &[&State], parts: u32, now_ms: u64) -> bool {
    let bytes = encoded(states);
    let mut decoder = Decoder::new(&bytes).expect("a batch");
    let mut read = |(db, name, _): &&State| {
        let key = KeyRef::new(*db, Box::leak(name.to_vec().into_boxed_slice()));
        LoadedState { key, delta: decoder.delta().expect("a state") }
    };
    let loaded: Vec<LoadedState<'_>> = states.iter().map(&mut read).collect();
    let part = |nth| {
        let part = LoadPartition { nth, of: parts };
        loaded
            .iter()
            .filter(move |one| keyspace.loader().is_in(part, one.key))
            .cloned()
            .collect::<Vec<_>>()
    };
    (0..parts)
        .map(|nth| keyspace.loader().load(&part(nth), now_ms))
        .fold(false, |any, one| any | one)
}

/// Merges a state as a whole key. Returns false if it has a causal gap.
fn merge_whole(keyspace: &Keyspace, (db, name, state): &State, now_ms: u64) -> bool {
    // `merge_delta` would also forward revived keys and adopt deadlines, which a log has already.
    let delta = KeyDelta::State(DecodedState::Key(Box::new(state.clone())));
    !keyspace.loader().load(&[LoadedState { key: KeyRef::new(*db, name), delta }], now_ms)
}

/// Compares everything that can be observed of two keyspaces.
fn check_same(one: &Keyspace, other: &Keyspace, now_ms: u64) -> Result<(), TestCaseError> {
    let databases: Vec<u16> = (0..DATABASES).collect();
    let whole =
        |keyspace| Keyspace::open(keyspace, Scope::All(&databases), Mode::Exclusive, now_ms);
    let all = [one, other].map(whole);
    let [digest, expected] = all.each_ref().map(|keys| keys.digester().digest());
    prop_assert_eq!(digest, expected, "what users see");
    for db in 0..DATABASES {
        prop_assert_eq!(all[0].listing().len(db), all[1].listing().len(db));
        for key in NAMES.map(|name| KeyRef::new(db, name)) {
            let [state, expected] = all.each_ref().map(|keys| keys.states().whole(key));
            prop_assert_eq!(state, expected);
            let [state, expected] = all.each_ref().map(|keys| keys.states().replicated(key));
            prop_assert_eq!(state, expected);
            let [bytes, expected] = all.each_ref().map(|keys| keys.memory_bytes(key));
            prop_assert_eq!(bytes, expected, "the form in which it is held");
            let [ends, expected] = all.each_ref().map(|keys| keys.deadline(key));
            prop_assert_eq!(ends, expected);
        }
    }
    drop(all);
    let [stats, expected] = [one, other].map(|keyspace| keyspace.stats(now_ms));
    prop_assert_eq!(stats, expected);
    prop_assert_eq!(one.last_stamp(), other.last_stamp());
    prop_assert_eq!(one.collector().tombstones_waiting(), other.collector().tombstones_waiting());
    for db in 0..DATABASES {
        prop_assert_eq!(one.digests().of_slots(db), other.digests().of_slots(db));
        prop_assert_eq!(one.digests().root(db), other.digests().root(db));
        prop_assert_eq!(one.loader().entries(db), other.loader().entries(db));
    }
    Ok(())
}

/// How the emitted states are read: by which replica, which of them, and how many in each batch.
#[derive(Clone, Debug)]
struct Reading {
    me: u32,
    alone: bool,
    in_order: bool,
    picks: Vec<Index>,
    at_once: usize,
    parts: u32,
    seal_after: Option<usize>,
    /// By how much the clock moves between batches. It may also be set back.
    waits_ms: Vec<i64>,
}

fn readings() -> impl Strategy<Value = Reading> {
    let picks = prop::collection::vec(any::<Index>(), 0..60);
    let how = (1u32..4, any::<bool>(), any::<bool>(), picks);
    let waits_ms = prop::collection::vec(prop_oneof![3 => 0i64..50, 1 => -150i64..300], 1..6);
    let rest = (1usize..20, 1u32..4, prop::option::of(0usize..6), waits_ms);
    (how, rest).prop_map(
        |((me, alone, in_order, picks), (at_once, parts, seal_after, waits_ms))| Reading {
            me,
            alone,
            in_order,
            picks,
            at_once,
            parts,
            seal_after,
            waits_ms,
        },
    )
}

impl Reading {
    fn check(
        &self,
        sent: &[State],
        after: &[Command],
        mut now_ms: u64,
    ) -> Result<(), TestCaseError> {
        let history = if self.alone { ChangeHistory::Logged } else { ChangeHistory::Replicated };
        let make = || keyspace_with(self.me, history);
        let (loaded, merged) = (make(), make());
        let mut states: Vec<&State> = self.picks.iter().map(|pick| pick.get(sent)).collect();
        if self.in_order {
            states.extend(sent);
        }
        let waits_ms = self.waits_ms.iter().cycle();
        for ((nth, states), wait_ms) in states.chunks(self.at_once).enumerate().zip(waits_ms) {
            now_ms = now_ms.saturating_add_signed(*wait_ms);
            let misfit = load(&loaded, states, self.parts, now_ms);
            let mut fits = true;
            for state in states {
                fits &= merge_whole(&merged, state, now_ms);
            }
            prop_assert_eq!(misfit, !fits);
            check_same(&loaded, &merged, now_ms)?;
            if self.seal_after == Some(nth) {
                for keyspace in [&loaded, &merged] {
                    keyspace.expirer().expire(now_ms, 10_000);
                    let (gc_cycle, keys) = keyspace.close_gc_cycle(now_ms);
                    keyspace.mark_listed(&keys, gc_cycle, now_ms);
                }
            }
        }
        self.go_on([&loaded, &merged], after, now_ms)
    }

    /// Checks that a node without peers drains to its log what it would send to peers, but for
    /// deltas without updates.
    fn check_drained(alone: &Keyspace, other: &Keyspace, now_ms: u64) -> Result<(), TestCaseError> {
        let (mut sent, mut expected) = (Vec::new(), Vec::new());
        alone.drain_deltas(&mut |db, name, delta| {
            let mut encoder = Encoder::new(Stamp::at_ms(now_ms));
            encoder.delta(delta);
            let bytes = encoder.finish();
            let state = Decoder::new(&bytes).expect("a batch").key().expect("a delta");
            sent.push((db, name.to_vec(), state));
        });
        other.drain_states(now_ms, &mut |drained| {
            let mut state = drained.state.clone();
            state.drop_generations(Generation::reports_nothing);
            if !state.generations().is_empty() {
                expected.push((drained.db, drained.name.to_vec(), state));
            }
        });
        sent.sort_by(|one, other| (one.0, &one.1).cmp(&(other.0, &other.1)));
        expected.sort_by(|one, other| (one.0, &one.1).cmp(&(other.0, &other.1)));
        prop_assert_eq!(sent, expected);
        prop_assert!(!alone.has_dirty());
        Ok(())
    }

    /// Runs further commands on both keyspaces and checks that these stay equal.
    fn go_on(
        &self,
        both: [&Keyspace; 2],
        after: &[Command],
        mut now_ms: u64,
    ) -> Result<(), TestCaseError> {
        let [loaded, merged] = both;
        for (command, wait_ms) in after.iter().zip(self.waits_ms.iter().cycle()) {
            now_ms = now_ms.saturating_add_signed(*wait_ms);
            both.iter().for_each(|keyspace| command.run(keyspace, now_ms));
            check_same(loaded, merged, now_ms)?;
        }
        if self.alone && self.in_order {
            Reading::check_drained(loaded, merged, now_ms)?;
        }
        now_ms += 200;
        let [drained, expected] = both.map(|keyspace| {
            keyspace.expirer().expire(now_ms, 10_000);
            let (_, keys) = keyspace.close_gc_cycle(now_ms);
            keyspace
                .collector()
                .drop_stable(&keyspace.collector().expired_keys(&keys, None), now_ms);
            let mut drained = Vec::new();
            keyspace.drain_states(now_ms, &mut |sent| {
                drained.push((sent.db, sent.name.to_vec(), sent.state.clone()));
            });
            drained.sort_by(|one, other| (one.0, &one.1).cmp(&(other.0, &other.1)));
            drained
        });
        prop_assert_eq!(drained, expected);
        check_same(loaded, merged, now_ms)
    }
}

proptest! {
    #[test]
    fn what_is_loaded_is_what_would_be_merged(
        steps in steps(),
        reading in readings(),
        after in prop::collection::vec(commands(NAMES.len()), 0..10),
    ) {
        let (sent, now_ms) = sent(&steps);
        if !sent.is_empty() {
            reading.check(&sent, &after, now_ms)?;
        }
    }
}

/// Generates states of the commonest shapes, as two replicas may have written them.
fn plain_states() -> impl Strategy<Value = Vec<State>> {
    let stamp = || (0u64..3).prop_map(|count| Stamp(Stamp::at_ms(START_MS).0 + count));
    let replica = || (1u32..3).prop_map(replica);
    let ends = (stamp(), replica(), prop::option::of(0u64..300)).prop_map(|(stamp, by, in_ms)| {
        let at_ms = in_ms.map(|ms| if ms == 0 { u64::MAX } else { START_MS + ms });
        DeadlineRegister::written(Tag::new(stamp, by), at_ms)
    });
    let ends = prop_oneof![Just(DeadlineRegister::default()), ends];
    let sum = || prop_oneof![0u64..9, Just(i64::MAX as u64), Just(u64::MAX)];
    let counted = (stamp(), sum(), sum()).prop_map(|(opened, added, subtracted)| PlainCell {
        opened,
        added,
        subtracted,
    });
    let texts = vec!["5", "-3", "05", "text", "", "9223372036854775807", "-9223372036854775808"];
    let base = prop::option::of(prop::sample::select(texts));
    let plain = (ends, replica(), stamp(), base, prop::option::of(counted));
    // No node sends or logs a state without contents.
    let plain =
        plain.prop_filter("empty", |(.., base, counted)| base.is_some() || counted.is_some());
    let state = (0..DATABASES, 0usize..2, plain).prop_map(
        |(db, name, (deadline, replica, created, base, counted))| {
            // A counter without a written base is as old as its cell.
            let created =
                if base.is_some() { created } else { counted.map_or(created, |slot| slot.opened) };
            let base = base.map(str::as_bytes);
            let plain = Plain { id: Tag::NEVER, deadline, replica, created, base, counted };
            (db, Name::from_slice(NAMES[name]), plain.to_key())
        },
    );
    prop::collection::vec(state, 1..20)
}

proptest! {
    #[test]
    fn whatever_is_plain_is_loaded_as_it_would_be_merged(
        states in plain_states(),
        reading in readings(),
        after in prop::collection::vec(commands(NAMES.len()), 0..10),
    ) {
        reading.check(&states, &after, START_MS)?;
    }
}

proptest! {
    #[test]
    fn a_counter_that_is_loaded_is_what_would_be_merged(
        steps in counting_steps(),
        reading in readings(),
    ) {
        let (sent, now_ms) = sent(&steps);
        let reading = Reading { me: 1, ..reading };
        if !sent.is_empty() {
            reading.check(&sent, &[], now_ms)?;
        }
    }
}

#[test]
fn a_counter_that_expired_before_the_clock_was_set_back_is_queued_again() {
    let deadline = DeadlineRegister::written(Tag::new(Stamp(9), replica(1)), Some(START_MS + 100));
    let counted = Some(PlainCell { opened: Stamp(5), added: 3, subtracted: 1 });
    let plain = Plain {
        id: Tag::NEVER,
        deadline,
        replica: replica(1),
        created: Stamp(5),
        base: None,
        counted,
    };
    let state = (0, Name::from_slice(NAMES[0]), plain.to_key());
    let (loaded, merged) = (keyspace(1), keyspace(1));
    for now_ms in [START_MS + 200, START_MS] {
        load(&loaded, &[&state], 1, now_ms);
        merged.merge_delta(0, NAMES[0], &state.2, now_ms);
        check_same(&loaded, &merged, now_ms).expect("the same");
    }
}

/// Strings, and counters that a single replica increments, are decoded without creating a [`Key`].
#[test]
fn the_commonest_shapes_are_read_without_making_keys_of_them() {
    let node = keyspace(1);
    let run = |name: &'static [u8], run: &dyn Fn(&mut headcount_store::Keys<'_>, KeyRef<'_>)| {
        let key = KeyRef::new(0, name);
        run(&mut node.open(key, Mode::Exclusive, START_MS), key);
    };
    run(b"a", &|keys, key| assert_eq!(keys.add(key, 5), Ok(5)));
    run(b"b", &|keys, key| {
        keys.set_string(key, b"7", headcount_crdt::Deadline::At(START_MS + 9));
        assert_eq!(keys.add(key, -5), Ok(2));
    });
    run(b"c", &|keys, key| keys.set_string(key, b"text", headcount_crdt::Deadline::Clear));
    for name in [b"a", b"b", b"c"] {
        let state = node.states().get(0, name).expect("a state");
        let bytes = encoded(&[&(0, Name::from_slice(name), state.clone())]);
        match Decoder::new(&bytes).expect("a batch").delta() {
            Ok(KeyDelta::State(read @ (DecodedState::Plain(_) | DecodedState::Count(_)))) => {
                assert_eq!(read.into_key(), state);
            }
            other => panic!("{other:?}"),
        }
    }
}

/// A node without a cluster logs which keys it removed. It may have joined one by the time when it
/// reads the log, and then compares digests with its peers.
#[test]
fn removed_keys_leave_nothing_in_the_digests() {
    let key = KeyRef::new(0, b"a");
    let writer = keyspace(1);
    writer.open(key, Mode::Exclusive, START_MS).add(key, 5).expect("a counter");
    let state = writer.states().get(0, b"a").expect("a state");
    let node = keyspace(1);
    let has_digests = || !node.digests().of_slots(0).is_empty();
    let load = |delta| node.loader().load(&[LoadedState { key, delta }], START_MS);
    for remove in [&|| _ = load(KeyDelta::Removed), &|| node.drop_key(0, b"a")] as [&dyn Fn(); 2] {
        load(KeyDelta::State(state.clone().into()));
        assert!(has_digests());
        remove();
        assert_eq!((node.states().get(0, b"a"), has_digests()), (None, false));
    }
}
