//! Keeps the baselines of batches that have left the window although a member may lack them.

use super::baselines::Baselines;
use super::batch_log::WindowLimits;
use super::thinning::{ThinnedBatches, Thinning};
use crate::wire::batch::DbKey;
use headcount_base::Stamp;
use headcount_crdt::LocalContribution;
use headcount_store::Baseline;
use std::borrow::Cow;
use std::collections::{BTreeMap, btree_map};
use std::num::NonZeroU64;
use std::ops::RangeInclusive;

/// The number of keys whose baselines are freed in one step, which takes about a millisecond.
const FREED_AT_ONCE: usize = 4_096;

/// The approximate size of a baseline, with its share of the tree.
const NOTE_BYTES: usize = 128;

/// The baselines of a key, each with its batch, in ascending order.
#[derive(Debug)]
enum KeyNotes {
    /// Nearly every key has one baseline, with at most an integer cell.
    Plain {
        seq: NonZeroU64,
        since: Stamp,
        opened: Stamp,
        added: u64,
        subtracted: u64,
    },
    Any(Vec<(u64, Baseline)>),
}

impl KeyNotes {
    fn of(seq: u64, before: Baseline) -> KeyNotes {
        let plain = || match before.own {
            LocalContribution {
                opened,
                added,
                subtracted,
                float: None,
                score: None,
                members: None,
            } => {
                let (added, subtracted) = (added.try_into().ok()?, subtracted.try_into().ok()?);
                Some(KeyNotes::Plain {
                    seq: NonZeroU64::new(seq)?,
                    since: before.since,
                    opened,
                    added,
                    subtracted,
                })
            }
            _ => None,
        };
        plain().unwrap_or_else(|| KeyNotes::Any(vec![(seq, before)]))
    }

    fn all(&self) -> Cow<'_, [(u64, Baseline)]> {
        match *self {
            KeyNotes::Plain { seq, since, opened, added, subtracted } => {
                let (added, subtracted) = (added.into(), subtracted.into());
                let own = LocalContribution { opened, added, subtracted, ..Default::default() };
                Cow::Owned(vec![(seq.get(), Baseline { own, since })])
            }
            KeyNotes::Any(ref all) => Cow::Borrowed(all),
        }
    }

    fn last_seq(&self) -> u64 {
        match self {
            KeyNotes::Plain { seq, .. } => seq.get(),
            KeyNotes::Any(all) => all.last().map_or(0, |(seq, _)| *seq),
        }
    }

    fn edit(&mut self, edit: impl FnOnce(&mut Vec<(u64, Baseline)>)) {
        let mut all = match self {
            KeyNotes::Any(all) => std::mem::take(all),
            KeyNotes::Plain { .. } => self.all().into_owned(),
        };
        edit(&mut all);
        *self = KeyNotes::Any(all);
    }
}

/// The baselines of dropped batches.
#[derive(Debug, Default)]
pub(crate) struct DroppedBaselines {
    notes: BTreeMap<DbKey, KeyNotes>,
    /// Discarded baselines whose memory has yet to be freed.
    discarded: Vec<btree_map::IntoIter<DbKey, KeyNotes>>,
    /// Number of baselines, counting both keys and collection members.
    count: usize,
    /// The last batch whose baselines were recorded.
    last: u64,
    /// The first batch that has lost baselines to the limit; 0 if none has.
    lost_from: u64,
    /// The last batch that has lost baselines to the limit; 0 if none has.
    lost_until: u64,
    thinning: Thinning,
    /// The batches at which a member's copy may end, each with a stamp up to which it completes the
    /// writes.
    end_stamps: Vec<(u64, Stamp)>,
}

