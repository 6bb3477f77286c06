//! The keys that clients have read and may have cached. As in Redis, keys are tracked by name
//! alone, whatever their database.

use hashbrown::HashTable;
use headcount_base::Name;
use headcount_base::hash::hash_name;
use parking_lot::Mutex;
use smallvec::SmallVec;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

/// Number of parts of the table, each with its own lock.
const PARTS: usize = 64;
/// First bit of the hash that selects the part. The hash tables use other bits, so the keys of a
/// part still spread over its table.
const PART_SHIFT: u32 = 44;

/// Ids of clients. Some may have disconnected.
pub(crate) type Readers = SmallVec<u64, 2>;

/// Keys with the clients that have read them since the last invalidation.
pub(crate) struct Table {
    parts: [Mutex<HashTable<Read>>; PARTS],
    keys: AtomicUsize,
    readers: AtomicUsize,
}

struct Read {
    key: Name,
    readers: Readers,
}

impl Default for Table {
    fn default() -> Table {
        Table {
            parts: std::array::from_fn(|_| Mutex::default()),
            keys: AtomicUsize::new(0),
            readers: AtomicUsize::new(0),
        }
    }
}

impl Table {
    /// Records that a client has read a key.
    pub(crate) fn add(&self, key: &[u8], reader: u64) {
        let hash = hash_name(key);
        let mut part = self.parts[part_of(hash)].lock();
        match part.find_mut(hash, |read| *read.key == *key) {
            Some(read) if read.readers.contains(&reader) => return,
            Some(read) => read.readers.push(reader),
            None => {
                let read = Read { key: Name::from_slice(key), readers: Readers::from(&[reader]) };
                part.insert_unique(hash, read, |read| hash_name(&read.key));
                self.keys.fetch_add(1, Relaxed);
            }
        }
        self.readers.fetch_add(1, Relaxed);
    }

    /// Removes a key, and returns the clients that have read it.
    pub(crate) fn take(&self, key: &[u8]) -> Readers {
        let hash = hash_name(key);
        let mut part = self.parts[part_of(hash)].lock();
        match part.find_entry(hash, |read| *read.key == *key) {
            Ok(found) => self.uncount(found.remove().0).1,
            Err(_) => Readers::new(),
        }
    }

    /// Removes any key except `kept`, because the table is full. The search begins in the part that
    /// contains `kept`.
    pub(crate) fn take_any(&self, kept: Option<&[u8]>) -> Option<(Name, Readers)> {
        let first = kept.map_or(0, |key| part_of(hash_name(key)));
        (first..PARTS).chain(0..first).find_map(|part| {
            let mut part = self.parts[part].lock();
            let hash = part
                .iter()
                .find(|read| kept.is_none_or(|key| *read.key != *key))
                .map(|read| hash_name(&read.key))?;
            let found = part.find_entry(hash, |read| hash_name(&read.key) == hash).ok()?;
            Some(self.uncount(found.remove().0))
        })
    }

    pub(crate) fn clear(&self) {
        for part in &self.parts {
            for read in std::mem::take(&mut *part.lock()) {
                self.uncount(read);
            }
        }
    }

    fn uncount(&self, read: Read) -> (Name, Readers) {
        self.keys.fetch_sub(1, Relaxed);
        self.readers.fetch_sub(read.readers.len(), Relaxed);
        (read.key, read.readers)
    }

    pub(crate) fn keys(&self) -> usize {
        self.keys.load(Relaxed)
    }

    /// Number of pairs of a key and a client that has read it.
    pub(crate) fn items(&self) -> usize {
        self.readers.load(Relaxed)
    }
}

fn part_of(hash: u64) -> usize {
    (hash >> PART_SHIFT) as usize % PARTS
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn who_has_read_is_told_once() {
        let table = Table::default();
        for reader in [1, 2, 1] {
            table.add(b"k", reader);
        }
        table.add(b"other", 1);
        assert_eq!((table.keys(), table.items()), (2, 3));
        assert_eq!(table.take(b"k").to_vec(), [1, 2]);
        assert!(table.take(b"k").is_empty() && table.take(b"nosuch").is_empty());
        assert_eq!((table.keys(), table.items()), (1, 1));
        table.clear();
        assert_eq!((table.keys(), table.items()), (0, 0));
    }

    #[test]
    fn another_key_goes_when_there_are_too_many() {
        let table = Table::default();
        table.add(b"a", 1);
        assert!(table.take_any(Some(b"a")).is_none());
        table.add(b"b", 2);
        let (name, readers) = table.take_any(Some(b"a")).expect("b");
        assert_eq!((&*name, &readers[..]), (&b"b"[..], &[2][..]));
        assert!(table.take_any(None).is_some_and(|(name, _)| &*name == b"a"));
    }
}
