//! Keeps the baselines of batches that have left the window although a member may lack them.

use super::baselines::Baselines;
use crate::wire::batch::DbKey;
use headcount_store::Baseline;
use std::collections::{BTreeMap, btree_map};
use std::ops::RangeInclusive;

/// The number of keys whose baselines are freed in one step, which takes about a millisecond.
const FREED_AT_ONCE: usize = 4_096;

/// The baselines of dropped batches: for each key, a list in ascending order of batch numbers.
#[derive(Debug, Default)]
pub(crate) struct DroppedBaselines {
    notes: BTreeMap<DbKey, Vec<(u64, Baseline)>>,
    /// Discarded baselines whose memory has yet to be freed.
    discarded: Vec<btree_map::IntoIter<DbKey, Vec<(u64, Baseline)>>>,
    /// Number of baselines, counting both keys and collection members.
    count: usize,
    /// The last batch whose baselines were recorded.
    last: u64,
    /// The first batch that has lost baselines to the limit; 0 if none has.
    lost_from: u64,
    /// The last batch that has lost baselines to the limit; 0 if none has.
    lost_until: u64,
}

impl DroppedBaselines {
    /// Records the baselines of a dropped batch, which must be later than all earlier ones. Each
    /// member's copy of the batch log ends within one of the ranges `possible_ends`, so a baseline
    /// is needed only if a copy may end between the key's previous baseline and this one. Recording
    /// stops with the key that reaches `notes_max` baselines.
    pub(crate) fn note(
        &mut self,
        seq: u64,
        baselines: &Baselines,
        possible_ends: &[RangeInclusive<u64>],
        notes_max: usize,
    ) {
        self.last = seq;
        for (key, before) in baselines.iter() {
            if self.count >= notes_max {
                return self.note_lost(seq);
            }
            let known = self.notes.entry(key).or_default();
            let ends_between = |noted: u64| {
                possible_ends.iter().any(|ends| *ends.start() < seq && *ends.end() >= noted)
            };
            if let Some((_, known)) = known.last_mut().filter(|(noted, _)| !ends_between(*noted)) {
                let noted = known.own.members_noted();
                known.own.note_members_of(&before.own);
                self.count += known.own.members_noted() - noted;
                continue;
            }
            self.count += 1 + before.own.members_noted();
            known.push((seq, before));
        }
    }

    fn note_lost(&mut self, seq: u64) {
        if self.lost_until == 0 {
            tracing::warn!(
                "A member has been away for so long that this node no longer records for each key what \
                 the member lacks. If the cluster removes this node, it has to compare all keys when \
                 it rejoins"
            );
        }
        if self.lost_from == 0 {
            self.lost_from = seq;
        }
        self.lost_until = seq;
    }

    /// Discards all baselines if none is of a batch after `all_have`, which all members have.
    pub(crate) fn discard_if_confirmed(&mut self, all_have: u64) {
        if self.last > 0 && all_have >= self.last {
            let DroppedBaselines { notes, mut discarded, .. } = std::mem::take(self);
            discarded.push(notes.into_iter());
            self.discarded = discarded;
        }
        self.discarded.pop_if(|notes| notes.nth(FREED_AT_ONCE).is_none());
    }

    /// Whether further calls of [`DroppedBaselines::discard_if_confirmed`] would free memory.
    pub(crate) fn is_freeing(&self) -> bool {
        !self.discarded.is_empty()
    }

    /// The first recorded batch after `seq` that changes a key, and the baseline before it.
    pub(crate) fn first_after(&self, key: &DbKey, seq: u64) -> Option<&(u64, Baseline)> {
        first_after(self.notes.get(key)?, seq)
    }

    /// All baselines of a key from batches after `seq`, in the order of the batches.
    pub(crate) fn after(&self, key: &DbKey, seq: u64) -> impl Iterator<Item = &Baseline> {
        let notes = self.notes.get(key).into_iter().flatten();
        notes.filter(move |(noted, _)| *noted > seq).map(|(_, before)| before)
    }

    /// For each key, the first recorded batch after `seq` and the baseline before it. The baseline
    /// includes members that only later batches change.
    pub(crate) fn all_after(&self, seq: u64) -> impl Iterator<Item = (&DbKey, (u64, Baseline))> {
        self.notes.iter().filter_map(move |(key, notes)| {
            let mut later = notes.iter().filter(|(noted, _)| *noted > seq);
            let (noted, mut before) = later.next()?.clone();
            later.for_each(|(_, later)| before.own.note_members_of(&later.own));
            Some((key, (noted, before)))
        })
    }

    /// Whether baselines of batches after `seq` may be missing.
    pub(crate) fn is_incomplete_after(&self, seq: u64) -> bool {
        seq < self.lost_until
    }

    /// The first batch whose baselines may be missing; `None` if none is missing after `seq`.
    pub(crate) fn incomplete_from(&self, seq: u64) -> Option<u64> {
        self.is_incomplete_after(seq).then_some(self.lost_from)
    }

    #[cfg(test)]
    pub(crate) fn count(&self) -> usize {
        self.count
    }
}

fn first_after(notes: &[(u64, Baseline)], seq: u64) -> Option<&(u64, Baseline)> {
    notes.iter().find(|(noted, _)| *noted > seq)
}
