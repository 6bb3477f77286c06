//! How many bytes deadlines and the counters of several nodes take.

use crate::support::mesh::{Mesh, START_MS};
use headcount_base::Replica;
use headcount_crdt::Deadline;
use headcount_store::{ChangeHistory, End, KeyRef, Keys, Keyspace, Missing, Mode};

/// What MEMORY USAGE counts for an entry with a short name, besides the heap bytes of its state.
const ENTRY_BYTES: usize = 56;

fn key() -> KeyRef<'static> {
    KeyRef::new(0, b"key")
}

fn open(mesh: &Mesh, node: usize) -> Keys<'_> {
    mesh.nodes[node].open(key(), Mode::Exclusive, mesh.now_ms)
}

/// The heap bytes of the key's state on each node, once all nodes have all writes.
fn heap_bytes(mesh: &mut Mesh) -> [usize; 3] {
    mesh.spread();
    mesh.check_equal().expect("equal nodes");
    let bytes = |node| open(mesh, node).memory_bytes(key()).ok().flatten().expect("a key");
    [0, 1, 2].map(|node| bytes(node) - ENTRY_BYTES)
}

#[test]
fn finding_expired_keys_takes_few_bytes_for_each_key() {
    const KEYS: u64 = 50_000;
    let keyspace = Keyspace::new(1, Replica { node: 1, epoch: 1 }, ChangeHistory::None, START_MS);
    for number in 0..KEYS {
        let name = number.to_le_bytes();
        let (key, deadline) = (KeyRef::new(0, &name), Deadline::At(START_MS + 1 + number));
        keyspace.open(key, Mode::Exclusive, START_MS).set_string(key, b"1", deadline);
    }
    let bytes = keyspace.expirer().expiry_tree_bytes() as u64;
    assert!(bytes <= 4 * KEYS, "{bytes} bytes");
}

#[test]
fn the_deadline_of_a_string_needs_no_box() {
    let mut mesh = Mesh::new();
    let (value, at_ms) = (b"a session of a user", START_MS + 60_000);
    let check = |mesh: &mut Mesh, deadline_bytes: usize, expires_at_ms: Option<u64>| {
        assert_eq!(heap_bytes(mesh), [8 + value.len() + deadline_bytes; 3]);
        for node in 0..3 {
            let keys = open(mesh, node);
            assert_eq!(keys.string(key()).ok().flatten().as_deref(), Some(&value[..]));
            assert_eq!(keys.deadline(key()), Ok(Some(expires_at_ms)));
        }
    };
    for at_ms in [at_ms, at_ms + 1] {
        open(&mesh, 0).set_string(key(), value, Deadline::At(at_ms));
        check(&mut mesh, 8, Some(at_ms));
    }
    // A deadline that is not written with the string needs its own stamp.
    open(&mesh, 0).set_string(key(), value, Deadline::Keep);
    check(&mut mesh, 16, Some(at_ms + 1));
    assert!(open(&mesh, 0).set_deadline(key(), Some(at_ms + 2)));
    check(&mut mesh, 16, Some(at_ms + 2));
    // The deadline of another node needs that node's number too.
    assert!(open(&mesh, 1).set_deadline(key(), Some(at_ms + 3)));
    check(&mut mesh, 18, Some(at_ms + 3));
    open(&mesh, 0).set_string(key(), value, Deadline::Clear);
    check(&mut mesh, 0, None);
}

#[test]
fn a_string_of_up_to_16_bytes_without_a_deadline_takes_16_bytes() {
    let mut mesh = Mesh::new();
    let check = |mesh: &mut Mesh, bytes: usize, value: &[u8]| {
        assert_eq!(heap_bytes(mesh), [bytes; 3]);
        for node in 0..3 {
            assert_eq!(open(mesh, node).string(key()).ok().flatten().as_deref(), Some(value));
        }
    };
    for value in [&b"123456789"[..], b"1800000000000", b"abcdefghijklmnop"] {
        open(&mesh, 0).set_string(key(), value, Deadline::Clear);
        check(&mut mesh, 16, value);
        assert!(open(&mesh, 0).set_deadline(key(), Some(START_MS + 60_000)));
        check(&mut mesh, 8 + value.len() + 16, value);
    }
}

