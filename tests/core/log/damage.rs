//! Damage is noticed wherever it is, and a torn tail is not mistaken for damage.

use crate::faulty_storage::FaultyStorage;
use crate::log::life::{IDENTITY, Log, files, read_all};
use headcount_log::{
    Damage, DamageKind, FileHeader, FileKind, HEADER_BYTES, LogIdentity, ReadError, Storage,
    file_name, find, replay, try_start,
};

fn damage(storage: &FaultyStorage) -> Damage {
    match try_start(storage) {
        Err(ReadError::Damaged(damage)) => damage,
        other => panic!("{other:?}"),
    }
}

#[test]
fn every_flipped_bit_is_noticed() {
    let log = Log::closed(1, 30, true);
    let records = log.records();
    let needed = files(&log.storage);
    assert!(needed.len() >= 3, "{needed:?}");
    let (_, all) = read_all(&log.storage).expect("a good log");
    for file in &needed {
        let bits = log.storage.contents(file).len() * 8;
        // Flipping every single bit would take too long.
        for bit in (0..bits).step_by(19) {
            log.storage.flip(file, bit);
            match try_start(&log.storage) {
                Err(ReadError::Damaged(damage)) => assert_eq!(damage.file, *file, "bit {bit}"),
                Err(error) => panic!("{error}"),
                Ok(recovered) => {
                    // Only the last mark is damaged, and all records are before it.
                    let torn = recovered.torn_tail.expect("something is said");
                    assert!(torn.bytes <= 25 && torn.file == *needed.last().expect("one"));
                    assert_eq!(recovered.last, records.len() as u64);
                }
            }
            log.storage.flip(file, bit);
        }
    }
    assert_eq!(read_all(&log.storage).expect("a good log").1, all);
}

/// As after a copy that has changed the ends of lines. Everything behind the place has moved.
#[test]
fn a_byte_too_few_or_too_many_is_noticed() {
    let log = Log::closed(2, 30, false);
    let file = files(&log.storage).pop().expect("a segment");
    let good = log.storage.contents(&file);
    let last_mark = good.len() - 25;
    for at in (HEADER_BYTES..last_mark).step_by(7) {
        for is_missing in [true, false] {
            let mut bytes = good.clone();
            if is_missing {
                bytes.remove(at);
            } else {
                bytes.insert(at, b'\r');
            }
            log.storage.put(&file, bytes);
            assert_eq!(damage(&log.storage).file, file, "byte {at}");
        }
    }
}

/// As after a copy that was interrupted. Between two records nothing else shows that some are
/// missing.
#[test]
fn an_end_that_is_missing_is_noticed() {
    let mut log = Log::closed(3, 12, false);
    let file = files(&log.storage).pop().expect("a segment");
    let good = log.storage.contents(&file);
    for len in (HEADER_BYTES..good.len() - 25).rev() {
        log.storage.put(&file, good[..len].to_vec());
        let damage = damage(&log.storage);
        assert!(matches!(damage.problem, DamageKind::EndsBefore { .. } | DamageKind::CutShort));
    }
    log.storage.put(&file, good);

    // The next process writes on. If it ends without closing the log, nobody knows where.
    let mut writer = log.recover();
    log.append(&mut writer);
    writer.commit().expect("a good disk");
    drop(writer);
    let names = log.storage.list().expect("a good disk");
    assert!(!names.iter().any(|name| name.starts_with("closed-")), "{names:?}");
}

#[test]
fn a_record_in_another_place_does_not_verify() {
    let mut log = Log::new(3);
    let mut writer = log.recover();
    for payload in [&b"first"[..], b"other", b"third"] {
        writer.append(crate::log::life::kind(1), payload).expect("room");
    }
    writer.close().expect("a good disk");
    let file = file_name(FileKind::Segment, 1);
    let bytes = log.storage.contents(&file);
    let at = HEADER_BYTES + 25;
    let frame = 9 + 5;
    assert_eq!(&bytes[at + 9..at + frame], b"first");
    let mut swapped = bytes.clone();
    swapped[at..at + frame].copy_from_slice(&bytes[at + frame..at + 2 * frame]);
    swapped[at + frame..at + 2 * frame].copy_from_slice(&bytes[at..at + frame]);
    log.storage.put(&file, swapped);
    let damage = damage(&log.storage);
    assert_eq!((damage.problem, damage.offset), (DamageKind::Checksum, at as u64));
}

