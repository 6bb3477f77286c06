//! The names that absent members may know (docs/design/absence.md).
//!
//! A *name* is that of a key generation, or of a member in one. It is *old* if this node had any
//! state of it during a scan, and *young* otherwise. Only 40 bits of its hash are kept, so a few
//! young names count as old: one in 100,000 if there are ten million old ones. Nodes store
//! these hashes and send them to each other, so the hash function is a part of the formats.

use super::CollectionId;
use super::entry_cursor::EntryCursor;
use crate::key::KeyRef;
use crate::table::Keyspace;
use headcount_base::Tag;
use headcount_crdt::{MemberCursor, MemberScan, MemberVisitor, ScanBudget};
use std::cell::RefCell;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

/// Sorting so many hashes takes about as long as reading one name.
const SORTED_PER_NAME: usize = 8;

/// A set of names: for each value of a hash's highest byte, the sorted low halves.
#[derive(Debug)]
pub struct OldNames(Box<[Vec<u32>; OldNames::LISTS]>);

impl Default for OldNames {
    fn default() -> OldNames {
        OldNames(Box::new([const { Vec::new() }; OldNames::LISTS]))
    }
}

impl OldNames {
    /// The number of lists into which the names are divided.
    pub const LISTS: usize = 256;

    /// Puts together what [`OldNames::lists`] has returned; `None` if lists are missing.
    pub fn from_lists(lists: Vec<Vec<u32>>) -> Option<OldNames> {
        lists.into_boxed_slice().try_into().ok().map(OldNames)
    }

    pub fn lists(&self) -> &[Vec<u32>] {
        &self.0[..]
    }

    pub(super) fn has_generation(&self, key: KeyRef<'_>, id: Tag) -> bool {
        self.contains(hash_of(key, id))
    }

    pub(super) fn has_member(&self, key: KeyRef<'_>, id: Tag, member: &[u8]) -> bool {
        let generation = hash_of(key, id);
        self.contains(generation) && self.contains(xxh3_64_with_seed(member, generation))
    }

    pub fn heap_bytes(&self) -> usize {
        size_of_val(&*self.0) + self.0.iter().map(|it| size_of_val(&it[..])).sum::<usize>()
    }

    fn contains(&self, hash: u64) -> bool {
        self.0[(hash >> 56) as usize].binary_search(&(hash as u32)).is_ok()
    }

    fn push(&mut self, hash: u64) {
        self.0[(hash >> 56) as usize].push(hash as u32);
    }
}

fn hash_of(key: KeyRef<'_>, id: Tag) -> u64 {
    // The hash in `key` differs from process to process.
    let name = xxh3_64(key.name);
    let writer = u64::from(id.replica.node) << 32 | u64::from(id.replica.epoch);
    xxh3_64([key.db.into(), name, id.stamp.0, writer].map(u64::to_le_bytes).as_flattened())
}

/// A scan for [`OldNames`], between whose steps clients can write.
#[derive(Debug, Default)]
pub struct NameScan {
    names: OldNames,
    entries: EntryCursor,
    /// The collections of the last entry that are left.
    collections: Vec<(CollectionId, MemberCursor)>,
    /// The number of sorted lists.
    sorted: usize,
}

impl NameScan {
    /// Reads about `budget` names. Returns all of them if the scan has ended.
    pub fn step(&mut self, keyspace: &Keyspace, budget: usize) -> Option<OldNames> {
        let mut budget = ScanBudget { members: budget, bytes: usize::MAX };
        while !budget.is_spent() {
            if let Some((id, cursor)) = self.collections.pop() {
                self.read_members(keyspace, id, cursor, &mut budget);
            } else if let Some(count) = self.read_entry(keyspace) {
                budget.spend(count, 0);
            } else if let Some(hashes) = self.names.0.get_mut(self.sorted) {
                hashes.sort_unstable();
                *hashes = hashes.as_slice().into();
                budget.spend(hashes.len() / SORTED_PER_NAME, 0);
                self.sorted += 1;
            } else {
                return Some(std::mem::take(&mut self.names));
            }
        }
        None
    }

    /// Adds the generations of the next entry, and returns their number.
    fn read_entry(&mut self, keyspace: &Keyspace) -> Option<usize> {
        self.entries.read_next(keyspace, |db, entry| {
            self.collections
                .extend(CollectionId::all_in(db, entry).map(|id| (id, MemberCursor::Start)));
            let (key, mut count) = (KeyRef::new(db, &entry.name), 0);
            for (id, _) in entry.all_deadlines(keyspace.me()) {
                self.names.push(hash_of(key, id));
                count += 1;
            }
            count
        })
    }

    fn read_members(
        &mut self,
        keyspace: &Keyspace,
        id: CollectionId,
        mut cursor: MemberCursor,
        budget: &mut ScanBudget,
    ) {
        let generation = hash_of(KeyRef::new(id.db, &id.name), id.generation);
        let names = RefCell::new(&mut self.names);
        let note_name = |member: &[u8]| {
            names.borrow_mut().push(xxh3_64_with_seed(member, generation));
            false
        };
        let visitor = MemberVisitor::Picks(&note_name);
        keyspace.states().scan_collection(&id, MemberScan { cursor: &mut cursor, budget, visitor });
        self.collections.extend((cursor != MemberCursor::End).then_some((id, cursor)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use headcount_base::{Replica, Stamp};

    /// With another hash function, a node would take its stored names for young ones.
    #[test]
    fn the_stored_hashes_do_not_change() {
        let id = Tag { stamp: Stamp(5), replica: Replica { node: 7, epoch: 2 } };
        let generation = hash_of(KeyRef::new(3, b"online"), id);
        assert_eq!(
            [generation, xxh3_64_with_seed(b"ada", generation)],
            [0x6de3_7f4f_941b_98df, 0x7993_a812_86c7_e547]
        );
    }
}
