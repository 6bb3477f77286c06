//! Encodings of Redis 8, Valkey 9 and Valkey 10, built from the layouts in `src/rdb` because
//! none of these servers is available to the tests.

use headcount_rdb::{Entry, Kind, Problem, ReadError, read_payload};

use crate::tools::rdb::properties::{Value, contents, crc64, forged, length, text};

const REDIS_8_12: u32 = 17;
const VALKEY_10: u32 = 82;

fn key(name: &str, value: &[&[u8]]) -> Vec<u8> {
    [&text(name.as_bytes()), &value.concat()[..]].concat()
}

/// Returns the value of the key `k` in a file with another key after it.
fn only(version: u32, code: u8, value: &[&[u8]]) -> (Kind, Value) {
    let file = forged(version, &[(code, key("k", value)), (0, key("after", &[&text(b"v")]))]);
    let mut keys = contents(&file).expect("a good file").keys;
    assert_eq!(keys.remove(&(0, b"after".to_vec())).expect("a key").1, Value::Text(b"v".to_vec()));
    let (key, value) = keys.remove(&(0, b"k".to_vec())).expect("a key");
    (key.kind, value)
}

fn problem(version: u32, entries: &[(u8, Vec<u8>)]) -> Problem {
    let ReadError::Damaged(damage) = contents(&forged(version, entries)).expect_err("damage");
    damage.problem
}

fn member(name: &str, deadline_ms: Option<i64>) -> (Vec<u8>, Option<i64>) {
    (name.into(), deadline_ms)
}

fn field(name: &str, value: &str, deadline_ms: Option<i64>) -> (Vec<u8>, Vec<u8>, Option<i64>) {
    (name.into(), value.into(), deadline_ms)
}

/// Builds a listpack of short texts and integers below 128.
fn listpack(entries: &[&str]) -> Vec<u8> {
    let mut packed = Vec::new();
    for entry in entries {
        match entry.parse::<u8>() {
            Ok(number @ 0..128) => packed.extend([number, 1]),
            _ => {
                packed.push(0x80 | entry.len() as u8);
                packed.extend(entry.as_bytes());
                packed.push(entry.len() as u8 + 1);
            }
        }
    }
    let bytes = (packed.len() as u32 + 7).to_le_bytes();
    let count = (entries.len() as u16).to_le_bytes();
    text(&[&bytes[..], &count, &packed, &[0xff]].concat())
}

#[test]
fn members_that_expire() {
    let expected =
        Value::TimedSet(vec![member("a", Some(100)), member("b", None), member("c", Some(103))]);
    let soonest = 100_u64.to_le_bytes();
    let packed = listpack(&["a", "100", "b", "0", "c", "103"]);
    let redis = only(REDIS_8_12, 34, &[&soonest, &packed]);
    assert_eq!(redis, (Kind::TimedSet, expected.clone()));
    let (a, b, c) = (text(b"a"), text(b"b"), text(b"c"));
    let redis = only(REDIS_8_12, 35, &[&soonest, &[3, 1], &a, &[0], &b, &[4], &c]);
    assert_eq!(redis, (Kind::TimedSet, expected.clone()));
    let (never, at) = ((-1_i64).to_le_bytes(), |at_ms: i64| at_ms.to_le_bytes());
    let valkey = only(VALKEY_10, 24, &[&[3], &a, &at(100), &b, &never, &c, &at(103)]);
    assert_eq!(valkey, (Kind::TimedSet, expected));
    let wrong = key("k", &[&[1], &a, &at(-2)]);
    assert_eq!(problem(VALKEY_10, &[(24, wrong)]), Problem::MemberDeadline);
}

#[test]
fn fields_that_expire_in_valkey() {
    let (f, g, v) = (text(b"f"), text(b"g"), text(b"v"));
    let value = only(80, 22, &[&[2], &f, &v, &7_i64.to_le_bytes(), &g, &v, &[0xff; 8]]);
    let expected = Value::Hash(vec![field("f", "v", Some(7)), field("g", "v", None)]);
    assert_eq!(value, (Kind::TimedHash, expected));
}

