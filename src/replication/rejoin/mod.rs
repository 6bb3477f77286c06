//! Rule R8: a node that the cluster has removed comes back as a new incarnation. It drops its data
//! and fetches that of the members. Then it merges its undelivered writes and its tombstones under
//! their original tags (see "Members that were away for too long" in docs/design/replication.md).

mod own_logs;
mod refusal;
mod refused;
mod replayed_batches;
mod saved;
mod unreplicated;

use super::caller::Now;
use super::groups::Division;
use super::members::MembershipView;
use super::peers::PeerTable;
use super::versions::VersionReports;
use super::wire::batch::Deltas;
use super::wire::{BootId, VersionVector, vector};
use headcount_base::{MonoMs, Name, NodeId, Replica, key_slot};
use headcount_crdt::{Key, Kind, MissingWrites};
use headcount_store::{Keyspace, is_hidden};
use std::collections::{BTreeMap, BTreeSet};
use unreplicated::UnreplicatedKey;

pub(crate) use own_logs::OwnBatchLogs;
pub(crate) use refusal::check;
pub(crate) use refused::{RejoinMode, has_met};
pub(crate) use replayed_batches::ReplayedBatches;
pub(crate) use unreplicated::UnreplicatedKeys;

/// Size at which a batch of undelivered writes is cut.
const BATCH_BYTES_MAX: usize = 16 << 20;

/// What a node that was removed still has to do.
#[derive(Debug, Default)]
pub(crate) struct Rejoining {
    /// The writes that the members may lack.
    unreplicated: UnreplicatedKeys,
    /// Number of keys in `unreplicated` whose writes were not sent yet.
    waiting: usize,
    /// The batches in which the undelivered writes were sent.
    sent: VersionVector,
    /// The members that have to be back before this node can rejoin.
    awaited: Vec<NodeId>,
    /// When the members first refused this incarnation.
    refused_since_ms: Option<MonoMs>,
    /// The members of other groups that were asked for keys, each with its boot id.
    asked: BTreeMap<NodeId, BootId>,
    replayed: ReplayedBatches,
    /// The prefixes that this node has served with a quorum of the cluster that has removed it.
    pub(crate) served: Vec<Vec<u8>>,
    /// Whether a later primary has all writes that this node has acknowledged under `served`.
    pub(crate) has_successor: bool,
}

/// How much of the members' data a rejoining node has fetched, beyond a finished round with its own
/// group.
pub(crate) struct Fetched<'a> {
    pub(crate) reports: VersionReports<'a>,
    /// Tells which keys other groups keep; `None` if all nodes keep all keys.
    pub(crate) division: Option<&'a Division>,
    /// Whether all members of other groups have sent the keys that they were asked for.
    pub(crate) has_all_remote: bool,
}

impl Rejoining {
    /// Continues a rejoin that an earlier boot of `node` has begun. `holds` is what that boot had.
    pub(crate) fn restored(
        unreplicated: UnreplicatedKeys,
        replayed: ReplayedBatches,
        node: NodeId,
        holds: &VersionVector,
    ) -> Rejoining {
        let waiting = unreplicated.waiting().count();
        let mut sent = holds.clone();
        sent.retain(|batch_log, _| {
            batch_log.node_id() == node && waiting < unreplicated.all().len()
        });
        Rejoining { unreplicated, waiting, sent, replayed, ..Rejoining::default() }
    }

    /// The size of the batches of earlier boots that are kept.
    pub(crate) fn replayed_bytes(&self) -> usize {
        self.replayed.bytes()
    }

    /// The writes that the members may lack.
    pub(crate) fn unreplicated(&self) -> &UnreplicatedKeys {
        &self.unreplicated
    }

    /// Number of keys whose writes were not sent yet.
    pub(crate) fn waiting(&self) -> usize {
        self.waiting
    }

    /// Whether a member that has the batches of `me` up to `seq` also has all of this node's writes
    /// from before its removal.
    pub(crate) fn is_delivered_by(&self, me: Replica, seq: u64) -> bool {
        self.waiting == 0 && self.sent.get(&me).is_none_or(|sent| seq >= *sent)
    }

