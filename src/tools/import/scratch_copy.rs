//! Copies the keys of a scratch server to the target server.

use super::error::ImportError;
use super::key_writer::KeyWriter;
use crate::remote::{KeyPage, Pages, call, libraries};
use headcount_command::LocalClient;
use headcount_node::clock::unix_ms;
use headcount_rdb::{Element, Key, Kind};
use headcount_store::{KeyRef, Keys, Kind as StoredKind};

/// Writes all function libraries and keys, and waits until the target has confirmed them.
pub(crate) fn copy_all(
    scratch: &mut LocalClient,
    writer: &mut KeyWriter<'_>,
) -> Result<(), ImportError> {
    for code in libraries(scratch)? {
        writer.library(&code)?;
    }
    let (mut pages, mut selected, mut has_database) = (Pages::of(scratch)?, None, false);
    while let Some(KeyPage { db, mut names }) = pages.next(scratch)? {
        if selected.replace(db) != Some(db) {
            has_database = writer.select(db)?;
        }
        names.retain(|name| writer.map.takes(name));
        for name in &names {
            let key = KeyRef::new(scratch.db(), name);
            let mut keys = scratch.open(key);
            let deadline_ms = keys.deadline(key).ok().flatten().flatten();
            if deadline_ms.is_some_and(|at_ms| at_ms <= unix_ms()) {
                writer.summary().expired += 1;
            } else if !has_database {
                writer.summary().refuse(name, "the server has no such database");
            } else {
                copy_key(&mut keys, key, deadline_ms.map(u64::cast_signed), writer)?;
            }
            drop(keys);
            // Deleting a key once it has been copied keeps it from taking memory twice.
            if !writer.sender.is_check {
                call(scratch, &[b"DEL", name])?;
            }
        }
    }
    writer.sender.finish()
}

/// Writes one key. Only a stream is copied as a whole first; other collections are read in place.
fn copy_key(
    keys: &mut Keys<'_>,
    of: KeyRef<'_>,
    deadline_ms: Option<i64>,
    writer: &mut KeyWriter<'_>,
) -> Result<(), ImportError> {
    let kind = match keys.kind(of).ok().flatten() {
        Some(StoredKind::String) => Kind::String,
        Some(StoredKind::List) => Kind::List,
        Some(StoredKind::Set) => Kind::Set,
        Some(StoredKind::Hash) => Kind::Hash,
        Some(StoredKind::SortedSet) => Kind::SortedSet,
        Some(StoredKind::Stream) => Kind::Stream,
        _ => {
            writer.summary().refuse(of.name, "Redis has no such type");
            return Ok(());
        }
    };
    let key = Key { name: of.name.to_vec(), kind, deadline_ms };
    writer.begin(&key);
    let mut write = |element: Element<'_>| writer.element(&key, element);
    let signed = |at_ms: Option<Option<u64>>| at_ms.flatten().map(u64::cast_signed);
    if let Ok(Some(list)) = keys.list(of) {
        list.iter().try_for_each(|member| write(Element::Member { member, deadline_ms: None }))?;
    } else if let Ok(Some(set)) = keys.set(of) {
        for member in set.iter() {
            write(Element::Member { member, deadline_ms: signed(set.deadline(member)) })?;
        }
    } else if let Ok(Some(hash)) = keys.hash(of) {
        for (name, value) in hash.fields() {
            write(Element::Field {
                name,
                value: &value,
                deadline_ms: signed(hash.deadline(name)),
            })?;
        }
    } else if let Ok(Some(set)) = keys.sorted(of) {
        for (member, score) in set.scores() {
            write(Element::Scored { member, score, deadline_ms: signed(set.deadline(member)) })?;
        }
    }
    if matches!(kind, Kind::String | Kind::Stream)
        && let Some((value, _)) = keys.copies().value(of)
    {
        value.rdb_elements().try_for_each(write)?;
    }
    writer.end(&key).map(drop)
}
