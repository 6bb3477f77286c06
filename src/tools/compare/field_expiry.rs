//! Compares the expiry times of hash fields between two servers.

use crate::remote::{
    self, CommandBatch, CommandRunner, RemoteError, ask_each, is_lasting, unexpected,
};
use crate::transfer::{ExpiryCommands, KeyCommand, MEMBERS_MAX, expire_together};
use headcount_client::Reply;
use headcount_resp::{ErrorCode, KnownError};
use std::collections::BTreeSet;

/// Number of fields that one server is asked about before the other is. The time between their
/// answers has to stay well below the tolerance.
const FIELDS_AT_ONCE: usize = 10_000;

/// A hash that has the same fields and values on both servers.
pub(crate) struct HashPair<'n> {
    pub(crate) in_source: &'n [u8],
    pub(crate) in_target: &'n [u8],
    /// Number of its fields.
    pub(crate) fields: usize,
}

/// Returns the source's names of the hashes in which a field expires at different times. There are
/// none if fields cannot expire in the source, as before Redis 7.4 and Valkey 9.
pub(crate) fn differing<'n>(
    source: &mut dyn CommandRunner,
    target: &mut dyn CommandRunner,
    hashes: &[HashPair<'n>],
) -> Result<BTreeSet<&'n [u8]>, RemoteError> {
    let mut found = BTreeSet::new();
    let Some(first) = hashes.first() else { return Ok(found) };
    let probe = remote::ask(source, &[b"HPTTL", first.in_source, b"FIELDS", b"1", b"a"])?;
    if matches!(probe, Reply::Error(text) if KnownError::UnknownCommand.matches(&text)) {
        return Ok(found);
    }
    for hashes in batches(hashes, |hash| hash.fields) {
        let names: Vec<_> = hashes.iter().map(|hash| hash.in_target).collect();
        let mut questions = Vec::new();
        for (hash, fields) in hashes.iter().zip(ask_each(target, b"HKEYS", &names)?) {
            for fields in remote::bulk_strings(items(fields)?).chunks(MEMBERS_MAX) {
                let get = ExpiryCommands::HASH.get(fields.iter().cloned());
                questions.push((hash, KeyCommand { name: "HPTTL", ..get }));
            }
        }
        for asked in batches(&questions, |(_, command)| command.args.len()) {
            let here = CommandBatch::from_iter(asked.iter().map(|(of, it)| it.words(of.in_source)));
            let there =
                CommandBatch::from_iter(asked.iter().map(|(of, it)| it.words(of.in_target)));
            let replies = here.run(source)?.into_iter().zip(there.run(target)?);
            for ((hash, _), (here, there)) in asked.iter().zip(replies) {
                if !are_alike(&items(here)?, &items(there)?) {
                    found.insert(hash.in_source);
                }
            }
        }
    }
    Ok(found)
}

/// Divides items into runs of at most [`FIELDS_AT_ONCE`] fields. A larger item is a run of its own.
fn batches<T>(items: &[T], fields: impl Fn(&T) -> usize) -> impl Iterator<Item = &[T]> {
    let mut rest = items;
    std::iter::from_fn(move || {
        let mut sum = 0;
        let fitting = rest.iter().take_while(|item| {
            sum += fields(item);
            sum <= FIELDS_AT_ONCE
        });
        let (batch, after) = rest.split_at_checked(fitting.count().max(1))?;
        rest = after;
        Some(batch)
    })
}

/// The items of an array. There are none if the key has changed its type meanwhile.
fn items(reply: Reply) -> Result<Vec<Reply>, RemoteError> {
    match reply {
        Reply::Array(items) => Ok(items),
        Reply::Error(ref text) if is_lasting(text) || ErrorCode::NoPermission.matches(text) => {
            Err(unexpected(&reply))
        }
        _ => Ok(Vec::new()),
    }
}

fn are_alike(here: &[Reply], there: &[Reply]) -> bool {
    let is_alike = |pair: (&Reply, &Reply)| match pair {
        (Reply::Integer(here_ms), Reply::Integer(there_ms)) => expire_together(*here_ms, *there_ms),
        _ => false,
    };
    here.len() == there.len() && here.iter().zip(there).all(is_alike)
}
