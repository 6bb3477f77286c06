//! Replaying a node's journal restores the same keys, whatever was garbage-collected while it was
//! written.

use crate::seeds::effort;
use headcount_base::{MonoMs, NodeId, Replica, UnixMs};
use headcount_config::MaxmemoryPolicy;
use headcount_crdt::Deadline;
use headcount_replication::replay::{JournalReplay, RecordStates, ReplayStep, merge};
use headcount_replication::{
    JournalRecord, NotAdmitted, Now, ReplicaState, ReplicationEngine, ReplicationSettings,
};
use headcount_store::{
    AccessError, BackupState, ChangeHistory, Digest, DrainExtent, End, KeyRef, Keyspace,
    LoadPartition, MemberDeadline, Missing, Mode, NotMerged, Scope,
};

const START_MS: u64 = 1_000_000;

struct Node {
    engine: ReplicationEngine,
    keyspace: Keyspace,
    log: Vec<JournalRecord>,
}

fn at(ms: u64) -> Now {
    Now::new(UnixMs::new(START_MS + ms), MonoMs::new(ms))
}

fn settings(epoch: u32) -> ReplicationSettings {
    let alone = crate::engines::settings(1, epoch);
    ReplicationSettings {
        incarnation: 1,
        address: String::new(),
        tick_ms: 1_000,
        databases: 4,
        survives: true,
        ..alone
    }
}

/// Starts a node that may have peers, with the data that the records hold.
fn start(log: &[JournalRecord], epoch: u32, ms: u64) -> (Node, Option<ReplicaState>) {
    start_in(empty(epoch, ms, ChangeHistory::Replicated), log, epoch, ms)
}

fn empty(epoch: u32, ms: u64, history: ChangeHistory) -> Keyspace {
    let me = Replica { node: 1, epoch };
    Keyspace::new(4, me, history, at(ms).wall_ms.get())
}

fn start_in(
    keyspace: Keyspace,
    log: &[JournalRecord],
    epoch: u32,
    ms: u64,
) -> (Node, Option<ReplicaState>) {
    let mut engine = ReplicationEngine::new(settings(epoch), u64::from(epoch), at(ms));
    engine.logs.keep_journal();
    let mut replay = JournalReplay::default();
    for JournalRecord { kind, payload } in log {
        replay.apply(&keyspace, *kind, payload, at(ms).wall_ms).expect("a record");
    }
    let memory = replay.into_replica_state();
    check_read_in_parts(&keyspace, memory.as_ref(), log, epoch, ms);
    if let Some(memory) = &memory {
        engine.resume(&keyspace, memory.clone(), at(ms)).expect("the same memory");
    }
    (Node { engine, keyspace, log: log.to_vec() }, memory)
}

/// Replays the log as several threads would, each of which merges one part of the keys, and
/// compares the result with that of a single pass over all keys.
fn check_read_in_parts(
    expected: &Keyspace,
    memory: Option<&ReplicaState>,
    log: &[JournalRecord],
    epoch: u32,
    ms: u64,
) {
    let now_ms = at(ms).wall_ms;
    let history =
        if expected.has_peers() { ChangeHistory::Replicated } else { ChangeHistory::Logged };
    let keyspace = empty(epoch, ms, history);
    let (mut replay, mut run) = (JournalReplay::default(), Vec::new());
    let merge_run = |replay: &mut JournalReplay, run: &mut Vec<RecordStates<'_>>| {
        for part in [2, 0, 1].map(|nth| LoadPartition { nth, of: 3 }) {
            for told in &*run {
                if merge(&keyspace, told.states(), part, now_ms).expect("states") {
                    replay.note_causal_gap(told.record);
                }
            }
        }
        run.clear();
    };
    for JournalRecord { kind, payload } in log {
        match replay.take(&keyspace, *kind, payload).expect("a record") {
            ReplayStep::Done => {}
            ReplayStep::Merge(told) => run.push(told),
            ReplayStep::Change(change) => {
                merge_run(&mut replay, &mut run);
                replay.change(&keyspace, change, now_ms).expect("a change");
            }
            ReplayStep::ChangeAndMerge(change, told) => {
                merge_run(&mut replay, &mut run);
                replay.change(&keyspace, change, now_ms).expect("a change");
                run.push(told);
            }
        }
    }
    merge_run(&mut replay, &mut run);
    assert_eq!(replay.into_replica_state().as_ref(), memory);
    assert_eq!(keyspace.last_stamp(), expected.last_stamp());
    for name in NAMES {
        assert_eq!(keyspace.states().get(0, name), expected.states().get(0, name));
    }
    assert_eq!(keyspace.digests().of_slots(0), expected.digests().of_slots(0));
}

