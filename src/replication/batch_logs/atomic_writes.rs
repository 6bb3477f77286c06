//! Remembers which of the states that peers send were written by multi-key commands, so that this
//! node never forwards half of a command. The *ties* of a frame name these states.

use super::BatchLogs;
use crate::members::MembershipView;
use crate::wire::batch::{EncodedStates, ReceivedState};
use crate::wire::{OF_ANSWER, TIED_MAX, Tied, Ties, VersionVector};
use headcount_base::Replica;

impl BatchLogs {
    /// Remembers the multi-key commands of a received batch, whose `encoded` states are `deltas`.
    /// Call this before the batch is merged.
    pub(crate) fn note_atomic_batch(
        &mut self,
        view: &MembershipView,
        (sender, seq): (Replica, u64),
        ties: Option<Ties>,
        deltas: &[ReceivedState<'_>],
        encoded: EncodedStates<'_>,
    ) {
        let within = || VersionVector::from([(sender, seq)]);
        if let Some(ties) = ties {
            self.note_atomic_write(view, &within(), &ties, deltas, encoded);
        } else if deltas.len() > TIED_MAX {
            // A batch that ties more than `TIED_MAX` keys is sent without ties. So any keys of a
            // batch of this size may belong together.
            let keys = deltas.iter().map(ReceivedState::key);
            self.recent_merges.note(&within(), keys.collect());
        }
    }

    /// Remembers the states that the `ties` of a received frame name. `encoded` are the frame's
    /// `states`, and `within` is their upper bound. Call this before the states are merged.
    ///
    /// - The names of the keys are kept for a peer that pulls one of them, and then needs the
    ///   others.
    /// - The states are kept in case this node writes to one of the keys. A peer may then get that
    ///   write before the rest of the command, and ask this node for the rest.
    pub(crate) fn note_atomic_write(
        &mut self,
        view: &MembershipView,
        within: &VersionVector,
        ties: &Ties,
        states: &[ReceivedState<'_>],
        encoded: EncodedStates<'_>,
    ) {
        let tied: Vec<Tied> = ties.select(states).collect();
        self.recent_merges.note(within, tied.iter().map(|it| it.key.clone()).collect());
        // With two nodes, the only peer has sent the command itself, and so has all of it.
        let nodes = count_keepers(view);
        if nodes > 2
            && view.others().nth(1).is_some()
            && self.outbound.atomic_writes().may_keep(encoded.bytes.len())
        {
            // `needs` names the batches that a frame had to wait for. Every receiver of a batch has
            // waited for them, but an answer in a round went to this node alone.
            let follows =
                if ties.are_of(OF_ANSWER) { VersionVector::new() } else { ties.needs.clone() };
            self.outbound.note_atomic_write(within.clone(), follows, tied, encoded, nodes);
        }
    }
}

/// The number of nodes that can forward a state of this node's group: the nodes of the group, or
/// all nodes while slots are moving. Former members count, because they may have forwarded the
/// state before their membership ended.
fn count_keepers(view: &MembershipView) -> usize {
    if view.slot_map().is_moving() { view.count_known() } else { view.count_known_in_my_group() }
}
