//! The replication state that a node keeps on disk beside its keys.

use super::compat::StoredWrites;
use super::{
    DIVIDED_STATE, JournalRecord, REPLICA_STATE, RESERVED_MS, STATE_IN_SAME_GROUPS,
    STATE_IN_SAME_VIEW,
};
use crate::absence::ArrivedNames;
use crate::admission::Provenance;
use crate::groups::SlotMap;
use crate::identity::Epochs;
use crate::versions::Inbound;
use crate::wire::message::TrailingField;
use crate::wire::{
    Departures, FenceRecord, NamesId, ProtocolVersion, VersionVector, ViewEntry, VoterRecord,
    vector,
};
use headcount_base::{NodeId, Replica, Stamp, UnixMs, is_planted};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// A node's identity, version vectors and membership view, stored with the keys that they describe.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct ReplicaState {
    pub(crate) node: NodeId,
    pub(crate) incarnation: u64,
    pub(crate) holds: VersionVector,
    pub(crate) may: VersionVector,
    pub(crate) inbound: BTreeMap<Replica, Inbound>,
    pub(crate) view: Arc<Vec<ViewEntry>>,
    /// Only earlier releases have stored any entry.
    pub(crate) unused: VersionVector,
    pub(crate) quorum: Vec<NodeId>,
    /// Only earlier releases have stored any.
    pub(crate) stored_writes: Vec<StoredWrites>,
    /// Upper bound of the state that this node has collected.
    pub(crate) collected: VersionVector,
    /// The node has issued no stamp later than this one.
    pub(crate) reserved: Stamp,
    pub(crate) epochs: Epochs,
    /// The count of record groups for peers, up to the one that contains this state.
    pub(crate) record_groups: u64,
    /// This field is stored after the others, in a record of the kind [`DIVIDED_STATE`].
    #[serde(skip)]
    pub(crate) slot_map: SlotMap,
    /// The protocol version that all members have announced, so that a node which restarts while
    /// one is away goes on using it. This number and the next six fields end each record.
    /// Records of earlier releases may end before any of them.
    #[serde(skip)]
    pub(crate) common_version: ProtocolVersion,
    #[serde(skip)]
    pub(crate) unfetched: Unfetched,
    #[serde(skip)]
    pub(crate) departures: Departures,
    /// When a lost group was restored (Unix ms), for as long as that keeps nodes from folding.
    #[serde(skip)]
    pub(crate) restored_ms: Option<UnixMs>,
    /// The voters of `primary-quorum`.
    #[serde(skip)]
    pub(crate) voters: VoterRecord,
    #[serde(skip)]
    pub(crate) fences: Vec<FenceRecord>,
    /// A record omits this field if it is that of the previous one.
    #[serde(skip)]
    pub(crate) provenance: Provenance,
    /// The time (Unix ms) after which writes are missing, if the node keeps no log and stopped
    /// without a snapshot.
    #[serde(skip)]
    pub(crate) stale_since_ms: Option<UnixMs>,
    /// The old names of the `fences`, if this state was loaded. They have records of their own.
    #[serde(skip)]
    pub(crate) old_names: BTreeMap<NamesId, ArrivedNames>,
}

/// What precedes the slot map in a record. Only earlier releases have stored any nodes.
type UnusedNodes = Option<Vec<(NodeId, u64)>>;

/// What a node may lack although its version vectors do not show it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Unfetched {
    /// Whether the node has begun to fetch the data of its group, and has not finished.
    pub(crate) is_partial: bool,
    /// The members with which the node still has to compare itself.
    pub(crate) nodes: Vec<NodeId>,
    /// The Unix time in milliseconds since which writes of others may be missing, if that is long
    /// ago.
    pub(crate) since_ms: TrailingField<Option<UnixMs>>,
}

/// Why a node cannot continue with the data in its directory.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CannotResume {
    #[error(
        "the log is out of date, because node {node:08x} has run without it since. Loading it would bring \
         back deleted data. Move the log away, and the node fetches the data from its peers"
    )]
    Outdated { node: NodeId },
    #[error(
        "the data is that of group '{group}', and cluster-group is another one. Set it back, or start the node with \
         an empty `dir`"
    )]
    OtherGroup { group: String },
}

impl ReplicaState {
    /// The node's id.
    pub fn node(&self) -> NodeId {
        self.node
    }

    /// Encodes this state as a self-contained journal record.
    pub fn record(&self) -> JournalRecord {
        let mut payload = postcard::to_vec(self).unwrap_or_default();
        if !self.slot_map.is_divided() {
            return self.finish(REPLICA_STATE, payload, true);
        }
        payload.extend(postcard::to_vec(&UnusedNodes::None).unwrap_or_default());
        payload.extend(self.slot_map.to_bytes());
        self.finish(DIVIDED_STATE, payload, true)
    }

