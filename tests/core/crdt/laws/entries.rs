//! Streams, as collections and as keys, whose entries are also compared with a plain map.

use crate::crdt::laws::cluster::{START_MS, Subject, schedules};
use crate::crdt::laws::lattices::{check, picks};
use headcount_base::{Name, Replica, Stamp, Tag};
use headcount_crdt::{
    EntryId, FullMembers, GroupProgress, Key, MemberDeadline, PartName, PendingEntry, Stream,
    StreamPart, Tombstones, Write, put_fields,
};
use proptest::prelude::*;
use std::collections::BTreeMap;

#[derive(Clone, Debug)]
pub enum StreamOp {
    /// Two nodes may add different entries with the same id.
    Add(EntryId, Vec<&'static str>),
    Remove(EntryId),
    /// An entry is delivered to a consumer or, without one, given back.
    Deliver(EntryId, Option<&'static str>),
    Acknowledge(EntryId),
    Delete,
}

const GROUP: &[u8] = b"group";

fn ids() -> impl Strategy<Value = EntryId> {
    (0u64..3, 0u64..4).prop_map(|(ms, seq)| EntryId { ms: START_MS + ms, seq })
}

/// The fields and values of entries, most of which have the same fields.
fn strings() -> impl Strategy<Value = Vec<&'static str>> {
    prop::sample::select(vec![
        vec!["name", "ann", "age", "7"],
        vec!["name", "bob", "age", ""],
        vec!["name", "bob", "age", "70", "city", "Rome"],
        vec!["age", "7"],
        vec!["name"],
        vec![],
    ])
}

fn ops() -> BoxedStrategy<StreamOp> {
    prop_oneof![
        6 => (ids(), strings()).prop_map(|(id, strings)| StreamOp::Add(id, strings)),
        3 => ids().prop_map(StreamOp::Remove),
        4 => (ids(), prop::sample::select(vec![Some("ann"), Some("bob"), None]))
            .prop_map(|(id, consumer)| StreamOp::Deliver(id, consumer)),
        1 => ids().prop_map(StreamOp::Acknowledge),
        1 => Just(StreamOp::Delete),
    ]
    .boxed()
}

fn body(strings: &[&str]) -> Vec<u8> {
    put_fields(strings.iter().map(|string| string.as_bytes()))
}

/// What an operation writes at a time: the name of a part, and its contents unless that is removed.
fn written(op: &StreamOp, now_ms: u64) -> Option<(PartName<'static>, Option<Vec<u8>>)> {
    Some(match op {
        StreamOp::Add(id, strings) => (PartName::Entry(*id), Some(body(strings))),
        StreamOp::Remove(id) => (PartName::Entry(*id), None),
        StreamOp::Deliver(id, consumer) => {
            let with = |name: &str| PendingEntry {
                consumer: Name::from_slice(name.as_bytes()),
                delivered_ms: now_ms,
                count: 1,
            };
            let of = consumer.map(with).unwrap_or_default();
            (PartName::Pending { group: GROUP, id: *id }, Some(of.to_body()))
        }
        StreamOp::Acknowledge(id) => (PartName::Pending { group: GROUP, id: *id }, None),
        StreamOp::Delete => return None,
    })
}

/// Checks what can be computed in two ways.
fn check_reading(stream: &Stream) {
    assert_eq!(stream.digest(), stream.digest_from_scratch());
    let entries: Vec<EntryId> = stream.ids().collect();
    assert!(entries.is_sorted());
    assert_eq!((stream.length(), stream.entries().top()), (entries.len(), entries.last().copied()));
    check_pending(stream);
}

/// Checks what the index says of pending entries. That it is asked after each change shows whether
/// it keeps up with them.
fn check_pending(stream: &Stream) {
    let Some(group) = stream.group(GROUP) else { return };
    let mut all: Vec<(EntryId, PendingEntry)> =
        group.pending(EntryId::MIN..=EntryId::MAX).collect();
    assert_eq!(group.pending_count(), all.len());
    let mut consumers = BTreeMap::new();
    let with = all.iter().filter(|(_, of)| !of.is_returned());
    with.for_each(|(_, of)| *consumers.entry(&*of.consumer).or_default() += 1);
    assert_eq!(group.pending_by_consumer().collect::<BTreeMap<&[u8], usize>>(), consumers);
    all.sort_by_key(|(id, of)| {
        let part = stream.find_part(PartName::Pending { group: GROUP, id: *id });
        let written = part.expect("a part").tag().stamp;
        (of.delivered_ms, of.is_returned().then_some(written), *id)
    });
    assert_eq!(group.pending_by_age().collect::<Vec<_>>(), all);
}

impl Subject for Stream {
    type Op = StreamOp;
    type World = ();

