//! The three places in which applications keep a count that expires, behind the commands of a key.

use crate::life::commands::execute;
use headcount_store::{AccessError, KeyRef, Keys, Kind, MemberExpiry, Missing};
use headcount_testkit::life::{Command, Reply};

const HASH: &str = "fields";
const SORTED_SET: &str = "scores";

/// A name for a count. Unless `number` is divisible by three, it is a key, a slash and a member.
pub fn name(prefix: &str, number: usize) -> String {
    match [None, Some(HASH), Some(SORTED_SET)][number % 3] {
        None => format!("{prefix}:{number}"),
        Some(key) => format!("{key}:{}/{prefix}:{number}", number / 9),
    }
}

pub fn key_of(name: &str) -> &str {
    name.split_once('/').map_or(name, |(key, _)| key)
}

/// Runs a command on a key, or its counterpart on a member. Times are in milliseconds.
pub fn run(
    keys: &mut Keys<'_>,
    key: KeyRef<'_>,
    name: &str,
    command: Command<'_>,
) -> Result<Reply, AccessError> {
    let Some((_, member)) = name.split_once('/') else { return execute(keys, key, command, 1) };
    let (member, now_ms) = (member.as_bytes(), keys.now_ms());
    let kind = if name.starts_with(HASH) { Kind::Hash } else { Kind::SortedSet };
    Ok(match command {
        Command::Incr => Reply::Integer(increment(keys, key, kind, member)?.expect("a count")),
        Command::Expire { ttl_s: ttl_ms } => {
            let at_ms = now_ms + ttl_ms;
            let found = keys.edit_deadlines(key, |all| all.set_deadline(member, Some(at_ms)))?;
            let is_found = found == Some((kind, true));
            if !is_found {
                keys.offer_member_deadlines(key, &[kind], &[member], at_ms);
            }
            Reply::Integer(is_found.into())
        }
        Command::Ttl => match keys.member_expiry_of(key, member)? {
            None | Some(MemberExpiry::NotIn) => Reply::NO_KEY,
            Some(MemberExpiry::Never) => Reply::NO_EXPIRY,
            Some(MemberExpiry::At(at_ms)) => Reply::Integer((at_ms - now_ms) as i64),
        },
        other => panic!("members have no {other:?}"),
    })
}

fn increment(
    keys: &mut Keys<'_>,
    key: KeyRef<'_>,
    kind: Kind,
    member: &[u8],
) -> Result<Option<i64>, AccessError> {
    if kind == Kind::Hash {
        return keys.edit_hash(key, Missing::Create, |hash| hash.add(member, 1))?.transpose();
    }
    keys.edit_sorted(key, Missing::Create, |set| {
        let score = set.view().score(member).unwrap_or(0.0) + 1.0;
        set.count_to(member, score);
        score as i64
    })
}
