//! Tells the store which tombstones a key has.

use super::Key;
use crate::canonical::hash_tag;
use crate::{Generation, Tombstones};
use headcount_base::Tag;
use smallvec::SmallVec;
use xxhash_rust::xxh3::Xxh3Default;

impl Key {
    /// A hash that changes whenever more is reset or expires, and is 0 if nothing is reset or
    /// expired. It leaves out the tombstones of members, which [`Key::has_member_tombstones`]
    /// reports.
    pub fn tombstones_hash(&self, now_ms: u64) -> u64 {
        let mut hasher = Xxh3Default::new();
        let mut any = false;
        for generation in &self.generations {
            let mark = match generation.is_past(now_ms) {
                // A later deadline may revive the generation, so its deletions count, too.
                true => hash_of(generation.deadline.tag()) ^ generation.tombstones_hash(),
                false if generation.is_offer() => hash_of(generation.deadline.tag()),
                false => generation.tombstones_hash(),
            };
            any |= mark != 0;
            hasher.update(&generation.id.stamp.0.to_le_bytes());
            hasher.update(&mark.to_le_bytes());
        }
        if any { hasher.digest().max(1) } else { 0 }
    }

    /// Whether any collection has tombstones of members, or any overlay has unstable cells.
    pub fn has_member_tombstones(&self) -> bool {
        let mut members =
            self.generations.iter().flat_map(|generation| generation.collections.each());
        members.any(|(_, members)| members.has_member_tombstones())
            || self.generations.iter().any(|generation| generation.counter.has_unstable_cells())
    }

    /// Whether bits or registers are reset that may have lost their tags on another node.
    pub fn has_late_resets(&self) -> bool {
        self.generations.iter().any(|generation| generation.counter.has_late_resets())
    }

    /// Whether `theirs` has a write of a bit that has lost its tag here, with another result.
    pub fn has_bits_contradicted_by(&self, theirs: &Key) -> bool {
        theirs.generations.iter().any(|theirs| {
            let found = self.generations.binary_search_by_key(&theirs.id, Generation::id);
            found.is_ok_and(|at| {
                self.generations[at].counter.has_bits_contradicted_by(&theirs.counter)
            })
        })
    }

    pub fn drop_generations(&mut self, is_done: impl Fn(&Generation) -> bool) {
        self.generations.retain(|generation| !is_done(generation));
    }

    /// Removes the expired generations other than the newest one, and returns each as a key.
    #[must_use]
    pub fn take_superseded(&mut self, now_ms: u64) -> Vec<Key> {
        let newest = self.newest().map(Generation::id);
        let mut superseded = Vec::new();
        for generation in std::mem::take(&mut self.generations) {
            match generation.is_past(now_ms) && Some(generation.id) != newest {
                true => superseded.push(Key { generations: [generation].into() }),
                false => self.generations.push(generation),
            }
        }
        superseded
    }

    /// Puts back what [`Key::take_superseded`] has removed.
    pub fn put_back(&mut self, superseded: impl IntoIterator<Item = Key>) {
        self.generations.extend(superseded.into_iter().flat_map(|key| key.generations));
        self.generations.sort_by_key(Generation::id);
        debug_assert!(self.generations.is_sorted_by(|one, next| one.id < next.id), "{self:?}");
    }

    /// The ids of the expired generations.
    pub fn expired(&self, now_ms: u64) -> SmallVec<Tag, 1> {
        let expired = self.generations.iter().filter(|generation| generation.is_past(now_ms));
        expired.map(Generation::id).collect()
    }

    /// Whether any of these generations exists and has not expired.
    pub fn has_any_present(&self, ids: &[Tag], now_ms: u64) -> bool {
        self.present(now_ms).any(|generation| ids.contains(&generation.id()))
    }

    /// The id and the deadline's tag of each generation that has a deadline but no value.
    pub fn unused_deadlines(&self) -> SmallVec<(Tag, Tag), 1> {
        let empty =
            self.generations.iter().filter(|it| it.deadline.tag() != Tag::NEVER && !it.has_value());
        empty.map(|it| (it.id, it.deadline.tag())).collect()
    }

    /// Whether any of these [`Key::unused_deadlines`] now has a live value under it.
    pub fn uses_any(&self, deadlines: &[(Tag, Tag)], now_ms: u64) -> bool {
        self.present(now_ms)
            .any(|it| deadlines.contains(&(it.id, it.deadline.tag())) && it.has_value())
    }

    /// Makes the next [`Key::take_delta`] return the whole key, because no peer has received any of
    /// it.
    pub fn mark_all_unsent(&mut self, tombstones: Tombstones) {
        self.generations.iter_mut().for_each(|it| it.counter.mark_overlays_unsent());
        self.collections_mut().for_each(|members| members.mark_all_unsent(tombstones));
    }
}

/// A hash of the tag that is never 0.
fn hash_of(tag: Tag) -> u64 {
    let mut hasher = Xxh3Default::new();
    hash_tag(&mut hasher, tag);
    hasher.digest().max(1)
}