    fn ops() -> BoxedStrategy<StreamOp> {
        ops()
    }

    fn apply(&mut self, op: &StreamOp, write: &Write, _: usize, (): &mut ()) {
        if matches!(op, StreamOp::Deliver(..)) && !self.has_group(GROUP) {
            let name = PartName::Group { group: GROUP }.to_name();
            let create =
                |part: &mut StreamPart| part.write(write, &GroupProgress::default().to_body());
            self.change(write, &name, MemberDeadline::Set(None), create);
        }
        match written(op, write.now_ms) {
            None => self.reset(Tombstones::KEEP),
            Some((name, None)) => {
                let was_in = self.find_part(name).is_some();
                assert_eq!(self.remove(&name.to_name(), Tombstones::KEEP), was_in);
                assert_eq!(self.find_part(name), None);
            }
            Some((name, Some(body))) => {
                let edit = |part: &mut StreamPart| part.write(write, &body);
                self.change(write, &name.to_name(), MemberDeadline::Set(None), edit);
                assert_eq!(self.find_part(name).expect("a part").body(), body);
            }
        }
        check_reading(self);
    }

    fn merge(&mut self, other: &Self) {
        Stream::merge(self, other, Tombstones::KEEP);
        check_reading(self);
    }

    fn max_stamp(&self) -> Stamp {
        FullMembers::max_stamp(self)
    }
}

/// A key to which only commands on streams are sent, and DEL.
#[derive(Clone, Debug, Default, PartialEq)]
struct StreamKey(Key);

impl Subject for StreamKey {
    type Op = StreamOp;
    type World = ();

    fn ops() -> BoxedStrategy<StreamOp> {
        ops()
    }

    fn apply(&mut self, op: &StreamOp, write: &Write, _: usize, (): &mut ()) {
        match written(op, write.now_ms) {
            None => self.0.delete(write),
            Some((name, None)) => {
                self.0.remove_member::<StreamPart>(write, &name.to_name());
            }
            Some((name, Some(body))) => {
                let edit = |part: &mut StreamPart| part.write(write, &body);
                self.0.change_member(write, &name.to_name(), MemberDeadline::Set(None), edit);
            }
        }
    }

    fn merge(&mut self, other: &Self) {
        self.0.merge(&other.0, Tombstones::KEEP);
    }

