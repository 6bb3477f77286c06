//! Pops elements from lists, for immediate commands and for blocked clients.

use crate::CommandError;
use headcount_resp::ReplyWriter;
use headcount_store::{End, EventClasses, KeyRef, Keys, Missing};

/// Pops up to `count` elements from an end of a list, if the list exists. Only a blocking pop has a
/// `ticket`.
pub(crate) fn take(
    keys: &mut Keys<'_>,
    key: KeyRef<'_>,
    end: End,
    count: usize,
    ticket: Option<u64>,
) -> Result<Vec<Vec<u8>>, CommandError> {
    let mut taken = Vec::new();
    take_each(keys, key, (end, count), ticket, |element| taken.push(element.to_vec()))?;
    Ok(taken)
}

/// As [`take`], but passes the elements to `visit`, and returns their number.
pub(crate) fn take_each(
    keys: &mut Keys<'_>,
    key: KeyRef<'_>,
    (end, count): (End, usize),
    ticket: Option<u64>,
    visit: impl FnMut(&[u8]),
) -> Result<usize, CommandError> {
    let mut claimant = keys.claims().claimant(key);
    claimant.ticket = ticket;
    let taken = keys
        .edit_list(key, Missing::Skip, |list| list.pop_each(end, count, Some(&claimant), visit))?;
    let taken = taken.unwrap_or(0);
    if taken > 0 {
        notify_removed(keys, popped(end), key)?;
    }
    Ok(taken)
}

/// Publishes that elements were removed, and the list's deletion if none is left.
pub(crate) fn notify_removed(
    keys: &Keys<'_>,
    event: &'static str,
    key: KeyRef<'_>,
) -> Result<(), CommandError> {
    if keys.reports_events() {
        keys.notify(EventClasses::LIST, event, key);
        let is_gone = !keys.exists(key)?;
        keys.notify_deleted(is_gone, key);
    }
    Ok(())
}

/// Returns the keyspace event of a push.
pub(crate) fn pushed(end: End) -> &'static str {
    match end {
        End::Left => "lpush",
        End::Right => "rpush",
    }
}

/// Returns the keyspace event of a pop.
pub(crate) fn popped(end: End) -> &'static str {
    match end {
        End::Left => "lpop",
        End::Right => "rpop",
    }
}

/// The format in which popped elements are replied.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Popped {
    /// The key and a single element, as BLPOP replies.
    One,
    /// The key and an array of elements, as LMPOP replies.
    Many,
}

pub(crate) fn reply_popped(
    reply: &mut ReplyWriter<'_>,
    name: &[u8],
    elements: &[Vec<u8>],
    how: Popped,
) {
    reply.array(2);
    reply.bulk(name);
    if how == Popped::Many {
        reply.array(elements.len());
    }
    elements.iter().for_each(|element| reply.bulk(element));
}

/// Moves an element from the end `from` of one list to the end `to` of another, which may be the
/// same list. Returns `None` if the source does not exist.
pub(crate) fn move_element(
    keys: &mut Keys<'_>,
    source: KeyRef<'_>,
    from: End,
    destination: KeyRef<'_>,
    to: End,
) -> Result<Option<Vec<u8>>, CommandError> {
    let claimant = keys.claims().claimant(source);
    if source == destination {
        let turned = keys.edit_list(source, Missing::Skip, |list| {
            let element = list.pop_claimed(from, &claimant)?;
            list.push(to, &element);
            Some(element)
        })?;
        let Some(element) = turned.flatten() else { return Ok(None) };
        keys.notify(EventClasses::LIST, pushed(to), destination);
        notify_removed(keys, popped(from), source)?;
        return Ok(Some(element));
    }
    // As in Redis, the destination's type does not matter if the source is missing. Otherwise both
    // types are checked before anything changes.
    if keys.list(source)?.is_none() {
        return Ok(None);
    }
    keys.list(destination)?;
    let taken = keys.edit_list(source, Missing::Skip, |list| list.pop_claimed(from, &claimant))?;
    let Some(element) = taken.flatten() else { return Ok(None) };
    keys.edit_list(destination, Missing::Create, |list| list.push(to, &element))?;
    keys.notify(EventClasses::LIST, pushed(to), destination);
    notify_removed(keys, popped(from), source)?;
    Ok(Some(element))
}
