//! Encodings that no available server writes, built from their descriptions.

use headcount_rdb::{Damage, Dialect, Entry, Kind, Problem, ReadError};

use crate::tools::rdb::properties::{Value, contents, forged, length, text};

/// Returns the value of the only key in a file.
fn only(opcode: u8, value: &[u8]) -> Result<(Kind, Value), ReadError<std::convert::Infallible>> {
    let file = forged(12, &[(opcode, [&text(b"k"), value].concat())]);
    let mut keys = contents(&file)?.keys.into_values();
    let (key, value) = keys.next().expect("a key");
    assert_eq!((key.name.as_slice(), keys.next()), (&b"k"[..], None));
    Ok((key.kind, value))
}

fn problem(opcode: u8, value: &[u8]) -> Problem {
    let ReadError::Damaged(damage) = only(opcode, value).expect_err("damage");
    damage.problem
}

fn field(name: &str, value: &str, deadline_ms: Option<i64>) -> (Vec<u8>, Vec<u8>, Option<i64>) {
    (name.into(), value.into(), deadline_ms)
}

#[test]
fn scores_in_digits() {
    let value = [
        &length(4)[..],
        &text(b"a"),
        b"\x031.5",
        &text(b"b"),
        b"\xfe",
        &text(b"c"),
        b"\xff",
        &text(b"d"),
        b"\x06-3e+20",
    ];
    let expected = [("a", 1.5), ("b", f64::INFINITY), ("c", f64::NEG_INFINITY), ("d", -3e20)];
    let expected = expected.map(|(member, score)| (member.as_bytes().to_vec(), score));
    let read = only(3, &value.concat()).expect("a sorted set");
    assert_eq!(read, (Kind::SortedSet, Value::SortedSet(expected.into())));
    assert_eq!(problem(3, &[&length(1)[..], &text(b"a"), b"\xfd"].concat()), Problem::Score);
    assert_eq!(problem(3, &[&length(1)[..], &text(b"a"), b"\x03nan"].concat()), Problem::Score);
    let nan = [&length(1)[..], &text(b"a"), &f64::NAN.to_le_bytes()].concat();
    assert_eq!(problem(5, &nan), Problem::Score);
}

/// Deadlines are stored relative to one less than the earliest, which comes first. Prereleases of
/// Redis 7.4 stored them as they are.
#[test]
fn deadlines_of_fields() {
    let fields = |told: &[u64]| {
        let each = told.iter().zip(["a", "b", "c"]);
        each.flat_map(|(told, name)| [length(*told), text(name.as_bytes()), text(b"v")].concat())
            .collect::<Vec<u8>>()
    };
    let soonest = 1_000_000_u64;
    let new = [&soonest.to_le_bytes()[..], &length(3), &fields(&[0, 1, 2_001])].concat();
    let old = [&length(3)[..], &fields(&[0, 1_000_000, 1_002_000])].concat();
    let expected = Value::Hash(vec![
        field("a", "v", None),
        field("b", "v", Some(1_000_000)),
        field("c", "v", Some(1_002_000)),
    ]);
    assert_eq!(only(24, &new).expect("a hash"), (Kind::TimedHash, expected.clone()));
    assert_eq!(only(22, &old).expect("a hash"), (Kind::TimedHash, expected));
    let late = [&length(1)[..], &fields(&[u64::MAX])].concat();
    assert_eq!(problem(22, &late), Problem::MemberDeadline);
}

/// A listpack with a field, a value and 1000.
const TRIPLE: &[u8] = b"\x14\0\0\0\x03\0\x81f\x02\x81v\x02\xc3\xe8\x02\xff";

#[test]
fn deadlines_of_fields_in_a_listpack() {
    let mut listpack = TRIPLE.to_vec();
    listpack[0] = listpack.len() as u8;
    let expected = Value::Hash(vec![field("f", "v", Some(1_000))]);
    let old = text(&listpack);
    assert_eq!(only(23, &old).expect("a hash"), (Kind::TimedHash, expected.clone()));
    let new = [&7_u64.to_le_bytes()[..], &old].concat();
    assert_eq!(only(25, &new).expect("a hash"), (Kind::TimedHash, expected));
    // Three entries cannot be split into pairs.
    assert_eq!(problem(16, &old), Problem::Odd("listpack"));
}

