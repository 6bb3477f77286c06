//! Compares a backup with those that were merged before. That tells which of their counter cells a
//! folded sum includes (docs/design/folding.md).
//!
//! A state from before a fold is usually recognised by its oldest retired cell. If it lacks that
//! cell, version vectors decide: a cell is reset if the node of the newer backup held all batches
//! of the cell's writer.
//!
//! A sum does not say which cells it includes, so the older backup has to be merged first. The
//! other order can count twice what both sides of a partition had counted in a new key, and can
//! lose increments that never left their node. In either order, `entries-added` and `entries-read`
//! of a stream can be wrong. If two clusters have created a key in the same millisecond, the sum in
//! a backup of one can replace the cells in a backup of the other.

use crate::wire::vector::join;
use crate::wire::{PayloadOrigin, VersionVector};
use headcount_base::{Replica, UnixMs};
use headcount_crdt::Received;
use std::collections::BTreeMap;

#[derive(Debug, Default)]
pub(super) struct MergedBackups {
    /// What this node held at its last housekeeping, which includes the backups of earlier boots
    /// and those that other nodes have merged.
    pub(super) holds: VersionVector,
    /// The upper bound of the payloads that this boot has merged.
    may: VersionVector,
    /// For each writer, when the newest of them with that writer was read (Unix ms), and up to
    /// which batch it has its writes.
    newest: BTreeMap<Replica, (UnixMs, u64)>,
}

impl MergedBackups {
    pub(super) fn note(&mut self, origin: &PayloadOrigin, read_ms: UnixMs) {
        join(&mut self.may, &origin.holds);
        join(&mut self.may, &origin.may);
        for (writer, held) in origin.holds.iter() {
            let newest = self.newest.entry(*writer).or_default();
            *newest = (read_ms, *held).max(*newest);
        }
    }

    /// How much the node of a payload had received of what this node has of a writer.
    pub(super) fn received_there(&self, origin: &PayloadOrigin, writer: Replica) -> Received {
        let here = self.may.get(&writer).max(self.holds.get(&writer));
        match origin.holds.get(&writer) {
            Some(there) if here.is_some_and(|here| there >= here) => Received::All,
            Some(_) => Received::Some,
            None => Received::Nothing,
        }
    }

    /// How much a newer backup has brought of what a payload has of a writer.
    pub(super) fn received_here(
        &self,
        origin: &PayloadOrigin,
        read_ms: UnixMs,
        writer: Replica,
    ) -> Received {
        let there = origin.holds.get(&writer).max(origin.may.get(&writer));
        match there.zip(self.newest.get(&writer)) {
            Some((there, (at_ms, here))) if *at_ms > read_ms && here >= there => Received::All,
            _ => Received::Some,
        }
    }
}
