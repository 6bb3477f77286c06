//! Folds the state of retired writers in all generations of a key (docs/design/folding.md).

use super::Key;
use crate::{
    Field, Fold, FoldChange, FoldStep, Generation, RetiredWriters, Score, Tombstones, Value, Write,
};
use headcount_base::{Name, Replica, Stamp};

impl Key {
    /// Whether a fold would change the key's counter.
    pub fn has_foldable_counter(&self, fold: &Fold, now_ms: u64) -> bool {
        let change = FoldChange::Step(FoldStep::Propose, fold);
        self.present(now_ms).any(|it| it.counter.fold_change(change, &it.counter).is_some())
    }

    /// Takes a step of a fold in the counter and in some members. Returns whether peers have to
    /// receive a change.
    pub fn fold(&mut self, write: &Write, step: FoldStep, fold: &Fold, names: &[Name]) -> bool {
        let mut has_changed = false;
        for Generation { counter, collections, .. } in self.present_mut(write.now_ms) {
            let change = names
                .is_empty()
                .then(|| counter.fold_change(FoldChange::Step(step, fold), counter));
            has_changed |= change.flatten().inspect(|change| counter.merge(change)).is_some();
            for members in collections.each_mut() {
                for name in names {
                    has_changed |= members.fold_member(name, (step, fold), write.tombstones);
                }
            }
        }
        has_changed
    }

    /// Drops retired writers from the causal contexts of the collections.
    pub fn prune_contexts(&mut self, retired: &RetiredWriters) {
        self.collections_mut().for_each(|members| members.prune_context(retired));
    }

    /// Resets the counter cells that `newer` has folded, so that they count once when the two
    /// states are merged.
    pub fn supersede_by(&mut self, newer: &Key, change: FoldChange<'_>, tombstones: Tombstones) {
        for mine in &mut self.generations {
            let Some(theirs) = newer.generations.iter().find(|it| it.id == mine.id) else {
                continue;
            };
            let resets = mine.counter.fold_change(change, &theirs.counter);
            resets.inspect(|resets| mine.counter.merge(resets));
            supersede::<()>(mine, theirs, change, tombstones);
            supersede::<Field>(mine, theirs, change, tombstones);
            supersede::<Score>(mine, theirs, change, tombstones);
        }
    }

    /// As [`Count::omit_inactive`](crate::Count::omit_inactive), for any counter.
    pub fn omit_inactive(&mut self, active: &[Replica], since: Stamp) {
        let lasting = self.generations.iter_mut().filter(|it| it.deadline.is_clear_since(since));
        lasting.for_each(|generation| generation.counter.omit_inactive(active));
    }
}

fn supersede<V: Value>(
    mine: &mut Generation,
    newer: &Generation,
    change: FoldChange<'_>,
    tombstones: Tombstones,
) {
    if let Some((mine, newer)) = mine.collections.get_mut::<V>().zip(newer.members()) {
        mine.supersede_by(newer, change, tombstones);
    }
}
