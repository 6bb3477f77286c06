//! Reads large collections for peers, in steps between which clients can use their keys.

use super::states::{States, without_stable};
use crate::forms::Entry;
use crate::key::KeyRef;
use headcount_base::{Name, Tag};
use headcount_crdt::{
    CausalContext, Collections, Counter, FullMembers, Key, Kind, MemberCursor, MemberScan, Members,
};

/// Names the collection of one type in one generation of a key.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct CollectionId {
    pub db: u16,
    pub name: Name,
    pub generation: Tag,
    pub kind: Kind,
}

/// How much a database or a collection holds.
#[derive(Clone, Copy, Debug, Default)]
pub struct Extent {
    /// The number of keys, or of members and their tombstones.
    pub items: u64,
    /// Their estimated size in memory.
    pub bytes: u64,
}

/// A key that has large collections.
#[derive(Debug)]
pub struct LargeKey {
    pub collections: Vec<CollectionId>,
    /// The rest of its state, if there is any.
    pub rest: Option<Key>,
}

/// Long members make a collection large as if it had one member for each so many bytes.
const MEMBER_BYTES: usize = 512;
/// The number of entries of each shard from which the size of a database is estimated.
const SAMPLE: usize = 2;

/// Turns a part of a collection into a state of its key.
type PageOf<'a> = &'a dyn Fn(Collections) -> Key;

impl States<'_> {
    /// Splits a key into its collections of more than `small_max` members and the rest. Returns
    /// `None` if it has no such collection.
    pub fn large_key(self, db: u16, name: &[u8], small_max: usize) -> Option<LargeKey> {
        let key = KeyRef::new(db, name);
        let shard = self.keyspace.shard(self.keyspace.lock_of(key)).read();
        let entry = shard.find(key.hash, name)?;
        let is_large = |it: &dyn Members| {
            let len = it.known_len();
            len > small_max || len > 1 && it.heap_bytes() / MEMBER_BYTES > small_max
        };
        let large = entry.collections().filter(|(_, members)| is_large(*members));
        let id_of = |(generation, members): (Tag, &dyn Members)| CollectionId {
            db,
            name: entry.name.clone(),
            generation,
            kind: members.kind(),
        };
        let collections: Vec<_> = large.map(id_of).collect();
        let rest = || {
            without_stable(&shard, key, self.keyspace.me(), |entry| {
                entry.without_collections(self.keyspace.me(), &is_large)
            })
        };
        (!collections.is_empty()).then(|| LargeKey { rest: rest(), collections })
    }

    /// Estimates how much a database holds. Large values count like those of a kilobyte.
    pub fn extent_of_database(self, db: u16) -> Extent {
        let mut extent = Extent::default();
        for shard in self.keyspace.shards_in_use(db).iter().map(|shard| shard.read()) {
            let size = |entry: &Entry| size_of::<Entry>() + entry.heap_bytes().min(1024);
            let sampled: usize = shard.iter().take(SAMPLE).map(size).sum();
            extent.items += shard.len() as u64;
            extent.bytes += (sampled * shard.len() / shard.len().clamp(1, SAMPLE)) as u64;
        }
        extent
    }

    /// Returns how much a collection holds, and which dots it has seen.
    pub fn describe_collection(self, id: &CollectionId) -> (Extent, CausalContext) {
        let describe = |members: &dyn FullMembers, _: PageOf<'_>| {
            let (items, bytes) = (members.known_len() as u64, members.heap_bytes() as u64);
            (Extent { items, bytes }, members.causal_context())
        };
        self.read_collection(id, describe).unwrap_or_default()
    }

    /// Takes a step of a scan, and returns the members that it has picked, if any.
    pub fn scan_collection(self, id: &CollectionId, mut scan: MemberScan<'_>) -> Option<Key> {
        let step = |members: &dyn FullMembers, page_of: PageOf<'_>| {
            members.scan_known(&mut scan).map(page_of)
        };
        self.read_collection(id, step).unwrap_or_else(|| {
            *scan.cursor = MemberCursor::End;
            None
        })
    }

    /// Returns the state that follows the members of a scan. It has the causal `context` from
    /// before the scan. If it came first, a DEL on the receiver would remove members that nobody
    /// had seen there.
    pub fn end_of_collection(self, id: &CollectionId, context: &CausalContext) -> Option<Key> {
        self.read_collection(id, |members, page_of| page_of(members.head_with(context)))
    }

    /// Reads a collection in its full form, unless its generation is causally stable.
    pub(super) fn read_collection<R>(
        self,
        id: &CollectionId,
        read: impl FnOnce(&dyn FullMembers, PageOf<'_>) -> R,
    ) -> Option<R> {
        let key = self.keyspace.has_database(id.db).then(|| KeyRef::new(id.db, &id.name))?;
        let shard = self.keyspace.shard(self.keyspace.lock_of(key)).read();
        let entry = shard.find(key.hash, key.name)?;
        let deadline = entry.deadline_of(id.generation, self.keyspace.me())?;
        if deadline.is_among(&shard.stable_deadlines_of(key.hash, self.keyspace.me())) {
            return None;
        }
        let mut all = entry.collections();
        let (_, members) = all.find(|(at, it)| (*at, it.kind()) == (id.generation, id.kind))?;
        let page_of = |part| Key::single(id.generation, deadline, Counter::default(), part);
        Some(match members.as_full() {
            Some(full) => read(full, &page_of),
            None => read(members.to_collections().each().next()?.1, &page_of),
        })
    }
}

impl CollectionId {
    pub(super) fn all_in(db: u16, entry: &Entry) -> impl Iterator<Item = CollectionId> {
        entry.collections().map(move |(generation, members)| CollectionId {
            db,
            name: entry.name.clone(),
            generation,
            kind: members.kind(),
        })
    }
}
