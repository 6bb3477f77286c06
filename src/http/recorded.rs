//! Reads the joins and leaves that the server has recorded (docs/concepts/events.md).
//!
//! Clients can write these keys too, so whatever is not an event is skipped.

use super::error::Failure;
use super::internal_connection::{InternalConnection, unexpected};
use super::json::text;
use axum::http::StatusCode;
use headcount_base::EntryId;
use headcount_base::derived_key::Derived;
use headcount_client::Reply;

/// A join or a leave.
pub(crate) struct MemberEvent {
    pub(crate) member: Vec<u8>,
    pub(crate) is_join: bool,
    pub(crate) at_ms: u64,
}

impl MemberEvent {
    fn new(member: &[u8], name: &[u8], id: EntryId) -> Option<MemberEvent> {
        let event = MemberEvent { member: member.to_vec(), is_join: name == b"join", at_ms: id.ms };
        (event.name().as_bytes() == name).then_some(event)
    }

    pub(crate) fn name(&self) -> &'static str {
        if self.is_join { "join" } else { "leave" }
    }
}

/// An entry of a key's stream of events.
pub(crate) struct Entry {
    pub(crate) id: EntryId,
    pub(crate) event: Option<MemberEvent>,
}

impl Entry {
    fn parse(reply: &Reply) -> Option<Entry> {
        let Reply::Array(parts) = reply else { return None };
        let [Reply::Bulk(id), Reply::Array(fields)] = &parts[..] else { return None };
        let id = EntryId::parse(id, 0)?;
        let field = |wanted: &[u8]| {
            fields.chunks(2).find_map(|pair| match pair {
                [Reply::Bulk(name), Reply::Bulk(value)] if name == wanted => Some(value),
                _ => None,
            })
        };
        let event = || MemberEvent::new(field(b"member")?, field(b"event")?, id);
        Some(Entry { id, event: event() })
    }
}

/// Returns the last `count` entries for a key, the newest first.
pub(crate) async fn latest(
    connection: &mut InternalConnection,
    key: &str,
    count: usize,
) -> Result<Vec<Entry>, Failure> {
    let (stream, count) = (Derived::Events.name(key.as_bytes()), count.to_string());
    entries(connection, &[b"XREVRANGE", &stream, b"+", b"-", b"COUNT", count.as_bytes()]).await
}

/// Returns the first `count` entries for a key whose ids are higher than `id`.
pub(crate) async fn after(
    connection: &mut InternalConnection,
    key: &str,
    id: EntryId,
    count: usize,
) -> Result<Vec<Entry>, Failure> {
    // XRANGE refuses to begin after the highest id.
    if id == EntryId::MAX {
        return Ok(Vec::new());
    }
    let (stream, count) = (Derived::Events.name(key.as_bytes()), count.to_string());
    let start = format!("({id}");
    entries(connection, &[b"XRANGE", &stream, start.as_bytes(), b"+", b"COUNT", count.as_bytes()])
        .await
}

async fn entries(
    connection: &mut InternalConnection,
    words: &[&[u8]],
) -> Result<Vec<Entry>, Failure> {
    match read(connection, words).await? {
        Reply::Array(entries) => Ok(entries.iter().filter_map(Entry::parse).collect()),
        Reply::Null => Ok(Vec::new()),
        other => Err(unexpected(&other)),
    }
}

/// Returns the last event of a member, if one is stored.
pub(crate) async fn last_event(
    connection: &mut InternalConnection,
    key: &str,
    member: &[u8],
) -> Result<Option<MemberEvent>, Failure> {
    let seen = Derived::Seen.name(key.as_bytes());
    let Reply::Bulk(value) = read(connection, &[b"HGET", &seen, member]).await? else {
        return Ok(None);
    };
    let value = text(&value);
    let parse = |(name, id)| {
        MemberEvent::new(member, str::as_bytes(name), EntryId::parse(str::as_bytes(id), 0)?)
    };
    Ok(value.split_once(' ').and_then(parse))
}

/// Runs a command on a derived key. The reply is null if a client has stored another type there,
/// which the recorder replaces with the next event.
async fn read(connection: &mut InternalConnection, words: &[&[u8]]) -> Result<Reply, Failure> {
    match connection.call(words).await {
        Err(failure) if failure.status == StatusCode::CONFLICT => Ok(Reply::Null),
        reply => reply,
    }
}
