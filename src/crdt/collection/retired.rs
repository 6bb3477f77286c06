//! What a collection does with the cells, dots and causal context of retired writers
//! (docs/design/folding.md).

use super::counting::is_folded;
use super::dots::Dot;
use super::layout::packed::REPLICAS_MAX;
use super::member::Member;
use super::{Collection, Series, Structured, Value};
use crate::{Fold, FoldChange, FoldStep, ReplicaMap, RetiredWriters, Tombstones};
use headcount_base::{Name, Replica, Stamp};
use std::collections::BTreeSet;

/// A larger collection keeps its causal context, which is small beside its members.
const PRUNED_MAX: usize = 4_096;

/// The result of a step in the search for members that can be folded.
#[derive(Debug, Default)]
pub struct FoldSearch {
    pub names: Vec<Name>,
    /// Where the search continues; 0 at the end.
    pub cursor: u64,
    /// Whether the search has to be repeated once tombstones have been collected.
    pub is_postponed: bool,
    /// Whether the causal context has writers that it does not need.
    pub can_be_pruned: bool,
}

/// What a fold changes for a member that describes the series of its collection.
pub struct PartFold<V> {
    /// The writers whose dots are removed from the member.
    pub(crate) removed: Vec<Replica>,
    /// The member that takes over their counts, and the value to merge into it.
    pub(crate) sum: Option<(Name, V)>,
}

impl<V: Value> Member<V> {
    /// Returns the member without the retired dots on which neither its existence nor its deadline
    /// depends. Every member of the cluster has these dots, so a removal covers them with the rest.
    fn without_retired_dots(&self, retired: &RetiredWriters) -> Option<Member<V>> {
        self.dots().get(1)?;
        let addition = self.dots().iter().filter(|it| it.is_addition()).max_by_key(|it| it.tag());
        let needed = [addition, self.latest(), self.decided().map(|(dot, _)| dot)];
        let author = self.value.clearing_write().map(|tag| tag.replica);
        let is_redundant = |dot: &Dot| {
            dot.is_live()
                && retired.contains(dot.replica)
                && !needed.contains(&Some(dot))
                && author != Some(dot.replica)
        };
        let mut rest = self.dots().iter().any(is_redundant).then(|| self.clone())?;
        rest.kill(is_redundant);
        (rest.expiry() == self.expiry()).then_some(rest)
    }

    /// Removes the dots that a fold may have removed from the `newer` state.
    fn kill_dots_before(&mut self, newer: &Member<V>) {
        let (latest, set_at) = (newer.latest().map(Dot::tag), newer.expiry().set_at);
        self.kill(|dot| {
            Some(dot.tag()) < latest
                && dot.expiry().set_at <= set_at
                && newer.dots().iter().all(|it| it.replica != dot.replica)
        });
    }

    /// Returns the member after a step of a fold; `None` if that changes nothing.
    fn folded(&self, step: FoldStep, fold: &Fold) -> Option<Member<V>> {
        let mut after =
            (step == FoldStep::Commit).then(|| self.without_retired_dots(&fold.writers)).flatten();
        if let Some(change) = self.value.fold_change(FoldChange::Step(step, fold), &self.value) {
            after.get_or_insert_with(|| self.clone()).value.merge(&change);
        }
        after.filter(|after| after.expiry() == self.expiry())
    }
}

impl<V: Value> Collection<V> {
    /// Looks for members that a fold changes, among about `count` from a cursor on.
    pub(super) fn search_foldable(&self, fold: &Fold, cursor: u64, count: usize) -> FoldSearch {
        if V::IS_STREAM {
            return self.search_parts(&fold.writers, cursor, count);
        }
        let can_be_pruned = cursor == 0 && self.pruned_context(&fold.writers).is_some();
        // Resets in live members are collected only once no further ones follow for a while.
        if !V::STAMPS_DEADLINES || self.has_reset_parts() {
            return FoldSearch {
                can_be_pruned,
                is_postponed: V::STAMPS_DEADLINES,
                ..FoldSearch::default()
            };
        }
        let (cursor, names) = self.members.scan(cursor, count);
        let is_foldable = |name: &&[u8]| {
            self.live_member(name).is_some_and(|member| {
                [FoldStep::Propose, FoldStep::Commit]
                    .iter()
                    .any(|it| member.folded(*it, fold).is_some())
            })
        };
        let names = names.into_iter().filter(is_foldable).map(Name::from_slice).collect();
        FoldSearch { names, cursor, can_be_pruned, is_postponed: false }
    }

    /// As [`Collection::search_foldable`], for a type whose table describes its series.
    fn search_parts(&self, retired: &RetiredWriters, cursor: u64, count: usize) -> FoldSearch {
        let can_be_pruned = cursor == 0 && self.pruned_context(retired).is_some();
        let in_series = if cursor == 0 { self.series.long_lived() } else { Vec::new() };
        let (cursor, mut names) = self.members.scan(cursor, count);
        names.extend(in_series.iter().map(|name| &**name));
        let mut writers = self.tracking.iter().flat_map(|it| it.seen.tags()).map(|it| it.replica);
        let is_postponed = writers.any(|it| retired.contains(it) && V::has_in_series(self, it));
        let is_foldable = |name: &&[u8]| V::fold_of(self, name, retired).is_some();
        let names = names.into_iter().filter(is_foldable).map(Name::from_slice).collect();
        FoldSearch { names, cursor, is_postponed, can_be_pruned }
    }

