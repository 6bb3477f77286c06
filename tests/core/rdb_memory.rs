//! The RDB reader allocates no more than the largest string of a file takes, whatever lengths the
//! file announces. This test has a process of its own, because it counts all allocations.

use headcount_rdb::{ByteSource, Reader};
use headcount_store::allocator::{Counting, peak_bytes, used_bytes};
use headcount_testkit::properties::rdb_file::{forged, length, text};
use std::alloc::System;
use std::convert::Infallible;

#[global_allocator]
static ALLOCATOR: Counting<System> = Counting(System);

/// The size of the reader's buffer plus the precision of the allocation counter.
const SLACK_BYTES: u64 = 256 * 1024;

/// Reads a whole file and returns the peak memory use of the process so far, above its use before
/// the call. So files that need little memory have to be read first.
fn peak_growth(file: impl ByteSource) -> u64 {
    let before = used_bytes();
    if let Ok(mut reader) = Reader::open(file) {
        while matches!(reader.next_entry(), Ok(Some(_))) {
            while matches!(reader.next_element(), Ok(Some(_))) {}
        }
    }
    peak_bytes().saturating_sub(before)
}

#[test]
fn memory_is_not_allocated_for_announced_lengths() {
    let huge = [length(500 << 20), vec![b'x'; 3]].concat();
    let many = [length(u64::MAX), text(b"x")].concat();
    let lzf = [&[0xc3][..], &length(5), &length(500 << 20), b"\0a\xe0\xff\0"].concat();
    let listpack = text(b"\xff\xff\xff\x1f\xff\xff\xf0\xff\xff\xff\x1f");
    for opcode in (0..37).chain(241..=255) {
        for behind in [&huge, &many, &lzf, &listpack] {
            let file = forged(17, &[(opcode, [text(b"k"), behind.clone()].concat())]);
            assert!(peak_growth(file.as_slice()) < SLACK_BYTES, "{opcode} {behind:?}");
            let file = forged(17, &[(opcode, behind.clone())]);
            assert!(peak_growth(file.as_slice()) < SLACK_BYTES, "{opcode} {behind:?}");
        }
    }
    // A set of 64 MB with members of 1 KB.
    let start = [b"REDIS0010\x02", &text(b"large")[..], &length(64 * 1024)].concat();
    let member = text(&[b'm'; 1024]);
    assert!(
        peak_growth(Parts { parts: &[(&start, 1), (&member, 64 * 1024), (END, 1)], done: 0 })
            < SLACK_BYTES
    );
    // A string of 1 MB. Its buffer doubles as it grows.
    let start = [b"REDIS0010\0", &text(b"large")[..], &length(1 << 20)].concat();
    let string = Parts { parts: &[(&start, 1), (b"s", 1 << 20), (END, 1)], done: 0 };
    assert!(peak_growth(string) < SLACK_BYTES + (2 << 20));
}

/// The end of a file without a checksum.
const END: &[u8] = &[255, 0, 0, 0, 0, 0, 0, 0, 0];

/// A file that is generated while it is read: each part is repeated a number of times.
struct Parts<'a> {
    parts: &'a [(&'a [u8], usize)],
    /// Number of times that the first part has been read.
    done: usize,
}

impl ByteSource for Parts<'_> {
    type Error = Infallible;

    fn read(&mut self, buffer: &mut [u8]) -> Result<usize, Infallible> {
        let [(part, times), ..] = self.parts else { return Ok(0) };
        if self.done == *times {
            self.parts = &self.parts[1..];
            self.done = 0;
            return self.read(buffer);
        }
        self.done += 1;
        buffer[..part.len()].copy_from_slice(part);
        Ok(part.len())
    }
}
