//! Keeps the effects of a command on several keys together where a third node passes some of them
//! on.
//!
//! A batch has all that a command has changed. But a node that later writes to one of these keys
//! sends the state of that key, with what others have written in it. A peer that has not received
//! the first batch, perhaps because its connection with the writer is cut, would see half of the
//! command.
//!
//! Therefore a node announces ahead of each batch which of its keys such commands have changed
//! ([`Marks`]). The others remember these keys until all members have the batch, and likewise all
//! keys that they have pulled from a peer at once. A node that writes to one of them meanwhile adds
//! the others to its own batch, in their present state and marked again.
//!
//! Nodes that keep writing to the same keys would send such states back and forth, with all that
//! has joined them since, for as long as confirmations lag. So marks count how often a state has
//! been forwarded, and it is forgotten once it can have passed every node.

use crate::wire::batch::DbKey;
use crate::wire::{Marked, VersionVector};
use foldhash::fast::FixedState;
use headcount_base::Name;
use headcount_crdt::{Key, Tombstones};
use std::collections::{BTreeMap, HashMap, HashSet, VecDeque};

/// Memory limit for what not all members have. Beyond it the oldest is forgotten, and a peer may
/// see a part of what a command has written.
const BYTES_MAX: usize = 4 << 20;

/// Keys that were merged together.
#[derive(Debug)]
struct AtomicWrite {
    /// Upper bound of their states.
    within: VersionVector,
    /// What was merged.
    deltas: Vec<Marked>,
    bytes: usize,
}

/// What was merged together and not all members have.
#[derive(Debug, Default)]
pub struct AtomicWrites {
    writes: VecDeque<AtomicWrite>,
    /// How many groups each key is in.
    keys: HashMap<DbKey, u32, FixedState>,
    bytes: usize,
}

impl AtomicWrites {
    /// Records deltas that were merged together, from frames of `bytes`. `within` is their upper
    /// bound, and `nodes` the number of nodes that they can have passed.
    pub fn note(
        &mut self,
        within: VersionVector,
        mut deltas: Vec<Marked>,
        bytes: usize,
        nodes: usize,
    ) {
        // A state that is new here has come from its writer through `hops` different nodes. A
        // longer way has a loop, or leaves no node that lacks the state.
        deltas.retain(|marked| usize::from(marked.hops) + 2 < nodes && marked.hops < u8::MAX);
        if deltas.len() < 2 {
            return;
        }
        for Marked { delta, .. } in &deltas {
            *self.keys.entry(delta.key()).or_default() += 1;
        }
        // In memory, a key takes several times as much as in a frame.
        let bytes = deltas.len() * (size_of::<Marked>() + size_of::<DbKey>()) + 4 * bytes;
        self.bytes += bytes;
        self.writes.push_back(AtomicWrite { within, deltas, bytes });
        while self.bytes > BYTES_MAX {
            self.drop_first();
        }
    }

    /// Whether some member may lack what was written to this key together with others.
    pub fn concerns(&self, db: u16, name: &[u8]) -> bool {
        !self.keys.is_empty() && self.keys.contains_key(&(db, Name::from_slice(name)))
    }

    /// Forgets the oldest groups, as far as all members have them.
    pub fn discard_confirmed(&mut self, is_known: impl Fn(&VersionVector) -> bool) {
        while self.writes.front().is_some_and(|write| is_known(&write.within)) {
            self.drop_first();
        }
    }

    /// Takes out what has to be sent together with the keys `written`: all groups that have one of
    /// them, and the groups that have a key of these groups. Returns what was merged into each key,
    /// apart for each number of hops that it will have made.
    pub fn take_with(
        &mut self,
        written: impl Iterator<Item = DbKey>,
    ) -> BTreeMap<(DbKey, u8), Key> {
        let mut keys: HashSet<DbKey, FixedState> = written.collect();
        let mut taken: BTreeMap<(DbKey, u8), Key> = BTreeMap::new();
        let is_sent = |write: &AtomicWrite, keys: &HashSet<DbKey, FixedState>| {
            write.deltas.iter().any(|marked| keys.contains(&marked.delta.key()))
        };
        while let Some(at) = self.writes.iter().position(|write| is_sent(write, &keys))
            && let Some(write) = self.writes.remove(at)
        {
            self.release(&write);
            for Marked { delta, hops } in write.deltas {
                keys.insert(delta.key());
                let merged = taken.entry((delta.key(), hops + 1)).or_default();
                merged.merge(&delta.state, Tombstones::KEEP);
            }
        }
        taken
    }

    fn drop_first(&mut self) {
        if let Some(write) = self.writes.pop_front() {
            self.release(&write);
        }
    }

    fn release(&mut self, write: &AtomicWrite) {
        self.bytes -= write.bytes;
        for Marked { delta, .. } in &write.deltas {
            let key = delta.key();
            if let Some(count) = self.keys.get_mut(&key) {
                *count -= 1;
                if *count == 0 {
                    self.keys.remove(&key);
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::batch::ReceivedState;

    /// Two nodes write to one of two keys in turn, and no member confirms anything.
    #[test]
    fn keys_are_forwarded_until_they_can_have_passed_every_node() {
        let marked = |((db, name), hops): (DbKey, u8)| Marked {
            delta: ReceivedState { db, name, state: Key::default() },
            hops,
        };
        let keys = [b"a", b"b"].map(|name| (0, Name::from_slice(name)));
        for nodes in 3..8 {
            let mut sent: Vec<_> = keys.iter().map(|key| (key.clone(), 0)).collect();
            let forwards = (0..100).take_while(|_| {
                let mut atomic_writes = AtomicWrites::default();
                atomic_writes.note(
                    VersionVector::new(),
                    sent.drain(..).map(marked).collect(),
                    0,
                    nodes,
                );
                sent.extend(atomic_writes.take_with(keys.iter().take(1).cloned()).into_keys());
                sent.len() == 2
            });
            assert_eq!(forwards.count(), nodes - 2);
        }
    }
}