/// Encodes a zipmap, the small hash of Redis before 2.6, with `unused` bytes after each value.
fn zipmap(count: u8, fields: &[(&str, &str)], unused: u8) -> Vec<u8> {
    let size = |string: &str| match u8::try_from(string.len()) {
        Ok(short @ ..254) => vec![short],
        _ => [&[254][..], &(string.len() as u32).to_le_bytes()].concat(),
    };
    let mut bytes = vec![count];
    for (name, value) in fields {
        bytes.extend([&size(name), name.as_bytes(), &size(value), &[unused]].concat());
        bytes.extend(value.bytes().chain(vec![b'?'; unused.into()]));
    }
    bytes.push(255);
    bytes
}

#[test]
fn zipmaps() {
    let long = [253, 254, 255, 300, 20_000].map(|len| "x".repeat(len));
    let mut fields = vec![("home", "12"), ("", ""), (&long[1], "a long name")];
    fields.extend(["a", "b", "c", "d", "e"].into_iter().zip(long.iter().map(String::as_str)));
    let expected = fields.iter().map(|(name, value)| field(name, value, None)).collect();
    let expected = (Kind::Hash, Value::Hash(expected));
    // A count of 254 means that the number of fields is unknown.
    for (count, unused) in [(8, 0), (8, 3), (254, 0)] {
        assert_eq!(only(9, &text(&zipmap(count, &fields, unused))).expect("a hash"), expected);
    }
    assert_eq!(problem(9, &text(&zipmap(7, &fields, 0))), Problem::Packed("zipmap"));
}

#[test]
fn a_compressed_zipmap() {
    let plain = zipmap(1, &[("f", &"ab".repeat(10))], 0);
    // LZF: 7 literal bytes, a copy of 18 bytes from 2 bytes back, and 1 literal byte.
    let lzf = [&[6], &plain[..7], &[0xe0, 9, 1], &[0, 255]].concat();
    let value = [vec![0xc3], length(lzf.len() as u64), length(plain.len() as u64), lzf].concat();
    let expected = Value::Hash(vec![field("f", &"ab".repeat(10), None)]);
    assert_eq!(only(9, &value).expect("a hash"), (Kind::Hash, expected));
}

/// Before Redis 3.2, a short list is a single ziplist.
#[test]
fn a_list_as_one_ziplist() {
    let ziplist = b"\x11\0\0\0\x0e\0\0\0\x02\0\0\x02ab\x04\xf8\xff";
    let expected = Value::List(vec![b"ab".to_vec(), b"7".to_vec()]);
    assert_eq!(only(10, &text(ziplist)).expect("a list"), (Kind::List, expected));
}

/// Encodes the ID of a module's type: nine characters of six bits each, then ten bits of version.
fn module_id(name: &str) -> Vec<u8> {
    let letters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
    let code = |letter| letters.find(letter).expect("a valid letter") as u64;
    length(name.chars().fold(0, |id, letter| id << 6 | code(letter)) << 10 | 3)
}

#[test]
fn data_of_modules_is_skipped_with_its_name() {
    // The parts are a signed and an unsigned integer, a float, a double, a string, and the end.
    let parts = [
        [vec![1], length(u64::MAX)].concat(),
        [vec![2], length(70_000)].concat(),
        [&[3][..], &1.5_f32.to_le_bytes()].concat(),
        [&[4][..], &1.5_f64.to_le_bytes()].concat(),
        [vec![5], text(b"string")].concat(),
        vec![0],
    ]
    .concat();
    // Data outside keys first says whether it is loaded before (1) or after (2) the keys.
    let outside =
        |name, when, parts: &[u8]| (247, [&module_id(name), &[2, when][..], parts].concat());
    let entries = [
        outside("search_09", 1, &parts),
        (7, [text(b"doc"), module_id("Docs-Type"), parts.clone()].concat()),
        outside("noContent", 2, &[0]),
        (0, [text(b"last"), text(b"done")].concat()),
    ];
    let file = contents(&forged(12, &entries)).expect("a good file");
    assert_eq!(file.keys[&(0, b"doc".to_vec())].0.kind.to_string(), "module type Docs-Type");
    let [Entry::ModuleData(first), Entry::ModuleData(second)] = &file.others[..] else {
        panic!("{:?}", file.others);
    };
    assert_eq!([first.to_string(), second.to_string()], ["search_09", "noContent"]);
    assert_eq!(file.keys[&(0, b"last".to_vec())].1, Value::Text(b"done".to_vec()));
}