impl Node {
    /// Ticks the engine and appends every group of records that is ready to the log.
    fn tick(&mut self, ms: u64) {
        self.engine.tick(&self.keyspace, at(ms));
        while let Some(group) = self.engine.take_record_group(&self.keyspace, at(ms)) {
            self.log.extend(group.records);
            self.engine.note_durable(group.number);
        }
    }

    fn incr(&self, name: &[u8], ms: u64) -> i64 {
        let key = KeyRef::new(0, name);
        let mut keys = self.keyspace.open(key, Mode::Exclusive, at(ms).wall_ms.get());
        keys.add(key, 1).expect("a number")
    }

    fn expire(&self, name: &[u8], ms: u64, in_ms: u64) {
        let key = KeyRef::new(0, name);
        let mut keys = self.keyspace.open(key, Mode::Exclusive, at(ms).wall_ms.get());
        keys.set_deadline(key, Some((at(ms).wall_ms + in_ms).get()));
    }

    fn set(&self, name: &[u8], text: &[u8], ms: u64) {
        let key = KeyRef::new(0, name);
        let mut keys = self.keyspace.open(key, Mode::Exclusive, at(ms).wall_ms.get());
        keys.set_string(key, text, Deadline::Clear);
    }

    fn del(&self, name: &[u8], ms: u64) {
        let key = KeyRef::new(0, name);
        self.keyspace.open(key, Mode::Exclusive, at(ms).wall_ms.get()).delete(key);
    }

    /// Adds a member to a set of database 1 or removes it, as `dice` falls.
    fn change_set(&self, dice: u64, ms: u64) {
        let key = KeyRef::new(1, NAMES[dice as usize % 4]);
        let mut keys = self.keyspace.open(key, Mode::Exclusive, at(ms).wall_ms.get());
        let member = [b'0' + (dice / 4 % 3) as u8];
        let edited = match dice / 12 % 2 {
            0 => keys.edit_set(key, Missing::Create, |set| {
                set.insert(&member, MemberDeadline::Keep);
            }),
            _ => keys.edit_set(key, Missing::Skip, |set| {
                set.remove(&member);
            }),
        };
        // The key may hold a string.
        assert!(matches!(edited, Ok(_) | Err(AccessError::WrongType)));
    }

    /// Changes a list or a hash of database 3, as `dice` falls.
    fn change_list_or_hash(&self, dice: u64, ms: u64) {
        let (list, hash) = (KeyRef::new(3, b"list"), KeyRef::new(3, b"hash"));
        let mut keys = self.keyspace.open(&[list, hash], Mode::Exclusive, at(ms).wall_ms.get());
        let text = [b'0' + (dice / 8 % 3) as u8];
        let edited = match dice % 8 {
            0 => keys.edit_list(list, Missing::Create, |list| list.push(End::Left, &text)),
            1 => keys.edit_list(list, Missing::Create, |list| list.push(End::Right, &text)),
            2 => keys.edit_list(list, Missing::Skip, |list| drop(list.pop(End::Left))),
            3 => keys.edit_list(list, Missing::Skip, |list| {
                // RPOPLPUSH of a list to itself.
                let last = list.pop(End::Right);
                last.into_iter().for_each(|text| list.push(End::Left, &text));
            }),
            4 => keys.edit_hash(hash, Missing::Skip, |hash| {
                hash.remove(&text);
            }),
            _ => keys.edit_hash(hash, Missing::Create, |hash| {
                hash.add(&text, 1).expect("a number");
            }),
        };
        edited.expect("the type of the key");
    }

