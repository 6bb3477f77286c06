//! A compact encoding of collections that consist only of tombstones.
//!
//! The full form takes most of a kilobyte for a single tombstone, and FLUSHALL leaves one such
//! collection for each key until all peers have confirmed the deletion. No command reads them
//! meanwhile, so they are held as bytes. Operations that need more than a summary decode the full
//! form, including its bookkeeping. The bytes exist only in memory, so their format may change.

use super::tombstone_map::TombstoneMap;
use super::tracking::DeltaTracking;
use super::{Collection, Index, Structured, Value};
use crate::wire::{Decoder, Encoder};
use crate::{Collections, Kind, Members, Tombstones};
use headcount_base::codec::Malformed;
use headcount_base::{Replica, Stamp};
use std::marker::PhantomData;

/// Most emptied collections are shorter than this.
const USUAL_BYTES: usize = 512;

/// A collection without live members.
#[derive(Debug)]
pub struct Emptied<V> {
    bytes: Box<[u8]>,
    created: Stamp,
    /// The result of [`Members::tombstones_hash`] before the collection was encoded.
    tombstones_hash: u64,
    /// The number of tombstones of members.
    count: u32,
    values: PhantomData<fn() -> V>,
}

impl<V: Value> Emptied<V> {
    /// Encodes a collection. Returns `None` if it has live members, no tombstones, more than `max`
    /// tombstones, or bookkeeping that the encoding cannot hold.
    pub fn of(full: &Collection<V>, max: usize) -> Option<Emptied<V>> {
        let is_emptied = full.is_empty() && !full.is_blank() && full.tombstones.len() <= max;
        let tracking = full.tracking.as_ref().filter(|_| is_emptied)?;
        let fits =
            tracking.can_be_encoded() && !full.index.is_kept() && full.tombstones.is_encoded();
        fits.then(|| Emptied::encoding(full, tracking))
    }

    fn encoding(full: &Collection<V>, tracking: &DeltaTracking) -> Emptied<V> {
        let mut out = Encoder::reusing(full.created, Vec::with_capacity(USUAL_BYTES));
        out.stamps(&full.reset_vector);
        tracking.encode(&mut out);
        full.tombstones.copy_to(&mut out);
        let emptied = Emptied {
            // The bytes are copied, because an allocator may keep the spare capacity of a block
            // that it shrinks.
            bytes: out.finish().as_slice().into(),
            created: full.created,
            tombstones_hash: full.tombstones_hash(),
            count: u32::try_from(full.tombstones.len()).unwrap_or(u32::MAX),
            values: PhantomData,
        };
        debug_assert!(emptied.to_collection() == *full, "{full:?}");
        emptied
    }

    fn decode(&self) -> Result<Collection<V>, Malformed> {
        let mut from = Decoder::new(&self.bytes)?;
        let (reset_vector, tracking) =
            (from.stamps()?, Some(DeltaTracking::decode(&mut from)?.into()));
        let (created, tombstones) =
            (self.created, TombstoneMap::copy_from(&mut from, self.count as usize)?);
        Ok(Collection { created, reset_vector, tracking, tombstones, ..Collection::default() })
    }

    fn to_collection(&self) -> Collection<V> {
        self.decode().expect("the bytes are those that `Emptied::encoding` has written")
    }

    /// Decodes the collection, applies `edit`, which must not add a member, and encodes it again.
    fn edit<R>(&mut self, edit: impl FnOnce(&mut Collection<V>) -> R) -> R {
        let mut full = self.to_collection();
        let result = edit(&mut full);
        if let Some(tracking) = &full.tracking {
            *self = Emptied::encoding(&full, tracking);
        }
        result
    }
}

impl<V: Value> Members for Emptied<V> {
    fn kind(&self) -> Kind {
        V::KIND
    }

    fn len(&self) -> usize {
        0
    }

    fn created(&self) -> Stamp {
        if V::LEAVES_TOMBSTONES { self.created } else { Stamp::NEVER }
    }

    fn digest(&self) -> u64 {
        0
    }

    fn has_member_tombstones(&self) -> bool {
        self.count > 0
    }

    fn known_len(&self) -> usize {
        self.count as usize
    }

    fn tombstones_hash(&self) -> u64 {
        self.tombstones_hash
    }

    fn heap_bytes(&self) -> usize {
        size_of::<Emptied<V>>() + self.bytes.len()
    }

    fn take_delta(&mut self, me: Replica) -> Collections {
        self.edit(|full| Members::take_delta(full, me))
    }

    fn to_collections(&self) -> Collections {
        Box::new(self.to_collection()).into()
    }

    fn drop_member(&mut self, name: &[u8]) {
        self.edit(|full| full.drop_member(name));
    }

    fn mark_all_unsent(&mut self, tombstones: Tombstones) {
        self.edit(|full| full.mark_all_unsent(tombstones));
    }
}
