//! Keeps the effects of a multi-key command atomic when a third node forwards some of them.
//!
//! A batch has all changes of a command. But a node that later writes to one of these keys sends
//! that key's state, which includes the earlier writer's change. A peer that has not received the
//! first batch, perhaps because it is cut off from its writer, would see half of the command.
//!
//! Therefore a node announces ahead of each batch which of its keys multi-key commands have changed
//! (`Ties`). The receivers remember these keys until all members have the batch. They do the
//! same for the tied keys of an answer (see `recent_merges`). A node that writes to one of the
//! keys meanwhile says that its own batch *needs* the first one. A receiver that lacks it holds the
//! later batch back, and asks for the states of the other keys unless they arrive soon
//! (`engine::held_frames`).
//!
//! The ties count how often a state has been forwarded, and a node discards it once it can have
//! passed every node that keeps it.
//!
//! Without the count of hops, nodes would send a tied state back and forth for as long as
//! confirmations lag.

use crate::wire::batch::{DbKey, EncodedStates};
use crate::wire::{Tied, VersionVector, vector};
use foldhash::fast::FixedState;
use headcount_base::Name;
use headcount_crdt::{Key, Tombstones};
use std::collections::{BTreeMap, HashMap, HashSet, VecDeque};

/// Memory limit for remembered atomic writes. Beyond it the oldest are discarded, and a peer may
/// see only a part of a command.
const BYTES_MAX: usize = 4 << 20;
/// A larger frame is not remembered, because it would displace too many others.
const TIES_FRAME_BYTES_MAX: usize = BYTES_MAX / 4;

/// States that were merged atomically.
#[derive(Debug)]
struct AtomicWrite {
    /// Writes are numbered from 1.
    number: u64,
    /// Upper bound of the states.
    within: VersionVector,
    /// The batches that the nodes of this group merge before this write.
    follows: VersionVector,
    deltas: Vec<Tied>,
    /// All states of the frame, and their number. They are decoded only if a peer asks for them.
    encoded: Box<[u8]>,
    count: u32,
    bytes: usize,
}

/// The batches of other nodes that a batch of this node needs.
#[derive(Debug, Default)]
pub(crate) struct Needs {
    pub(crate) all: VersionVector,
    /// Those that no other needed batch needs in turn. That is enough only for this node's group,
    /// because other groups get batches without most keys and their needs.
    pub(crate) direct: VersionVector,
}

/// The atomic writes of other nodes that some member has not confirmed.
#[derive(Debug, Default)]
pub(crate) struct AtomicWrites {
    writes: VecDeque<AtomicWrite>,
    /// For each key, the number of atomic writes that have a new state of it, and that no batch
    /// of this node has needed yet.
    keys: HashMap<DbKey, u32, FixedState>,
    last: u64,
    bytes: usize,
}

impl AtomicWrites {
    /// Whether the deltas of a frame of this many bytes may fit into the memory limit.
    pub(crate) fn may_keep(&self, bytes: usize) -> bool {
        bytes < TIES_FRAME_BYTES_MAX
    }

    /// Records deltas that were merged atomically, from a frame with these `states`. `within` is
    /// their upper bound, `follows` is what the whole group merges before them, and `nodes` is the
    /// number of nodes that they can have passed.
    pub(crate) fn note(
        &mut self,
        within: VersionVector,
        follows: VersionVector,
        mut deltas: Vec<Tied>,
        states: EncodedStates<'_>,
        nodes: usize,
    ) {
        // A new state has come from its writer through `hops` distinct nodes. After that many hops,
        // its path has a loop or has reached every node.
        deltas.retain(|tied| usize::from(tied.hops) + 2 < nodes && tied.hops < u8::MAX);
        if deltas.len() < 2 {
            return;
        }
        for Tied { key, .. } in deltas.iter().filter(|tied| tied.is_new) {
            *self.keys.entry(key.clone()).or_default() += 1;
        }
        let bytes = deltas.len() * (size_of::<Tied>() + size_of::<DbKey>()) + states.bytes.len();
        self.bytes += bytes;
        self.last += 1;
        let (number, encoded, count) = (self.last, states.bytes.into(), states.count);
        self.writes.push_back(AtomicWrite {
            number,
            within,
            follows,
            deltas,
            encoded,
            count,
            bytes,
        });
        while self.bytes > BYTES_MAX {
            self.drop_first();
        }
    }

    /// Whether this key is part of an atomic write that some member may lack.
    pub(crate) fn concerns(&self, db: u16, name: &[u8]) -> bool {
        !self.keys.is_empty() && self.keys.contains_key(&(db, Name::from_slice(name)))
    }

    /// Discards the oldest atomic writes, as long as `is_known` says that all members have them.
    pub(crate) fn discard_confirmed(&mut self, is_known: impl Fn(&VersionVector) -> bool) {
        while self.writes.front().is_some_and(|write| is_known(&write.within)) {
            self.drop_first();
        }
    }

