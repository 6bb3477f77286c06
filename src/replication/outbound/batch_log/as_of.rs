//! Tells from the baselines what this node had contributed to its keys as of some batch.

use super::BatchLog;
use crate::wire::batch::DbKey;
use headcount_base::{Name, Stamp};
use headcount_crdt::{Kind, LocalContribution};
use headcount_store::Baseline;
use std::collections::BTreeMap;

/// This node's contribution to a key as of some batch, as far as it is known.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum AsOf {
    /// The node has contributed nothing since that batch.
    Unchanged,
    Was(LocalContribution),
    /// The baselines from that time were dropped.
    Unknown,
}

impl BatchLog {
    /// This node's contribution to a key as of batch `seq`; `own` is the contribution now.
    pub(crate) fn as_of(&self, db: u16, name: &[u8], own: &LocalContribution, seq: u64) -> AsOf {
        let (key, missing_from) = ((db, Name::from_slice(name)), self.incomplete_from(seq));
        match self.baselines_of(&key, seq).next() {
            _ if seq < self.before => AsOf::Unknown,
            Some((noted, before)) if missing_from.is_none_or(|it| noted < it) => {
                AsOf::Was(before.own)
            }
            _ if missing_from.is_some() => AsOf::Unknown,
            _ => self.without_baseline(own, seq),
        }
    }

    /// This node's contribution to a field of a hash as of batch `seq`; `own` is the contribution
    /// now. The first later batch that changes the key need not change the field, so later
    /// baselines are searched too.
    pub(crate) fn field_as_of(
        &self,
        key: &DbKey,
        field: &[u8],
        own: &LocalContribution,
        seq: u64,
    ) -> AsOf {
        if seq < self.before || self.incomplete_from(seq).is_some() {
            return AsOf::Unknown;
        }
        let mut baselines = self.baselines_of(key, seq).map(|(_, before)| before);
        let Some(first) = baselines.next() else { return self.without_baseline(own, seq) };
        let noted = |before: &Baseline| before.own.member(Kind::Hash, field).cloned();
        // A field to which this node had contributed nothing has no baseline.
        let before = noted(&first).or_else(|| baselines.find_map(|later| noted(&later)));
        AsOf::Was(before.unwrap_or_else(|| own.opened_by(first.since)))
    }

    /// Returns the keys that batches after `seq` change, each with the first such batch and its
    /// baseline.
    pub(crate) fn baselines_after(&self, seq: u64) -> BTreeMap<DbKey, (u64, Baseline)> {
        let noted = self.dropped_baselines.all_after(seq);
        let mut baselines: BTreeMap<DbKey, (u64, Baseline)> =
            noted.map(|(key, note)| (key.clone(), note)).collect();
        for kept in self.later(seq) {
            for (key, before) in kept.baselines.iter() {
                let known = baselines.entry(key);
                known
                    .and_modify(|(_, known)| known.own.note_members_of(&before.own))
                    .or_insert_with(|| (kept.seq, before));
            }
        }
        baselines.into_iter().map(|(key, note)| (key, self.corrected(note, seq))).collect()
    }

    /// The first batch for which [`BatchLog::baselines_after`] may lack keys, or name too late a
    /// batch; `None` if its result is complete.
    pub(crate) fn incomplete_from(&self, seq: u64) -> Option<u64> {
        self.dropped_baselines.incomplete_from(seq)
    }

    /// If some batches after `seq` were thinned, returns a stamp for the keys that have no baseline
    /// after `seq`. Their writes up to it are in the batches up to `seq`, and later ones are not.
    pub(crate) fn thinned_since(&self, seq: u64) -> Option<Stamp> {
        self.dropped_baselines.thinned_after(seq).map(|thinned| thinned.since)
    }

    /// The baselines of a key after batch `seq`, each with its batch.
    fn baselines_of(&self, key: &DbKey, seq: u64) -> impl Iterator<Item = (u64, Baseline)> {
        let kept = self.later(seq).flat_map(move |kept| {
            kept.baselines.iter().filter(move |(at, _)| at == key).map(|(_, it)| (kept.seq, it))
        });
        let all = self.dropped_baselines.after(key, seq).chain(kept);
        all.map(move |note| self.corrected(note, seq))
    }

    /// Takes out of a baseline what the thinned batches between `seq` and its own batch have added.
    fn corrected(&self, (noted, before): (u64, Baseline), seq: u64) -> (u64, Baseline) {
        match self.dropped_baselines.thinned_after(seq).filter(|it| it.first <= noted) {
            Some(it) => (
                noted,
                Baseline { own: before.own.opened_by(it.since), since: before.since.min(it.since) },
            ),
            None => (noted, before),
        }
    }

    fn without_baseline(&self, own: &LocalContribution, seq: u64) -> AsOf {
        self.thinned_since(seq).map_or(AsOf::Unchanged, |since| AsOf::Was(own.opened_by(since)))
    }
}
