//! State that the proposers of all ranges share.

use super::configuration::Configuration;
use super::message::{Part, RequestId, VoterRecord};
use super::operation::{OperationError, Reply};
use super::outbox::Outbox;
use super::settings::PaxosSettings;
use super::times::Times;
use super::{Ballot, NodeId, ProcessId};

/// Identifies an operation. The driver chooses the ids of its operations, all below 2^63.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct OperationId(pub u64);

impl OperationId {
    /// The bit that marks operations which the engine has submitted itself, for a change of voters
    /// (rule 12).
    const OWN: u64 = 1 << 63;
}

/// How an operation ended.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Outcome {
    Done(Reply),
    /// The operation was not executed and never will be. Clients get `-NOQUORUM …`.
    NoQuorum,
    /// The operation may have been executed, or may still be. Clients get `-UNKNOWN …`.
    Unknown,
}

/// Number of ballot rounds that one record reserves (rule 1).
const ROUNDS_RESERVED: u64 = 1024;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct SharedState {
    pub(super) process: ProcessId,
    pub(super) configuration: Configuration,
    pub(super) settings: PaxosSettings,
    pub(super) outbox: Outbox,
    pub(super) outcomes: Vec<(OperationId, Outcome)>,
    /// Outcomes of the operations that the engine has submitted itself.
    pub(super) own_outcomes: Vec<(OperationId, Outcome)>,
    /// Number of unfinished operations.
    pub(super) pending: usize,
    pub(super) counts: EngineCounts,
    pub(super) times: Times,
    /// Highest round of any ballot that this process has taken or heard of.
    round: u64,
    /// Highest round that this node has reserved. A restart continues above it.
    rounds_reserved: u64,
    requests: u64,
    own_operations: u64,
    /// State of the random generator for backoffs.
    jitter: u64,
}

/// Events since the start of the process, counted for INFO.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct EngineCounts {
    /// Ballots that this process has taken.
    pub prepares: u64,
    /// Ballots that this process has lost to a higher one.
    pub conflicts: u64,
    /// States chosen.
    pub rounds: u64,
    /// Operations proposed again because an earlier proposal was not chosen.
    pub retries: u64,
    /// Reads that had to write back the state they found.
    pub write_backs: u64,
    pub write_backs_refused: u64,
    /// Operations answered under a lease.
    pub leased: u64,
    /// Tombstones dropped by all voters.
    pub collected: u64,
    /// Operations refused because the register already stored the maximum number of tokens.
    pub tokens_refused: u64,
    /// Operations that ended as [`Outcome::Unknown`].
    pub unknown: u64,
    pub no_quorum: u64,
}

impl SharedState {
    pub(super) fn new(
        process: ProcessId,
        configuration: Configuration,
        settings: PaxosSettings,
        seed: u64,
    ) -> SharedState {
        SharedState {
            process,
            configuration,
            settings,
            outbox: Outbox::new(process.node),
            outcomes: Vec::new(),
            own_outcomes: Vec::new(),
            pending: 0,
            counts: EngineCounts::default(),
            times: Times::default(),
            round: 0,
            rounds_reserved: 0,
            requests: 0,
            own_operations: 0,
            jitter: seed,
        }
    }

    pub(super) fn note_ballot(&mut self, ballot: Ballot) {
        self.round = self.round.max(ballot.round);
    }

    /// Notes that earlier processes of this node may have used rounds up to `up_to`.
    pub(super) fn restore_rounds(&mut self, up_to: u64) {
        self.rounds_reserved = self.rounds_reserved.max(up_to);
        self.round = self.round.max(up_to);
    }

    pub(super) fn rounds_record(&self) -> VoterRecord {
        VoterRecord::Rounds { up_to: self.rounds_reserved }
    }

    /// Takes a ballot higher than any heard of. Its round may have just been reserved, so the first
    /// message with the ballot must wait until that record is durable.
    pub(super) fn next_ballot(&mut self) -> Ballot {
        self.round += 1;
        self.counts.prepares += 1;
        if self.round > self.rounds_reserved {
            self.rounds_reserved = self.round + ROUNDS_RESERVED;
            self.outbox.record(self.rounds_record());
        }
        Ballot { round: self.round, process: self.process }
    }

    pub(super) fn next_request(&mut self) -> RequestId {
        self.requests += 1;
        RequestId { start: self.process.start, count: self.requests }
    }

    /// Returns an id for an operation of the engine itself.
    pub(super) fn next_own_operation(&mut self) -> OperationId {
        self.own_operations += 1;
        OperationId(OperationId::OWN | self.own_operations)
    }

    pub(super) fn end(&mut self, id: OperationId, outcome: Outcome) {
        self.pending = self.pending.saturating_sub(1);
        if id.0 & OperationId::OWN != 0 {
            return self.own_outcomes.push((id, outcome));
        }
        match outcome {
            Outcome::Done(Reply::Error(OperationError::TokensFull)) => {
                self.counts.tokens_refused += 1
            }
            Outcome::Done(_) => {}
            Outcome::NoQuorum => self.counts.no_quorum += 1,
            Outcome::Unknown => self.counts.unknown += 1,
        }
        self.outcomes.push((id, outcome));
    }

    pub(super) fn send_to_voters(&mut self, part: &Part) {
        for voter in self.configuration.voters() {
            self.outbox.send(voter, part.clone());
        }
    }

    /// Sends a part to every voter once everything recorded so far is durable.
    pub(super) fn send_to_voters_when_durable(&mut self, part: &Part) {
        for voter in self.configuration.voters() {
            self.outbox.send_when_durable(voter, part.clone());
        }
    }

    /// Backoff after a number of refused ballots. It doubles with each refusal and is randomised
    /// between half and one and a half times that, so that competing proposers do not collide
    /// again.
    pub(super) fn backoff_ms(&mut self, refusals: u32) -> u64 {
        let PaxosSettings { backoff_min_ms, backoff_max_ms, .. } = self.settings;
        let doubled = backoff_min_ms.saturating_mul(1 << refusals.min(20)).min(backoff_max_ms);
        doubled / 2 + self.random() % (doubled + 1)
    }

    /// The splitmix64 generator.
    fn random(&mut self) -> u64 {
        self.jitter = self.jitter.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.jitter ^ (self.jitter >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }

    pub(super) fn node(&self) -> NodeId {
        self.process.node
    }
}
