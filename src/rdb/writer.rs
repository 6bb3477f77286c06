//! Encodes values and payloads that Redis and Valkey can read.

use super::input::CRC;
use super::reader::FIELD;
use super::stream::StreamElement;
use super::stream_writer::write_stream;

/// Name of the information field that contains Headcount's own state.
pub const STATE_FIELD: &[u8] = b"headcount-state";

/// A value as RDB files have it.
pub enum Value<'v> {
    Text(&'v [u8]),
    List(Vec<&'v [u8]>),
    Set(Vec<&'v [u8]>),
    /// Members with their scores.
    Scored(Vec<(&'v [u8], f64)>),
    /// Fields and their values in turn.
    Hash(Vec<&'v [u8]>),
    /// Fields with their values and deadlines, as Unix times in milliseconds. Only Redis 7.4 and
    /// later read it.
    TimedHash(Vec<(&'v [u8], &'v [u8], Option<u64>)>),
    /// Only Redis 7.0 and later read it, and Valkey.
    Stream(Vec<StreamElement<'v>>),
    /// A stream that is encoded already, beginning with its type.
    EncodedStream(&'v [u8]),
}

impl Value<'_> {
    /// The lowest RDB version that has the type.
    fn version(&self) -> u16 {
        match self {
            Value::TimedHash(_) => 12,
            Value::Stream(_) | Value::EncodedStream(_) => 10,
            _ => 9,
        }
    }

    /// Appends the type, the name if this is an entry of a file, and the value.
    pub fn write(&self, name: Option<&[u8]>, out: &mut Vec<u8>) {
        out.push(match self {
            Value::Text(_) => 0,
            Value::List(_) => 1,
            Value::Set(_) => 2,
            Value::Hash(_) => 4,
            Value::Scored(_) => 5,
            Value::Stream(_) => 19,
            Value::EncodedStream(encoded) => encoded.first().copied().unwrap_or_default(),
            Value::TimedHash(_) => 24,
        });
        name.into_iter().for_each(|name| write_text(name, out));
        match self {
            Value::Text(text) => write_text(text, out),
            Value::List(items) | Value::Set(items) => {
                write_length(items.len() as u64, out);
                items.iter().for_each(|item| write_text(item, out));
            }
            Value::Hash(items) => {
                write_length(items.len() as u64 / 2, out);
                items.iter().for_each(|item| write_text(item, out));
            }
            Value::Scored(items) => {
                write_length(items.len() as u64, out);
                for (member, score) in items {
                    write_text(member, out);
                    out.extend_from_slice(&score.to_le_bytes());
                }
            }
            Value::Stream(elements) => write_stream(elements, out),
            Value::EncodedStream(encoded) => {
                out.extend_from_slice(encoded.get(1..).unwrap_or_default());
            }
            Value::TimedHash(fields) => {
                let soonest_ms = fields.iter().filter_map(|(_, _, at_ms)| *at_ms).min();
                let soonest_ms = soonest_ms.unwrap_or_default();
                out.extend_from_slice(&soonest_ms.to_le_bytes());
                write_length(fields.len() as u64, out);
                for (name, text, at_ms) in fields {
                    write_length(at_ms.map_or(0, |at_ms| at_ms - soonest_ms + 1), out);
                    write_text(name, out);
                    write_text(text, out);
                }
            }
        }
    }
}

/// Encodes a payload as Redis's own DUMP does.
pub fn write_plain_payload(value: &Value<'_>) -> Vec<u8> {
    let mut payload = Vec::new();
    value.write(None, &mut payload);
    sign(payload, value.version())
}

/// Encodes a DUMP payload. Redis restores the value and ignores the `state` after it.
pub fn write_payload(value: &Value<'_>, state: &[u8]) -> Vec<u8> {
    let mut payload = Vec::with_capacity(2 * state.len());
    value.write(None, &mut payload);
    payload.push(FIELD);
    write_text(STATE_FIELD, &mut payload);
    write_text(state, &mut payload);
    sign(payload, value.version())
}

/// Appends the RDB version and the checksum that end a payload.
pub(super) fn sign(mut payload: Vec<u8>, version: u16) -> Vec<u8> {
    payload.extend_from_slice(&version.to_le_bytes());
    let checksum = CRC.checksum(&payload);
    payload.extend_from_slice(&checksum.to_le_bytes());
    payload
}

pub(super) fn write_text(text: &[u8], out: &mut Vec<u8>) {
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
