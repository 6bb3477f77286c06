//! The tables that are compared. All of them hold the same entries.

use crossbeam::utils::CachePadded;
use dashmap::DashMap;
use headcount_base::hash::{NameHasher, hash_name};
use headcount_base::name_table::{self, NameTable};
use parking_lot::RwLock;
use smallvec::SmallVec;
use std::borrow::Borrow;
use std::hash::{Hash, Hasher};
use std::hint::black_box;
use std::sync::atomic::AtomicI64;
use std::sync::atomic::Ordering::Relaxed;

type Name = SmallVec<u8, 16>;

/// Number of shards, as in the store.
pub const SHARDS: usize = 1024;
/// Number of requests in a pipeline.
pub const PIPELINE: usize = 16;
/// Position of the hash bits that select a shard, as in the store. The lowest bits select a bucket
/// within the table, and the highest seven are its tags.
const SHARD_SHIFT: u32 = 44;

/// A key's entry without its name: a counter, and padding to the size of an entry in the store.
pub struct Value {
    count: AtomicI64,
    _rest: [u64; 2],
}

impl Value {
    fn new() -> Value {
        Value { count: AtomicI64::new(0), _rest: [0; 2] }
    }
}

/// A key's entry.
pub struct Entry {
    name: Name,
    value: Value,
}

impl Entry {
    fn new(name: &[u8]) -> Entry {
        Entry { name: Name::from(name), value: Value::new() }
    }
}

impl name_table::Named for Entry {
    fn name(&self) -> &[u8] {
        &self.name
    }
}

/// Operations of a table that are measured.
pub trait Table: Sync {
    fn empty() -> Self;
    /// Inserts an entry. The table must not contain the name yet.
    fn insert(&self, name: &[u8]);
    /// Increments an entry and returns whether it exists.
    fn add(&self, name: &[u8]) -> bool;
    /// Prefetches the entries of a pipeline into the processor's cache, if the table supports it.
    fn prefetch(&self, names: &[[u8; 16]]) {
        _ = names;
    }
}

type Shard = RwLock<NameTable<Entry>>;

/// The store's design: many tables, each under its own lock.
pub struct Sharded(Box<[CachePadded<Shard>]>);

impl Sharded {
    fn shard(&self, hash: u64) -> &Shard {
        &self.0[(hash >> SHARD_SHIFT) as usize % SHARDS]
    }
}

impl Table for Sharded {
    fn empty() -> Sharded {
        Sharded((0..SHARDS).map(|_| CachePadded::default()).collect())
    }

    fn insert(&self, name: &[u8]) {
        let hash = hash_name(name);
        self.shard(hash).write().insert(hash, Entry::new(name));
    }

    fn add(&self, name: &[u8]) -> bool {
        let hash = hash_name(name);
        let shard = self.shard(hash).read();
        shard
            .find(hash, name)
            .inspect(|entry| _ = entry.value.count.fetch_add(1, Relaxed))
            .is_some()
    }

    // This works as in the store. DashMap does not allow it, because a thread that holds two
    // references at once can deadlock.
    fn prefetch(&self, names: &[[u8; 16]]) {
        let hashes: SmallVec<u64, PIPELINE> = names.iter().map(|name| hash_name(name)).collect();
        hashes.iter().for_each(|hash| _ = black_box(self.shard(*hash).is_locked()));
        let held = hashes.iter().filter_map(|hash| Some((self.shard(*hash).try_read()?, *hash)));
        let held: SmallVec<_, PIPELINE> = held.collect();
        let places = held.iter().filter_map(|(shard, hash)| shard.iter_hash(*hash).next());
        let places: SmallVec<&Entry, PIPELINE> = places.collect();
        for entry in places {
            black_box((entry.name.first(), entry.value.count.load(Relaxed)));
        }
    }
}

/// DashMap in its usual form, with names and values in the table itself.
pub struct Inline(DashMap<Name, Value, NameHasher>);

impl Table for Inline {
    fn empty() -> Inline {
        Inline(DashMap::with_hasher_and_shard_amount(NameHasher::default(), SHARDS))
    }

    fn insert(&self, name: &[u8]) {
        self.0.insert(Name::from(name), Value::new());
    }

    fn add(&self, name: &[u8]) -> bool {
        let value = self.0.get(name);
        value.inspect(|value| _ = value.count.fetch_add(1, Relaxed)).is_some()
    }
}

/// DashMap in its usual form, with its default number of shards.
pub struct InlineFewShards(Inline);

impl Table for InlineFewShards {
    fn empty() -> InlineFewShards {
        InlineFewShards(Inline(DashMap::with_hasher(NameHasher::default())))
    }

    fn insert(&self, name: &[u8]) {
        self.0.insert(name);
    }

    fn add(&self, name: &[u8]) -> bool {
        self.0.add(name)
    }
}

/// DashMap with boxed entries like those of the store.
pub struct Boxed(DashMap<Named, (), NameHasher>);

/// A boxed entry that is hashed and compared by its name.
pub struct Named(Box<Entry>);

impl Hash for Named {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.0.name.hash(hasher);
    }
}

impl PartialEq for Named {
    fn eq(&self, other: &Named) -> bool {
        self.0.name == other.0.name
    }
}

impl Eq for Named {}

impl Borrow<[u8]> for Named {
    fn borrow(&self) -> &[u8] {
        &self.0.name
    }
}

impl Table for Boxed {
    fn empty() -> Boxed {
        Boxed(DashMap::with_hasher_and_shard_amount(NameHasher::default(), SHARDS))
    }

    fn insert(&self, name: &[u8]) {
        self.0.insert(Named(Box::new(Entry::new(name))), ());
    }

    fn add(&self, name: &[u8]) -> bool {
        let entry = self.0.get(name);
        entry.inspect(|entry| _ = entry.key().0.value.count.fetch_add(1, Relaxed)).is_some()
    }
}
