//! Merging bits and HyperLogLog registers that are *stable* on one node (without timestamps) and
//! still *unstable* on another. See rule R6 in docs/design/replication.md.

use crate::crdt::laws::cluster::START_MS;
use headcount_base::{Replica, Stamp, Tag};
use headcount_crdt::hll;
use headcount_crdt::wire::Encoder;
use headcount_crdt::{Deadline, GcCycle, Key, Tombstones, Write};

const NOW_MS: u64 = START_MS + 1_000_000;

fn write(ms: u64, node: u32) -> Write {
    let now_ms = START_MS + ms;
    let tag = Tag::new(Stamp::at_ms(now_ms), Replica { node, epoch: 1 });
    Write::new(now_ms, tag, Tombstones::KEEP)
}

fn string(key: &Key) -> Option<Vec<u8>> {
    key.string(NOW_MS).map(|string| string.into_bytes())
}

fn merged(keys: &[&Key]) -> Key {
    let mut merged = Key::default();
    keys.iter().for_each(|key| assert!(merged.merge(key, Tombstones::KEEP)));
    merged
}

/// Makes all overlay cells stable and drops all tombstones, as when all nodes have confirmed them.
fn collect_all(key: &mut Key) {
    key.collect(NOW_MS, GcCycle(0), |_| true, &[]);
    assert!(!key.has_member_tombstones());
}

/// A DEL also removes the stable bits that its node had. Bits that this node had not seen stay.
#[test]
fn a_deletion_removes_plain_bits() {
    let mut a = Key::default();
    a.put_bits(&write(1, 1), [(0, true), (7, true)]);
    let mut b = a.clone();
    collect_all(&mut b);
    a.delete(&write(3, 1));
    b.put_bits(&write(2, 2), [(9, true)]);
    let both = merged(&[&a, &b]);
    assert_eq!(string(&both), Some(vec![0, 0x40]));
    assert_eq!(both, merged(&[&b, &a]));
}

/// The deleting node may hold a cell without its timestamp that other nodes still hold with one.
/// The deletion must reach these nodes all the same.
#[test]
fn a_deletion_of_stable_cells_removes_them_where_they_are_unstable() {
    let puts: [fn(&mut Key, &Write, u16); 3] = [
        |key, write, at| key.put_bits(write, [(at.into(), true)]),
        |key, write, at| key.raise_registers(write, [(at, 1)]),
        |key, write, at| key.raise_together(write, hll::Registers::of_list(vec![(at, 1), (99, 2)])),
    ];
    for put in puts {
        let (mut fresh, mut unseen) = (Key::default(), Key::default());
        put(&mut fresh, &write(1, 1), 0);
        let _ = fresh.take_delta(Replica { node: 1, epoch: 1 });
        let mut a = fresh.clone();
        collect_all(&mut a);
        a.delete(&write(3, 2));
        let part = a.take_delta(Replica { node: 2, epoch: 1 });
        for deletion in [&a, &part, &a.only_tombstones(NOW_MS)] {
            for merged in [merged(&[deletion, &fresh]), merged(&[&fresh, deletion])] {
                assert_eq!(string(&merged), None);
                assert_eq!(merged.fingerprint(b"k", NOW_MS), 0);
            }
        }
        // A cell that the deletion had not seen stays.
        put(&mut fresh, &write(2, 3), 9);
        put(&mut unseen, &write(2, 3), 9);
        assert_eq!(string(&merged(&[&a, &fresh])), string(&unseen));
        assert_eq!(string(&merged(&[&fresh, &a])), string(&unseen));
    }
}

/// A scratch key is merged and deleted again and again, while no tombstone can be collected.
#[test]
fn a_wide_cell_takes_the_place_of_a_deleted_one() {
    let (mut scratch, mut peer, mut sizes) = (Key::default(), Key::default(), Vec::new());
    for round in 1..100_u16 {
        let raised = hll::Registers::of_list(vec![(round, 1), (500, 2)]);
        scratch.delete(&write(u64::from(round) * 2, 1));
        scratch.raise_together(&write(u64::from(round) * 2 + 1, 1), raised.clone());
        let delta = scratch.take_delta(Replica { node: 1, epoch: 1 });
        peer.merge(&delta, Tombstones::KEEP);
        assert_eq!(string(&peer), Some(raised.to_text(3_000)));
        sizes.push([scratch.heap_bytes(), delta.heap_bytes(), peer.heap_bytes()]);
    }
    assert_eq!(sizes[98], sizes[5]);
}

