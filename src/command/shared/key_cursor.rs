//! The cursors of a SCAN that the primaries of the groups execute, one group after the other.
//!
//! From its high bits to its low ones, a cursor has the number of a group, a signature, and the
//! cursor of that group's primary. Each process has the keys in an order of its own, and keys may
//! move to a group that has been scanned. So the signature depends on the process and on the owners
//! of the slots, and a scan whose signature no longer fits starts again. SCAN may return a key
//! twice, but must miss none.
//!
//! A scan may never end while its client alternates between the two sides of a partition, because
//! each side answers from another process, and starts the scan again.

use headcount_base::hash::hash_name;
use headcount_replication::SlotMap;
use headcount_store::SCAN_CURSOR_BITS;
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// With up to 128 groups, cursors stay below 2⁵³, so that clients may hold them in a double.
const SIGNATURE_BITS: u32 = 16;

/// The groups that a scan goes through.
pub(crate) struct ScanOrder<'m> {
    groups: Vec<&'m str>,
    owners_hash: u64,
}

impl<'m> ScanOrder<'m> {
    pub(crate) fn of_cluster(slot_map: &'m SlotMap) -> ScanOrder<'m> {
        let (mut groups, mut owners_hash) = (Vec::new(), 0);
        for range in slot_map.ranges() {
            let owner = range.assignment.owner();
            if groups.last() != Some(&owner) {
                let seed = owners_hash ^ u64::from(range.first);
                owners_hash = xxh3_64_with_seed(owner.as_bytes(), seed);
                groups.push(owner);
            }
        }
        groups.sort_unstable();
        groups.dedup();
        ScanOrder { groups, owners_hash }
    }

    pub(crate) fn of_group(group: &'m str) -> ScanOrder<'m> {
        ScanOrder { groups: vec![group], owners_hash: 0 }
    }

    /// The group in which a scan goes on.
    pub(crate) fn group_of(&self, cursor: u64) -> &'m str {
        let group = self.groups.get(number_of_group(cursor));
        group.or(self.groups.first()).copied().unwrap_or_default()
    }

    /// Returns the cursor after a page, on a node of `own_group`. `scan` does the same with the
    /// cursors of the store.
    pub(crate) fn page(&self, cursor: u64, own_group: &str, scan: impl FnOnce(u64) -> u64) -> u64 {
        let parts = (number_of_group(cursor), cursor % (1 << SCAN_CURSOR_BITS));
        let (group, position) =
            if cursor == self.cursor(parts.0, parts.1) { parts } else { (0, 0) };
        if self.groups.get(group) != Some(&own_group) {
            return self.cursor(0, 0);
        }
        match scan(position) {
            0 if group + 1 == self.groups.len() => 0,
            0 => self.cursor(group + 1, 0),
            position => self.cursor(group, position),
        }
    }

    fn cursor(&self, group: usize, position: u64) -> u64 {
        let process = if position == 0 { 0 } else { hash_name(b"cursor") };
        let signature = ((self.owners_hash ^ process) >> (u64::BITS - SIGNATURE_BITS)).max(1);
        ((group as u64) << SIGNATURE_BITS | signature) << SCAN_CURSOR_BITS | position
    }
}

fn number_of_group(cursor: u64) -> usize {
    (cursor >> (SCAN_CURSOR_BITS + SIGNATURE_BITS)) as usize
}
