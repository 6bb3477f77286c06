//! Builds RDB files, and checks properties that hold for any bytes in their place. Tests and the
//! fuzz target share them.

use headcount_crdt::fields;
use headcount_rdb::{Element, Entry, Key, Kind, ReadError, Reader, StreamElement};
use std::collections::BTreeMap;
use std::convert::Infallible;

/// A value that has been read completely.
#[derive(Clone, Debug, PartialEq)]
pub enum Value {
    Text(Vec<u8>),
    Set(Vec<Vec<u8>>),
    /// A set whose members may have deadlines.
    TimedSet(Vec<(Vec<u8>, Option<i64>)>),
    List(Vec<Vec<u8>>),
    Hash(Vec<(Vec<u8>, Vec<u8>, Option<i64>)>),
    SortedSet(Vec<(Vec<u8>, f64)>),
    /// The elements as [`line()`] describes them.
    Stream(Vec<String>),
    /// A value that the reader skips, because Headcount has no such type.
    Nothing,
}

/// The keys of a file, by database and name, and its other entries.
#[derive(Debug, Default)]
pub struct Contents {
    pub keys: BTreeMap<(u64, Vec<u8>), (Key, Value)>,
    pub others: Vec<Entry>,
}

/// Reads a whole file.
///
/// # Errors
///
/// Returns the error of the [`Reader`].
pub fn contents(file: &[u8]) -> Result<Contents, ReadError<Infallible>> {
    let mut reader = Reader::open(file)?;
    let mut contents = Contents::default();
    let mut database = 0;
    while let Some(entry) = reader.next_entry()? {
        match entry {
            Entry::Database(index) => database = index,
            Entry::Key(key) => {
                let value = value(&mut reader, key.kind)?;
                contents.keys.insert((database, key.name.clone()), (key, value));
            }
            other => contents.others.push(other),
        }
    }
    Ok(contents)
}

fn value(reader: &mut Reader<&[u8]>, kind: Kind) -> Result<Value, ReadError<Infallible>> {
    let mut value = Value::Nothing;
    while let Some(element) = reader.next_element()? {
        match (&mut value, element) {
            (Value::Nothing, Element::Text(text)) => value = Value::Text(text.to_vec()),
            (Value::TimedSet(members), Element::Member { member, deadline_ms }) => {
                members.push((member.to_vec(), deadline_ms));
            }
            (Value::Nothing, Element::Member { member, deadline_ms }) => {
                value = match kind {
                    Kind::List => Value::List(vec![member.to_vec()]),
                    Kind::TimedSet => Value::TimedSet(vec![(member.to_vec(), deadline_ms)]),
                    _ => Value::Set(vec![member.to_vec()]),
                };
            }
            (Value::Set(members) | Value::List(members), Element::Member { member, .. }) => {
                members.push(member.to_vec());
            }
            (Value::Hash(fields), Element::Field { name, value, deadline_ms }) => {
                fields.push((name.to_vec(), value.to_vec(), deadline_ms));
            }
            (Value::Nothing, Element::Field { name, value: text, deadline_ms }) => {
                value = Value::Hash(vec![(name.to_vec(), text.to_vec(), deadline_ms)]);
            }
            (Value::SortedSet(members), Element::Scored { member, score, .. }) => {
                members.push((member.to_vec(), score));
            }
            (Value::Nothing, Element::Scored { member, score, .. }) => {
                value = Value::SortedSet(vec![(member.to_vec(), score)]);
            }
            (Value::Stream(lines), Element::Stream(element)) => lines.push(line(element)),
            (Value::Nothing, Element::Stream(element)) => {
                value = Value::Stream(vec![line(element)]);
            }
            (value, element) => panic!("{element:?} behind {value:?}"),
        }
    }
    Ok(value)
}

