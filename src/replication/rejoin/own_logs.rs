//! Finds the keys to which this node has written since the last batches that the members had.

use super::ReplayedBatches;
use super::unreplicated::UnreplicatedKey;
use crate::identity::ReplicaIdentity;
use crate::outbound::BatchLog;
use crate::versions::Versions;
use crate::wire::KnownBatchLog;
use crate::wire::batch::DbKey;
use headcount_base::{Replica, Stamp};
use headcount_crdt::LocalContribution;
use headcount_store::{Baseline, Keys, Undrained};
use std::collections::BTreeMap;

/// The batch logs of the incarnation that this node gives up.
#[derive(Clone, Copy)]
pub(crate) struct OwnBatchLogs<'a> {
    pub(crate) identity: &'a ReplicaIdentity,
    pub(crate) versions: &'a Versions,
    /// The batch log of the current boot.
    pub(crate) present: &'a BatchLog,
    /// What other nodes have of the batch logs.
    pub(crate) known: &'a [KnownBatchLog],
}

impl OwnBatchLogs<'_> {
    /// The batch up to which the members had all of this batch log.
    pub(super) fn held(&self, batch_log: Replica) -> u64 {
        let known = self.known.iter().find(|known| known.epoch == batch_log.epoch);
        known.map_or(0, |known| known.held)
    }

    /// Returns the writes of the current boot that the members may lack, including undrained ones.
    /// The scope must hold all shards.
    pub(super) fn take_present(
        &self,
        keys: &mut Keys<'_>,
        replayed: &ReplayedBatches,
    ) -> Vec<UnreplicatedKey> {
        let (me, batch_log) = (self.identity.replica(), self.present);
        let (held, confirmed) = (self.held(me), batch_log.confirmed());
        // The baselines do not reach back to `held` if the batch log began before this boot, or if
        // the nodes that have confirmed later batches are in other groups or no longer members.
        let reach_back = held >= batch_log.before() && confirmed.is_within(held);
        let missing_from = if reach_back { batch_log.incomplete_from(held) } else { Some(0) };
        let noted = batch_log.baselines_after(held).into_iter();
        let noted = noted.filter(|(_, (seq, _))| missing_from.is_none_or(|from| *seq < from));
        let mut baselines: BTreeMap<DbKey, Baseline> =
            noted.map(|(key, (_, before))| (key, before)).collect();
        if missing_from.is_some() {
            let (all, delivered) = (keys.states().all_names(), replayed.baselines(me, held));
            let since = if reach_back { batch_log.stamp_at(held) } else { confirmed.upto(held) };
            for (key, before) in with_baselines(all, delivered, since) {
                baselines.entry(key).or_insert(before);
            }
        }
        let thinned_since = batch_log.thinned_since(held).filter(|_| missing_from.is_none());
        for Undrained { db, name, mut baseline } in Undrained::take_all(keys) {
            if let Some(since) = thinned_since {
                baseline = Baseline {
                    own: baseline.own.opened_by(since),
                    since: baseline.since.min(since),
                };
            }
            let known = baselines.entry((db, name));
            known.and_modify(|known| known.own.note_members_of(&baseline.own)).or_insert(baseline);
        }
        if let Some(since) = thinned_since {
            for (key, before) in with_baselines(keys.states().all_names(), BTreeMap::new(), since) {
                baselines.entry(key).or_insert(before);
            }
        }
        let of = |(key, before)| UnreplicatedKey::of(keys, key, before, (me, held));
        baselines.into_iter().filter_map(of).collect()
    }

    /// Returns the writes of earlier boots that the members may lack. The scope must hold all
    /// shards.
    pub(super) fn earlier(
        &self,
        keys: &Keys<'_>,
        replayed: &ReplayedBatches,
    ) -> Vec<UnreplicatedKey> {
        let (me, epochs) = (self.identity.replica(), self.identity.epochs());
        let mut unreplicated = Vec::new();
        for batch_log in epochs.others_than(me.epoch).map(|epoch| Replica { epoch, ..me }) {
            let (held, last) = (self.held(batch_log), self.versions.last_of(batch_log));
            if last > held {
                let of = |(key, before)| UnreplicatedKey::of(keys, key, before, (batch_log, held));
                let written = replayed.keys_after(batch_log, held, last);
                let written = written.map_or_else(|| keys.states().all_names(), Vec::from_iter);
                let delivered = replayed.baselines(batch_log, held);
                let since = epochs.confirmed(batch_log.epoch).upto(held);
                unreplicated.extend(with_baselines(written, delivered, since).filter_map(of));
            }
        }
        unreplicated
    }
}

/// Gives each key its `known` baseline, or one that says only that the writes up to `since` were
/// delivered.
fn with_baselines(
    keys: Vec<DbKey>,
    mut known: BTreeMap<DbKey, Baseline>,
    since: Stamp,
) -> impl Iterator<Item = (DbKey, Baseline)> {
    keys.into_iter().map(move |key| {
        let before = match known.remove(&key) {
            Some(known) => Baseline { since: known.since.max(since), ..known },
            None => Baseline { own: LocalContribution::default(), since },
        };
        (key, before)
    })
}
