//! DUMP payloads that Redis and Valkey have written, or can read.

use super::restore::BAD_FORMAT;
use crate::CommandError;
use headcount_crdt::{StreamPart, validate_part};
use headcount_rdb::{Element, Kind, read_payload, state_in};
use headcount_replication::{Payload, PayloadError};
use headcount_store::{StreamBuilder, Value, stream_elements};

/// Reads the value of a payload. Returns `None` if neither Redis nor Valkey has written it.
///
/// # Errors
/// The payload is damaged, or its type does not exist in Headcount.
pub fn read(payload: &[u8]) -> Result<Option<Value>, CommandError> {
    let Some((kind, mut reader)) = read_payload(payload) else { return Ok(None) };
    let mut stream = StreamBuilder::default();
    let Some(mut value) = empty(kind) else {
        return Err(CommandError::text(format!(
            "ERR Headcount does not support this type: {kind}"
        )));
    };
    let at_ms = |deadline_ms: Option<i64>| deadline_ms.map(|at_ms| at_ms.max(0).cast_unsigned());
    while let Some(element) = reader.next_element().map_err(|_| BAD_FORMAT)? {
        match (&mut value, element) {
            (Value::Text(text), Element::Text(bytes)) => text.extend_from_slice(bytes),
            (Value::List(texts), Element::Member { member, .. }) => texts.push(member.to_vec()),
            (Value::Set(members), Element::Member { member, deadline_ms }) => {
                members.push((member.to_vec(), at_ms(deadline_ms)));
            }
            (Value::Hash(fields), Element::Field { name, value, deadline_ms }) => {
                fields.push((name.to_vec(), value.to_vec(), at_ms(deadline_ms)));
            }
            (Value::Sorted(members), Element::Scored { member, score }) => {
                members.push((member.to_vec(), score, None));
            }
            (Value::Stream(_), Element::Stream(element)) => stream.add(element),
            _ => return Err(BAD_FORMAT),
        }
    }
    if kind == Kind::Stream {
        value = stream.finish();
    }
    match reader.is_at_end() {
        Ok(true) if is_valid(&value) => Ok(Some(value)),
        _ => Err(BAD_FORMAT),
    }
}

/// Whether a server can have dumped the value: a collection has members, and none of them twice.
fn is_valid(value: &Value) -> bool {
    let mut names: Vec<&Vec<u8>> = match value {
        Value::Text(_) | Value::Members(_) => return true,
        Value::List(texts) => return !texts.is_empty(),
        Value::Set(members) => members.iter().map(|(name, _)| name).collect(),
        Value::Hash(fields) => fields.iter().map(|(name, ..)| name).collect(),
        Value::Sorted(members) => members.iter().map(|(name, ..)| name).collect(),
        Value::Stream(parts) => {
            if parts.iter().any(|(name, body, _)| validate_part(name, body).is_err()) {
                return false;
            }
            parts.iter().map(|(name, ..)| name).collect()
        }
    };
    names.sort_unstable();
    !names.is_empty() && names.windows(2).all(|pair| pair[0] != pair[1])
}

fn empty(kind: Kind) -> Option<Value> {
    match kind {
        Kind::String => Some(Value::Text(Vec::new())),
        Kind::List => Some(Value::List(Vec::new())),
        Kind::Set | Kind::TimedSet => Some(Value::Set(Vec::new())),
        Kind::Hash | Kind::TimedHash => Some(Value::Hash(Vec::new())),
        Kind::SortedSet => Some(Value::Sorted(Vec::new())),
        Kind::Stream => Some(Value::Stream(Vec::new())),
        _ => None,
    }
}

/// Reads the state that [`write`] has put after a value, or that makes up the whole payload, as in
/// earlier releases.
///
/// # Errors
/// The bytes are damaged, or contain no state that this version can read.
pub fn read_state(payload: &[u8]) -> Result<Payload, PayloadError> {
    let opened = match state_in(payload) {
        Some(state) => Payload::decode(&state)?,
        None => Payload::decode(payload)?,
    };
    for stream in opened.state.incarnations().iter().filter_map(|it| it.members::<StreamPart>()) {
        stream.validate()?;
    }
    Ok(opened)
}

/// Encodes a value for DUMP. Redis and Valkey restore it without the deadlines of its members;
/// Headcount restores `state`, which makes up the whole payload if Redis has no such type.
pub fn write(value: &Value, state: &[u8]) -> Vec<u8> {
    let value = match value {
        Value::Text(text) => headcount_rdb::Value::Text(text),
        Value::List(texts) => headcount_rdb::Value::List(texts.iter().map(Vec::as_slice).collect()),
        Value::Set(members) => {
            headcount_rdb::Value::Set(members.iter().map(|(member, _)| &member[..]).collect())
        }
        Value::Hash(fields) => {
            let pairs = fields.iter().flat_map(|(name, text, _)| [&name[..], &text[..]]);
            headcount_rdb::Value::Hash(pairs.collect())
        }
        Value::Sorted(members) => {
            let scored = members.iter().map(|(member, score, _)| (&member[..], *score));
            headcount_rdb::Value::Scored(scored.collect())
        }
        Value::Stream(parts) => headcount_rdb::Value::Stream(stream_elements(parts).collect()),
        Value::Members(_) => return state.to_vec(),
    };
    headcount_rdb::write_payload(&value, state)
}