#[test]
fn a_counter_that_three_nodes_increment_takes_16_or_32_bytes_on_the_heap() {
    let mut mesh = Mesh::new();
    for node in 0..3 {
        assert!(open(&mesh, node).add(key(), 5_000).is_ok());
        mesh.spread();
        mesh.now_ms += 3_600_000;
    }
    let add_shared = |mesh: &mut Mesh, before: i64, bytes: usize| {
        for (node, sum) in [(0, before + 1), (1, before + 2), (2, before + 3)] {
            assert_eq!(heap_bytes(mesh), [bytes; 3]);
            let mut keys = mesh.nodes[node].open(key(), Mode::Shared, mesh.now_ms);
            assert_eq!(keys.add(key(), 1), Ok(sum), "an increment needs no exclusive lock");
        }
        assert_eq!(heap_bytes(mesh), [bytes; 3]);
    };
    add_shared(&mut mesh, 15_000, 16);
    assert_eq!(open(&mesh, 0).add(key(), 50_529), Ok(65_532));
    add_shared(&mut mesh, 65_532, 16);
    assert_eq!(open(&mesh, 2).add(key(), 1), Ok(65_536));
    add_shared(&mut mesh, 65_536, 32);
    // A node that decrements needs a second atomic sum.
    assert_eq!(open(&mesh, 1).add(key(), -3), Ok(65_536));
    assert_eq!(heap_bytes(&mut mesh), [32, 48, 32]);
    let mut keys = mesh.nodes[1].open(key(), Mode::Shared, mesh.now_ms);
    assert_eq!(keys.add(key(), -1), Ok(65_535));
}

#[test]
fn the_deadline_of_a_counter_needs_no_box_of_its_own() {
    let mut mesh = Mesh::new();
    let check = |mesh: &mut Mesh, bytes: usize, sum: &[u8], expires_at_ms: Option<u64>| {
        assert_eq!(heap_bytes(mesh), [bytes; 3]);
        for node in 0..3 {
            let keys = open(mesh, node);
            assert_eq!(keys.string(key()).ok().flatten().as_deref(), Some(sum));
            assert_eq!(keys.deadline(key()), Ok(Some(expires_at_ms)));
        }
    };
    let at_ms = START_MS + 86_400_000;
    for (sum, at_ms) in [(b"1", at_ms), (b"2", at_ms + 1)] {
        assert!(open(&mesh, 0).add(key(), 1).is_ok());
        assert!(open(&mesh, 0).set_deadline(key(), Some(at_ms)));
        check(&mut mesh, 16, sum, Some(at_ms));
        mesh.now_ms += 60_000;
    }
    // A deadline in ten years is too far from the counter's creation.
    let late_ms = START_MS + 3_650 * 86_400_000;
    assert!(open(&mesh, 0).set_deadline(key(), Some(late_ms)));
    check(&mut mesh, 32, b"2", Some(late_ms));
    for (node, sum) in [(1, b"3"), (2, b"4"), (1, b"5")] {
        assert!(open(&mesh, node).add(key(), 1).is_ok());
        assert!(open(&mesh, node).set_deadline(key(), Some(at_ms + node as u64)));
        check(&mut mesh, 24, sum, Some(at_ms + node as u64));
    }
    assert_eq!(mesh.nodes[2].open(key(), Mode::Shared, mesh.now_ms).add(key(), 1), Ok(6));
    check(&mut mesh, 24, b"6", Some(at_ms + 1));
    assert!(open(&mesh, 2).set_deadline(key(), None));
    check(&mut mesh, 48, b"6", None);
    assert!(open(&mesh, 2).set_deadline(key(), Some(at_ms)));
    assert_eq!(open(&mesh, 0).add(key(), 100_000), Ok(100_006));
    check(&mut mesh, 40, b"100006", Some(at_ms));
    assert!(open(&mesh, 2).set_deadline(key(), None));
    check(&mut mesh, 64, b"100006", None);
}

/// Returns what MEMORY USAGE reports after some writes of a node with a log and without peers.
fn bytes_after(first: impl Fn(&mut Keys<'_>), second: impl Fn(&mut Keys<'_>)) -> usize {
    let keyspace = Keyspace::new(1, Replica { node: 1, epoch: 1 }, ChangeHistory::Logged, START_MS);
    keyspace.note_unshared();
    first(&mut keyspace.open(key(), Mode::Exclusive, START_MS));
    let mut keys = keyspace.open(key(), Mode::Exclusive, START_MS + 1000);
    second(&mut keys);
    keys.memory_bytes(key()).ok().flatten().expect("a key")
}

#[test]
fn a_number_that_gets_a_fraction_stays_small() {
    let bytes = bytes_after(
        |keys| keys.set_string(key(), b"1000000", Deadline::Clear),
        |keys| assert!(keys.move_number_to(key(), "1000000.5").is_ok()),
    );
    assert!(bytes <= ENTRY_BYTES + 16, "{bytes} bytes");
}

#[test]
fn replacing_an_element_of_a_short_list_adds_few_bytes() {
    let push = |keys: &mut Keys<'_>| {
        let pushed = keys.edit_list(key(), Missing::Create, |list| {
            (0..5).for_each(|_| list.push(End::Right, b"before"));
        });
        assert!(pushed.is_ok());
    };
    let set = |keys: &mut Keys<'_>| {
        assert!(keys.edit_list(key(), Missing::Skip, |list| list.set(1, b"behind")).is_ok());
    };
    let (before, after) = (bytes_after(push, |_| {}), bytes_after(push, set));
    assert!(after <= before + 16, "{before} bytes, then {after}");
}
