//! What a repair keeps, and what it reports.

use crate::faulty_storage::FaultyStorage;
use crate::log::life::{IDENTITY, Log, files, kind, read_all};
use headcount_log::{
    DamageKind, FileContents, HEADER_BYTES, LogSettings, LogWriter, Recovered, RepairError,
    RepairedDirectory, Storage, check, check_file, repair, repair_file,
};

fn repaired(storage: &FaultyStorage) -> (FaultyStorage, RepairedDirectory) {
    let into = FaultyStorage::new(99);
    let report = repair(storage, &into, 77).expect("it can be repaired");
    (into, report)
}

#[test]
fn a_good_log_is_kept_whole() {
    let log = Log::closed(1, 30, true);
    let (into, report) = repaired(&log.storage);
    assert_eq!(files(&into), files(&log.storage));
    let (_, records) = read_all(&log.storage).expect("a good log");
    assert_eq!(read_all(&into).expect("a good log").1, records);
    assert_eq!(report.start.last, log.appended());
    for file in &report.files {
        assert_eq!((&file.dropped[..], file.unreadable, file.left_out), (&[][..], None, 0));
    }
    for file in check(&into).expect("a good disk").files {
        assert_eq!(file.bad, []);
    }
    let taken = repair(&log.storage, &into, 78).expect_err("there is a log already");
    assert!(matches!(taken, RepairError::Taken { .. }));
}

/// Behind a missing byte everything has moved, and only the records around it are lost.
#[test]
fn what_has_moved_is_kept() {
    let log = Log::closed(2, 60, false);
    let file = files(&log.storage).pop().expect("a segment");
    let good = log.storage.contents(&file);
    for at in (HEADER_BYTES..good.len()).step_by(97) {
        let mut bytes = good.clone();
        bytes.remove(at);
        log.storage.put(&file, bytes);
        let (into, _) = repaired(&log.storage);
        let (recovered, records) = read_all(&into).expect("a good log");
        assert!(records.iter().all(|record| log.records().contains(record)));
        let missing = (log.records().len() - records.len()) as u64;
        assert!(missing <= 6, "byte {at}: {missing} missing");
        assert!(recovered.left_out >= missing);
    }
}

/// Somebody has to know of them: the log of linearizable keys is refused if any are missing.
#[test]
fn records_that_are_missing_at_the_end_of_a_closed_log_are_counted() {
    let log = Log::closed(3, 12, false);
    let file = files(&log.storage).pop().expect("a segment");
    let good = log.storage.contents(&file);
    for len in (HEADER_BYTES..good.len() - 25).step_by(13) {
        log.storage.put(&file, good[..len].to_vec());
        let (into, _) = repaired(&log.storage);
        let (recovered, records) = read_all(&into).expect("a good log");
        let missing = (log.records().len() - records.len()) as u64;
        assert!(missing > 0, "{len} bytes");
        assert_eq!((recovered.left_out, recovered.last), (missing, log.appended()), "{len} bytes");
    }
}

/// Wherever a single bit flips, the repaired log has only records that were appended, under their
/// numbers. A start accepts this log, and every missing record is counted.
#[test]
fn what_verifies_is_kept() {
    let log = Log::closed(2, 60, true);
    let (_, all) = read_all(&log.storage).expect("a good log");
    let needed = files(&log.storage);
    for file in &needed {
        let bits = log.storage.contents(file).len() * 8;
        for bit in (0..bits).step_by(997) {
            log.storage.flip(file, bit);
            let (into, report) = repaired(&log.storage);
            log.storage.flip(file, bit);
            let (recovered, records) = read_all(&into).expect("a good log");
            // The repaired log may have records that the intact one did not need: an unreadable
            // snapshot uncovers older ones.
            assert!(records.iter().all(|record| log.records().contains(record)));
            let missing = all.iter().filter(|record| !records.contains(record)).count() as u64;
            let is_header = bit < HEADER_BYTES * 8;
            // After the last readable header nobody can know how many records there were.
            let is_known = !is_header || Some(file) != needed.last();
            assert!(!is_known || recovered.left_out >= missing, "{missing} missing: {report:?}");
            assert!(is_header || missing <= 6, "bit {bit} of {file}: {missing} missing");
            let said = |file: &&headcount_log::RepairedFile| {
                !file.dropped.is_empty() || file.unreadable.is_some()
            };
            assert!(report.files.iter().any(|file| said(&file) && !file.file.is_empty()));
        }
    }
}