#[test]
fn intsets_of_all_widths() {
    let cases: [(&[u8], &str); 3] = [
        (b"\x02\0\0\0\x01\0\0\0\x00\x80", "-32768"),
        (b"\x04\0\0\0\x01\0\0\0\x00\0\0\x80", "-2147483648"),
        (b"\x08\0\0\0\x01\0\0\0\xff\xff\xff\xff\xff\xff\xff\x7f", "9223372036854775807"),
    ];
    for (intset, member) in cases {
        let expected = (Kind::Set, Value::Set(vec![member.as_bytes().to_vec()]));
        assert_eq!(only(11, &text(intset)).expect("a set"), expected);
    }
    for intset in [&b"\x03\0\0\0\0\0\0\0"[..], b"\x02\0\0\0\x02\0\0\0\x01\0", b"\x02\0\0\0"] {
        assert_eq!(problem(11, &text(intset)), Problem::Packed("intset"), "{intset:?}");
    }
}

#[test]
fn seconds_are_deadlines_too_and_hints_are_passed_over() {
    let key = |name: &str| [text(name.as_bytes()), text(b"v")].concat();
    let file = forged(
        9,
        &[
            (250, [text(b"redis-ver"), text(b"6.2.0")].concat()),
            (254, length(3)),
            (251, [length(2), length(1)].concat()),
            (244, [length(7), length(2), length(1)].concat()),
            (253, 1_000_i32.to_le_bytes().to_vec()),
            (248, length(100)),
            (0, key("seconds")),
            (249, vec![7]),
            (0, key("none")),
            (252, (-5_i64).to_le_bytes().to_vec()),
            (0, key("past")),
        ],
    );
    let read = contents(&file).expect("a good file");
    let deadlines = ["seconds", "none", "past"].map(|name| {
        let (key, value) = &read.keys[&(3, name.as_bytes().to_vec())];
        assert_eq!(*value, Value::Text(b"v".to_vec()));
        key.deadline_ms
    });
    assert_eq!(deadlines, [Some(1_000_000), None, Some(-5)]);
}

#[test]
fn headers() {
    let refusal = |file: &[u8]| match contents(file).expect_err("a refusal") {
        ReadError::Damaged(Damage { offset: 0, problem }) => problem,
        error => panic!("{error}"),
    };
    let version = |of| Problem::Version(of);
    assert_eq!(refusal(b"REDIS0000\xff\0\0\0\0\0\0\0\0"), version(Dialect::Redis(0)));
    assert_eq!(refusal(b"REDIS0018\xff\0\0\0\0\0\0\0\0"), version(Dialect::Redis(18)));
    assert_eq!(refusal(b"VALKEY079\xff\0\0\0\0\0\0\0\0"), version(Dialect::Valkey(79)));
    assert_eq!(refusal(b"VALKEY083\xff\0\0\0\0\0\0\0\0"), version(Dialect::Valkey(83)));
    assert_eq!(refusal(b"REDIS00x1\xff\0\0\0\0\0\0\0\0"), Problem::NotRdb);
    assert_eq!(refusal(b"REDIS+011\xff\0\0\0\0\0\0\0\0"), Problem::NotRdb);
    assert_eq!(refusal(b"RADIS0010\xff\0\0\0\0\0\0\0\0"), Problem::NotRdb);
    assert_eq!(refusal(b"VCS\x01\0\0\0\0\0\0\0"), Problem::CompressedWhole);
    for version in (1..=17).chain(80..=82) {
        contents(&forged(version, &[])).expect("an empty file");
    }
}
