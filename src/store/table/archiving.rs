//! The tombstones that wait to be archived for removed nodes (`access/archives.rs`).

use super::Keyspace;
use crate::key::{KeyRef, TOKENS};
use headcount_base::codec::Malformed;
use headcount_base::{Name, Stamp};
use headcount_crdt::Key;
use headcount_crdt::wire::{Decoder, Encoder};
use parking_lot::Mutex;

/// The part of the archives that is not in keys.
#[derive(Debug, Default)]
pub(crate) struct Archiving {
    /// The encoded tombstones that were collected and are not in an archive yet, with their nodes.
    pub(crate) waiting: Mutex<Vec<(u32, Vec<u8>)>>,
}

/// The tombstones of one key for each removed node.
pub(crate) type NodeTombstones = Vec<(u32, Vec<Key>)>;

impl Keyspace {
    /// Queues tombstones for [`Keyspace::write_archives`].
    pub(crate) fn archive(&self, key: KeyRef<'_>, tombstones: NodeTombstones) {
        // Tokens expire by themselves, and an archive must not archive its own tombstones.
        if key.db == TOKENS {
            return;
        }
        for (node, states) in tombstones {
            self.archiving.waiting.lock().extend(states.iter().map(|it| (node, encode(key, it))));
        }
    }
}

fn encode(key: KeyRef<'_>, state: &Key) -> Vec<u8> {
    let mut out = Encoder::new(Stamp::NEVER);
    out.varint(key.db.into());
    out.bytes(key.name);
    out.key(state);
    out.finish()
}

pub(crate) fn decode_archived(member: &[u8]) -> Result<((u16, Name), Key), Malformed> {
    let mut from = Decoder::new(member)?;
    let db = u16::try_from(from.varint()?).map_err(|_| Malformed("an unknown database"))?;
    Ok(((db, Name::from_slice(from.bytes()?)), from.key()?))
}
