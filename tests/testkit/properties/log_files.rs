//! Properties that hold for any bytes in place of a log segment or a snapshot. Tests and fuzz
//! targets share them.

use crate::faulty_storage::FaultyStorage;
use headcount_log::{
    FileHeader, FileKind, LogIdentity, ReadError, RepairError, Storage, check, file_name, find,
    repair, replay, try_start,
};

const SALT: u64 = 0x5A17;
const NUMBER: u64 = 1;

/// Number, kind and payload of a record.
type Record = (u64, u8, Vec<u8>);

/// Checks that a segment with these bytes is either read or refused, and that repairing it loses no
/// record that a start would read.
///
/// # Panics
///
/// Panics if the property does not hold.
pub fn segment_is_read_or_refused(bytes: &[u8]) {
    let storage = FaultyStorage::new(1);
    storage.put(&file_name(FileKind::Segment, NUMBER), bytes.to_vec());
    let read = records(&storage);
    check(&storage).expect("a good disk");
    let into = FaultyStorage::new(2);
    match (repair(&storage, &into, 3), read) {
        (Ok(_), read) => {
            let kept = records(&into).expect("a repaired log");
            // The repaired log may have more records: those behind a torn write, where a start
            // would cut the log off.
            assert!(kept.starts_with(&read.unwrap_or_default()), "{kept:?}");
        }
        (Err(RepairError::Nothing | RepairError::Read(ReadError::Damaged(_))), Err(_)) => {}
        (repaired, read) => panic!("{read:?}, but {repaired:?}"),
    }
}

/// Checks that a snapshot with these bytes, followed by an empty log, is either read or refused,
/// and that repairing it loses nothing.
///
/// # Panics
///
/// Panics if the property does not hold.
pub fn snapshot_is_read_or_refused(bytes: &[u8]) {
    let storage = FaultyStorage::new(1);
    storage.put(&file_name(FileKind::Snapshot, NUMBER), bytes.to_vec());
    let segment = file_name(FileKind::Segment, NUMBER);
    storage.put(&segment, header(FileKind::Segment));
    let read = try_start(&storage);
    check(&storage).expect("a good disk");
    let into = FaultyStorage::new(2);
    match repair(&storage, &into, 3) {
        Ok(repaired) => {
            let report = repaired.files.first().expect("what became of it");
            assert!(read.is_err() || report.dropped.is_empty() && report.unreadable.is_none());
            try_start(&into).expect("a repaired log");
        }
        Err(RepairError::Read(ReadError::Damaged(_))) if read.is_err() => {}
        Err(error) => panic!("{read:?}, but {error}"),
    }
}

/// Builds a segment with valid checksums and arbitrary frames.
pub fn forged_segment(frames: &[(u8, Vec<u8>)]) -> Vec<u8> {
    let mut bytes = header(FileKind::Segment);
    for (kind, payload) in frames {
        let len = (payload.len() as u32).to_le_bytes();
        let checked = [&len[..], &[*kind], payload].concat();
        let checksum = checksum(bytes.len(), &checked);
        bytes.extend(checksum.to_le_bytes());
        bytes.extend(checked);
    }
    bytes
}

/// Builds a frame that marks a position or a gap.
pub fn pair(kind: u8, first: u64, second: u64) -> (u8, Vec<u8>) {
    (kind, [first.to_le_bytes(), second.to_le_bytes()].concat())
}

/// Builds a snapshot with valid checksums. Each block has a kind, a compression, the uncompressed
/// length that it claims, and its bytes.
pub fn forged_snapshot(blocks: &[(u8, u8, u32, Vec<u8>)]) -> Vec<u8> {
    let mut bytes = header(FileKind::Snapshot);
    let mut of_blocks = 0;
    for (kind, compression, raw_bytes, stored) in blocks {
        let of_block = crc32c::crc32c(stored);
        of_blocks = crc32c::crc32c_append(of_blocks, &of_block.to_le_bytes());
        let numbers = [1, stored.len() as u32, *raw_bytes, of_block].map(u32::to_le_bytes).concat();
        push_head(&mut bytes, &[&[*kind, *compression, 0, 0][..], &numbers].concat());
        bytes.extend(stored);
    }
    let count = blocks.len() as u64;
    let numbers = [&(count as u32).to_le_bytes()[..], &count.to_le_bytes()].concat();
    push_head(&mut bytes, &[&[255, 0, 0, 0][..], &numbers, &of_blocks.to_le_bytes()].concat());
    bytes
}

fn push_head(bytes: &mut Vec<u8>, checked: &[u8]) {
    let checksum = checksum(bytes.len(), checked);
    bytes.extend(checksum.to_le_bytes());
    bytes.extend(checked);
}

fn checksum(position: usize, checked: &[u8]) -> u32 {
    let place = [SALT.to_le_bytes(), (position as u64).to_le_bytes()].concat();
    crc32c::crc32c(&[&place[..], checked].concat())
}

fn header(kind: FileKind) -> Vec<u8> {
    let identity = LogIdentity { node: 1, incarnation: 2 };
    FileHeader { identity, number: NUMBER, salt: SALT }.encode(kind)
}

/// Reads all records, as a start does.
fn records(storage: &FaultyStorage) -> Result<Vec<Record>, ReadError> {
    let mut records: Vec<Record> = Vec::new();
    replay(storage, &find(storage)?, |record| {
        assert!(records.last().is_none_or(|(number, ..)| *number < record.number));
        records.push((record.number, record.kind, record.payload.to_vec()));
    })?;
    assert_eq!(storage.list().expect("names").len(), 1);
    Ok(records)
}
