//! What applications do with ids, sessions, locks and queues, by the same calls as `src/command`.

use headcount_crdt::{Deadline, End, MemberDeadline};
use headcount_store::{AccessError, KeyRef, Keyspace, Missing, Mode};
pub use headcount_testkit::linearizability::one_server::{Command, Reply};

/// All keys of the primary begin with this hash tag.
pub const PREFIX: &str = "{p}";

pub fn number(bytes: &[u8]) -> u64 {
    str::from_utf8(bytes).ok().and_then(|it| it.parse().ok()).expect("a number")
}

pub fn execute(
    keyspace: &Keyspace,
    name: &str,
    command: Command,
    now_ms: u64,
) -> Result<Reply, AccessError> {
    execute_with_ticket(keyspace, name, command, None, now_ms)
}

pub fn execute_with_ticket(
    keyspace: &Keyspace,
    name: &str,
    command: Command,
    pop_ticket: Option<u64>,
    now_ms: u64,
) -> Result<Reply, AccessError> {
    let key = KeyRef::new(0, name.as_bytes());
    let mut keys = keyspace.open(key, Mode::Exclusive, now_ms);
    let mut claimant = keys.claims().claimant(key);
    claimant.ticket = pop_ticket;
    let old = keys.string(key).ok().flatten().map(|value| number(&value));
    let mut set = |value: u64, deadline| {
        keys.set_string(key, value.to_string().as_bytes(), deadline);
        Some(1)
    };
    Ok(match command {
        Command::Get => old,
        Command::Lock(_) | Command::Lease(_) if old.is_some() => None,
        Command::Set(value) | Command::Lock(value) => set(value, Deadline::Clear),
        Command::Lease(ms) => set(ms, Deadline::At(now_ms + ms)),
        Command::Unlock(value) if old != Some(value) => None,
        Command::Del | Command::Unlock(_) => keys.delete(key).then_some(1),
        Command::Incr => Some(keys.add(key, 1)? as u64),
        Command::Push(value) => {
            keys.edit_list(key, Missing::Create, |it| {
                it.push(End::Right, value.to_string().as_bytes())
            })?;
            Some(1)
        }
        Command::Pop | Command::BlockingPop => keys
            .edit_list(key, Missing::Skip, |it| it.pop_claimed(End::Left, &claimant))?
            .flatten()
            .map(|it| number(&it)),
        Command::AddJob(value) => keys.edit_hash(key, Missing::Create, |jobs| {
            let (id, value) = (jobs.add(b"id", 1).expect("a number"), value.to_string());
            jobs.set(id.to_string().as_bytes(), value.as_bytes(), MemberDeadline::Set(None));
            id as u64
        })?,
        Command::ReadJob(id) => keys
            .hash(key)?
            .and_then(|jobs| jobs.get(id.to_string().as_bytes()).map(|it| number(&it))),
    })
}
