//! Remembers which of the states that peers send were written by multi-key commands.

use super::BatchLogs;
use crate::members::MembershipView;
use crate::wire::batch::ReceivedState;
use crate::wire::{OF_ANSWER, TIED_MAX, Tied, Ties, VersionVector};
use headcount_base::Replica;

impl BatchLogs {
    /// Remembers the multi-key commands of a batch that has `bytes` and is not merged yet.
    pub(crate) fn note_atomic_batch(
        &mut self,
        view: &MembershipView,
        (sender, seq): (Replica, u64),
        ties: Option<Ties>,
        deltas: &[ReceivedState<'_>],
        bytes: usize,
    ) {
        let within = || VersionVector::from([(sender, seq)]);
        if let Some(ties) = ties {
            self.note_atomic_write(view, &within(), &ties, deltas, bytes);
        } else if deltas.len() > TIED_MAX {
            // The batch may have such commands although it has no ties.
            let keys = deltas.iter().map(ReceivedState::key);
            self.recent_merges.note(&within(), keys.collect());
        }
    }

    /// Remembers the tied states of a frame that has `bytes`. The states are needed if this node
    /// writes to one of the keys before all members have the rest. The names are needed when peers
    /// pull one of the keys. `within` is the upper bound of the states, which are not merged yet.
    pub(crate) fn note_atomic_write(
        &mut self,
        view: &MembershipView,
        within: &VersionVector,
        ties: &Ties,
        states: &[ReceivedState<'_>],
        bytes: usize,
    ) {
        let tied = ties.select(states);
        let keys = tied.clone().map(|(state, _)| state.key());
        self.recent_merges.note(within, keys.collect());
        // Only a third node can see half of a command.
        let nodes = count_keepers(view);
        if nodes > 2
            && view.others().nth(1).is_some()
            && self.outbound.atomic_writes().may_keep(bytes)
        {
            let to_tied = |(it, hops): (&ReceivedState<'_>, u8)| Tied {
                key: it.key(),
                state: it.state.to_key().into_owned(),
                hops,
                is_new: true,
            };
            let tied = tied.map(to_tied).collect();
            // Only this node has waited for the needs of an answer.
            let follows =
                if ties.are_of(OF_ANSWER) { VersionVector::new() } else { ties.needs.clone() };
            self.outbound.note_atomic_write(within.clone(), follows, tied, bytes, nodes);
        }
    }
}

/// The number of nodes that can forward a state of this node's group. It includes nodes that have
/// been removed, which may have done so before.
fn count_keepers(view: &MembershipView) -> usize {
    if view.slot_map().is_moving() { view.count_known() } else { view.count_known_in_my_group() }
}
