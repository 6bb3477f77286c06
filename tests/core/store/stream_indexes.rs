//! The indexes of a stream say the same as a scan of its parts, on three nodes that write, merge,
//! expire and collect them, and in a state that was encoded and decoded.

use crate::support::mesh::Mesh;
use headcount_base::{Name, Replica, Stamp, Tag};
use headcount_crdt::{
    ConsumerActivity, ConsumerGroup, GroupProgress, Ledger, MemberDeadline, Mergeable, NodeLedger,
    PartName, PendingEntry, Stream, StreamPart, Tombstones, Write, put_fields,
};
use headcount_replication::Payload;
use headcount_store::{EntryId, EntryIds, KeyRef, Missing, Mode, StreamEdit};
use proptest::prelude::*;
use proptest::sample::{Index, select};
use std::collections::BTreeSet;
use xxhash_rust::xxh3::Xxh3Default;

const NODES: usize = 3;
const NAMES: [&[u8]; 3] = [b"", b"a", b"ab"];
const ALL: std::ops::RangeInclusive<EntryId> = EntryId::MIN..=EntryId::MAX;

type Word = &'static [u8];

#[derive(Clone, Debug)]
enum Edit {
    /// Adds an entry of this size, with an id that another node may have chosen, too.
    Add {
        bytes: usize,
        skipped_ms: u64,
    },
    /// Adds an entry as XADD does, which counts it in the node's ledger.
    AddCounted,
    Delete(Index),
    Create {
        group: Word,
    },
    Destroy {
        group: Word,
    },
    Consume {
        group: Word,
        consumer: Word,
        count: usize,
    },
    Claim {
        group: Word,
        consumer: Word,
        entry: Index,
        delivered_ms: u64,
    },
    Acknowledge {
        group: Word,
        entry: Index,
    },
    Remember {
        producer: Word,
        token: Word,
        entry: Index,
        lasts_ms: u64,
    },
    DropToken {
        producer: Word,
        token: Word,
    },
}

#[derive(Clone, Debug)]
enum Step {
    Edit(usize, Edit),
    DeleteKey(usize),
    Send(usize, usize),
    Expire,
    Collect,
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let (word, entry) = (|| select(&NAMES[..]), any::<Index>);
    let edit = prop_oneof![
        10 => (select(&[1, 3_000, 5_000][..]), 0..4u64)
            .prop_map(|(bytes, skipped_ms)| Edit::Add { bytes, skipped_ms }),
        4 => Just(Edit::AddCounted),
        2 => entry().prop_map(Edit::Delete),
        3 => word().prop_map(|group| Edit::Create { group }),
        1 => word().prop_map(|group| Edit::Destroy { group }),
        6 => (word(), word(), 1..4usize)
            .prop_map(|(group, consumer, count)| Edit::Consume { group, consumer, count }),
        3 => (word(), word(), entry(), 0..2u64).prop_map(|(group, consumer, entry, delivered_ms)| {
            Edit::Claim { group, consumer, entry, delivered_ms }
        }),
        2 => (word(), entry()).prop_map(|(group, entry)| Edit::Acknowledge { group, entry }),
        4 => (word(), word(), entry(), 1..3_000u64).prop_map(|(producer, token, entry, lasts_ms)| {
            Edit::Remember { producer, token, entry, lasts_ms }
        }),
        1 => (word(), word()).prop_map(|(producer, token)| Edit::DropToken { producer, token }),
    ];
    let step = prop_oneof![
        50 => (0..NODES, edit).prop_map(|(node, edit)| Step::Edit(node, edit)),
        1 => (0..NODES).prop_map(Step::DeleteKey),
        20 => (0..NODES, 0..NODES).prop_map(|(from, to)| Step::Send(from, to)),
        2 => Just(Step::Expire),
        1 => Just(Step::Collect),
    ];
    prop::collection::vec(step, 1..100)
}

fn key() -> KeyRef<'static> {
    KeyRef::new(0, b"log")
}

