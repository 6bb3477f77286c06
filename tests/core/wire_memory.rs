//! Decoding a batch allocates no more than a small multiple of its bytes, whatever lengths it
//! announces. This test has a process of its own, because it counts all allocations.

use headcount_base::{Replica, Stamp, Tag};
use headcount_crdt::wire::{Decoder, Encoder};
use headcount_crdt::{Key, MemberDeadline, Tombstones, Write};
use headcount_store::allocator::{Counting, peak_bytes, used_bytes};
use std::alloc::System;

#[global_allocator]
static ALLOCATOR: Counting<System> = Counting(System);

/// Maximum ratio of allocated to received bytes. A set member with a name of two bytes is the worst
/// case: it takes 5 bytes in the batch and about 100 in a set, which doubles as it grows.
const MULTIPLE: u64 = 80;
/// The precision of the allocation counter.
const SLACK_BYTES: u64 = 64 * 1024;

/// Decodes as many keys as possible and returns the peak memory use of the process so far, above
/// its use before the call. So batches that need little memory have to be decoded first.
fn taken(batch: &[u8]) -> u64 {
    let before = used_bytes();
    if let Ok(mut decoder) = Decoder::new(batch) {
        while decoder.key().is_ok() {}
    }
    peak_bytes().saturating_sub(before)
}

#[test]
fn a_batch_takes_a_small_multiple_of_its_bytes() {
    let header = Encoder::new(Stamp::NEVER).finish();
    let huge = [0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x7f];
    // A set that announces that many members, one with that many forgotten stamps, and a text and a
    // name of that length.
    let starts = [&[16, 0][..], &[16, 2], &[8, 2 + 8, 0, 0, 0, 0, 0, 0, 0, 0, 0], &[16, 0, 1]];
    for start in starts {
        let batch = [&header, start, &huge].concat();
        assert!(taken(&batch) < SLACK_BYTES, "{start:?}");
    }
    let most = |batch: &[u8]| MULTIPLE * batch.len() as u64 + SLACK_BYTES;
    // As many empty generations and slots as fit.
    for filling in [0, 1, 8, 16, 32, 64, 33, 0xff] {
        let batch = [&header[..], &vec![filling; 100_000]].concat();
        assert!(taken(&batch) < most(&batch), "{filling}");
    }
    let batch = many_members();
    assert!(taken(&batch) < most(&batch));
    // A peer merges a long delta without keeping its members decoded.
    let before = used_bytes();
    let _state = Decoder::new(&batch).and_then(|mut it| it.state()).expect("a set");
    assert!(used_bytes() < before + SLACK_BYTES);
}

fn many_members() -> Vec<u8> {
    let mut set = Key::default();
    let tag = Tag::new(Stamp::at_ms(1), Replica { node: 1, epoch: 1 });
    let write = Write::new(1, tag, Tombstones::KEEP);
    for name in 0..u16::MAX {
        set.insert(&write, &name.to_le_bytes(), MemberDeadline::Keep);
    }
    let mut batch = Encoder::new(tag.stamp);
    batch.key(&set);
    batch.finish()
}