    /// Folds a member that describes the series. That adds no dot, so a concurrent deletion leaves
    /// nothing.
    fn fold_part(
        &mut self,
        name: &[u8],
        PartFold { removed, sum }: PartFold<V>,
        tombstones: Tombstones,
    ) -> Option<()> {
        let mut after = self.live_member(name)?.into_owned();
        after.kill(|dot| removed.contains(&dot.replica));
        self.merge_member(name, &after, tombstones.gc_cycle());
        self.note_removed(name);
        sum.into_iter().for_each(|(name, value)| self.correct(&name, value, tombstones));
        Some(())
    }

    /// Whether the removal of a member that `writer` has added may not be confirmed yet.
    pub(crate) fn awaits_collection(&self, name: &[u8], writer: Replica) -> bool {
        self.reset_vector.get(writer).is_some() || self.tombstones.get(name).is_some()
    }

    /// Takes a step of a fold in a member, and returns whether that has changed it.
    pub(super) fn fold_member(
        &mut self,
        name: &[u8],
        (step, fold): (FoldStep, &Fold),
        tombstones: Tombstones,
    ) -> bool {
        if V::IS_STREAM {
            let change = (step == FoldStep::Commit).then(|| V::fold_of(self, name, &fold.writers));
            return change.flatten().and_then(|it| self.fold_part(name, it, tombstones)).is_some();
        }
        let Some(after) = self.live_member(name).and_then(|it| it.folded(step, fold)) else {
            return false;
        };
        self.merge_member(name, &after, tombstones.gc_cycle());
        self.note_removed(name);
        true
    }

    /// Resets the cells that `newer` has folded ([`FoldChange::Supersede`]).
    pub(crate) fn supersede_by(
        &mut self,
        newer: &Collection<V>,
        change: FoldChange<'_>,
        tombstones: Tombstones,
    ) {
        let is_comparison = matches!(change, FoldChange::SupersedeIfIncluded);
        for (name, theirs) in newer.live().filter(|(_, it)| is_comparison || is_folded(&it.value)) {
            let mine = self.get(&name).unwrap_or_default();
            if is_comparison {
                self.edit_live(&name, tombstones.gc_cycle(), |it| it.kill_dots_before(&theirs));
            }
            if let Some(resets) = mine.fold_change(change, &theirs.value) {
                self.correct(&name, resets, tombstones);
            }
        }
    }

    /// The causal context without the retired writers that it does not need; `None` if it has none.
    /// A deletion sends tombstones for the dots that the context does not cover.
    fn pruned_context(&self, retired: &RetiredWriters) -> Option<ReplicaMap<Stamp>> {
        let in_sequence = if V::IS_SEQUENCE { self.series.len() } else { 0 };
        let is_small = self.members.len() + in_sequence + self.tombstones.len() <= PRUNED_MAX;
        let seen = &self.tracking.as_ref().filter(|_| is_small)?.seen;
        seen.iter().find(|(writer, _)| retired.contains(*writer))?;
        let mut writers = BTreeSet::<Replica>::new();
        let mut add = |it: &Member<V>| writers.extend(it.dots().iter().map(|dot| dot.replica));
        self.members.iter().for_each(|it| add(&it.member()));
        self.series.iter().take(in_sequence).for_each(|(_, it)| add(&it));
        if V::RECORDS_GAPS {
            // Any dot beyond the context would count as a causal gap.
            self.dead().for_each(|(_, it)| add(&it));
            self.series
                .partly_reset()
                .iter()
                .filter_map(|it| self.series.get(it))
                .for_each(|it| add(&it));
        } else if writers.len() > REPLICAS_MAX {
            writers.clear();
        }
        let is_kept =
            |it| !retired.contains(it) || writers.contains(&it) || V::has_in_series(self, it);
        let kept: ReplicaMap<Stamp> =
            seen.iter().filter(|(writer, _)| is_kept(*writer)).map(|(by, at)| (by, *at)).collect();
        (kept.len() < seen.len()).then_some(kept)
    }

    /// Drops what this node knows of retired writers beyond their members. Peers need not learn it.
    pub(super) fn prune_context(&mut self, retired: &RetiredWriters) {
        let Some((seen, tracking)) = self.pruned_context(retired).zip(self.tracking.as_mut())
        else {
            return;
        };
        self.series
            .drop_writers(&mut self.index, &|it| retired.contains(it) && seen.get(it).is_none());
        tracking.seen = seen;
        tracking.latest_dots.iter_mut().for_each(|dots| dots.retain(|it, _| !retired.contains(it)));
        // A table lists every writer that it has ever had.
        for (name, member) in self.members.drain() {
            self.members.put(self.members.location_for(&name), &name, member);
        }
    }
}
