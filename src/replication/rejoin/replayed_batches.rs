//! The batches of earlier boots that the members may lack, as the log had them at the start.
//!
//! Baselines are only in memory. A node that was removed after a restart derives them from these
//! batches: its last delivered delta of a key shows what the members have received.

use crate::identity::Epochs;
use crate::wire::batch::{DbKey, read_batch};
use headcount_base::Replica;
use headcount_crdt::LocalContribution;
use headcount_store::Baseline;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// The size of the batches that are kept at each end of a batch log's unconfirmed part.
const END_BYTES_MAX: usize = 4 << 20;
/// The number of batch logs of which batches are kept.
const BATCH_LOGS_MAX: usize = 4;

/// The unconfirmed batches of this node's latest batch logs.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct ReplayedBatches(BTreeMap<Replica, Ends>);

/// The members' copy ends in `early` if this node was cut off, and in `late` if another was away.
#[derive(Clone, Debug, Default, PartialEq)]
struct Ends {
    early: Payloads,
    late: Payloads,
}

/// The numbers and payloads of batches, in ascending order.
#[derive(Clone, Debug, Default, PartialEq)]
struct Payloads {
    batches: VecDeque<(u64, Vec<u8>)>,
    bytes: usize,
}

impl Payloads {
    fn push(&mut self, seq: u64, payload: Vec<u8>) {
        self.bytes += payload.len();
        self.batches.push_back((seq, payload));
    }

    fn pop(&mut self) -> Option<(u64, Vec<u8>)> {
        self.batches.pop_front().inspect(|(_, payload)| self.bytes -= payload.len())
    }

    fn discard_upto(&mut self, last: u64) {
        while self.batches.front().is_some_and(|(seq, _)| *seq <= last) {
            self.pop();
        }
    }

    fn get(&self, seq: u64) -> Option<&[u8]> {
        let at = self.batches.binary_search_by_key(&seq, |(seq, _)| *seq).ok()?;
        Some(&self.batches[at].1)
    }
}

impl ReplayedBatches {
    /// Adds the next batch of a batch log.
    pub(crate) fn push(&mut self, batch_log: Replica, seq: u64, payload: &[u8]) {
        if payload.len() > END_BYTES_MAX {
            return;
        }
        let Ends { early, late } = self.0.entry(batch_log).or_default();
        late.push(seq, payload.to_vec());
        while late.bytes > END_BYTES_MAX
            && let Some((seq, payload)) = late.pop()
        {
            if early.bytes + payload.len() <= END_BYTES_MAX {
                early.push(seq, payload);
            }
        }
    }

    /// Discards the batches that all members have confirmed, and those of old batch logs.
    pub(crate) fn discard_confirmed(&mut self, epochs: &Epochs) {
        self.0.retain(|batch_log, Ends { early, late }| {
            let last = epochs.confirmed(batch_log.epoch).last();
            early.discard_upto(last);
            late.discard_upto(last);
            early.bytes + late.bytes > 0
        });
        if self.0.len() > BATCH_LOGS_MAX {
            let has_batches = |epoch: &u32| self.0.keys().any(|it| it.epoch == *epoch);
            let latest = epochs.latest_first().filter(has_batches).take(BATCH_LOGS_MAX);
            let latest: Vec<u32> = latest.collect();
            self.0.retain(|batch_log, _| latest.contains(&batch_log.epoch));
        }
    }

    pub(crate) fn bytes(&self) -> usize {
        self.0.values().map(|Ends { early, late }| early.bytes + late.bytes).sum()
    }

    /// Discards each batch log for whose last batch `is_held` returns true.
    pub(crate) fn discard_held(&mut self, is_held: impl Fn(Replica, u64) -> bool) {
        self.0.retain(|batch_log, ends| {
            ends.late.batches.back().is_some_and(|(last, _)| !is_held(*batch_log, *last))
        });
    }

    /// The keys in the batches after `held`, up to `last`; `None` if one of these is missing.
    pub(super) fn keys_after(
        &self,
        batch_log: Replica,
        held: u64,
        last: u64,
    ) -> Option<BTreeSet<DbKey>> {
        let mut keys = BTreeSet::new();
        for seq in held..last {
            let (_, states) = read_batch(self.get(batch_log, seq + 1)?).ok()?;
            keys.extend(states.iter().map(|it| it.key()));
        }
        Some(keys)
    }

    /// What the batch log had contributed by batch `held` to the keys of its last batches.
    pub(super) fn baselines(&self, batch_log: Replica, held: u64) -> BTreeMap<DbKey, Baseline> {
        let mut baselines: BTreeMap<DbKey, Baseline> = BTreeMap::new();
        let batches = (1..=held).rev().map_while(|seq| read_batch(self.get(batch_log, seq)?).ok());
        for (head, states) in batches {
            for received in states.into_iter().rev() {
                // The clock does not follow a peer's stamp that is too far ahead.
                let since = received.state.max_stamp().min(head.stamp);
                let blank = || Baseline { own: LocalContribution::default(), since };
                let known = baselines.entry(received.key()).or_insert_with(blank);
                known.since = known.since.max(since);
                received.state.into_key().complete_own(batch_log, &mut known.own);
            }
        }
        baselines
    }

    fn get(&self, batch_log: Replica, seq: u64) -> Option<&[u8]> {
        let Ends { early, late } = self.0.get(&batch_log)?;
        early.get(seq).or_else(|| late.get(seq))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_ends_of_a_long_batch_log_are_kept_until_it_is_held() {
        let (me, mut replayed) = (Replica { node: 1, epoch: 1 }, ReplayedBatches::default());
        (1..=9).for_each(|seq| replayed.push(me, seq, &vec![0; END_BYTES_MAX / 2]));
        replayed.discard_held(|_, last| last <= 8);
        let kept: Vec<u64> = (1..=9).filter(|seq| replayed.get(me, *seq).is_some()).collect();
        assert_eq!(kept, [1, 2, 8, 9]);
        replayed.discard_held(|_, last| last <= 9);
        assert_eq!(replayed, ReplayedBatches::default());
    }

    #[test]
    fn only_the_latest_batch_logs_are_kept() {
        let (mut epochs, mut replayed) = (Epochs::default(), ReplayedBatches::default());
        for epoch in [9, 1, 8, 2, 7, 3] {
            epochs.take(epoch, true);
            replayed.push(Replica { node: 1, epoch }, 1, b"batch");
            replayed.discard_confirmed(&epochs);
        }
        assert!(replayed.0.keys().map(|it| it.epoch).eq([2, 3, 7, 8]));
    }
}
