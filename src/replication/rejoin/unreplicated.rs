//! Writes that a forgotten node may have to write again, because the members lack them. See
//! "Members that were away for too long" in docs/design/replication.md. A node that gets a new
//! identity by CLUSTER RESET uses the same code.

use super::saved;
use crate::base::{Name, Replica, Stamp};
use crate::crdt::{Key, LocalContribution};
use crate::replication::caller::Now;
use crate::replication::outbound::{Baseline, Stream};
use crate::replication::wire::batch::{DbKey, Deltas};
use crate::replication::wire::{KnownStream, VersionVector};
use crate::store::{KeyRef, Keys, Keyspace, Undrained};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A key as it was when its node was forgotten. The members may lack some of the writes to it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct UnreplicatedKey {
    db: u16,
    #[serde(with = "saved::name")]
    name: Name,
    #[serde(with = "saved::key")]
    state: Key,
    /// What `stream` had contributed to the key by the last batch that the members certainly have.
    before: Baseline,
    stream: Replica,
    /// The last batch of `stream` of which the members may have something. Once this node holds the
    /// stream up to there, it has everything that they have of it.
    upto: u64,
    /// The replica as which the key is written again. It is recorded before anything is sent as
    /// this replica, so that after a crash the key is not written again as another replica as well.
    again: Replica,
    /// The batch in which the key was written again. Until all members hold that batch, the key may
    /// have to be written once more.
    rewritten_in: Option<u64>,
}

impl UnreplicatedKey {
    /// Whether the key has to be compared now: everything that the members have of it has arrived,
    /// and the key was not written again yet.
    fn is_due(&self, holds: &VersionVector) -> bool {
        let has_come = holds.get(&self.stream).copied().unwrap_or(0) >= self.upto;
        has_come && self.rewritten_in.is_none()
    }

    /// Writes again what the store lacks of the key, and adds it to `deltas`. Returns false if
    /// nothing was lacking.
    fn write_again(&self, keyspace: &Keyspace, deltas: &mut Deltas, now: Now) -> bool {
        // If the key was written again before and that was lost too, the replica stays the same, so
        // that the key counts once.
        let UnreplicatedKey { db, name, state, before, stream, again, .. } = self;
        let theirs = keyspace.state(*db, name).unwrap_or_default();
        let key = state.reissue(*stream, Some(&before.own), before.since, *again, &theirs);
        let is_lacking = key != Key::default();
        if is_lacking {
            keyspace.merge_delta(*db, name, &key, now.wall_ms);
            deltas.push(*db, name, &key);
        }
        is_lacking
    }
}

/// The keys that this node may have to write again because it was forgotten.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct UnreplicatedKeys(Vec<UnreplicatedKey>);

impl UnreplicatedKeys {
    pub fn extend(&mut self, keys: Vec<UnreplicatedKey>) {
        self.0.extend(keys);
    }

    /// Whether there are keys to write again now. `holds` is what this node has of each stream.
    #[must_use]
    pub fn are_due(&self, holds: &VersionVector) -> bool {
        self.0.iter().any(|key| key.is_due(holds))
    }

    /// Writes the due keys again, and returns their deltas, which the caller sends in batch `seq`.
    /// A key of which the members have everything is removed from the list.
    pub fn write_due(
        &mut self,
        keyspace: &Keyspace,
        holds: &VersionVector,
        seq: u64,
        now: Now,
    ) -> Deltas {
        let mut deltas = Deltas::new(keyspace.stamp(now.wall_ms));
        self.0.retain_mut(|key| {
            if !key.is_due(holds) {
                return true;
            }
            key.rewritten_in = Some(seq);
            key.write_again(keyspace, &mut deltas, now)
        });
        deltas
    }

    /// Marks all keys as not written again yet, because the node has given up the stream in which
    /// it wrote them again.
    pub fn note_lost_stream(&mut self) {
        self.0.iter_mut().for_each(|key| key.rewritten_in = None);
    }

    /// Forgets the keys that were written again in batches up to `held`, which all members hold.
    pub fn drop_held(&mut self, held: u64) {
        self.0.retain(|key| key.rewritten_in.is_none_or(|seq| seq > held));
    }

    /// The databases and names of the keys that are not written again yet.
    pub fn waiting(&self) -> impl Iterator<Item = (u16, Vec<u8>)> {
        let waiting = self.0.iter().filter(|key| key.rewritten_in.is_none());
        waiting.map(|key| (key.db, key.name.to_vec()))
    }

    /// Number of keys that are not written again yet.
    #[must_use]
    pub fn count_waiting(&self) -> usize {
        self.0.iter().filter(|key| key.rewritten_in.is_none()).count()
    }
}

/// Which writes a node repeats under its new identity, of those that no other node has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Repeated {
    All,
    /// All but deletions. After CLUSTER RESET the node may join another cluster, in which its old
    /// deletions must not remove anything.
    ExceptDeletions,
}

/// The tail of one of this node's streams: the part that other nodes may lack.
pub struct StreamTail {
    stream: Replica,
    /// The replica as which doubtful writes are written again.
    again: Replica,
    /// The last batch of which any other node has something.
    upto: u64,
    /// Whether the stream began in an earlier run, so that all of it is compared with what the
    /// members have.
    is_earlier: bool,
    /// Baselines of the keys whose later writes no other node has.
    certain: BTreeMap<DbKey, Baseline>,
    /// Baselines of the keys of which another node may have some of the later writes.
    doubtful: BTreeMap<DbKey, Baseline>,
    /// Set if `stream` may have written to keys for which there is no baseline. The members had
    /// everything that was written to these keys up to this stamp.
    unnoted: Option<Stamp>,
}