impl DroppedBaselines {
    /// Records the baselines of a dropped batch, which must be later than all earlier ones. Each
    /// member's copy of the batch log ends within one of the ranges `possible_ends`, so a baseline
    /// is needed only if a copy may end between the key's previous baseline and this one. Recording
    /// stops with the key that reaches the limit.
    pub(crate) fn note(
        &mut self,
        (seq, upto): (u64, Stamp),
        baselines: &Baselines,
        possible_ends: &[RangeInclusive<u64>],
        limits: WindowLimits,
    ) {
        self.last = seq;
        let is_end = |seq: &u64| possible_ends.iter().any(|ends| ends.contains(seq));
        if is_end(&seq) {
            if self.end_stamps.len() == self.end_stamps.capacity() {
                self.end_stamps.retain(|(seq, _)| is_end(seq));
                self.end_stamps.reserve(self.end_stamps.len());
            }
            self.end_stamps.push((seq, upto));
        }
        let is_large = self.bytes() as u64 >= limits.thinned_from_bytes;
        let old_upto = self.thinning.note((seq, upto), possible_ends, is_large);
        let ends_after = |noted: u64| {
            possible_ends.iter().any(|ends| *ends.start() < seq && *ends.end() >= noted)
        };
        for (key, mut before) in baselines.iter() {
            if let Some(since) = old_upto {
                before.own = before.own.opened_by(since);
                if before.own == LocalContribution::default() {
                    continue;
                }
            }
            if self.count >= limits.notes {
                return self.note_lost(seq);
            }
            let mut added = 1 + before.own.members_noted();
            match self.notes.get_mut(&key) {
                None => _ = self.notes.insert(key, KeyNotes::of(seq, before)),
                Some(known) if ends_after(known.last_seq()) => {
                    known.edit(|it| it.push((seq, before)))
                }
                Some(_) if before.own.members.is_none() => continue,
                Some(known) => known.edit(|all| {
                    if let Some((_, Baseline { own, .. })) = all.last_mut() {
                        let noted = own.members_noted();
                        own.note_members_of(&before.own);
                        added = own.members_noted() - noted;
                    }
                }),
            }
            self.count += added;
        }
    }

    pub(crate) fn bytes(&self) -> usize {
        self.count * NOTE_BYTES
    }

    /// A stamp up to which the batches up to `seq` have all writes, if one is known.
    pub(crate) fn stamp_at(&self, seq: u64) -> Option<Stamp> {
        self.end_stamps.iter().rfind(|(end, _)| *end <= seq).map(|(_, upto)| *upto)
    }

    pub(crate) fn thinned_after(&self, seq: u64) -> Option<ThinnedBatches> {
        self.thinning.after(seq)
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

    /// All baselines of a key from batches after `seq`, in the order of the batches.
    pub(crate) fn after(&self, key: &DbKey, seq: u64) -> impl Iterator<Item = (u64, Baseline)> {
        let notes = self.notes.get(key).into_iter().flat_map(|it| it.all().into_owned());
        notes.filter(move |(noted, _)| *noted > seq)
    }

    /// For each key, the first recorded batch after `seq` and the baseline before it. The baseline
    /// includes members that only later batches change.
    pub(crate) fn all_after(&self, seq: u64) -> impl Iterator<Item = (&DbKey, (u64, Baseline))> {
        self.notes.iter().filter_map(move |(key, notes)| {
            let notes = notes.all();
            let mut later = notes.iter().filter(|(noted, _)| *noted > seq);
            let (noted, mut before) = later.next()?.clone();
            later.for_each(|(_, later)| before.own.note_members_of(&later.own));
            Some((key, (noted, before)))
        })
    }

    /// The first batch whose baselines may be missing; `None` if none is missing after `seq`.
    pub(crate) fn incomplete_from(&self, seq: u64) -> Option<u64> {
        let thinned = self.thinned_after(seq);
        match (seq < self.lost_until).then_some(self.lost_from) {
            _ if thinned.is_some_and(|it| !it.is_exact_for(seq)) => Some(0),
            lost_from => lost_from,
        }
    }

    #[cfg(test)]
    pub(crate) fn count(&self) -> usize {
        self.count
    }
}