/// A repeated DEL, from a node that has not collected the tombstone yet, must not remove a cell
/// that became stable after it, even if another node's clock gave that cell an earlier stamp.
#[test]
fn a_repeated_deletion_removes_no_later_cell() {
    let mut a = Key::default();
    a.put_bits(&write(10, 1), [(0, true)]);
    a.delete(&write(11, 1));
    let deletion = a.only_tombstones(NOW_MS);
    let mut unseen = Key::default();
    unseen.put_bits(&write(5, 2), [(1, true)]);
    a.merge(&unseen, Tombstones::KEEP);
    collect_all(&mut a);
    let before = a.fingerprint(b"k", NOW_MS);
    a.merge(&deletion, Tombstones::KEEP);
    assert_eq!(string(&a), Some(vec![0x40]));
    assert_eq!(a.fingerprint(b"k", NOW_MS), before);
}

/// Both deletions have the same reset vector, although only the second has seen the earlier cell.
#[test]
fn a_second_deletion_removes_the_stable_cell_that_the_first_has_missed() {
    let writer = Replica { node: 2, epoch: 1 };
    let mut written = Key::default();
    written.put_bits(&write(5, 2), [(0, true)]);
    let earlier = written.take_delta(writer);
    written.put_bits(&write(10, 2), [(1, true)]);
    let mut first = merged(&[&written.take_delta(writer)]);
    first.delete(&write(11, 1));
    let unstable = merged(&[&first, &earlier]);
    let mut stable = unstable.clone();
    stable.collect(NOW_MS, GcCycle(0), |_| false, &[]);
    for mut second in [unstable, stable.clone(), written] {
        second.delete(&write(12, 3));
        assert_eq!(string(&merged(&[&stable, &second])), None);
        assert_eq!(string(&merged(&[&second, &stable])), None);
    }
}

/// After a causal gap, a node has a writer's later cell without an earlier one. Its DEL therefore
/// leaves the earlier cell on other nodes. The next DEL by a node that has seen this cell removes
/// it everywhere.
#[test]
fn a_cell_that_a_deletion_missed_stays_until_the_next_deletion() {
    let writer = Replica { node: 2, epoch: 1 };
    let mut b = Key::default();
    b.put_bits(&write(5, 2), [(0, true)]);
    let first = b.take_delta(writer);
    b.put_bits(&write(10, 2), [(1, true)]);
    let second = b.take_delta(writer);
    let mut a = merged(&[&second]);
    a.delete(&write(11, 1));
    let deletion = a.take_delta(Replica { node: 1, epoch: 1 });
    let mut c = merged(&[&first, &second, &deletion]);
    let left = Some(vec![0x80]);
    assert_eq!(string(&c), left);

    let fresh = c.clone();
    c.collect(NOW_MS, GcCycle(0), |_| false, &[]);
    assert_eq!(
        string(&merged(&[&c, &Key::default()])),
        left,
        "merging an empty key changes nothing"
    );
    assert_eq!(
        string(&merged(&[&c, &deletion])),
        left,
        "merging the deletion again changes nothing"
    );
    assert_eq!(string(&merged(&[&c])), left, "a new member gets the cell");

    // Tombstones are collected both after the remaining cell became stable and before it did.
    let mut late = Key::default();
    late.merge(&fresh, Tombstones::Keep(GcCycle(1)));
    for mut left in [c, late] {
        left.collect(NOW_MS, GcCycle(0), |_| true, &[]);
        let mut others = [fresh.clone(), left.clone()];
        others[0].collect(NOW_MS, GcCycle(0), |_| true, &[]);
        left.delete(&write(20, 3));
        let deletion = left.take_delta(Replica { node: 3, epoch: 1 });
        for other in &mut others {
            other.merge(&deletion, Tombstones::KEEP);
            assert_eq!(string(other), None);
        }
    }
}