    /// Writes a bit, as `dice` falls. The string is logged whole until it is longer than 2 kB.
    fn put_bit(&self, dice: u64, ms: u64) {
        let key = KeyRef::new(3, b"bits");
        let mut keys = self.keyspace.open(key, Mode::Exclusive, at(ms).wall_ms.get());
        let bit = (dice as u32 % 19 * 1_000, (dice / 19).is_multiple_of(2));
        match dice / 38 {
            0 => drop(keys.delete(key)),
            _ => keys.put_bits(key, std::iter::once(bit)).expect("a string"),
        }
    }

    /// Writes a part of a long string of database 1, or its deadline, as `dice` falls.
    fn change_text(&self, dice: u64, ms: u64) {
        let key = KeyRef::new(1, NAMES[dice as usize % 4]);
        let mut keys = self.keyspace.open(key, Mode::Exclusive, at(ms).wall_ms.get());
        let Ok(len) = keys.string(key).map(|text| text.map_or(0, |text| text.len())) else {
            return;
        };
        let text = [b'a' + (dice / 4 % 26) as u8; 3];
        match dice / 104 {
            0 => keys.set_string(key, &text.repeat(200), Deadline::Keep),
            1 => drop(keys.set_deadline(key, Some((at(ms).wall_ms + 3_000).get()))),
            2 => drop(keys.set_deadline(key, None)),
            3..7 => drop(keys.overwrite(key, len, &text)),
            _ => drop(keys.overwrite(key, dice as usize * 31 % (len + 50), &text)),
        }
    }

    /// Renames, moves, swaps or removes keys, as `dice` falls.
    fn move_keys(&self, dice: u64, ms: u64) {
        let db = (dice / 16 % 2) as u16;
        let (from, to) = (NAMES[dice as usize % 4], NAMES[dice as usize / 4 % 4]);
        let (from, to) = (KeyRef::new(db, from), KeyRef::new(db, to));
        let mut keys =
            self.keyspace.open(Scope::All(&[1, 2]), Mode::Exclusive, at(ms).wall_ms.get());
        match dice / 32 % 16 {
            0 => keys.databases().flush(db),
            1 => keys.databases().swap(1, 2),
            _ if from != to => drop(keys.copies().rename(from, to)),
            _ => {}
        }
    }

    fn root(&self) -> u64 {
        self.keyspace.digests().root(0)
    }
}

const NAMES: [&[u8]; 4] = [b"a", b"b", b"c", b"d"];

/// Returns the visible values of database 0, its digest, and a digest of all that is visible.
fn shown(node: &Node, ms: u64) -> (Vec<Option<String>>, u64, Digest) {
    node.keyspace.expirer().expire(at(ms).wall_ms.get(), usize::MAX);
    let all = node
        .keyspace
        .open(Scope::All(&[]), Mode::Exclusive, at(ms).wall_ms.get())
        .digester()
        .digest();
    let values = NAMES.map(|name| {
        let key = KeyRef::new(0, name);
        let keys = node.keyspace.open(key, Mode::Exclusive, at(ms).wall_ms.get());
        let text = keys.string(key).expect("a text")?;
        Some(String::from_utf8_lossy(&text).into_owned())
    });
    (values.to_vec(), node.root(), all)
}

#[test]
fn a_life_that_was_dropped_does_not_end_the_one_that_was_created_again() {
    let (mut node, _) = start(&[], 1, 0);
    assert_eq!([node.incr(b"a", 1), node.incr(b"a", 1)], [1, 2]);
    node.expire(b"a", 1, 500);
    for ms in (0..10_000).step_by(1_000) {
        node.tick(ms);
    }
    assert_eq!(node.keyspace.collector().tombstones_waiting(), 0, "collected");
    assert_eq!(node.incr(b"a", 10_000), 1);
    node.tick(11_000);
    let (again, memory) = start(&node.log, 2, 12_000);
    assert_eq!(memory.expect("a memory").node(), NodeId::new(1));
    assert_eq!(shown(&again, 12_000), shown(&node, 12_000));
    assert_eq!(again.incr(b"a", 12_000), 2, "it counts on");
}

