//! The tombstones that wait to be archived for removed nodes (`access/archives.rs`).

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
    waiting: Mutex<Vec<(u32, Vec<u8>)>>,
}

/// The tombstones of one key for each removed node.
pub(crate) type NodeTombstones = Vec<(u32, Vec<Key>)>;

impl Archiving {
    /// Queues tombstones for [`Archiving::write_some`].
    pub(crate) fn queue(&self, key: KeyRef<'_>, tombstones: NodeTombstones) {
        // Tokens expire by themselves, and an archive must not archive its own tombstones.
        if key.db == TOKENS {
            return;
        }
        for (node, states) in tombstones {
            self.waiting.lock().extend(states.iter().map(|it| (node, encode(key, it))));
        }
    }

    /// Passes up to `max` waiting tombstones to `write`, each with its node. Returns whether any
    /// are left.
    pub(crate) fn write_some(&self, max: usize, mut write: impl FnMut(u32, Vec<u8>)) -> bool {
        let mut waiting = self.waiting.lock();
        std::iter::from_fn(|| waiting.pop()).take(max).for_each(|(node, it)| write(node, it));
        if waiting.is_empty() {
            waiting.shrink_to_fit();
        }
        !waiting.is_empty()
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