/// A large group has marks in between, so damage costs only the records up to the next mark.
#[test]
fn of_a_large_group_little_is_lost() {
    let storage = FaultyStorage::new(8);
    let settings = LogSettings { segment_bytes: 1 << 30, buffer_bytes_max: 1 << 30 };
    let nothing = Recovered::default();
    let writer = LogWriter::open(storage.clone(), settings, IDENTITY, 1, &nothing);
    let mut writer = writer.expect("an empty directory");
    writer.commit().expect("a good disk");
    for _ in 0..10_000 {
        writer.append(kind(1), &[0; 100]).expect("room");
    }
    writer.close().expect("a good disk");
    let file = files(&storage).pop().expect("a segment");
    let bytes = storage.contents(&file).len();
    storage.flip(&file, bytes / 2 * 8);
    let (into, report) = repaired(&storage);
    let lost = 10_000 - read_all(&into).expect("a good log").1.len() as u64;
    assert_eq!(report.start.left_out, lost);
    assert!((1..=(64 << 10) / 109 + 1).contains(&lost), "{lost}");
}

#[test]
fn a_missing_segment_becomes_a_gap() {
    let log = Log::closed(3, 60, false);
    let segments = files(&log.storage);
    assert!(segments.len() > 4);
    log.storage.remove(&segments[0]).expect("there");
    log.storage.remove(&segments[2]).expect("there");
    let (into, _) = repaired(&log.storage);
    let (recovered, records) = read_all(&into).expect("a good log");
    assert_eq!(records.len() as u64 + recovered.left_out, log.appended());
    assert!(recovered.left_out > 0 && recovered.last == log.appended());
    // Repairing the result again changes nothing.
    let (again, report) = repaired(&into);
    assert_eq!(read_all(&again).expect("a good log").1, records);
    assert_eq!(report.start.left_out, recovered.left_out);
}

#[test]
fn a_damaged_file_can_be_replaced_by_its_repaired_copy() {
    let log = Log::closed(4, 60, false);
    let segments = files(&log.storage);
    log.storage.flip(&segments[1], 1_000 * 8);
    let report = check_file(&log.storage, &segments[1]).expect("a good disk");
    let [bad] = &report.bad[..] else { panic!("{report:?}") };
    assert!((bad.offset..bad.offset + bad.bytes).contains(&1_000) && bad.was_durable);
    assert!(check(&log.storage).expect("a good disk").start.is_err());

    let into = FaultyStorage::new(5);
    let repaired = repair_file(&log.storage, &segments[1], &into, 6).expect("it can be repaired");
    assert_eq!(repaired.dropped, report.bad);
    log.storage.put(&segments[1], into.contents(&segments[1]));
    let (recovered, records) = read_all(&log.storage).expect("a good log");
    assert_eq!(records.len() as u64 + repaired.left_out, log.appended());
    assert_eq!((recovered.left_out, recovered.last), (repaired.left_out, log.appended()));
    let report = check_file(&log.storage, &segments[1]).expect("a good disk");
    let FileContents::Segment { left_out, .. } = report.contents else { panic!("{report:?}") };
    assert_eq!((left_out, &report.bad[..]), (repaired.left_out, &[][..]));
}

#[test]
fn a_newer_version_is_not_repaired() {
    let log = Log::closed(6, 3, false);
    let file = files(&log.storage).pop().expect("a segment");
    let mut bytes = log.storage.contents(&file);
    bytes[8] = 9;
    log.storage.put(&file, bytes);
    let report = check(&log.storage).expect("a good disk");
    let newer = DamageKind::NewerVersion { version: 9 };
    assert_eq!(report.files[0].contents, FileContents::Unreadable(newer));
    let error = repair(&log.storage, &FaultyStorage::new(1), 1).expect_err("refused");
    assert!(error.to_string().contains("format version 9"), "{error}");
}

#[test]
fn a_check_counts() {
    let log = Log::closed(7, 50, true);
    let report = check(&log.storage).expect("a good disk");
    assert_eq!(report.start.expect("a good log").last, log.appended());
    let (mut records, mut entries) = (0, 0);
    for file in &report.files {
        assert_eq!(file.bytes, log.storage.contents(&file.file).len() as u64);
        match file.contents {
            FileContents::Segment { records: of_file, .. } => records += of_file,
            FileContents::Snapshot { totals, .. } => entries += totals.entries,
            other => panic!("{other:?}"),
        }
    }
    let (_, needed) = read_all(&log.storage).expect("a good log");
    assert!(entries > 0 && records >= needed.len() as u64);
    assert!(entries + needed.len() as u64 == log.appended());
}