#[test]
fn a_drain_is_durable_when_its_group_is() {
    let (mut node, _) = start(&[], 1, 0);
    node.tick(0);
    let progress = node.engine.handles().progress;
    node.incr(b"a", 1);
    let ticket = progress.seen(&node.keyspace);
    assert_eq!(ticket, progress.ticket());
    node.engine.flush(&node.keyspace, DrainExtent::Whole, at(2));
    assert_eq!(progress.seen(&node.keyspace), ticket);
    let group = node.engine.take_record_group(&node.keyspace, at(2)).expect("a group");
    node.incr(b"a", 3);
    node.engine.flush(&node.keyspace, DrainExtent::Whole, at(4));
    assert!(progress.durable() < ticket, "it was handed out only");
    node.engine.note_durable(group.number);
    assert_eq!(progress.durable(), ticket);
    assert!(progress.seen(&node.keyspace) > ticket, "the second one waits");
}

#[test]
fn stamps_do_not_go_back_with_the_clock_over_a_restart() {
    let (mut node, _) = start(&[], 1, 100_000);
    node.set(b"a", b"old", 100_000);
    node.tick(100_000);
    let last = node.keyspace.last_stamp();
    // A stamp that is not in the log may already have reached other nodes.
    let given = node.keyspace.stamp(at(101_000).wall_ms.get());
    let (again, _) = start(&node.log, 2, 1_000);
    assert!(given > last && again.keyspace.last_stamp() > given);
}

/// Runs random commands and restarts the node from its log again and again: it shows the same keys
/// each time.
#[test]
fn what_was_written_down_is_what_was_there() {
    what_was_written_down_is_there(false, 7);
}

/// Like [`what_was_written_down_is_what_was_there`], for a node without peers, which removes keys
/// without leaving tombstones.
#[test]
fn what_was_removed_does_not_come_back() {
    (0..2 * u64::from(effort())).for_each(|seed| what_was_written_down_is_there(true, seed));
}

/// A crash may cut the log after any record. The next boot then continues it.
#[test]
fn a_renamed_key_has_one_of_its_names_wherever_the_log_ends() {
    let begin = |log: &[JournalRecord], epoch| {
        start_in(empty(epoch, 0, ChangeHistory::Logged), log, epoch, 0).0
    };
    let mut node = begin(&[], 1);
    node.tick(0);
    node.set(b"a", b"text", 1);
    node.tick(1_000);
    let written = node.log.len();
    let (a, b) = (KeyRef::new(0, b"a"), KeyRef::new(0, b"b"));
    assert!(
        node.keyspace.open(&[a, b], Mode::Exclusive, at(1_000).wall_ms.get()).copies().rename(a, b)
    );
    node.tick(2_000);
    for end in written..=node.log.len() {
        let mut next = begin(&node.log[..end], 2);
        next.incr(b"c", 3_000);
        next.tick(4_000);
        let (values, ..) = shown(&begin(&next.log, 3), 5_000);
        let (old, new) = (values[0].is_some(), values[1].is_some());
        assert!(old != new, "after {end} records: {values:?}");
        assert!(new || end < node.log.len());
    }
}

/// The log still has the tombstone of the name, which is later than everything in the renamed key.
#[test]
fn a_key_can_be_renamed_to_a_name_whose_tombstone_was_collected() {
    let begin = |log: &[JournalRecord], epoch| {
        start_in(empty(epoch, 0, ChangeHistory::Logged), log, epoch, 0).0
    };
    let mut node = begin(&[], 1);
    node.incr(b"a", 1);
    node.incr(b"b", 2);
    // Before its first drain, the node does not know that no other node needs tombstones.
    node.del(b"b", 3);
    (1..10).for_each(|second| node.tick(1_000 * second));
    assert_eq!(node.keyspace.collector().tombstones_waiting(), 0, "collected");
    let (a, b) = (KeyRef::new(0, b"a"), KeyRef::new(0, b"b"));
    assert!(
        node.keyspace
            .open(&[a, b], Mode::Exclusive, at(10_000).wall_ms.get())
            .copies()
            .rename(a, b)
    );
    node.tick(11_000);
    let (values, ..) = shown(&begin(&node.log, 2), 12_000);
    assert_eq!(values[..2], [None, Some("1".to_owned())]);
}

