//! Reads all keys as they are at one moment, by BACKUP.BEGIN and BACKUP.NEXT.

use super::all_keys::{group_logins, has_all_keys};
use super::{CommandRunner, RemoteError, ask, call, connect, unexpected};
use crate::cli::Login;
use headcount_base::KEY_SLOTS;
use headcount_client::{Client, Reply};
use headcount_resp::{ErrorCode, KnownError};
use std::time::{Duration, Instant};

/// How long a node may take to reach a moment at which it has whole transactions.
pub(crate) const MOMENT_TIMEOUT: Duration = Duration::from_secs(15);
pub(crate) const MOMENT_PAUSE: Duration = Duration::from_millis(20);

/// Passes the database, name and payload of each library, token and key to `take`, for one moment
/// of each node group. Fails unless the groups had each slot exactly once at their moments.
pub(crate) fn read_moments<E: From<RemoteError>>(
    mut first: Client,
    login: &Login,
    mut take: impl FnMut(u64, &[u8], &[u8]) -> Result<(), E>,
) -> Result<(), E> {
    let mut slots = Vec::new();
    if has_all_keys(&mut first)? {
        slots = read_moment(&mut first, &mut take)?;
    } else {
        for login in group_logins(&mut first, login)? {
            let mut node = connect(&login).map_err(|it| RemoteError::OfGroup(it.into()))?;
            slots.extend(read_moment(&mut node, &mut take)?);
        }
    }
    slots.sort_unstable();
    let is_whole = slots.into_iter().eq(0..KEY_SLOTS as i64);
    if is_whole { Ok(()) } else { Err(RemoteError::SlotsMissing.into()) }
}

/// Like [`read_moments`], for one node. Returns the slots that its group had at the moment.
pub(crate) fn read_moment<E: From<RemoteError>>(
    runner: &mut dyn CommandRunner,
    mut take: impl FnMut(u64, &[u8], &[u8]) -> Result<(), E>,
) -> Result<Vec<i64>, E> {
    let slots = begin(runner)?;
    loop {
        let page = match call(runner, &[b"BACKUP.NEXT"])? {
            Reply::Array(page) => page,
            Reply::Null => return Ok(slots),
            other => return Err(unexpected(&other).into()),
        };
        for key in page.chunks(3) {
            let [Reply::Integer(db @ 0..), Reply::Bulk(name), Reply::Bulk(payload)] = key else {
                return Err(unexpected(&Reply::Array(key.to_vec())).into());
            };
            take(db.unsigned_abs(), name, payload)?;
        }
    }
}

/// Fixes the moment on a node, and returns the slots of its group.
fn begin(runner: &mut dyn CommandRunner) -> Result<Vec<i64>, RemoteError> {
    let begun = Instant::now();
    let ends = loop {
        match ask(runner, &[b"BACKUP.BEGIN"])? {
            Reply::Array(ends) => break ends,
            Reply::Error(text)
                if ErrorCode::TryAgain.matches(&text) && begun.elapsed() < MOMENT_TIMEOUT =>
            {
                std::thread::sleep(MOMENT_PAUSE);
            }
            Reply::Error(text) if KnownError::UnknownCommand.matches(&text) => {
                return Err(RemoteError::EarlierRelease);
            }
            other => return Err(unexpected(&other)),
        }
    };
    let ranges = ends.chunks(2).filter_map(|range| match range {
        [Reply::Integer(first), Reply::Integer(last)] => Some(*first..=*last),
        _ => None,
    });
    Ok(ranges.flatten().take(KEY_SLOTS).collect())
}