    /// The members that have to be back before this node can rejoin after its removal.
    pub(crate) fn awaited(&self) -> &[NodeId] {
        &self.awaited
    }

    /// Empties the store, which continues as the replica `new`. What the members may lack is kept
    /// for [`Rejoining::merge_due`].
    pub(crate) fn set_aside(
        &mut self,
        keyspace: &Keyspace,
        old: OwnBatchLogs<'_>,
        new: Replica,
        now: Now,
    ) {
        let are_delivered = self.sent.iter().all(|(batch_log, seq)| {
            old.known.iter().all(|known| known.epoch != batch_log.epoch || known.held >= *seq)
        });
        let Rejoining { mut unreplicated, replayed, .. } = std::mem::take(self);
        keyspace.converter().change_replica_id(new, now.wall_ms.get(), |keys| {
            let all = unreplicated.all_mut();
            let undelivered = |key: UnreplicatedKey| match key.sent_in {
                None => Some(key),
                Some(_) if are_delivered => None,
                Some(_) => key.read(keys),
            };
            *all = std::mem::take(all).into_iter().filter_map(undelivered).collect();
            all.extend(old.take_present(keys, &replayed));
            all.extend(old.earlier(keys, &replayed));
            Vec::new()
        });
        (self.waiting, self.unreplicated) = (unreplicated.all().len(), unreplicated);
    }

    /// Makes the store continue as the replica `new` after CLUSTER RESET, and returns what it
    /// keeps: the writes that `old` does not list as known. Deletions are left out, because they
    /// must not remove anything in a cluster that the node joins later.
    pub(crate) fn reset(
        &mut self,
        keyspace: &Keyspace,
        old: OwnBatchLogs<'_>,
        new: Replica,
        now: Now,
    ) -> Deltas {
        let replayed = std::mem::take(self).replayed;
        let mut deltas = Deltas::new(keyspace.stamp(now.wall_ms.get()));
        keyspace.converter().change_replica_id(new, now.wall_ms.get(), |keys| {
            let mut kept = Vec::new();
            for key in old.take_present(keys, &replayed) {
                let mut state =
                    key.part(&Key::default(), None, MissingWrites::Deleted, now.wall_ms);
                state.drop_tombstones(now.wall_ms.get());
                if state != Key::default() {
                    deltas.push(key.db, &key.name, &state);
                    kept.push((key.db, key.name, state));
                }
            }
            kept
        });
        deltas
    }

    /// Asks the members of other groups for the waiting keys that have moved or are moving, and
    /// returns whether all have answered. Rounds bring only the keys that this node keeps.
    pub(crate) fn fetch_remote(
        &mut self,
        view: &MembershipView,
        division: &Division,
        peers: &mut PeerTable,
    ) -> bool {
        let mut has_all = true;
        for entry in view.others().filter(|entry| !view.is_in_my_group(entry.node)) {
            let Some(peer) = peers.get_mut(&entry.node) else { return false };
            if self.asked.insert(entry.node, peer.boot_id()) != Some(peer.boot_id()) {
                let remote = self.unreplicated.waiting().filter(|key| is_remote(key, division));
                peer.sync.fetch(remote.map(|key| (key.db, key.name.to_vec())));
                peer.request_gap_keys();
            }
            has_all &= !peer.sync.is_fetching();
        }
        has_all
    }

