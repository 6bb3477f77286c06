//! Cancels the increments of repeated commands while their counter is locked for a merge, so that
//! no client reads or takes a count twice (rule O3 of docs/design/once.md).

use crate::forms::Entry;
use crate::key::KeyRef;
use crate::table::{Keyspace, Part, Shard};
use headcount_crdt::{Field, Kind, Progress, Score};

/// Cancels the increments that are known to be repeated.
#[derive(Clone, Copy)]
pub(crate) struct Canceller<'k> {
    pub(super) keyspace: &'k Keyspace,
}

impl Canceller<'_> {
    /// Cancels what a merge has shown to be repeated in these parts of a key.
    #[cold]
    pub(super) fn cancel_in_parts(
        self,
        shard: &mut Shard,
        key: KeyRef<'_>,
        parts: &[Part],
        now_ms: u64,
    ) {
        parts.iter().for_each(|part| self.cancel_in_part(shard, key, part, now_ms));
    }

    /// Cancels the repeated increments in the counters about which the node has learned something
    /// new. The caller blocks scripts, and holds no key.
    pub(crate) fn cancel_unreviewed(self, now_ms: u64) {
        for (db, name, part) in self.keyspace.once.repeats.take_unreviewed() {
            let key = KeyRef::new(db, &name);
            if self.keyspace.database(db.into()).is_some() {
                self.keyspace.purge_in_steps(key, now_ms);
                let mut shard = self.keyspace.shard(self.keyspace.lock_of(key)).write();
                self.keyspace.purge_expired(&mut shard, key, now_ms);
                self.cancel_in_part(&mut shard, key, &part, now_ms);
            }
        }
    }

    fn cancel_in_part(self, shard: &mut Shard, key: KeyRef<'_>, part: &Part, now_ms: u64) {
        let Some(entry) = shard.find(key.hash, key.name) else { return };
        let cells =
            self.keyspace.once.repeats.review(key, part, &self.progress_of(entry, part, now_ms));
        if cells.is_empty() {
            return;
        }
        self.keyspace.amend(shard, key, now_ms, |_, state, write| {
            let cancel = |repeats| match part.kind {
                Kind::Hash => state.cancel_counts_of::<Field>(write, &part.member, repeats),
                Kind::SortedSet => state.cancel_counts_of::<Score>(write, &part.member, repeats),
                _ => state.cancel_counts(now_ms, repeats),
            };
            cells.iter().map(cancel).fold(false, |any, has_changed| any | has_changed)
        });
    }

    fn progress_of(self, entry: &Entry, part: &Part, now_ms: u64) -> Progress {
        match part.kind {
            Kind::Hash => Progress::of(&entry.values::<Field>(&part.member, now_ms)),
            Kind::SortedSet => Progress::of(&entry.values::<Score>(&part.member, now_ms)),
            // The key may have become a large collection, which `to_key` would copy.
            _ if entry.kind(now_ms) != Some(Kind::String) => Progress::default(),
            _ => entry.to_key(self.keyspace.me()).progress(now_ms),
        }
    }
}