    fn max_stamp(&self) -> Stamp {
        self.0.max_stamp()
    }
}

/// A change of a long stream, at an id that is usually the next one.
#[derive(Clone, Debug)]
enum Change {
    Append { by_ms: u64, node: u32, strings: Vec<&'static str> },
    Insert { at: prop::sample::Index, strings: Vec<&'static str> },
    Remove(prop::sample::Index),
    Trim(usize),
}

fn changes() -> impl Strategy<Value = Vec<Change>> {
    let node = prop_oneof![9 => 1u32..3, 1 => 1u32..9];
    let change = prop_oneof![
        20 => (0u64..3, node, strings())
            .prop_map(|(by_ms, node, strings)| Change::Append { by_ms, node, strings }),
        5 => (any::<prop::sample::Index>(), strings())
            .prop_map(|(at, strings)| Change::Insert { at, strings }),
        4 => any::<prop::sample::Index>().prop_map(Change::Remove),
        1 => (0usize..40).prop_map(Change::Trim),
    ];
    prop::collection::vec(change, 0..900)
}

proptest! {
    #[test]
    fn streams_obey_the_laws(steps in schedules::<Stream>(40), picks in picks()) {
        check::<Stream>(&steps, &picks)?;
    }

    #[test]
    fn keys_of_streams_obey_the_laws(steps in schedules::<StreamKey>(40), picks in picks()) {
        check::<StreamKey>(&steps, &picks)?;
    }

    #[test]
    fn entries_are_read_as_they_were_written(changes in changes(), ends in any::<[prop::sample::Index; 2]>()) {
        let (mut stream, mut known) = (Stream::default(), BTreeMap::new());
        let (mut stamp, mut last) = (Stamp::at_ms(START_MS), EntryId { ms: START_MS, seq: 0 });
        let id_at = |known: &BTreeMap<EntryId, _>, at: &prop::sample::Index| {
            (!known.is_empty()).then(|| *known.keys().nth(at.index(known.len())).expect("an id"))
        };
        for change in changes {
            let mut put = |id: EntryId, node: u32, strings: &[&str], known: &mut BTreeMap<EntryId, _>| {
                stamp = stamp.next(id.ms);
                let tag = Tag::new(stamp, Replica { node, epoch: 1 });
                let write = Write::new(id.ms, tag, Tombstones::Drop);
                let edit = |part: &mut StreamPart| part.write(&write, &body(strings));
                stream.change(&write, &PartName::Entry(id).to_name(), MemberDeadline::Keep, edit);
                known.insert(id, body(strings));
            };
            let removed: Vec<EntryId> = match change {
                Change::Append { by_ms, node, strings } => {
                    last.seq = if by_ms > 0 { u64::from(node) } else { last.seq + (1 << 32) };
                    last.ms += by_ms;
                    put(last, node, &strings, &mut known);
                    continue;
                }
                Change::Insert { at, strings } => {
                    let before = id_at(&known, &at);
                    let id = before.map_or(last, |id| EntryId { seq: id.seq + 1, ..id });
                    put(id, 3, &strings, &mut known);
                    last = last.max(id);
                    continue;
                }
                Change::Remove(at) => id_at(&known, &at).into_iter().collect(),
                Change::Trim(count) => known.keys().copied().take(count).collect(),
            };
            for id in removed {
                known.remove(&id);
                prop_assert!(stream.remove(&PartName::Entry(id).to_name(), Tombstones::Drop));
            }
        }
        let [first, end] = ends.map(|at| id_at(&known, &at).unwrap_or_default());
        for range in [first..=end, EntryId::MIN..=EntryId::MAX] {
            let expected: Vec<_> = known.iter().filter(|(id, _)| range.contains(id)).collect();
            let found = stream.entries_in(range.clone());
            let found: Vec<_> = found.map(|entry| (entry.id(), entry.part().body().to_vec())).collect();
            prop_assert_eq!(found.iter().map(|(id, body)| (id, body)).collect::<Vec<_>>(), expected);
            let backwards: Vec<_> = stream.entries_in(range.clone()).rev().map(|entry| entry.id()).collect();
            prop_assert!(backwards.iter().rev().eq(found.iter().map(|(id, _)| id)));
            // Readers at both ends meet without missing an entry.
            let (mut both, mut count) = (stream.entries_in(range), 0);
            while both.next().is_some() {
                count += 1 + usize::from(both.next_back().is_some());
            }
            prop_assert_eq!(count, found.len());
        }
        prop_assert!(known.keys().all(|id| stream.entries().find(*id).is_some()));
        prop_assert_eq!(stream.length(), known.len());
    }
}
