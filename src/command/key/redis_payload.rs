//! DUMP payloads that Redis and Valkey have written, or can read.

use super::restore::BAD_FORMAT;
use crate::CommandError;
use headcount_crdt::{DecodedState, Kind, StreamPart, validate_part};
use headcount_rdb::{read_payload, state_in, write_payload};
use headcount_replication::{Payload, PayloadError, PayloadHead};
use headcount_store::Value;
use std::borrow::Cow;

/// Reads the value of a payload. Returns `None` if neither Redis nor Valkey has written it. Fails
/// if the payload is damaged, or its type does not exist in Headcount.
pub(crate) fn read(payload: &[u8]) -> Result<Option<Value>, CommandError> {
    let Some((kind, mut reader)) = read_payload(payload) else { return Ok(None) };
    let Some(value) = Value::empty(kind) else {
        return Err(CommandError::text(format!(
            "ERR Headcount does not support this type: {kind}"
        )));
    };
    let value = value.filled_from(&mut reader).ok_or(BAD_FORMAT)?;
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

/// Returns the state that [`write()`] has put after a value, or else the whole payload, which is
/// the state in backups and in f80affc.
pub(crate) fn encoded_state(payload: &[u8]) -> Cow<'_, [u8]> {
    state_in(payload).map_or(Cow::Borrowed(payload), Cow::Owned)
}

/// Reads an [`encoded_state`]. Fails if the bytes are damaged, or contain no state that this
/// version can read.
pub(crate) fn read_state(
    encoded: &[u8],
) -> Result<(PayloadHead<'_>, DecodedState<'_>), PayloadError> {
    let (head, mut state) = Payload::decode_state(encoded)?;
    // A stream is validated, and so merged, as a whole key.
    if matches!(&state, DecodedState::Members(.., it) if it.kind() == Kind::Stream) {
        state = state.into_key().into();
    }
    if let DecodedState::Key(key) = &state {
        for stream in key.generations().iter().filter_map(|it| it.members::<StreamPart>()) {
            stream.validate()?;
        }
    }
    Ok((head, state))
}

/// Encodes a value for DUMP. Redis and Valkey restore it without the deadlines of its members;
/// Headcount restores `state`, which makes up the whole payload if Redis has no such type.
pub(crate) fn write(value: &Value, state: &[u8]) -> Vec<u8> {
    match value.rdb_kind() {
        Some(kind) => write_payload(kind, value.rdb_elements(), Some(state)),
        None => state.to_vec(),
    }
}