    /// Encodes this state as a journal record that may omit what has not changed since `before`,
    /// the last recorded state.
    pub(crate) fn record_after(&self, before: Option<&ReplicaState>) -> JournalRecord {
        let Some(before) = before.filter(|before| before.slot_map == self.slot_map) else {
            return self.record();
        };
        let changes = self.changes_since(before);
        let (kind, state) = match &changes {
            Some(changes) => (STATE_IN_SAME_VIEW, changes),
            None if self.slot_map.is_divided() => (STATE_IN_SAME_GROUPS, self),
            None => (REPLICA_STATE, self),
        };
        let payload = postcard::to_vec(state).unwrap_or_default();
        state.finish(kind, payload, self.provenance != before.provenance)
    }

    fn vectors(&self) -> [&VersionVector; 4] {
        [&self.holds, &self.may, &self.collected, &self.provenance.confirmed.by_all.upto]
    }

    fn vectors_mut(&mut self) -> [&mut VersionVector; 4] {
        let confirmed = &mut self.provenance.confirmed.by_all.upto;
        [&mut self.holds, &mut self.may, &mut self.collected, confirmed]
    }

    /// The content of a [`STATE_IN_SAME_VIEW`] record, if that is possible and much shorter.
    fn changes_since(&self, before: &ReplicaState) -> Option<ReplicaState> {
        let is_long = self.may.history_digest() != 0 || self.view.len() > 2 * self.quorum.len() + 1;
        let mut changes = (is_long && self.view == before.view).then(|| self.clone())?;
        changes.view = Arc::default();
        for (vector, before) in changes.vectors_mut().into_iter().zip(before.vectors()) {
            before.exceeding(vector).next().is_none().then_some(())?;
            *vector = vector::beyond(vector, before);
        }
        Some(changes)
    }

    /// Appends the fields that end each record.
    fn finish(&self, kind: u8, mut payload: Vec<u8>, has_provenance: bool) -> JournalRecord {
        let restored_ms = self.restored_ms.unwrap_or(UnixMs::ZERO).get().to_le_bytes();
        let first = (self.common_version.to_stored(), &self.unfetched, &self.departures);
        // Each 0 fills a field that only earlier releases have used.
        let rest = (first, restored_ms, 0u8, &self.voters, 0u8, &self.departures.displaced_minutes);
        payload.extend(postcard::to_vec(&(rest, &self.fences)).unwrap_or_default());
        if has_provenance {
            payload.extend(postcard::to_vec(&self.provenance).unwrap_or_default());
        }
        JournalRecord { kind, payload }
    }

    /// Fills in from `before` the fields that a record of this `kind` omits.
    pub(crate) fn completed(mut self, kind: u8, before: &ReplicaState) -> ReplicaState {
        if kind == STATE_IN_SAME_VIEW {
            self.view = before.view.clone();
            for (vector, before) in self.vectors_mut().into_iter().zip(before.vectors()) {
                vector::join(vector, before);
                // With a history, the next record need not copy the entries.
                if vector.history_digest() == 0 {
                    vector.settle(&[]);
                }
            }
        }
        if kind != STATE_IN_SAME_GROUPS {
            self.stored_writes.clone_from(&before.stored_writes);
        }
        ReplicaState { slot_map: before.slot_map.clone(), ..self }
    }

    /// Completes a state that was recorded without a slot map: the node is in the same group as
    /// `before`, and knows no other.
    pub(crate) fn stay_in_group_of(&mut self, before: &ReplicaState) {
        let group = before.slot_map.group_of(before.node);
        self.slot_map.join_group(self.node, self.incarnation, group);
    }

    /// Reads the payload of a record of any `kind` that holds such a state.
    pub(crate) fn read(kind: u8, payload: &[u8]) -> Option<ReplicaState> {
        let (mut state, mut rest): (ReplicaState, _) = postcard::take_from_bytes(payload).ok()?;
        if kind == DIVIDED_STATE {
            (_, rest) = postcard::take_from_bytes::<UnusedNodes>(rest).ok()?;
            (state.slot_map, rest) = SlotMap::take(rest)?;
        }
        let (version, mut rest) = postcard::take_from_bytes(rest).unwrap_or_default();
        state.common_version = ProtocolVersion::from_stored(version);
        (state.unfetched, rest) = postcard::take_from_bytes(rest).unwrap_or_default();
        (state.departures, rest) = postcard::take_from_bytes(rest).unwrap_or_default();
        if let Some((restored_ms, after)) = rest.split_first_chunk() {
            (state.restored_ms, rest) = (
                Some(u64::from_le_bytes(*restored_ms)).filter(|ms| *ms != 0).map(UnixMs::new),
                after,
            );
        }
        if let [_, voters @ ..] = rest
            && !voters.is_empty()
        {
            (state.voters, rest) = postcard::take_from_bytes(voters).ok()?;
            (_, rest) = postcard::take_from_bytes::<Vec<&[u8]>>(rest).unwrap_or_default();
            (state.departures.displaced_minutes, rest) =
                postcard::take_from_bytes(rest).unwrap_or_default();
            (state.fences, rest) = postcard::take_from_bytes(rest).unwrap_or_default();
            state.provenance = postcard::from_bytes(rest).unwrap_or_default();
        }
        Some(state)
    }

