//! Reads RDB files from servers that are older or newer than the redis-server that the tests run.

use std::fs;
use std::path::{Path, PathBuf};

use headcount_rdb::{Entry, Kind};

use crate::tools::rdb::properties::{Contents, Value, contents};

pub fn path(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/rdb").join(name)
}

fn fixture(name: &str) -> Contents {
    contents(&fs::read(path(name)).expect("a fixture")).expect("a good file")
}

fn value<'a>(contents: &'a Contents, key: &str) -> &'a Value {
    &contents.keys[&(0, key.as_bytes().to_vec())].1
}

fn hash(fields: &[(&str, &str)]) -> Value {
    let field =
        |(name, value): &(&str, &str)| (name.as_bytes().into(), value.as_bytes().into(), None);
    Value::Hash(fields.iter().map(field).collect())
}

fn fields<'a>(contents: &'a Contents, key: &str) -> &'a [(Vec<u8>, Vec<u8>, Option<i64>)] {
    match value(contents, key) {
        Value::Hash(fields) => fields,
        other => panic!("{key} is no hash: {other:?}"),
    }
}

fn strings<const N: usize>(strings: [&str; N]) -> Vec<Vec<u8>> {
    strings.map(Vec::from).into()
}

/// Checks the key that comes last in the file, after everything that the reader skips.
fn assert_is_read_to_the_end(file: &Contents) {
    assert_eq!(file.keys[&(1, b"last".to_vec())].1, Value::Text(b"done".to_vec()));
}

#[test]
fn ziplists_are_read() {
    let file = fixture("redis-6.2.rdb");
    assert_eq!(file.keys.len(), 15);
    let visits = hash(&[("home", "12"), ("cart", "7"), ("checkout", "nobody")]);
    assert_eq!(*value(&file, "visits"), visits);
    let compressed = hash(&[("day:1", &"click".repeat(4)), ("day:2", &"click".repeat(5))]);
    assert_eq!(*value(&file, "compressed"), compressed);
    // At these lengths the header of an entry, or that of the next one, changes its size.
    let lengths = [63, 64, 250, 251, 254, 16_383, 16_384, 20_000];
    let expected = lengths.map(|len| (len.to_string().into_bytes(), vec![b'x'; len], None));
    assert_eq!(fields(&file, "lengths"), expected);
    let ranking = strings(["cy", "ann", "bob"]).into_iter().zip([0.1, 1.0, 2.25]).collect();
    assert_eq!(*value(&file, "ranking"), Value::SortedSet(ranking));
    assert_eq!(*value(&file, "queue"), Value::List(strings(["first", "2", "third"])));
}

#[test]
fn integers_of_all_widths_are_read() {
    let file = fixture("redis-6.2.rdb");
    let expected = [
        ("0", "12"),
        ("13", "-1"),
        ("127", "-128"),
        ("128", "-129"),
        ("32767", "-32768"),
        ("32768", "-32769"),
        ("8388607", "-8388608"),
        ("8388608", "-8388609"),
        ("2147483647", "-2147483648"),
        ("2147483648", "-2147483649"),
        ("9223372036854775807", "-9223372036854775808"),
    ];
    assert_eq!(*value(&file, "integers"), hash(&expected));
    for (name, members) in [
        ("intset:16", ["-32768", "32767"]),
        ("intset:32", ["-2147483648", "2147483647"]),
        ("intset:64", ["-9223372036854775808", "9223372036854775807"]),
    ] {
        assert_eq!(*value(&file, name), Value::Set(strings(members)));
    }
    for name in ["127", "-128", "32767", "-32768", "2147483647", "-2147483648"] {
        assert_eq!(*value(&file, name), Value::Text(name.into()));
    }
}

#[test]
fn hash_fields_keep_their_deadlines() {
    let file = fixture("redis-7.4.rdb");
    let field = |name: &str, value: &str, deadline_ms| (name.into(), value.into(), deadline_ms);
    let expected = [
        field("home", "1", Some(4_102_444_800_001)),
        field("cart", "2", None),
        field("checkout", "3", None),
    ];
    assert_eq!(fields(&file, "small"), expected);
    let mut large = fields(&file, "large").to_vec();
    assert_eq!(large.len(), 600);
    large.retain(|(.., deadline_ms)| deadline_ms.is_some());
    large.sort();
    let expected = [
        field("user:7", "7", Some(4_102_444_800_002)),
        field("user:8", "8", Some(4_102_444_900_003)),
    ];
    assert_eq!(large, expected);
    assert_eq!(file.keys[&(0, b"session".to_vec())].0.deadline_ms, Some(4_102_444_800_004));
    let kinds = ["queue", "numbers", "events", "empty"].map(|name| kind(&file, name));
    assert_eq!(kinds, ["list", "list", "stream", "stream"]);
    assert!(matches!(&file.others[..], [Entry::Library(code)] if code.starts_with(b"#!lua name=")));
    assert_is_read_to_the_end(&file);
}

#[test]
fn the_value_of_a_module_is_skipped_with_its_name() {
    let file = fixture("redis-8.8-module.rdb");
    assert_eq!(kind(&file, "vectors"), "module type vectorset");
    assert_is_read_to_the_end(&file);
}

fn kind(contents: &Contents, key: &str) -> String {
    let kind: Kind = contents.keys[&(0, key.as_bytes().to_vec())].0.kind;
    kind.to_string()
}

#[test]
fn streams_of_redis_8_8_are_read() {
    let file = fixture("redis-8.8-streams.rdb");
    let lines = |name: &str| match value(&file, name) {
        Value::Stream(lines) => lines.clone(),
        other => panic!("{name} is no stream: {other:?}"),
    };
    // This is what Redis said in XINFO STREAM … FULL.
    let expected = [
        "1-1 kind click page home",
        "1-2 kind click page cart",
        "2-0 kind order sum -12.50 items 70000",
        "last 3-0, deleted 3-0, added 4",
        "group readers: last 2-0, read None",
        "consumer readers/ann: seen 1797981505010, active Some(1797981505010)",
        "pending readers/ann: 1-1, at 1797981505010, 1 times",
        "consumer readers/bob: seen 1797981505010, active Some(1797981505010)",
        "pending readers/bob: 2-0, at 1797981505010, 1 times",
        "consumer readers/idle: seen 1797981505010, active None",
        "pending readers/: 1-2, at 0, 1 times",
        "tokens for 100 s, 100",
        "tokens for 100 s, 100; added 0, duplicates 0",
    ];
    assert_eq!(lines("events"), expected);
    let expected = [
        "1797981505010-0 item book",
        "last 1797981505010-0, deleted 0-0, added 1",
        "tokens for 100 s, 100",
        "token shop/order-1: 1797981505010-0 until 1797981605010",
        "tokens for 100 s, 100; added 1, duplicates 1",
    ];
    assert_eq!(lines("orders"), expected);
}
