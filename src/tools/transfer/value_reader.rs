//! Reads whole values from Headcount, Redis or Valkey by ordinary commands.

use crate::remote::{RemoteError, bulk_strings};
use headcount_client::Reply;
use headcount_rdb::{read_payload, state_in};
use headcount_replication::{Payload, PayloadError};
use headcount_store::Value;

/// Returns the command that reads a key for which TYPE has returned `kind`. Of other types it only
/// asks whether the key exists.
pub(crate) fn read_command<'n>(kind: &str, name: &'n [u8]) -> Vec<&'n [u8]> {
    match kind {
        "string" => vec![b"GET", name],
        "set" => vec![b"SMEMBERS", name],
        "hash" => vec![b"HGETALL", name],
        "list" => vec![b"LRANGE", name, b"0", b"-1"],
        "zset" => vec![b"ZRANGE", name, b"0", b"-1", b"WITHSCORES"],
        "stream" => vec![b"DUMP", name],
        _ => vec![b"EXISTS", name],
    }
}

/// Decodes the reply to [`read_command`], which has no expiry times of members. Returns the reply
/// itself if it is not a value.
pub(crate) fn value_of_reply(kind: &str, reply: Reply) -> Result<Value, Reply> {
    match (kind, reply) {
        ("string", Reply::Bulk(string)) => Ok(Value::Text(string)),
        ("list", Reply::Array(items)) => Ok(Value::List(bulk_strings(items))),
        ("set", Reply::Array(items)) => {
            Ok(Value::Set(bulk_strings(items).into_iter().map(|member| (member, None)).collect()))
        }
        ("hash", Reply::Array(items)) => {
            Ok(Value::Hash(pairs(items).map(|(name, value)| (name, value, None)).collect()))
        }
        ("zset", Reply::Array(items)) => {
            let score = |digits: Vec<u8>| String::from_utf8(digits).ok()?.parse().ok();
            let scored = pairs(items).filter_map(|(name, it)| Some((name, score(it)?, None)));
            Ok(Value::Sorted(scored.collect()))
        }
        ("stream", Reply::Bulk(payload)) => {
            let read = read_payload(&payload);
            let value = read.and_then(|(kind, mut it)| Value::empty(kind)?.filled_from(&mut it));
            value.ok_or(Reply::Bulk(payload))
        }
        (_, reply) => Err(reply),
    }
}

/// Decodes the state in Headcount's reply to DUMP, which has the expiry times of members.
pub(crate) fn decode_dump(dump: &[u8]) -> Result<Payload, RemoteError> {
    // A type that Redis lacks has only its state.
    Payload::decode(state_in(dump).as_deref().unwrap_or(dump)).map_err(unreadable_values)
}

/// Returns the error for a server whose payloads cannot be decoded.
pub(crate) fn unreadable_values(_: PayloadError) -> RemoteError {
    let reason = "its values cannot be read. Use the program of the server's release";
    RemoteError::Refused(reason.to_owned())
}

fn pairs(items: Vec<Reply>) -> impl Iterator<Item = (Vec<u8>, Vec<u8>)> {
    let mut items = bulk_strings(items).into_iter();
    std::iter::from_fn(move || items.next().zip(items.next()))
}