    /// Since when (Unix ms) writes of the node may be missing from the state; `None` if none are.
    pub fn stale_since_ms(&self) -> Option<UnixMs> {
        self.stale_since_ms
    }

    /// Whether `later` has the same identity of the node, and the same members.
    pub(crate) fn has_identity_of(&self, later: &ReplicaState) -> bool {
        (self.node, self.incarnation) == (later.node, later.incarnation)
            && self.view == later.view
            && self.slot_map == later.slot_map
            && self.common_version == later.common_version
            && self.quorum == later.quorum
            && self.departures == later.departures
            && self.restored_ms == later.restored_ms
            && self.voters == later.voters
            && self.fences == later.fences
            && self.provenance.has_left == later.provenance.has_left
            && self.epochs.are_like(&later.epochs)
    }

    /// Takes the node's identity and the members from a later record, but not its version vectors,
    /// because the data that they describe was not logged.
    pub(crate) fn adopt_identity(&mut self, later: ReplicaState) {
        self.provenance.confirmed = later.provenance.confirmed;
        self.provenance.has_left = later.provenance.has_left;
        vector::join(&mut self.collected, &later.collected);
        self.reserved = self.reserved.max(later.reserved);
        (self.node, self.incarnation) = (later.node, later.incarnation);
        (self.view, self.quorum) = (later.view, later.quorum);
        self.slot_map = later.slot_map;
        (self.epochs, self.record_groups) = (later.epochs, later.record_groups);
        (self.common_version, self.departures) = (later.common_version, later.departures);
        (self.restored_ms, self.voters) = (later.restored_ms, later.voters);
        self.fences = later.fences;
    }

    /// Records that states were pulled, whose upper bound is `may`.
    pub(crate) fn note_states(&mut self, may: &VersionVector) {
        vector::join(&mut self.may, may);
    }

    /// Records that the node has added a batch to its own batch log.
    pub(crate) fn note_own_batch(&mut self, batch_log: Replica, seq: u64) {
        vector::raise(&mut self.may, batch_log, seq);
        vector::raise(&mut self.holds, batch_log, seq);
    }

    /// Records that the state may contain a part of a batch.
    pub(crate) fn expect_batch(&mut self, batch_log: Replica, seq: u64) {
        vector::raise(&mut self.may, batch_log, seq);
    }

    /// Records that a peer's batch is merged. `incomplete` means that a delta had a causal gap.
    pub(crate) fn note_batch(&mut self, batch_log: Replica, seq: u64, incomplete: bool) {
        let inbound = self.inbound.entry(batch_log).or_default();
        if inbound.is_new(seq) {
            inbound.merged(seq, incomplete);
            inbound.extend(&mut self.holds, batch_log);
        }
    }

    /// The replica as which the node continues to write if it has no cluster port.
    pub fn continues_as(&self) -> Option<Replica> {
        self.epochs.unheard().map(|epoch| self.node.in_epoch(epoch))
    }
}

/// Returns a stamp that new stamps have to exceed after a start, in addition to all loaded ones.
/// `reserved` is the limit of the last boot.
///
/// The last boot reserved stamps up to [`RESERVED_MS`] ahead of its clock. Unless the clock has
/// gone back by more than that, it has passed every stamp of that boot. Continuing from `reserved`
/// would then let this node's writes win over later writes of other nodes.
pub(crate) fn first_stamp(reserved: Stamp, wall_ms: UnixMs) -> Stamp {
    if is_planted!(ReservedStampsUsed) {
        return reserved;
    }
    let has_gone_back = wall_ms.saturating_add(RESERVED_MS) < reserved.time();
    if has_gone_back { reserved } else { Stamp::NEVER }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_fields_are_read_in_any_combination() {
        for restored_ms in [None, Some(UnixMs::new(1))] {
            for voters in [vec![], vec![NodeId::new(1), NodeId::new(2)]] {
                let provenance = Provenance::new(7);
                let mut state = ReplicaState { restored_ms, provenance, ..ReplicaState::default() };
                state.voters.force(voters);
                let JournalRecord { kind, payload } = state.record();
                assert_eq!(ReplicaState::read(kind, &payload), Some(state));
            }
        }
    }
}