    /// Merges the waiting writes of each key for which the members' data is completely fetched. The
    /// caller sends the results as the batches after `last`.
    pub(crate) fn merge_due(
        &mut self,
        keyspace: &Keyspace,
        fetched: &Fetched<'_>,
        last: u64,
        now: Now,
    ) -> Vec<Deltas> {
        let mut batches: Vec<Deltas> = Vec::new();
        if !self.unreplicated.waiting().any(|key| fetched.missing(key).is_some()) {
            return batches;
        }
        let archived = self.archived(keyspace, now);
        self.unreplicated.all_mut().retain_mut(|key| {
            let Some(missing) = fetched.missing(key).filter(|_| key.sent_in.is_none()) else {
                return true;
            };
            let theirs = keyspace.states().get(key.db, &key.name).unwrap_or_default();
            let archived = archived.get(&(key.db, key.name.clone()));
            let part = key.part(&theirs, archived, missing, now.wall_ms);
            // Such a string was never acknowledged, or a successor has deleted it since.
            let would_revive = self.has_successor
                && self.served.iter().any(|prefix| key.name.starts_with(prefix))
                && !is_hidden(key.db)
                && part.kind(now.wall_ms.get()) == Some(Kind::String)
                && theirs.kind(now.wall_ms.get()).is_none();
            if part == Key::default() || would_revive {
                return false;
            }
            keyspace.merge_delta(key.db, &key.name, &part, now.wall_ms.get());
            let open = batches.pop_if(|batch| batch.bytes() < BATCH_BYTES_MAX);
            let mut batch = open.unwrap_or_else(|| Deltas::new(keyspace.stamp(now.wall_ms.get())));
            batch.push(key.db, &key.name, &part);
            batches.push(batch);
            key.sent_in = Some(last + batches.len() as u64);
            true
        });
        self.unreplicated.all_mut().shrink_to_fit();
        self.waiting = self.unreplicated.waiting().count();
        if !batches.is_empty() {
            vector::raise(
                &mut self.sent,
                fetched.reports.identity.replica(),
                last + batches.len() as u64,
            );
        }
        batches
    }

    /// The tombstones that the members have archived for the waiting keys.
    fn archived(&self, keyspace: &Keyspace, now: Now) -> BTreeMap<(u16, Name), Key> {
        if !keyspace.archives().contains(keyspace.me().node, now.wall_ms.get()) {
            return BTreeMap::new();
        }
        let wanted: BTreeSet<_> =
            self.unreplicated.waiting().map(|key| (key.db, key.name.clone())).collect();
        keyspace.archives().read(&wanted, now.wall_ms.get())
    }

    /// Drops the batches of earlier boots once a member holds them, or no member is left. They stay
    /// while a majority lacks them, because that can remove this node along with the holders.
    pub(crate) fn drop_replayed(&mut self, reports: VersionReports<'_>) {
        let others = || reports.view.others().map(|entry| entry.node);
        let quorum = reports.view.quorum();
        self.replayed.discard_held(|batch_log, last| {
            let holds =
                |node| reports.of(node).is_some_and(|it| it.holds.get(&batch_log) >= Some(&last));
            let lacking = others().filter(|node| quorum.contains(node) && !holds(*node)).count();
            others().next().is_none() || others().any(holds) && 2 * lacking <= quorum.len()
        });
    }

    /// Drops the writes that were sent, once all members hold them.
    pub(crate) fn drop_held(&mut self, reports: VersionReports<'_>) {
        if !self.sent.is_empty() && reports.all_hold(&self.sent) {
            self.sent.clear();
            let keys = self.unreplicated.all_mut();
            keys.retain(|key| key.sent_in.is_none());
            keys.shrink_to_fit();
        }
    }
}

impl Fetched<'_> {
    /// Tells how to interpret delivered writes to a key that the members' state lacks; `None` while
    /// more of that state may arrive.
    fn missing(&self, key: &UnreplicatedKey) -> Option<MissingWrites> {
        let VersionReports { versions, view, .. } = self.reports;
        if self.division.is_some_and(|division| is_remote(key, division)) {
            if !self.has_all_remote {
                return None;
            }
            let (slot_map, slot) = (view.slot_map(), key_slot(&key.name));
            let owner = slot_map.assignment(slot).owner();
            // A group that was removed as a whole may come back with its keys.
            if !view.members().any(|entry| slot_map.group_of(entry.node) == owner) {
                return Some(MissingWrites::Unknown);
            }
        }
        if versions.held(key.batch_log) >= key.held {
            return Some(MissingWrites::Deleted);
        }
        // The members that had the batch log have lost their data since.
        self.reports.has_compared_since(MonoMs::ZERO).then_some(MissingWrites::Unknown)
    }
}

/// Whether another group may have more of a key than this node's group.
fn is_remote(key: &UnreplicatedKey, division: &Division) -> bool {
    !is_hidden(key.db) && division.is_remote(key.db, &key.name)
}
