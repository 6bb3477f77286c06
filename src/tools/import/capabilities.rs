//! Capabilities of the target server.

use crate::remote::{CommandRunner, RemoteError, ask};
use headcount_client::Reply;
use headcount_rdb::Kind;

/// The commands that a server needs for each type, besides strings, sets and limits. Other types
/// are never imported.
const NEEDED: [(Kind, &[u8]); 6] = [
    (Kind::Hash, b"HSET"),
    (Kind::SortedSet, b"ZADD"),
    (Kind::List, b"RPUSH"),
    (Kind::TimedHash, b"HPEXPIREAT"),
    (Kind::TimedSet, b"PEXPIREMEMBERAT"),
    (Kind::Stream, b"XADD"),
];

/// Returns the types that a server supports.
pub(crate) fn supported_kinds(runner: &mut dyn CommandRunner) -> Result<Vec<Kind>, RemoteError> {
    let names = NEEDED.map(|(_, name)| name);
    let reply = ask(runner, &[&[&b"COMMAND"[..], b"INFO"], &names[..]].concat())?;
    let is_known = |at: &usize| match &reply {
        Reply::Array(rows) => matches!(rows.get(*at), Some(Reply::Array(_))),
        // The server does not describe its commands, perhaps because COMMAND was renamed. All types
        // are then assumed to be supported, and the server's errors are reported.
        _ => true,
    };
    let mut kinds: Vec<_> = (0..NEEDED.len()).filter(is_known).map(|at| NEEDED[at].0).collect();
    if !kinds.contains(&Kind::Hash) {
        kinds.retain(|kind| *kind != Kind::TimedHash);
    }
    kinds.extend([Kind::String, Kind::Set, Kind::Limit]);
    Ok(kinds)
}
