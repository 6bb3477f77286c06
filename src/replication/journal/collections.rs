//! The records of garbage collection, which replaying the merges would not repeat.

use super::{DROPPED, JournalRecord, STABLE};
use crate::tombstones::CollectorStep;
use headcount_base::codec::Malformed;
use headcount_base::{Name, Replica, Stamp, Tag, UnixMs};
use headcount_crdt::Dropped;
use headcount_crdt::wire::{Decoder, Encoder};
use headcount_store::ExpiredKey;
use serde::{Deserialize, Serialize};

/// Expired generations of keys: the payload of [`STABLE`] and [`DROPPED`] records.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct ExpiredGenerations {
    /// When the generations became causally stable or were dropped (Unix ms). All their deadlines
    /// had passed by then.
    pub(crate) at_ms: UnixMs,
    of_keys: Vec<OfKey>,
}

/// A key's database and name, and the tags of the deadlines of its expired generations.
type OfKey = (u16, Vec<u8>, Vec<(Stamp, Replica)>);

impl ExpiredGenerations {
    /// The expired generations of `keys`; `None` if there are none.
    pub(crate) fn of(keys: &[ExpiredKey], at_ms: UnixMs) -> Option<ExpiredGenerations> {
        let with_generations = keys.iter().filter(|key| !key.expired().is_empty());
        let tags =
            |key: &ExpiredKey| key.expired().iter().map(|tag| (tag.stamp, tag.replica)).collect();
        let of_keys: Vec<_> =
            with_generations.map(|key| (key.db, key.name.to_vec(), tags(key))).collect();
        (!of_keys.is_empty()).then_some(ExpiredGenerations { at_ms, of_keys })
    }

    /// The database of each key.
    pub(crate) fn databases(&self) -> impl Iterator<Item = u16> {
        self.of_keys.iter().map(|(db, ..)| *db)
    }

    /// The generations in the form that the store takes.
    pub(crate) fn keys(self) -> Vec<ExpiredKey> {
        let expired_key = |(db, name, tags): OfKey| {
            let tags = tags.into_iter().map(|(stamp, replica)| Tag::new(stamp, replica));
            ExpiredKey::new(db, Name::from_slice(&name), tags)
        };
        self.of_keys.into_iter().map(expired_key).collect()
    }
}

/// The record of a step; `None` if it has changed nothing. Tombstones follow the generations of a
/// [`DROPPED`] record, where earlier releases ignore them.
pub(super) fn record_of(step: &CollectorStep, at_ms: UnixMs) -> Option<JournalRecord> {
    let (kind, generations, tombstones) = match step {
        CollectorStep::Stable(keys) => (STABLE, ExpiredGenerations::of(keys, at_ms)?, Vec::new()),
        CollectorStep::Dropped(keys) => (DROPPED, ExpiredGenerations::of(keys, at_ms)?, Vec::new()),
        CollectorStep::Collected(keys) if keys.is_empty() => return None,
        CollectorStep::Collected(keys) => {
            let mut out = Encoder::new(Stamp::at(at_ms));
            for (db, name, dropped) in keys {
                out.varint((*db).into());
                out.bytes(name);
                dropped.encode(&mut out);
            }
            (DROPPED, ExpiredGenerations::default(), out.finish())
        }
    };
    Some(JournalRecord {
        kind,
        payload: [postcard::to_vec(&generations).ok()?, tombstones].concat(),
    })
}

/// Shortens the payload of a [`DROPPED`] record to its generations.
pub(super) fn leave_out_tombstones(payload: &mut Vec<u8>) {
    if let Ok((_, tombstones)) = postcard::take_from_bytes::<ExpiredGenerations>(payload) {
        payload.truncate(payload.len() - tombstones.len());
    }
}

/// Reads what follows the generations of a [`DROPPED`] record.
pub(super) fn read_tombstones(bytes: &[u8]) -> Result<Vec<(u16, Name, Dropped)>, Malformed> {
    let mut keys = Vec::new();
    if !bytes.is_empty() {
        let mut from = Decoder::new(bytes)?;
        while !from.is_empty() {
            let db = u16::try_from(from.varint()?).map_err(|_| Malformed("an unknown database"))?;
            keys.push((db, Name::from_slice(from.bytes()?), Dropped::decode(&mut from)?));
        }
    }
    Ok(keys)
}