/// Describes an element of a stream. Entries begin with their id, and the others with a word.
fn line(element: StreamElement<'_>) -> String {
    let shown = |text: &[u8]| text.escape_ascii().to_string();
    match element {
        StreamElement::Entry { id, fields: body } => {
            let texts: Vec<String> = fields(body).map(shown).collect();
            format!("{id} {}", texts.join(" "))
        }
        StreamElement::Totals { last, max_deleted, added } => {
            format!("last {last}, deleted {max_deleted}, added {added}")
        }
        StreamElement::Group { name, last, read } => {
            format!("group {}: last {last}, read {read:?}", shown(name))
        }
        StreamElement::Consumer { group, name, seen_ms, active_ms } => {
            let (group, name) = (shown(group), shown(name));
            format!("consumer {group}/{name}: seen {seen_ms}, active {active_ms:?}")
        }
        StreamElement::Pending { group, consumer, id, delivered_ms, count } => {
            let (group, consumer) = (shown(group), shown(consumer));
            format!("pending {group}/{consumer}: {id}, at {delivered_ms}, {count} times")
        }
        StreamElement::TokenLimits { duration_s, max } => {
            format!("tokens for {duration_s} s, {max}")
        }
        StreamElement::Token { producer, token, id, expires_at_ms } => {
            format!("token {}/{}: {id} until {expires_at_ms}", shown(producer), shown(token))
        }
        StreamElement::TokenSettings { duration_s, max, added, duplicates } => {
            format!("tokens for {duration_s} s, {max}; added {added}, duplicates {duplicates}")
        }
    }
}

/// Checks that any bytes are either read or refused at an offset within the file, and that skipping
/// the values has the same result as reading them.
///
/// # Panics
///
/// Panics if the property does not hold.
pub fn is_read_or_refused(bytes: &[u8]) {
    let read = contents(bytes);
    let walked = walk(bytes);
    match (read, walked) {
        (Ok(_), Ok(())) => {}
        (Err(ReadError::Damaged(read)), Err(ReadError::Damaged(walked))) => {
            assert_eq!(read, walked);
            assert!(read.offset <= bytes.len() as u64, "{read} of {}", bytes.len());
        }
        (read, walked) => panic!("read: {read:?}, walked over: {walked:?}"),
    }
}

fn walk(file: &[u8]) -> Result<(), ReadError<Infallible>> {
    let mut reader = Reader::open(file)?;
    while reader.next_entry()?.is_some() {}
    Ok(())
}

/// Builds a file with valid checksums. Each entry has a type or opcode and the bytes that follow
/// it.
pub fn forged(version: u32, entries: &[(u8, Vec<u8>)]) -> Vec<u8> {
    let magic = if version < 80 { "REDIS0" } else { "VALKEY" };
    let mut bytes = format!("{magic}{version:03}").into_bytes();
    for (opcode, behind) in entries {
        bytes.push(*opcode);
        bytes.extend(behind);
    }
    bytes.push(255);
    if version < 5 {
        return bytes;
    }
    let checksum = crc64(&bytes);
    bytes.extend(checksum.to_le_bytes());
    bytes
}

/// The checksum of RDB files, computed bit by bit.
pub fn crc64(bytes: &[u8]) -> u64 {
    let polynomial = 0xad93_d235_94c9_35a9_u64.reverse_bits();
    bytes.iter().fold(0, |crc, byte| {
        (0..8).fold(crc ^ u64::from(*byte), |crc, _| {
            if crc & 1 == 1 { crc >> 1 ^ polynomial } else { crc >> 1 }
        })
    })
}

/// Encodes a length in its shortest form.
pub fn length(value: u64) -> Vec<u8> {
    match value {
        0..64 => vec![value as u8],
        64..16_384 => vec![0x40 | (value >> 8) as u8, value as u8],
        _ if value <= u64::from(u32::MAX) => [&[0x80], &(value as u32).to_be_bytes()[..]].concat(),
        _ => [&[0x81], &value.to_be_bytes()[..]].concat(),
    }
}

pub fn text(bytes: &[u8]) -> Vec<u8> {
    [&length(bytes.len() as u64), bytes].concat()
}