/// Two logs have used the same numbers, and the second reuses the file of the first.
#[test]
fn what_an_older_file_left_behind_does_not_verify() {
    let old = Log::closed(4, 1, false);
    let file = file_name(FileKind::Segment, 1);
    let old_bytes = old.storage.contents(&file);
    for cut in 0..old_bytes.len() - HEADER_BYTES {
        let storage = FaultyStorage::new(5);
        let header = FileHeader { identity: IDENTITY, number: 1, salt: 12_345 };
        let mut bytes = header.encode(FileKind::Segment);
        bytes.extend_from_slice(&old_bytes[HEADER_BYTES + cut..]);
        storage.put(&file, bytes);
        let (recovered, records) = read_all(&storage).expect("a torn tail");
        assert_eq!((recovered.last, records.len()), (0, 0));
        assert!(recovered.torn_tail.is_some());
    }
}

#[test]
fn a_torn_tail_is_cut_off_and_measured() {
    let log = Log::closed(6, 4, false);
    let file = files(&log.storage).pop().expect("a segment");
    let bytes = log.storage.contents(&file);
    for tail in [&[0; 1][..], &[0; 4096], &[255; 100], &bytes[HEADER_BYTES..]] {
        log.storage.put(&file, [&bytes[..], tail].concat());
        let (recovered, records) = read_all(&log.storage).expect("a torn tail");
        assert_eq!(records, log.records());
        let torn = recovered.torn_tail.expect("a torn tail");
        assert_eq!((torn.offset, torn.bytes), (bytes.len() as u64, tail.len() as u64));
        assert_eq!(torn.file, file);
        let said = format!("last {} bytes of {file}, from byte {} on", tail.len(), bytes.len());
        assert!(torn.to_string().contains(&said), "{torn}");
    }
}

/// Unsynced writes may be lost in any order, so a valid group behind a lost one does not prove
/// damage. It does if a later mark says that the lost group was durable.
#[test]
fn a_good_group_behind_a_lost_one_is_damage_only_if_that_was_durable() {
    for is_synced in [false, true] {
        let mut log = Log::new(8);
        let mut writer = log.recover();
        writer.commit().expect("a good disk");
        let mut ends = Vec::new();
        for payload in [&b"one"[..], b"two", b"three"] {
            writer.append(crate::log::life::kind(1), payload).expect("room");
            if is_synced { writer.commit() } else { writer.write() }.expect("a good disk");
            ends.push(log.storage.contents(&file_name(FileKind::Segment, 1)).len());
        }
        let file = file_name(FileKind::Segment, 1);
        let mut bytes = log.storage.contents(&file);
        bytes[ends[0]..ends[1]].fill(0);
        let bytes_from_there = (bytes.len() - ends[0]) as u64;
        log.storage.put(&file, bytes);
        if is_synced {
            let expected = Damage {
                file: file.clone(),
                offset: ends[0] as u64,
                problem: DamageKind::Checksum,
            };
            assert_eq!(damage(&log.storage), expected);
        } else {
            let (recovered, records) = read_all(&log.storage).expect("a torn tail");
            assert_eq!(records, [(1, 1, b"one".to_vec())]);
            assert_eq!(recovered.torn_tail.expect("a torn tail").bytes, bytes_from_there);
        }
    }
}

