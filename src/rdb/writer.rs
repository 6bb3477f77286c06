//! Encodes values and payloads that Redis and Valkey can read.

use super::input::CRC;
use super::kind::Kind;
use super::reader::{
    FIELD, LIMIT_DEADLINE, LIMIT_NAME, LIMIT_PAYLOAD, MEMBER_DEADLINE, MEMBER_NAME,
};
use super::stream_writer::write_stream;
use super::value::Element;

/// Name of the information field that contains Headcount's own state.
pub(crate) const STATE_FIELD: &[u8] = b"headcount-state";

/// Opcode of the deadline of the next key, in milliseconds.
const EXPIRES_MS: u8 = 0xFC;

/// Appends a key with its type and its elements to a file. Only [`Kind::TimedHash`] keeps the
/// deadlines of its elements. Types that Headcount lacks cannot be written.
pub fn write_key<'v>(
    name: &[u8],
    deadline_ms: Option<u64>,
    (kind, elements): (Kind, impl Iterator<Item = Element<'v>>),
    out: &mut Vec<u8>,
) {
    if let Some(deadline_ms) = deadline_ms {
        out.push(EXPIRES_MS);
        out.extend_from_slice(&deadline_ms.to_le_bytes());
    }
    out.push(type_and_version(kind).0);
    write_string(name, out);
    write_elements(kind, elements, out);
}

/// Returns the code of a type, and the lowest RDB version that has it.
fn type_and_version(kind: Kind) -> (u8, u16) {
    match kind {
        Kind::String => (0, 9),
        Kind::List => (1, 9),
        Kind::Hash => (4, 9),
        Kind::SortedSet => (5, 9),
        Kind::Stream => (19, 10),
        Kind::TimedHash => (24, 12),
        _ => (2, 9),
    }
}

fn write_elements<'v>(kind: Kind, elements: impl Iterator<Item = Element<'v>>, out: &mut Vec<u8>) {
    match kind {
        Kind::Stream => return write_stream(elements, out),
        Kind::TimedHash => return write_timed_fields(&elements.collect::<Vec<_>>(), out),
        _ => {}
    }
    let start = out.len();
    let count = elements.map(|element| write_element(element, out)).fold(0, |count, ()| count + 1);
    if kind != Kind::String {
        // The number of elements precedes them.
        let end = out.len();
        write_length(count, out);
        out[start..].rotate_left(end - start);
    }
}

fn write_element(element: Element<'_>, out: &mut Vec<u8>) {
    match element {
        Element::Text(string) | Element::Member { member: string, .. } => write_string(string, out),
        Element::Field { name, value, .. } => {
            write_string(name, out);
            write_string(value, out);
        }
        Element::Scored { member, score, .. } => {
            write_string(member, out);
            out.extend_from_slice(&score.to_le_bytes());
        }
        Element::Stream(_) => {}
    }
}

/// Writes the earliest deadline, and each field after the distance of its own from that.
fn write_timed_fields(fields: &[Element<'_>], out: &mut Vec<u8>) {
    let soonest_ms = fields.iter().filter_map(|field| field.deadline_ms()).min().unwrap_or(0);
    out.extend_from_slice(&soonest_ms.to_le_bytes());
    write_length(fields.len() as u64, out);
    for field in fields {
        write_length(field.deadline_ms().map_or(0, |at_ms| at_ms.abs_diff(soonest_ms) + 1), out);
        write_element(*field, out);
    }
}

/// Encodes a DUMP payload. Redis restores the value and ignores Headcount's `state` after it.
pub fn write_payload<'v>(
    kind: Kind,
    elements: impl Iterator<Item = Element<'v>>,
    state: Option<&[u8]>,
) -> Vec<u8> {
    let mut payload = Vec::with_capacity(state.map_or(0, |state| 2 * state.len()));
    let (code, version) = type_and_version(kind);
    payload.push(code);
    write_elements(kind, elements, &mut payload);
    if let Some(state) = state {
        write_field(STATE_FIELD, state, &mut payload);
    }
    sign(payload, version)
}

/// Appends the deadline of a member of the last key of a file, in a form that Redis ignores.
pub fn write_member_deadline(member: &[u8], at_ms: i64, out: &mut Vec<u8>) {
    write_field(MEMBER_NAME, member, out);
    write_field(MEMBER_DEADLINE, at_ms.to_string().as_bytes(), out);
}

/// Appends a limit with its DUMP payload to a file, in a form that Redis ignores.
pub fn write_limit(name: &[u8], deadline_ms: Option<u64>, payload: &[u8], out: &mut Vec<u8>) {
    write_field(LIMIT_NAME, name, out);
    if let Some(at_ms) = deadline_ms {
        write_field(LIMIT_DEADLINE, at_ms.to_string().as_bytes(), out);
    }
    write_field(LIMIT_PAYLOAD, payload, out);
}

fn write_field(name: &[u8], value: &[u8], out: &mut Vec<u8>) {
    out.push(FIELD);
    write_string(name, out);
    write_string(value, out);
}

/// Appends the RDB version and the checksum that end a payload.
pub(super) fn sign(mut payload: Vec<u8>, version: u16) -> Vec<u8> {
    payload.extend_from_slice(&version.to_le_bytes());
    let checksum = CRC.checksum(&payload);
    payload.extend_from_slice(&checksum.to_le_bytes());
    payload
}

pub(super) fn write_string(text: &[u8], out: &mut Vec<u8>) {
    write_length(text.len() as u64, out);
    out.extend_from_slice(text);
}

/// Appends a length in its shortest encoding.
pub fn write_length(length: u64, out: &mut Vec<u8>) {
    match (u16::try_from(length), u32::try_from(length)) {
        (Ok(short @ ..0x40), _) => out.push(short as u8),
        (Ok(short @ ..0x4000), _) => out.extend_from_slice(&(short | 0x4000).to_be_bytes()),
        (_, Ok(long)) => {
            out.push(0x80);
            out.extend_from_slice(&long.to_be_bytes());
        }
        _ => {
            out.push(0x81);
            out.extend_from_slice(&length.to_be_bytes());
        }
    }
}
