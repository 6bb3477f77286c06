//! The tombstones of a collection's members.
//!
//! They are kept in the scan order of the live members. So one cursor covers both, and a scan
//! cannot miss a member that is removed or added again meanwhile.

use super::Tombstone;
use super::packed::table::scan_position;
use headcount_base::Name;
use std::collections::BTreeMap;
use std::collections::btree_map::Values;

/// Tombstones by the names of their members.
#[derive(Clone, Debug, Default)]
pub(super) struct TombstoneMap<V>(BTreeMap<(u32, Name), Tombstone<V>>);

fn key_of(name: Name) -> (u32, Name) {
    (scan_position(&name), name)
}

impl<V> TombstoneMap<V> {
    pub(super) fn len(&self) -> usize {
        self.0.len()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn get(&self, name: &[u8]) -> Option<&Tombstone<V>> {
        if self.is_empty() { None } else { self.0.get(&key_of(Name::from_slice(name))) }
    }

    pub(super) fn remove(&mut self, name: &[u8]) -> Option<Tombstone<V>> {
        if self.is_empty() { None } else { self.0.remove(&key_of(Name::from_slice(name))) }
    }

    pub(super) fn insert(&mut self, name: Name, tombstone: Tombstone<V>) {
        self.0.insert(key_of(name), tombstone);
    }

    pub(super) fn retain(&mut self, is_kept: impl Fn(&Tombstone<V>) -> bool) {
        self.0.retain(|_, tombstone| is_kept(tombstone));
    }

    pub(super) fn take_all(&mut self) -> impl Iterator<Item = (Name, Tombstone<V>)> + use<V> {
        std::mem::take(&mut self.0).into_iter().map(|((_, name), tombstone)| (name, tombstone))
    }

    pub(super) fn keys(&self) -> impl Iterator<Item = &Name> {
        self.0.keys().map(|(_, name)| name)
    }

    pub(super) fn values(&self) -> Values<'_, (u32, Name), Tombstone<V>> {
        self.0.values()
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (&Name, &Tombstone<V>)> {
        self.0.iter().map(|((_, name), tombstone)| (name, tombstone))
    }

    pub(super) fn iter_mut(&mut self) -> impl Iterator<Item = (&Name, &mut Tombstone<V>)> {
        self.0.iter_mut().map(|((_, name), tombstone)| (name, tombstone))
    }

    /// The tombstones from a position in scan order on, each with its position.
    pub(super) fn iter_from(&self, from: u32) -> impl Iterator<Item = (u64, &Name, &Tombstone<V>)> {
        let later = self.0.range((from, Name::from_slice(&[]))..);
        later.map(|((position, name), tombstone)| (u64::from(*position), name, tombstone))
    }
}