#[test]
fn hashes_that_share_their_field_names() {
    let names = [text(b"id"), text(b"name")].concat();
    let template = (242, [&length(5)[..], &length(2), &names].concat());
    let hash = (Kind::Hash, Value::Hash(vec![field("id", "7", None), field("name", "ann", None)]));
    let packed = listpack(&["5", "7", "ann"]);
    let values = [text(b"7"), text(b"ann")].concat();
    let file = forged(
        15,
        &[
            template.clone(),
            (30, key("packed", &[&packed])),
            (32, key("listed", &[&length(5), &values])),
            (0, key("after", &[&text(b"v")])),
        ],
    );
    let keys = contents(&file).expect("a good file").keys;
    assert_eq!(keys.len(), 3);
    for name in ["packed", "listed"] {
        let (key, value) = &keys[&(0, name.as_bytes().to_vec())];
        assert_eq!((key.kind, value.clone()), hash, "{name}");
    }
    // In payloads of DUMP the field names precede the values.
    assert_eq!(only(15, 29, &[&[0], &listpack(&["id", "name"]), &packed]), hash);
    assert_eq!(only(15, 29, &[&[1], &length(2), &names, &packed]), hash);
    assert_eq!(only(15, 31, &[&[1], &length(2), &names, &values]), hash);
    let unknown = (32, key("k", &[&length(6), &values]));
    assert_eq!(problem(15, &[template.clone(), unknown]), Problem::Template);
    for wrong in [&["5", "7"][..], &["5", "7", "ann", "more"]] {
        let wrong = (30, key("k", &[&listpack(wrong)]));
        assert_eq!(problem(15, &[template.clone(), wrong]), Problem::Odd("template"));
    }
}

/// Returns the parts of a stream of all versions: a node with two entries, one of them deleted, and
/// a group. `pending` is the entry that its consumer has.
fn stream_parts(pending: [u8; 16]) -> (Vec<u8>, Vec<u8>) {
    let id = |ms: u64, seq: u64| [ms.to_be_bytes(), seq.to_be_bytes()].concat();
    let node = ["1", "1", "1", "f", "0", "2", "0", "0", "a", "4", "3", "1", "0", "b", "4"];
    let entries = [&length(1)[..], &text(&id(5, 1)), &listpack(&node)].concat();
    let (time, waiting) = (9_u64.to_le_bytes(), [&id(5, 1)[..], &id(5, 2)].map(<[u8]>::to_vec));
    let group = [
        &text(b"g")[..],
        // The last entry that was delivered, and the number of entries up to it.
        &[5, 2, 2],
        &[2],
        &waiting[0],
        &time,
        &[4],
        &waiting[1],
        &time,
        &[1],
        &[1],
        &text(b"ann"),
        &time,
        &(-1_i64).to_le_bytes(),
        &[1],
        &pending,
    ];
    // The length, the last id, the first, the last deleted one and the number that was added.
    (entries, [&[1, 5, 2, 5, 1, 5, 2, 7][..], &[1], &group.concat()].concat())
}

#[test]
fn streams_with_tokens_and_entries_that_were_given_back() {
    let pending = [5_u64.to_be_bytes(), 1_u64.to_be_bytes()].concat().try_into().expect("an id");
    let (entries, groups) = stream_parts(pending);
    let tokens = [&[8, 50, 1][..], &text(b"shop"), &[1], &text(b"t"), &[5, 1], &[2, 1]].concat();
    let mut expected = vec![
        "5-1 f a",
        "last 5-2, deleted 5-2, added 7",
        "group g: last 5-2, read Some(2)",
        "consumer g/ann: seen 9, active None",
        "pending g/ann: 5-1, at 9, 4 times",
        "pending g/: 5-2, at 9, 1 times",
    ];
    let stream = |lines: &[&str]| {
        (Kind::Stream, Value::Stream(lines.iter().map(|line| (*line).to_owned()).collect()))
    };
    assert_eq!(only(11, 21, &[&entries, &groups]), stream(&expected));
    expected.extend([
        "tokens for 8 s, 50",
        "token shop/t: 5-1 until 8005",
        "tokens for 8 s, 50; added 2, duplicates 1",
    ]);
    assert_eq!(only(REDIS_8_12, 26, &[&entries, &groups, &tokens]), stream(&expected));
    let returned = [&[1][..], &5_u64.to_be_bytes(), &2_u64.to_be_bytes()].concat();
    let newest = only(REDIS_8_12, 27, &[&entries, &groups, &returned, &tokens]);
    assert_eq!(newest, stream(&expected));
}