fn what_was_written_down_is_there(is_alone: bool, mut seed: u64) {
    let begin = |log: &[JournalRecord], epoch, ms| {
        let history = if is_alone { ChangeHistory::Logged } else { ChangeHistory::Replicated };
        start_in(empty(epoch, ms, history), log, epoch, ms).0
    };
    let mut evicted = 0;
    let mut random = move |below: u64| {
        seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (seed >> 33) % below
    };
    let (mut node, mut epoch) = (begin(&[], 1, 0), 1);
    for ms in (0..400_000).step_by(250) {
        let name = NAMES[random(4) as usize];
        match random(22) {
            0..6 => drop(
                node.keyspace
                    .open(KeyRef::new(0, name), Mode::Exclusive, at(ms).wall_ms.get())
                    .add(KeyRef::new(0, name), 1),
            ),
            6 => node.expire(name, ms, 1 + random(3_000)),
            7 => node.set(name, b"5", ms),
            8 => node.del(name, ms),
            9 if is_alone => {
                let evict = MaxmemoryPolicy::AllkeysRandom;
                evicted +=
                    usize::from(node.keyspace.evictor().evict(evict, 5, at(ms).wall_ms.get()));
            }
            10..13 => node.change_set(random(24), ms),
            13 => node.move_keys(random(512), ms),
            14..16 => node.change_list_or_hash(random(24), ms),
            16 => node.put_bit(random(38 * 20), ms),
            17..21 => (0..3).for_each(|_| node.change_text(random(104 * 10), ms)),
            _ => {}
        }
        if ms % 1_000 == 0 {
            node.tick(ms);
        }
        if ms % 20_000 == 0 {
            epoch += 1;
            let again = begin(&node.log, epoch, ms);
            assert_eq!(shown(&again, ms), shown(&node, ms), "at {ms} ms");
            node = again;
        }
    }
    assert_eq!(evicted > 50, is_alone);
}

#[test]
fn what_was_collected_before_a_restart_stays_deleted() {
    let (mut node, _) = start(&[], 1, 0);
    node.incr(b"a", 1);
    node.tick(1_000);
    let Node { engine, keyspace, .. } = &mut node;
    let kept =
        engine.dump(keyspace, at(1_000), || keyspace.states().get(0, b"a")).expect("a state");
    node.del(b"a", 1_000);
    (2_000..6_000).step_by(1_000).for_each(|ms| node.tick(ms));
    assert_eq!(node.keyspace.collector().tombstones_waiting(), 0, "collected");
    // This is the log after a later snapshot, in which nothing is left of the key.
    let last = node.log.iter().rposition(|record| record.kind == 3).expect("a memory");
    let (mut again, _) = start(&node.log[last..=last], 2, 7_000);
    again.tick(7_000);
    let (key, collected) = (KeyRef::new(0, b"a"), again.engine.handles().collected);
    let mut keys = again.keyspace.open(key, Mode::Exclusive, at(7_000).wall_ms.get());
    let admits = |upto| collected.admit(&kept.origin, upto, at(7_000));
    let refused = keys.restorer().merge(
        key,
        BackupState::new(kept.state.clone(), kept.read_ms.get()),
        &[],
        admits,
    );
    assert_eq!(refused, Err(NotMerged::NotAdmitted(NotAdmitted::Stale)));
}

/// `maxmemory` must not evict keys because of memory that belongs to the log.
#[test]
fn the_memory_for_the_next_batch_counts_as_a_buffer_of_the_log() {
    const LEN: u64 = 100_000;
    let (mut node, _) = start(&[], 1, 0);
    let progress = node.engine.handles().progress;
    node.set(b"a", &vec![b'a'; LEN as usize], 1);
    node.engine.flush(&node.keyspace, DrainExtent::Whole, at(1));
    assert!(node.engine.take_record_group(&node.keyspace, at(1)).is_some());
    assert!(progress.buffer_bytes() >= LEN, "the batch was encoded in as much memory");
    node.engine.flush(&node.keyspace, DrainExtent::Whole, at(2));
    assert_eq!(progress.buffer_bytes(), 0, "no batch was needed");
}