fn apply(stream: &mut StreamEdit<'_>, edit: &Edit, new_ids: EntryIds) {
    let ids = stream.ids(ALL);
    let id_of = |entry: Index| if ids.is_empty() { EntryId::MIN } else { *entry.get(&ids) };
    match *edit {
        Edit::Add { bytes, skipped_ms } => {
            let id = EntryId { ms: stream.view().last_id().ms + 1 + skipped_ms, seq: 0 };
            let body = put_fields([&b"f"[..], &vec![0; bytes]].into_iter());
            stream.put(PartName::Entry(id), &body);
        }
        Edit::AddCounted => {
            let id = new_ids.next(stream.view().last_id(), 0).expect("an id");
            stream.add_entry(id, &put_fields([&b"f"[..], b"1"].into_iter()), new_ids);
        }
        Edit::Delete(entry) => _ = stream.delete([id_of(entry)].into_iter(), true),
        Edit::Create { group } => {
            stream.put(PartName::Group { group }, &GroupProgress::default().to_body());
        }
        Edit::Destroy { group } => _ = stream.drop_part(PartName::Group { group }),
        Edit::Consume { group, consumer, count } => consume(stream, group, consumer, count),
        Edit::Claim { group, consumer, entry, delivered_ms } => {
            let pending =
                PendingEntry { consumer: Name::from_slice(consumer), delivered_ms, count: 2 };
            stream.put(PartName::Pending { group, id: id_of(entry) }, &pending.to_body());
        }
        Edit::Acknowledge { group, entry } => {
            stream.drop_part(PartName::Pending { group, id: id_of(entry) });
        }
        Edit::Remember { producer, token, entry, lasts_ms } => {
            let at_ms = Some(stream.write.now_ms + lasts_ms);
            stream.put_until(PartName::Token { producer, token }, &id_of(entry).to_bytes(), at_ms);
        }
        Edit::DropToken { producer, token } => {
            stream.drop_part(PartName::Token { producer, token });
        }
    }
}

fn consume(stream: &mut StreamEdit<'_>, group: Word, consumer: Word, count: usize) {
    let (entries, progress) = {
        let view = stream.view();
        let Some(mut group) = view.all().group(group) else { return };
        let entries = group.undelivered().take(count).map(|it| (it.id(), it.tag().replica));
        let entries: Vec<_> = entries.collect();
        group.deliver(entries.iter().copied());
        (entries, group.progress)
    };
    let node = stream.write.replica().node;
    stream.put(PartName::Progress { group, node }, &progress.to_body());
    let pending = PendingEntry { consumer: Name::from_slice(consumer), delivered_ms: 1, count: 1 };
    for (id, _) in entries {
        stream.put(PartName::Pending { group, id }, &pending.to_body());
    }
}

fn check_group(stream: &Stream, group: &ConsumerGroup<'_>) {
    let (mut parts, mut indexed) = (stream.names(), stream.names_in_group(group.name));
    parts.retain(|name| match PartName::of(name) {
        Some(PartName::Progress { group: of, .. } | PartName::Pending { group: of, .. }) => {
            of == group.name
        }
        _ => false,
    });
    [&mut parts, &mut indexed].into_iter().for_each(|names| names.sort_unstable());
    assert_eq!(indexed, parts);
    for consumer in NAMES {
        let is_with = |of: &PendingEntry| *of.consumer == *consumer && !of.is_returned();
        let scanned: Vec<_> = group.pending(ALL).filter(|(_, of)| is_with(of)).collect();
        assert_eq!(group.pending_of(consumer, ALL).collect::<Vec<_>>(), scanned);
        assert_eq!(group.pending_count_of(consumer), scanned.len());
        let listed = group.pending_by_consumer().find(|(name, _)| *name == consumer);
        assert_eq!(listed.map(|(_, count)| count), Some(scanned.len()).filter(|count| *count > 0));
    }
    let by_age: BTreeSet<EntryId> = group.pending_by_age().map(|(id, _)| id).collect();
    assert!(by_age.into_iter().eq(group.pending(ALL).map(|(id, _)| id)));
    let delivered = &group.progress.delivered;
    let scanned = stream.entries_in(ALL).filter(|it| it.id() > delivered.upto(it.tag().replica));
    let scanned: Vec<EntryId> = scanned.map(|entry| entry.id()).collect();
    assert_eq!(group.undelivered().map(|entry| entry.id()).collect::<Vec<_>>(), scanned);
}

fn check_ledgers(stream: &Stream) {
    let (mut last, mut max_deleted) = (EntryId::MIN, EntryId::MIN);
    let (mut deleted, mut counting) = (0u64, BTreeSet::new());
    for name in stream.names() {
        let Some(PartName::Ledger { .. }) = PartName::of(&name) else { continue };
        let part = stream.get(&name).expect("a live part");
        let (own, writer) =
            (NodeLedger::of_body(part.body()).expect("a ledger"), part.tag().replica);
        (last, max_deleted) = (last.max(own.ledger.last), max_deleted.max(own.ledger.max_deleted));
        deleted = deleted.wrapping_add(own.ledger.deleted - own.deleted_counted);
        if own.added > 0 {
            counting.insert(writer);
            deleted = deleted.wrapping_add(own.added).wrapping_sub(stream.length_of(writer));
        }
    }
    assert_eq!(stream.ledger(), Ledger { last, max_deleted, deleted });
    assert!(stream.counting_writers().eq(counting));
}