    /// Returns the batches that a batch with the keys `written` needs. Later batches follow that
    /// one, and do not name them again.
    pub(crate) fn take_needs(&mut self, written: &[DbKey]) -> Needs {
        let mut written: HashSet<&DbKey, FixedState> = written.iter().collect();
        let (mut needs, mut implied) = (Needs::default(), VersionVector::new());
        for write in self.writes.iter_mut().rev() {
            let is_needed = write.deltas.iter().any(|it| it.is_new && written.contains(&it.key));
            if is_needed && !vector::covers(&implied, &write.within) {
                vector::join(&mut needs.direct, &write.within);
                vector::join(&mut implied, &write.within);
            }
            if vector::covers(&implied, &write.within) {
                vector::join(&mut implied, &write.follows);
            }
            if is_needed {
                vector::join(&mut needs.all, &write.within);
                for tied in write.deltas.iter_mut().filter(|tied| tied.is_new) {
                    tied.is_new = false;
                    if release_key(&mut self.keys, &tied.key) {
                        written.remove(&tied.key);
                    }
                }
            }
            if written.is_empty() {
                break;
            }
        }
        needs
    }

    /// The upper bound of the atomic writes after the one with the number `sent`.
    pub(crate) fn bound_after(&self, sent: u64) -> VersionVector {
        let mut bound = VersionVector::new();
        self.after(sent).for_each(|write| vector::join(&mut bound, &write.within));
        bound
    }

    /// Returns what a peer lacks that `has` the commands of these batches, and was `sent` the
    /// atomic writes up to a number, which is raised. The result is the merged state for each key
    /// and each hop count that it will have, and the upper bound of these states.
    pub(crate) fn lacked_by(
        &self,
        has: &VersionVector,
        sent: &mut u64,
    ) -> (BTreeMap<(DbKey, u8), Key>, VersionVector) {
        let (mut lacked, mut bound) = (BTreeMap::<_, Key>::new(), VersionVector::new());
        let later = self.after(std::mem::replace(sent, self.last));
        for write in later.filter(|write| !vector::covers(has, &write.within)) {
            vector::join(&mut bound, &write.within);
            // The frame was decoded when it arrived, so this cannot fail.
            let states = EncodedStates { bytes: &write.encoded, count: write.count }.read();
            let states = states.unwrap_or_default();
            for Tied { key, position, hops, .. } in &write.deltas {
                let Some(tied) = states.get(*position as usize) else { continue };
                let merged = lacked.entry((key.clone(), hops + 1)).or_default();
                merged.merge(&tied.state.to_key(), Tombstones::KEEP);
            }
        }
        (lacked, bound)
    }

    fn after(&self, number: u64) -> impl Iterator<Item = &AtomicWrite> {
        self.writes.range(self.writes.partition_point(|write| write.number <= number)..)
    }

    fn drop_first(&mut self) {
        if let Some(write) = self.writes.pop_front() {
            self.release(&write);
        }
    }

    fn release(&mut self, write: &AtomicWrite) {
        self.bytes -= write.bytes;
        for Tied { key, .. } in write.deltas.iter().filter(|tied| tied.is_new) {
            release_key(&mut self.keys, key);
        }
    }
}

/// Counts one atomic write less for a key, and returns whether that was the last.
fn release_key(keys: &mut HashMap<DbKey, u32, FixedState>, key: &DbKey) -> bool {
    let Some(count) = keys.get_mut(key) else { return true };
    *count -= 1;
    *count == 0 && keys.remove(key).is_some()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::batch::Deltas;
    use headcount_base::{Replica, Stamp};
    use headcount_crdt::Delta;

    /// Each node gets two keys from the one before it, and no member confirms anything.
    #[test]
    fn keys_are_forwarded_until_they_can_have_passed_every_node() {
        let tied = |(key, hops)| Tied { key, position: 0, hops, is_new: true };
        let mut frame = Deltas::new(Stamp::NEVER);
        assert!(frame.try_push(0, b"a", &Delta::Key(&Key::default())));
        let frame = frame.finish(&());
        let keys = [b"a", b"b"].map(|name| (0, Name::from_slice(name)));
        for nodes in 3..8 {
            let mut sent: Vec<_> = keys.iter().map(|key| (key.clone(), 0)).collect();
            let forwards = (0..100).take_while(|_| {
                let mut atomic_writes = AtomicWrites::default();
                atomic_writes.note(
                    VersionVector::from([(Replica { node: 1, epoch: 1 }, 1)]),
                    VersionVector::new(),
                    sent.drain(..).map(tied).collect(),
                    EncodedStates { bytes: &frame, count: 1 },
                    nodes,
                );
                sent.extend(atomic_writes.lacked_by(&VersionVector::new(), &mut 0).0.into_keys());
                sent.len() == 2
            });
            assert_eq!(forwards.count(), nodes - 2);
        }
    }
}
