//! Lists the databases, keys and function libraries of a server.

use super::{CommandRunner, RemoteError, ask, call, info};
use headcount_base::number::parse_u64;
use headcount_client::Reply;
use headcount_rdb::read_functions;
use headcount_resp::KnownError;
use std::collections::VecDeque;

/// Maximum number of databases that are tried if the server does not list them.
const TRIED: u64 = 16_384;

/// Returns the databases that contain keys. Another one may be selected afterwards. Fails if the
/// connection broke, or if the user may run neither INFO nor DBSIZE.
pub(crate) fn databases(runner: &mut dyn CommandRunner) -> Result<Vec<u64>, RemoteError> {
    let Some(text) = info(runner, "keyspace")? else { return try_databases(runner) };
    let lines = text.lines().filter_map(|line| line.strip_prefix("db")?.split(':').next());
    Ok(lines.filter_map(|number| number.parse().ok()).collect())
}

/// Does the work of [`databases`] for a user who may not run INFO.
fn try_databases(runner: &mut dyn CommandRunner) -> Result<Vec<u64>, RemoteError> {
    let mut found = Vec::new();
    for db in 0..TRIED {
        if !select(runner, db)? {
            break;
        }
        if call(runner, &[b"DBSIZE"])? != Reply::Integer(0) {
            found.push(db);
        }
    }
    Ok(found)
}

/// Selects a database. Returns `false` if the server has no such database. Fails if the connection
/// broke or the server refuses SELECT for another reason.
pub(crate) fn select(runner: &mut dyn CommandRunner, db: u64) -> Result<bool, RemoteError> {
    match ask(runner, &[b"SELECT", db.to_string().as_bytes()])? {
        Reply::Error(text) if KnownError::NoSuchDatabase.matches(&text) => Ok(false),
        // A node of a cluster has only the first database, and refuses to select another one.
        Reply::Error(text) if KnownError::SelectInCluster.matches(&text) => Ok(false),
        error @ Reply::Error(_) => Err(unexpected(&error)),
        _ => Ok(true),
    }
}

/// Runs SCAN with options, advances the cursor, and returns the names that were found.
fn scan(
    runner: &mut dyn CommandRunner,
    cursor: &mut Vec<u8>,
    options: &[&[u8]],
) -> Result<Vec<Vec<u8>>, RemoteError> {
    let mut reply = call(runner, &[&[b"SCAN", &cursor[..]], options].concat())?;
    if let Reply::Array(parts) = &mut reply
        && let [Reply::Bulk(next), Reply::Array(found)] = &mut parts[..]
        && parse_u64(next).is_some()
    {
        *cursor = std::mem::take(next);
        return Ok(bulk_strings(std::mem::take(found)));
    }
    Err(unexpected(&reply))
}

/// Returns the names of all keys of the selected database that match a pattern.
pub(crate) fn scan_all(
    runner: &mut dyn CommandRunner,
    pattern: &[u8],
) -> Result<Vec<Vec<u8>>, RemoteError> {
    let (mut names, mut cursor) = (Vec::new(), END.to_vec());
    loop {
        names.extend(scan(runner, &mut cursor, &[b"MATCH", pattern, b"COUNT", b"10000"])?);
        if cursor == END {
            return Ok(names);
        }
    }
}

pub(crate) fn bulk_strings(replies: Vec<Reply>) -> Vec<Vec<u8>> {
    let text = |reply| match reply {
        Reply::Bulk(text) => Some(text),
        _ => None,
    };
    replies.into_iter().filter_map(text).collect()
}

pub(crate) fn unexpected(reply: &Reply) -> RemoteError {
    RemoteError::Refused(match reply {
        Reply::Error(text) => String::from_utf8_lossy(text).into_owned(),
        other => format!("{other:?}").chars().take(200).collect(),
    })
}

/// Number of keys that SCAN looks at for a page.
const PAGE: &[u8] = b"1000";
const END: &[u8] = b"0";

/// Lists all keys of a server page by page, so that memory does not depend on their number.
pub(crate) struct Pages {
    databases: VecDeque<u64>,
    cursor: Vec<u8>,
}

/// Keys of one database.
pub(crate) struct KeyPage {
    pub(crate) db: u64,
    pub(crate) names: Vec<Vec<u8>>,
}

impl Pages {
    /// Begins with the first database that contains keys.
    pub(crate) fn of(runner: &mut dyn CommandRunner) -> Result<Pages, RemoteError> {
        Ok(Pages { databases: databases(runner)?.into(), cursor: END.to_vec() })
    }

    /// Selects the database of the next page, and returns the page. The caller may select others in
    /// between. Returns `None` after the last page. Fails if the connection broke or the server
    /// returns an error.
    pub(crate) fn next(
        &mut self,
        runner: &mut dyn CommandRunner,
    ) -> Result<Option<KeyPage>, RemoteError> {
        let Some(&db) = self.databases.front() else { return Ok(None) };
        call(runner, &[b"SELECT", db.to_string().as_bytes()])?;
        let names = scan(runner, &mut self.cursor, &[b"COUNT", PAGE])?;
        if self.cursor == END {
            self.databases.pop_front();
        }
        Ok(Some(KeyPage { db, names }))
    }
}

/// Returns the source code of all function libraries. Fails if the connection broke or the server
/// has no functions.
pub(crate) fn libraries(runner: &mut dyn CommandRunner) -> Result<Vec<Vec<u8>>, RemoteError> {
    match call(runner, &[b"FUNCTION", b"DUMP"])? {
        Reply::Bulk(payload) => {
            read_functions(&payload).map_err(|error| RemoteError::Refused(error.to_owned()))
        }
        other => Err(unexpected(&other)),
    }
}
