//! The *voters*: the nodes of which a primary needs a majority under `primary-quorum`.
//!
//! The primary changes the voters by a joint consensus, as in Raft, on a record that is written as
//! in Paxos (Q5). A majority has to store each of the four steps before the next one:
//!
//! - The primary reserves a ballot that is higher than all that it knows.
//! - It writes the current voters again, under that ballot.
//! - It adds the new set of voters. A majority of each set is needed from then on.
//! - It drops the old set.
//!
//! The votes already ensure that only one primary writes at a time. Ballots are needed to order the
//! records that failed primaries have left.
//!
//! A node that starts alone writes its voters without a ballot, so the record of any group that it
//! meets is the later one.
//!
//! This shares no code with the changes of the electors of removals, or of the voters of Paxos. A
//! primary decides under the lock of its votes, electors have no lock, and Paxos decides by
//! consensus.

use crate::wire::VoterRecord;
use headcount_base::NodeId;

/// When an operator forces new voters, the ballot rises by this much. The forced record thus wins
/// even if its node has missed many ballots of the old voters.
const FORCED_BALLOTS: u64 = 1 << 20;

/// The sets of voters. A decision needs a majority of each set. If there is no set, nothing can be
/// decided.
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
        // The sets only break a tie. Records with the same ballot and step have different sets only
        // if they come from clusters that were founded separately.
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
    /// the previous step. `ballot` is the ballot that this tenure has reserved; if it is `None`,
    /// this step reserves one.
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
            // An earlier primary may have stored its record on a minority only. So the current
            // voters are first written again under this tenure's ballot.
            self.sets.clone_from(&current.0);
        } else if self.sets.len() > 1 {
            self.sets.drain(..self.sets.len() - 1);
        } else {
            self.sets.push(wanted);
        }
        (self.ballot, self.step) = (ballot, self.step.saturating_add(1));
    }

    /// Removes all voters. The next primary under `primary-quorum` then takes the members of its
    /// group as the voters, as the first primary of a group does.
    pub(crate) fn clear(&mut self) {
        if !std::mem::take(&mut self.sets).is_empty() {
            (self.step, self.lacks_writes) = (self.step.saturating_add(1), false);
        }
    }

    /// How often an operator has replaced the voters by force.
    pub(crate) fn takeovers(&self) -> u64 {
        self.ballot / FORCED_BALLOTS
    }

    /// Replaces the voters by force, without a majority of the old ones.
    pub(crate) fn force(&mut self, voters: Vec<NodeId>) {
        let ballot = self.promised.saturating_add(FORCED_BALLOTS);
        *self =
            VoterRecord { promised: ballot, ballot, sets: vec![voters], ..VoterRecord::default() };
    }
}