#[test]
fn damaged_streams_are_refused() {
    let (entries, groups) = stream_parts([7; 16]);
    assert_eq!(problem(11, &[(21, key("k", &[&entries, &groups]))]), Problem::StreamId);
    let node = |items: &[&str]| {
        let node = [&length(1)[..], &text(&[0; 16]), &listpack(items)].concat();
        problem(11, &[(21, key("k", &[&node]))])
    };
    // More field names or fields than there are, and a number that is none.
    assert_eq!(node(&["1", "0", "99", "f", "0"]), Problem::Odd("stream"));
    assert_eq!(node(&["1", "0", "1", "f", "0", "0", "0", "0", "99", "a"]), Problem::Odd("stream"));
    assert_eq!(node(&["1", "0", "-1", "f", "0"]), Problem::Packed("stream"));
    assert_eq!(node(&["1", "0", "1", "f", "0", "x"]), Problem::Packed("stream"));
    let wrong_id = [&length(1)[..], &text(b"short"), &listpack(&["1"])].concat();
    assert_eq!(problem(11, &[(21, key("k", &[&wrong_id]))]), Problem::StreamId);
}

#[test]
fn what_headcount_does_not_have_is_skipped() {
    let time = [9; 8];
    let text = |word: &str| text(word.as_bytes());
    let array: &[&[u8]] =
        &[&[4, 1, 9], &[0, 0], &text("a"), &[1, 1], &time, &[2, 2], &time, &[3, 3], &text("b")];
    let cases: [(u32, u8, Vec<&[u8]>, Kind); 7] = [
        (REDIS_8_12, 28, array.to_vec(), Kind::Array),
        (REDIS_8_12, 28, vec![&[1, 0, 5, 1], &time], Kind::Array),
        (REDIS_8_12, 33, vec![&[9], &[2, 1, 2]], Kind::Bitmap),
        (15, 33, vec![&[9]], Kind::RateLimiter),
        (REDIS_8_12, 36, vec![&[9]], Kind::RateLimiter),
        (VALKEY_10, 23, vec![&[1, 1, 47, 1, 1, 102, 1, 118]], Kind::PathHash),
        (9, 64, vec![&[1, 120], &time, &time, &[1, 1, 97, 0]], Kind::Cron),
    ];
    for (version, code, value, kind) in cases {
        assert_eq!(only(version, code, &value), (kind, Value::Nothing), "{version}: {code}");
    }
}

#[test]
fn notes_on_keys_are_skipped() {
    let value = text(b"v");
    let module = [&[1][..], b"kmet", &[2, 5, 5], &text(b"xy"), &[0]].concat();
    let redis = [(243, module), (241, vec![]), (0, key("k", &[&value]))];
    let slots = [&text(&[b'j'; 40])[..], &[1], &length(0), &length(16_383)].concat();
    let valkey = [(243, slots), (0, key("k", &[&value]))];
    let enterprise = [(121, length(16_383)), (107, length(70_000)), (0, key("k", &[&value]))];
    for (version, entries) in [(REDIS_8_12, &redis[..]), (VALKEY_10, &valkey), (9, &enterprise)] {
        assert_eq!(contents(&forged(version, entries)).expect("a good file").keys.len(), 1);
    }
}

/// A type code is read by the rules of the server that wrote the file, because different servers
/// use the same codes.
#[test]
fn types_are_those_of_the_files_server() {
    for (version, code) in [(11, 22), (11, 32), (9, 24), (80, 25), (80, 34), (11, 64), (17, 64)] {
        assert_eq!(problem(version, &[(code, key("k", &[&[0; 20]]))]), Problem::Opcode(code));
    }
}

#[test]
fn keydb_tells_deadlines_of_members_behind_their_key() {
    let told =
        |name: &str, value: &str| (250, [text(name.as_bytes()), text(value.as_bytes())].concat());
    let set = (2, key("online", &[&length(2), &text(b"ann"), &text(b"bob")]));
    let file = forged(
        9,
        &[
            told("redis-ver", "6.3.4"),
            set,
            told("keydb-subexpire-key", "bob"),
            told("keydb-subexpire-when", "4000000000000"),
        ],
    );
    let member = b"bob".to_vec();
    let expected = Entry::MemberDeadline { member, deadline_ms: 4_000_000_000_000 };
    assert_eq!(contents(&file).expect("a good file").others, [expected]);
}

#[test]
fn keydb_ends_payloads_with_a_version() {
    let version = [&text(b"mvcc-tstamp")[..], &text(b"17")].concat();
    let mut payload = [&[0][..], &text(b"v"), &[250], &version, &[9, 0]].concat();
    payload.extend(crc64(&payload).to_le_bytes());
    let (kind, mut reader) = read_payload(&payload).expect("a payload");
    assert_eq!(kind, Kind::String);
    while reader.next_element().expect("a value").is_some() {}
    assert!(reader.is_at_end().expect("its end"));
}