fn check(stream: &Stream) {
    check_ledgers(stream);
    assert_eq!(stream.validate(), Ok(()));
    let groups: Vec<_> = stream.groups().collect();
    assert_eq!(stream.group_count(), groups.len());
    groups.iter().for_each(|group| check_group(stream, group));
    for id in stream.ids().flat_map(|id| [id, EntryId { seq: 1, ..id }]) {
        let writer = stream.entries().find(id).map(|entry| entry.tag().replica);
        let is_needed = groups.iter().any(|group| {
            let delivered = &group.progress.delivered;
            let upto = writer.map_or(delivered.last(), |writer| delivered.upto(writer));
            upto < id || group.pending_entry(id).is_some()
        });
        assert_eq!(stream.is_needed(id), is_needed);
        assert_eq!(stream.entries().count_after(id), stream.ids().filter(|it| *it > id).count());
    }
    let index = stream.index().tokens();
    for producer in NAMES {
        let scanned = stream.tokens().filter(|(known, ..)| *known == producer);
        let scanned: BTreeSet<_> = scanned.map(|(_, token, id)| (id, token)).collect();
        assert!(index.of_producer(producer).map(|it| &**it).eq(scanned.iter().map(|it| it.1)));
    }
    let producers: BTreeSet<_> = stream.tokens().map(|(producer, ..)| producer).collect();
    assert_eq!(index.producer_count(), producers.len());
    assert_eq!(index.token_count(), stream.tokens().count());
}

/// Runs a step, and returns the nodes that it may have changed.
fn run(mesh: &mut Mesh, step: &Step) -> std::ops::Range<usize> {
    mesh.now_ms += 1;
    let open = |node: usize| mesh.nodes[node].open(key(), Mode::Exclusive, mesh.now_ms);
    match *step {
        Step::Edit(node, ref edit) => {
            let ids = open(node).entry_ids();
            let edited = open(node).edit_stream(key(), Missing::Create, |it| apply(it, edit, ids));
            edited.expect("a stream");
            return node..node + 1;
        }
        Step::DeleteKey(node) => _ = open(node).delete(key()),
        Step::Send(from, to) => {
            mesh.drain(from);
            mesh.deliver(from, to, usize::MAX);
            return to..to + 1;
        }
        Step::Expire => mesh.purge_expired(),
        Step::Collect => mesh.collect(&[true; NODES]),
    }
    0..NODES
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(60 * crate::seeds::effort()))]

    #[test]
    fn the_indexes_agree_with_a_scan(steps in steps()) {
        let mut mesh = Mesh::new();
        for step in steps.iter().chain([&Step::Expire]) {
            for node in run(&mut mesh, step) {
                let mut keys = mesh.nodes[node].open(key(), Mode::Exclusive, mesh.now_ms);
                keys.edit_stream(key(), Missing::Skip, |it| check(it.view().all())).expect("a stream");
            }
        }
        let state = mesh.nodes[0].states().get(0, key().name).unwrap_or_default();
        let decoded = Payload::decode(&Payload { state, ..Payload::default() }.encode());
        decoded.expect("a payload").state.members::<StreamPart>(mesh.now_ms).for_each(check);
    }
}

/// Nodes of different releases compare digests, so these must not change.
#[test]
fn a_part_has_the_digest_that_released_nodes_compute() {
    for body in [0, 20, 240, 5_000].map(|len| vec![7; len]) {
        let (mut part, mut released) = (StreamPart::default(), Xxh3Default::new());
        released.update(&99u64.to_le_bytes());
        for (stamp, node, epoch) in [(9u64, 1u32, 2u32), (8, 3, 4)] {
            let tag = Tag::new(Stamp(stamp), Replica { node, epoch });
            part.write(&Write::new(0, tag, Tombstones::KEEP), &body);
            let pieces =
                [&stamp.to_le_bytes()[..], &node.to_le_bytes(), &epoch.to_le_bytes(), &body];
            pieces.iter().for_each(|piece| released.update(piece));
            assert_eq!(part.digest(99), released.digest());
        }
    }
}

#[test]
fn a_poll_needs_a_write_only_once_a_second() {
    let (mut stream, group, consumer) = (Stream::default(), NAMES[1], NAMES[2]);
    assert!(!stream.note_poll(group, consumer, 5_000), "a new consumer has to be written");
    let write = Write::new(0, Tag::new(Stamp(1), Replica { node: 1, epoch: 1 }), Tombstones::KEEP);
    let body = ConsumerActivity { seen_ms: 5_000, active_ms: None }.to_body();
    let name = PartName::Consumer { group, consumer }.to_name();
    stream.change(&write, &name, MemberDeadline::Keep, |part| part.write(&write, &body));
    let polls =
        [(5_400, true, 5_400), (5_999, true, 5_999), (6_000, false, 5_999), (9, false, 5_999)];
    for (now_ms, is_noted, seen_ms) in polls {
        assert_eq!(stream.note_poll(group, consumer, now_ms), is_noted);
        assert_eq!(stream.consumer(group, consumer).map(|it| it.seen_ms), Some(seen_ms));
    }
}
