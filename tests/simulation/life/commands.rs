//! Runs the commands of the workloads on a store, by the same calls as their functions in
//! `src/command`, which the simulators do not build.

use headcount_crdt::{Deadline, MemberDeadline};
use headcount_store::{AccessError, KeyRef, Keys, Missing};
use headcount_testkit::life::{Command, Reply};

/// Runs a command. Each second of its expiry time lasts `second_ms`.
pub fn execute(
    keys: &mut Keys<'_>,
    key: KeyRef<'_>,
    command: Command<'_>,
    second_ms: u64,
) -> Result<Reply, AccessError> {
    let now_ms = keys.now_ms();
    let after = |ttl_s: u64| now_ms + ttl_s * second_ms;
    Ok(match command {
        Command::Incr => Reply::Integer(keys.add(key, 1)?),
        Command::Expire { ttl_s } if !keys.exists(key)? => {
            keys.offer_deadline(key, after(ttl_s));
            Reply::Integer(0)
        }
        Command::Expire { ttl_s } => {
            Reply::Integer(keys.set_deadline(key, Some(after(ttl_s))).into())
        }
        Command::Ttl => match keys.deadline(key)? {
            None => Reply::NO_KEY,
            Some(None) => Reply::NO_EXPIRY,
            Some(Some(at_ms)) => Reply::Integer(((at_ms - now_ms) / second_ms) as i64),
        },
        Command::Get => get(keys, key)?,
        Command::GetEx { ttl_s } => {
            let reply = get(keys, key)?;
            if reply != Reply::Null {
                keys.set_deadline(key, Some(after(ttl_s)));
            }
            reply
        }
        Command::Set { value, ttl_s } => {
            let deadline = ttl_s.map(after).map_or(Deadline::Clear, Deadline::At);
            keys.set_string(key, value.as_bytes(), deadline);
            Reply::Ok
        }
        Command::Update { .. } if !keys.exists(key)? => Reply::Null,
        Command::Update { value } => {
            keys.update_string(key, value.as_bytes(), Deadline::Keep);
            Reply::Ok
        }
        Command::Del => Reply::Integer(keys.delete(key).into()),
        Command::Heartbeat { members, ttl_s } => {
            let deadline = MemberDeadline::Set(Some(after(ttl_s)));
            let added = keys.edit_set(key, Missing::Create, |set| {
                members.iter().filter(|member| set.insert(member.as_bytes(), deadline)).count()
            })?;
            Reply::Integer(added.unwrap_or(0) as i64)
        }
        Command::Members => {
            let set = keys.set(key)?;
            Reply::Members(set.iter().flat_map(|set| set.iter()).map(string).collect())
        }
    })
}

fn get(keys: &Keys<'_>, key: KeyRef<'_>) -> Result<Reply, AccessError> {
    Ok(keys.string(key)?.map_or(Reply::Null, |value| Reply::String(string(&value))))
}

fn string(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}
