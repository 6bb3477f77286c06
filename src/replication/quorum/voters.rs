//! Whose majority a primary needs, and how that changes (Q5).
//!
//! A change is a joint consensus, as in Raft, on a record that is written as in Paxos. The votes
//! already exclude concurrent writers. Ballots order the records that failed primaries have left.

use crate::wire::VoterRecord;
use headcount_base::NodeId;

/// A forced record outranks those of this many changes that its node has missed.
const FORCED_BALLOTS: u64 = 1 << 20;

/// Sets of nodes, of each of which a majority is needed. Without any set there is no majority.
#[derive(Clone, Debug, Default)]
pub(crate) struct Majorities(pub(crate) Vec<Vec<NodeId>>);

impl Majorities {
    pub(crate) fn are_met_by(&self, agrees: impl Fn(NodeId) -> bool) -> bool {
        let is_met =
            |set: &Vec<NodeId>| 2 * set.iter().filter(|it| agrees(**it)).count() > set.len();
        !self.0.is_empty() && self.0.iter().all(is_met)
    }
}

impl VoterRecord {
    /// Merges another node's record. Returns whether that is the later one.
    pub(crate) fn merge(&mut self, other: &VoterRecord) -> bool {
        let promised = self.promised.max(other.promised);
        // Only clusters that were founded apart have different sets under one number.
        let is_later =
            (other.ballot, other.step, &other.sets) > (self.ballot, self.step, &self.sets);
        if is_later {
            (self.ballot, self.step) = (other.ballot, other.step);
            self.sets.clone_from(&other.sets);
        }
        self.promised = promised;
        is_later
    }

    /// Takes one step from the `current` voters to the `wanted` ones. A majority must have stored
    /// the last step. `ballot` is the one that this tenure has reserved.
    pub(super) fn advance(
        &mut self,
        ballot: &mut Option<u64>,
        current: &Majorities,
        wanted: Vec<NodeId>,
    ) {
        // A node that starts alone takes no ballot, so the record of any group that it meets wins.
        if self.promised == 0 && wanted.len() == 1 && current.0 == [&*wanted] {
            return self.sets = vec![wanted];
        }
        let Some(ballot) = *ballot else {
            self.promised = self.promised.saturating_add(1);
            return *ballot = Some(self.promised);
        };
        if self.ballot != ballot {
            // The record that this node has found may never have reached a majority.
            self.sets.clone_from(&current.0);
        } else if self.sets.len() > 1 {
            self.sets.drain(..self.sets.len() - 1);
        } else {
            self.sets.push(wanted);
        }
        (self.ballot, self.step) = (ballot, self.step.saturating_add(1));
    }

    /// Makes the next primary begin with the members of its group, as the first one does.
    pub(crate) fn clear(&mut self) {
        if !std::mem::take(&mut self.sets).is_empty() {
            (self.step, self.lacks_writes) = (self.step.saturating_add(1), false);
        }
    }

    /// How often the voters were replaced without being asked.
    pub(crate) fn takeovers(&self) -> u64 {
        self.ballot / FORCED_BALLOTS
    }

    /// Replaces the voters without asking them.
    pub(crate) fn force(&mut self, voters: Vec<NodeId>) {
        let ballot = self.promised.saturating_add(FORCED_BALLOTS);
        *self =
            VoterRecord { promised: ballot, ballot, sets: vec![voters], ..VoterRecord::default() };
    }
}
