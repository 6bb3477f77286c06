//! Remembers which of the states that peers send were written by multi-key commands.

use super::ReplicationEngine;
use crate::capabilities::Capability;
use crate::wire::batch::ReceivedState;
use crate::wire::{MARKED_MAX, Marked, Marks, OF_ANSWER, VersionVector};
use headcount_base::Replica;
use headcount_crdt::{Key, Tombstones};
use headcount_store::Keyspace;

impl ReplicationEngine {
    /// Remembers the multi-key commands of a batch that has `bytes` and is not merged yet.
    pub(super) fn note_atomic_batch(
        &mut self,
        keyspace: &Keyspace,
        (sender, seq): (Replica, u64),
        marks: Option<Marks>,
        deltas: &[ReceivedState<'_>],
        bytes: usize,
    ) {
        let within = || VersionVector::from([(sender, seq)]);
        let is_marking = self.inspection().peer_knows(sender.node_id(), Capability::BatchMarks);
        if let Some(marks) = marks {
            self.note_atomic_write(keyspace, &within(), &marks, deltas, bytes);
        } else if !is_marking || deltas.len() > MARKED_MAX {
            // The batch may have such commands although it has no marks.
            let keys = deltas.iter().map(ReceivedState::key);
            self.recent_merges.note(&within(), keys.collect());
        }
    }

    /// Remembers the marked states of a frame that has `bytes`. The states are needed if this node
    /// writes to one of the keys before all members have the rest. The names are needed when peers
    /// pull one of the keys. `within` is the upper bound of the states, which are not merged yet.
    pub(super) fn note_atomic_write(
        &mut self,
        keyspace: &Keyspace,
        within: &VersionVector,
        marks: &Marks,
        states: &[ReceivedState<'_>],
        bytes: usize,
    ) {
        let marked = marks.select(states);
        let keys = marked.clone().map(|(state, _)| state.key());
        self.recent_merges.note(within, keys.collect());
        // Only a third node can see half of a command.
        let nodes = self.count_keepers();
        if nodes > 2
            && self.view.others().nth(1).is_some()
            && self.outbound.atomic_writes().may_keep(bytes)
        {
            let may_echo = !self.peers.capabilities().all_read(Capability::HeldBatches);
            let marked =
                marked.map(|(state, hops)| to_marked(keyspace, state, hops, may_echo)).collect();
            // Only this node has waited for the needs of an answer.
            let follows =
                if marks.are_of(OF_ANSWER) { VersionVector::new() } else { marks.needs.clone() };
            self.outbound.note_atomic_write(within.clone(), follows, marked, bytes, nodes);
        }
    }

    /// The number of nodes that can forward a state of this node's group. It includes nodes that
    /// have been removed, which may have done so before.
    fn count_keepers(&self) -> usize {
        match self.view.slot_map().is_moving() {
            true => self.view.count_known(),
            false => self.view.count_known_in_my_group(),
        }
    }
}

fn to_marked(
    keyspace: &Keyspace,
    received: &ReceivedState<'_>,
    hops: u8,
    may_echo: bool,
) -> Marked {
    let ReceivedState { db, name, state } = received;
    let state = state.to_key().into_owned();
    let gains = |mine: Key| {
        // A part lacks the bookkeeping of a key, so nothing can be merged into it.
        let mut merged = Key::default();
        merged.merge(&mine, Tombstones::KEEP);
        let before = merged.part(&state);
        merged.merge(&state, Tombstones::KEEP);
        merged.part(&state) != before
    };
    // A state that comes from its writer is nearly always new, so it is not looked up.
    let is_new =
        !may_echo || hops == 0 || keyspace.states().part(*db, name, &state).is_none_or(gains);
    Marked { key: received.key(), state, hops, is_new }
}
