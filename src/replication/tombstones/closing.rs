//! Closes a GC cycle in steps, because millions of keys may have expired or been deleted in it.

use super::gc_cycle::SharedTombstones;
use crate::caller::Now;
use crate::wire::VersionVector;
use headcount_store::{CHUNK_KEYS, EndedGcCycle, Keyspace};
use std::sync::Arc;

/// How far the closing of the current GC cycle has come.
#[derive(Debug, Default)]
pub(super) enum Closing {
    #[default]
    NotDue,
    /// The collector has discarded its lists, and the store does not know that yet.
    Discarded,
    /// The store notes all keys whose tombstones no list names.
    Relisting,
    /// Peers wait until everything that has expired is causally stable here, so the GC cycle has to
    /// list all of it.
    Sweeping,
    Listing(Box<ListedGcCycle>),
}

/// A GC cycle that has ended, with the keys that are listed so far.
#[derive(Debug)]
pub(crate) struct ListedGcCycle {
    pub(super) ended: EndedGcCycle,
    pub(super) at: Now,
    /// Whether it lists all that had expired. During CLIENT PAUSE it cannot.
    pub(super) is_swept: bool,
    /// What this node held when the cycle ended, if it may have merged more since.
    pub(super) holds: Option<VersionVector>,
    pub(super) keys: Vec<SharedTombstones>,
}

impl Closing {
    /// Handles about `budget` keys. Returns the GC cycle once all of them are listed.
    pub(super) fn step(
        &mut self,
        keyspace: &Keyspace,
        holds: &VersionVector,
        budget: usize,
        now: Now,
    ) -> Option<ListedGcCycle> {
        if matches!(self, Closing::Discarded) {
            keyspace.collector().discard_lists();
            *self = Closing::Relisting;
        }
        if matches!(self, Closing::Relisting) && keyspace.collector().relist(budget) {
            *self = Closing::Sweeping;
        }
        let mut listed = match std::mem::take(self) {
            Closing::Listing(listed) => *listed,
            Closing::Sweeping => {
                let swept = keyspace.expirer().expire_step(now.wall_ms.get(), budget);
                if swept >= Some(budget) {
                    *self = Closing::Sweeping;
                    return None;
                }
                let (ended, is_swept) =
                    (keyspace.collector().end_gc_cycle(now.wall_ms.get()), swept.is_some());
                ListedGcCycle { ended, at: now, is_swept, holds: None, keys: Vec::new() }
            }
            other => {
                *self = other;
                return None;
            }
        };
        if listed.list(keyspace, budget) {
            return Some(listed);
        }
        listed.holds.get_or_insert_with(|| holds.clone());
        *self = Closing::Listing(Box::new(listed));
        None
    }
}

impl ListedGcCycle {
    pub(crate) fn has_keys(&self) -> bool {
        !self.keys.is_empty()
    }

    /// Lists up to `budget` more keys. Returns whether that were all.
    fn list(&mut self, keyspace: &Keyspace, mut budget: usize) -> bool {
        let (mut chunk, mut has_more) = (Vec::new(), true);
        while has_more && budget > 0 {
            let before = chunk.len();
            has_more = keyspace.collector().list_next(&mut self.ended, &mut chunk);
            budget = budget.saturating_sub((chunk.len() - before).max(1));
            if chunk.len() >= CHUNK_KEYS || !chunk.is_empty() && (!has_more || budget == 0) {
                self.keys.push(Arc::from(chunk.as_slice()));
                chunk.clear();
            }
        }
        !has_more
    }
}