impl StreamTail {
    fn new(stream: Replica, again: Replica, upto: u64) -> StreamTail {
        let (certain, doubtful) = (BTreeMap::new(), BTreeMap::new());
        StreamTail { stream, again, upto, is_earlier: false, certain, doubtful, unnoted: None }
    }

    /// The tail of the stream `me`, which the node writes in its present run. `known` is what other
    /// nodes have of it, and `is_divided` whether the cluster has several groups.
    #[must_use]
    pub fn of_present_run(
        stream: &Stream,
        me: Replica,
        again: Replica,
        known: KnownStream,
        is_divided: bool,
    ) -> StreamTail {
        let mut tail = StreamTail::new(me, again, known.upto);
        // Where baselines are missing, all that this node has contributed to any key is in doubt.
        let complete_until = stream.incomplete_from(known.held).unwrap_or(u64::MAX);
        for (key, (seq, before)) in stream.baselines_after(known.held) {
            if seq < complete_until {
                let is_certain = seq > known.upto;
                let baselines = if is_certain { &mut tail.certain } else { &mut tail.doubtful };
                baselines.insert(key, before);
            }
        }
        tail.unnoted = (complete_until < u64::MAX).then_some(Stamp::NEVER);
        if known.held < stream.before() || is_divided && !stream.shared().is_within(known.held) {
            // The baselines do not reach back that far. Either the stream began before this run, or
            // the members that have confirmed these batches were all of other groups.
            tail.doubt_all(stream.shared().upto(known.held));
        }
        tail
    }

    /// The tail of a stream that was written in an earlier run, of which no baselines are known.
    /// The members had everything that was written up to the stamp `since`.
    #[must_use]
    pub fn of_earlier_run(stream: Replica, again: Replica, upto: u64, since: Stamp) -> StreamTail {
        StreamTail {
            is_earlier: true,
            unnoted: Some(since),
            ..StreamTail::new(stream, again, upto)
        }
    }

    /// Puts all keys in doubt, because the baselines do not reach back to the first batch that
    /// other nodes may lack. The others had everything that was written up to the stamp `since`.
    fn doubt_all(&mut self, since: Stamp) {
        let certain = std::mem::take(&mut self.certain);
        self.doubtful.extend(certain);
        for before in self.doubtful.values_mut() {
            *before = Baseline { own: LocalContribution::default(), since };
        }
        (self.unnoted, self.is_earlier) = (Some(since), true);
    }

    /// Adds the keys that `stream` may have written to and for which there is no baseline. A
    /// tombstone does not name the node that deleted, so any key with one is among them. The scope
    /// must hold all shards.
    pub fn add_without_baseline(&mut self, held: &Keys<'_>, what: Repeated, now: Now) {
        let Some(since) = self.unnoted else { return };
        let is_written = |key: &Key| {
            key.mentions(self.stream) || what == Repeated::All && key.has_tombstones(now.wall_ms)
        };
        let written = held.names_where(is_written).into_iter();
        for key in written.filter(|key| !self.certain.contains_key(key)).collect::<Vec<_>>() {
            let before = Baseline { own: LocalContribution::default(), since };
            let is_doubtful = self.upto > 0 || self.is_earlier;
            let baselines = if is_doubtful { &mut self.doubtful } else { &mut self.certain };
            baselines.entry(key).or_insert(before);
        }
    }

    /// Adds the writes that were not drained yet. The scope must hold all shards.
    pub fn add_undrained(&mut self, held: &mut Keys<'_>) {
        for Undrained { db, name, baseline, since } in held.take_undrained() {
            let baselines = match self.doubtful.contains_key(&(db, name.clone())) {
                true => &mut self.doubtful,
                false => &mut self.certain,
            };
            let known = baselines.entry((db, name));
            known
                .and_modify(|known| known.own.note_members_of(&baseline))
                .or_insert_with(|| Baseline { own: baseline.clone(), since });
        }
    }

    /// The keys that have to be compared with the members' states, once these have arrived.
    pub fn doubtful(&self, held: &Keys<'_>) -> Vec<UnreplicatedKey> {
        let (stream, again, upto) = (self.stream, self.again, self.upto);
        let unreplicated = |((db, name), before): (&DbKey, &Baseline)| {
            let state = held.unsealed_state(KeyRef::new(*db, name))?;
            let (db, name, before) = (*db, name.clone(), before.clone());
            Some(UnreplicatedKey {
                db,
                name,
                state,
                before,
                stream,
                upto,
                again,
                rewritten_in: None,
            })
        };
        self.doubtful.iter().filter_map(unreplicated).collect()
    }

    /// The writes that are repeated at once, as contributions of `new`.
    pub fn certain(
        &self,
        held: &Keys<'_>,
        new: Replica,
        what: Repeated,
        now: Now,
    ) -> Vec<(u16, Name, Key)> {
        let again = |((db, name), before): (&DbKey, &Baseline)| {
            let state = held.unsealed_state(KeyRef::new(*db, name))?;
            let own = Some(&before.own);
            let mut again = state.reissue(self.stream, own, before.since, new, &Key::default());
            if what == Repeated::ExceptDeletions {
                again.drop_tombstones(now.wall_ms);
            }
            (again != Key::default()).then_some((*db, name.clone(), again))
        };
        self.certain.iter().filter_map(again).collect()
    }
}
