//! Compares the expiry times of hash fields between two servers.

use crate::remote::{self, Link, RemoteError, is_lasting, unexpected};
use crate::transfer::MEMBERS;
use crate::transfer::{expire_together, pipeline};
use headcount_client::Reply;
use headcount_resp::{ErrorCode, KnownError};
use std::collections::BTreeSet;

/// Number of fields that one server is asked about before the other is. The time between their
/// answers has to stay well below the tolerance.
const FIELDS_AT_ONCE: usize = 10_000;

/// A hash that has the same fields and values on both servers.
pub struct HashPair<'n> {
    pub in_source: &'n [u8],
    pub in_target: &'n [u8],
    /// Number of its fields.
    pub fields: usize,
}

/// Some fields of a hash, for one HPTTL on each server.
struct Question<'q, 'n> {
    hash: &'q HashPair<'n>,
    count: String,
    fields: &'q [Vec<u8>],
}

impl Question<'_, '_> {
    fn command<'c>(&'c self, name: &'c [u8]) -> Vec<&'c [u8]> {
        let head = [b"HPTTL", name, b"FIELDS", self.count.as_bytes()];
        head.into_iter().chain(self.fields.iter().map(Vec::as_slice)).collect()
    }
}

/// Returns the source's names of the hashes in which a field expires at different times. There are
/// none if fields cannot expire in the source, as before Redis 7.4 and Valkey 9.
pub fn differing<'n>(
    source: &mut dyn Link,
    target: &mut dyn Link,
    hashes: &[HashPair<'n>],
) -> Result<BTreeSet<&'n [u8]>, RemoteError> {
    let mut found = BTreeSet::new();
    let Some(first) = hashes.first() else { return Ok(found) };
    let probe = remote::ask(source, &[b"HPTTL", first.in_source, b"FIELDS", b"1", b"a"])?;
    if matches!(probe, Reply::Error(text) if KnownError::UnknownCommand.matches(&text)) {
        return Ok(found);
    }
    for hashes in batches(hashes, |hash| hash.fields) {
        let commands: Vec<_> = hashes.iter().map(|hash| vec![b"HKEYS", hash.in_target]).collect();
        let fields = pipeline(target, &commands)?.into_iter().map(items);
        let fields = fields.map(|reply| reply.map(remote::texts)).collect::<Result<Vec<_>, _>>()?;
        let questions = hashes.iter().zip(&fields).flat_map(|(hash, fields)| {
            let chunks = fields.chunks(MEMBERS);
            chunks.map(move |fields| Question { hash, count: fields.len().to_string(), fields })
        });
        for asked in batches(&questions.collect::<Vec<_>>(), |question| question.fields.len()) {
            let here: Vec<_> = asked.iter().map(|it| it.command(it.hash.in_source)).collect();
            let there: Vec<_> = asked.iter().map(|it| it.command(it.hash.in_target)).collect();
            let replies = pipeline(source, &here)?.into_iter().zip(pipeline(target, &there)?);
            for (question, (here, there)) in asked.iter().zip(replies) {
                if !are_alike(&items(here)?, &items(there)?) {
                    found.insert(question.hash.in_source);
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
