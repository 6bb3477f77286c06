//! The log on a real file system.

use crate::log::life::{IDENTITY, kind};
use headcount_log::{
    Block, Compression, Directory, LogSettings, LogWriter, Recovered, SnapshotWriter, Storage,
    ZeroFilled, check, find, is_zero_fill, remove_covered, replay,
};

const SETTINGS: LogSettings = LogSettings { segment_bytes: 1_000, buffer_bytes_max: 1 << 20 };

fn open<S: Storage + Clone>(directory: &S, seed: u64) -> (LogWriter<S>, u64) {
    let found = find(directory).expect("good headers");
    let mut records = 0;
    let recovered = replay(directory, &found, |record| {
        assert_eq!(record.payload, record.number.to_le_bytes());
        records += 1;
    })
    .expect("a good log");
    let writer = LogWriter::open(directory.clone(), SETTINGS, IDENTITY, seed, &recovered);
    (writer.expect("a good log"), records)
}

#[test]
fn a_directory_keeps_what_was_committed() {
    let place = tempfile::tempdir().expect("a directory");
    let directory = Directory::create(place.path().join("data/log")).expect("a place");
    assert_eq!(find(&directory).expect("no files").segments, []);
    assert_eq!(Recovered::default().last, 0);
    for incarnation in 0..5u64 {
        let (mut writer, records) = open(&directory, incarnation);
        assert_eq!(records, 100 * incarnation);
        for _ in 0..100 {
            let number = writer.appended() + 1;
            writer.append(kind(1), &number.to_le_bytes()).expect("room");
            writer.write().expect("a good disk");
        }
        assert_eq!(writer.commit().expect("a good disk"), 100 * (incarnation + 1));
    }
    assert!(check(&directory).expect("a good disk").files.len() > 10);

    let (mut writer, _) = open(&directory, 5);
    writer.commit().expect("a good disk");
    let header = writer.snapshot_header().expect("it has begun");
    let mut snapshot = SnapshotWriter::create(directory.clone(), header).expect("a good disk");
    let block = Block::encode(1, 1, vec![1; 9_999], Compression::Lz4).expect("a short one");
    snapshot.add(&block).expect("a good disk");
    assert_eq!(snapshot.finish().expect("a good disk").blocks, 1);
    assert!(remove_covered(&directory, header.number).expect("a good disk") > 10);
    let names = directory.list().expect("names");
    assert_eq!(names.len(), 2, "{names:?}");
    assert_eq!(open(&directory, 6).1, 0);
    assert_eq!(open(&directory, 6).0.appended(), 500);
}

/// Returns the path of the last segment, and the offset at which its zeros begin.
fn last_segment(directory: &Directory) -> (std::path::PathBuf, usize) {
    let mut names = directory.list().expect("names");
    names.sort_unstable();
    let path = directory.path().join(names.last().expect("a segment"));
    let bytes = std::fs::read(&path).expect("a segment");
    let end = bytes.iter().rposition(|byte| *byte != 0).expect("a header") + 1;
    assert!(bytes.len() - end > 100_000, "zeros ahead of the log");
    (path, end)
}

#[test]
fn zeros_ahead_of_the_log_are_no_part_of_it() {
    let place = tempfile::tempdir().expect("a directory");
    let directory = Directory::create(place.path()).expect("a place");
    let settings = LogSettings { segment_bytes: 3 << 20, ..SETTINGS };
    let mut payload = 0u64.to_le_bytes().to_vec();
    payload.resize(50_000, 0);
    for incarnation in 0..3u64 {
        let found = find(&directory).expect("good headers");
        let mut records = 0;
        let recovered = replay(&directory, &found, |record| {
            assert_eq!(record.payload.len(), payload.len(), "its own zeros are");
            records += 1;
        });
        let recovered = recovered.expect("a good log");
        assert_eq!(records, 100 * incarnation);
        let storage = ZeroFilled::new(directory.clone());
        if let Some(tail) = &recovered.torn_tail {
            assert!(is_zero_fill(&storage, tail).expect("a good disk"), "{tail}");
        }
        let writer = LogWriter::open(storage, settings, IDENTITY, incarnation, &recovered);
        let mut writer = writer.expect("a good log");
        for _ in 0..100 {
            writer.append(kind(1), &payload).expect("room");
            writer.commit().expect("a good disk");
        }
    }
}

#[test]
fn what_is_torn_before_zeros_is_cut_off() {
    let place = tempfile::tempdir().expect("a directory");
    let directory = Directory::create(place.path()).expect("a place");
    let (mut writer, _) = open(&ZeroFilled::new(directory.clone()), 1);
    for number in 1..=3u64 {
        writer.append(kind(1), &number.to_le_bytes()).expect("room");
        writer.commit().expect("a good disk");
    }
    drop(writer);
    let (path, end) = last_segment(&directory);
    let mut bytes = std::fs::read(&path).expect("a segment");
    // The last bytes of the record, with a part of its checksum, were not written.
    bytes[end - 12..end - 6].fill(0);
    std::fs::write(&path, bytes).expect("a good disk");
    let found = find(&directory).expect("good headers");
    let recovered = replay(&directory, &found, |_| {}).expect("only the last was not durable");
    assert_eq!(recovered.last, 2);
    let torn = recovered.torn_tail.expect("a torn tail");
    assert!(!is_zero_fill(&directory, &torn).expect("a good disk"), "{torn}");
}