/// Merging two backups of one cluster that show a bit before and after a change keeps the later
/// value. Where each has writes that the other lacks, the bit is set, in either order of merging.
#[test]
fn merging_two_backups_keeps_the_later_value_of_a_bit() {
    let mut first = Key::default();
    first.put_bits(&write(1, 1), [(0, true)]);
    collect_all(&mut first);
    let mut second = first.clone();
    second.put_bits(&write(2, 1), [(0, false)]);
    collect_all(&mut second);
    for both in [merged(&[&first, &second]), merged(&[&second, &first])] {
        assert_eq!(string(&both), Some(vec![0]));
    }
    first.put_bits(&write(3, 2), [(7, true)]);
    for both in [merged(&[&first, &second]), merged(&[&second, &first])] {
        assert_eq!(string(&both), Some(vec![0x81]));
    }
}

/// Shows what causal stability prevents (R3 and R6 in docs/design/replication.md): if a cleared bit
/// loses its timestamp before all nodes have it, an earlier write that arrives late sets it again.
#[test]
fn a_late_write_wins_over_a_cell_that_became_plain_too_early() {
    let (mut a, mut late) = (Key::default(), Key::default());
    late.put_bits(&write(1, 2), [(0, true)]);
    a.put_bits(&write(2, 1), [(0, false)]);
    assert_eq!(string(&merged(&[&a, &late])), Some(vec![0]));
    collect_all(&mut a);
    assert_eq!(string(&merged(&[&a, &late])), Some(vec![0x80]), "the cleared bit is set again");
}

/// A count, bits and registers that three nodes created in one key at the same time.
#[test]
fn bits_overlay_counts_and_hide_registers() {
    let (mut count, mut bits, mut registers) = (Key::default(), Key::default(), Key::default());
    count.add(&write(1, 1), 12);
    bits.put_bits(&write(1, 2), [(15, true)]);
    registers.raise_registers(&write(1, 3), [(0, 1)]);
    let hll = string(&registers);
    assert_eq!(string(&merged(&[&count, &registers])), Some(b"12".to_vec()));
    assert_eq!(string(&merged(&[&bits, &registers])), Some(vec![0, 1]));
    let mut all = merged(&[&count, &bits, &registers]);
    assert_eq!(string(&all), Some(b"13".to_vec()));
    // INCR on such a key writes the visible value as a new base and counts on from there.
    all.add(&write(5, 1), 1);
    assert_eq!(string(&all), Some(b"14".to_vec()));
    all.delete(&write(6, 1));
    assert_eq!(string(&all), None, "DEL also removes hidden values");
    // A deletion that had seen only the bits leaves the rest.
    bits.delete(&write(3, 2));
    assert_eq!(string(&merged(&[&bits, &registers])), hll);
}

/// Registers are merged into a HyperLogLog that was SET, and are hidden by any other string.
#[test]
fn registers_are_visible_only_over_a_hyperloglog() {
    let (mut set, mut registers) = (Key::default(), Key::default());
    registers.raise_registers(&write(1, 2), [(3, 4)]);
    let mut ranks = Box::new([0; hll::REGISTERS]);
    ranks[5] = 6;
    set.set_string(
        &write(1, 1),
        &hll::Registers::All(ranks.clone()).to_text(3_000),
        Deadline::Keep,
    );
    ranks[3] = 4;
    let both = string(&merged(&[&set, &registers])).expect("a text");
    assert_eq!(hll::ranks(&both), Ok(ranks));
    set.set_string(&write(2, 1), b"other", Deadline::Keep);
    assert_eq!(string(&merged(&[&set, &registers])), Some(b"other".to_vec()));
}

/// Changing one bit of a 12 MB bitmap sends only that bit.
#[test]
fn a_batch_contains_only_the_changed_bit() {
    let me = Replica { node: 1, epoch: 1 };
    let mut key = Key::default();
    key.set_string(&write(1, 1), &vec![0x55; 12 << 20], Deadline::Keep);
    key.put_bits(&write(2, 1), [(5, true)]);
    let _ = key.take_delta(me);
    key.put_bits(&write(3, 1), [(99_999_999, true)]);
    let mut batch = Encoder::new(Stamp::at_ms(START_MS));
    batch.key(&key.take_delta(me));
    assert!(batch.finish().len() < 100);
}