#[test]
fn a_missing_segment_is_named() {
    let log = Log::closed(9, 40, false);
    let segments = files(&log.storage);
    assert!(segments.len() > 3);
    let contents = log.storage.contents(&segments[0]);
    log.storage.remove(&segments[0]).expect("there");
    let second = find_number(&segments[1]);
    assert_eq!(damage(&log.storage).problem, DamageKind::Missing { from: 1, to: second - 1 });
    assert_eq!(damage(&log.storage).file, segments[0]);
    log.storage.put(&segments[0], contents);

    log.storage.remove(&segments[1]).expect("there");
    let damage = damage(&log.storage);
    assert_eq!(damage.problem, DamageKind::EndsBefore { number: second });
    assert_eq!(damage.file, segments[0]);
}

#[test]
fn a_snapshot_without_its_log_is_not_enough() {
    let log = Log::closed(10, 20, true);
    let files = files(&log.storage);
    for segment in &files[1..] {
        log.storage.remove(segment).expect("there");
    }
    let damage = damage(&log.storage);
    assert_eq!((damage.problem, damage.file), (DamageKind::NoLog, files[0].clone()));
}

#[test]
fn headers_must_fit_together() {
    let log = Log::closed(11, 1, false);
    let file = file_name(FileKind::Segment, 1);
    let bytes = log.storage.contents(&file);
    let with = |header: Vec<u8>| {
        log.storage.put(&file, [&header[..], &bytes[HEADER_BYTES..]].concat());
        damage(&log.storage)
    };
    let mut newer = bytes[..HEADER_BYTES].to_vec();
    newer[8] = 2;
    let refused = with(newer);
    assert_eq!(refused.problem, DamageKind::NewerVersion { version: 2 });
    assert_eq!(
        refused.to_string(),
        "log-00000000000000000001.hcl, byte 0: format version 2; this version of Headcount reads up \
         to 1; start the version of Headcount that wrote it"
    );
    let header = FileHeader { identity: IDENTITY, number: 2, salt: 1 };
    assert_eq!(with(header.encode(FileKind::Segment)).problem, DamageKind::Misnamed { number: 2 });
    let header = FileHeader { number: 0, ..header };
    assert_eq!(with(header.encode(FileKind::Segment)).problem, DamageKind::Invalid);
    let header = FileHeader { number: 1, ..header };
    assert_eq!(with(header.encode(FileKind::Snapshot)).problem, DamageKind::WrongMagic);
    assert_eq!(with(Vec::new()).problem, DamageKind::WrongMagic);

    log.storage.put(&file, bytes.clone());
    let identity = LogIdentity { node: 8, ..IDENTITY };
    let foreign = FileHeader { identity, number: 1 + log.appended(), salt: 1 };
    let foreign_file = file_name(FileKind::Segment, foreign.number);
    log.storage.put(&foreign_file, foreign.encode(FileKind::Segment));
    let found = damage(&log.storage);
    assert_eq!((found.problem, found.file), (DamageKind::OtherNode { node: 8 }, foreign_file));
}

/// Segments can be read independently, so several threads can share the work.
#[test]
fn segments_can_be_read_apart() {
    let log = Log::closed(12, 40, true);
    let found = find(&log.storage).expect("good headers");
    let (whole, records) = read_all(&log.storage).expect("a good log");
    let read = |segment: &headcount_log::SegmentFile| {
        let mut records = Vec::new();
        let end = headcount_log::read_segment(&log.storage, segment, |record| {
            records.push((record.number, record.kind, record.payload.to_vec()));
        });
        (end.expect("a good segment"), records)
    };
    let parts: Vec<_> = std::thread::scope(|scope| {
        let threads: Vec<_> =
            found.segments.iter().map(|segment| scope.spawn(move || read(segment))).collect();
        threads.into_iter().map(|thread| thread.join().expect("it ends")).collect()
    });
    let ends: Vec<_> = parts.iter().map(|(end, _)| *end).collect();
    assert_eq!(headcount_log::combine_ends(&found, &ends).expect("a good log"), whole);
    assert_eq!(parts.into_iter().flat_map(|(_, records)| records).collect::<Vec<_>>(), records);
    assert_eq!(replay(&log.storage, &found, |_| {}).expect("a good log"), whole);
}

fn find_number(file: &str) -> u64 {
    headcount_log::parse_name(file).expect("one of ours").1
}
