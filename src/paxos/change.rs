//! Changes of voters (rule 12). The joint configuration that follows a stable one is decided by
//! compare-and-set on a register that the voters themselves store, so of two concurrent changes
//! only one is decided. The step from the joint to the next stable configuration needs no further
//! decision; `handover.rs` determines when it is safe.
//!
//! A voter that stores a later configuration in that register than it has adopted reads the
//! register again. So a decided change continues even if its proposer has crashed.

use super::NodeId;
use super::configuration::{Configuration, QuorumError, VOTERS_MAX, VoterInfo};
use super::operation::{Operation, Reply};
use super::register::Value;
use super::wire::{decode_configuration, encode_configuration};
use headcount_base::Name;
use std::collections::BTreeSet;
use thiserror::Error;

/// Key of the register of voters. Prefixes of linearizable keys are printable, so no client can
/// name it.
const REGISTER: &[u8] = b"\0voters";

pub(super) fn register() -> Name {
    Name::from_slice(REGISTER)
}

/// Adds a voter, removes one, or replaces one by another.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct VoterChange {
    /// The new voter and the address at which it is reached.
    pub add: Option<(NodeId, Name)>,
    pub remove: Option<NodeId>,
}

/// Why a change of voters was not made.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Error)]
pub enum ChangeError {
    #[error("it is a voter already")]
    AlreadyVoter,
    #[error("there is no such voter")]
    NoSuchVoter,
    #[error("the last voter cannot be removed")]
    LastVoter,
    #[error("there are already {VOTERS_MAX} voters, which is the maximum")]
    TooMany,
    /// Another change was decided first, or is still in progress.
    #[error("another change of voters is under way")]
    InProgress,
    /// The change was not decided and never will be.
    #[error("not enough voters could be reached: the voters have not changed")]
    NoQuorum,
    /// The change may have been decided, or may still be.
    #[error(
        "not enough voters have answered: CLUSTER VOTER LIST shows whether the change was made"
    )]
    Unknown,
}

impl Configuration {
    /// Returns the joint configuration that starts `change`.
    ///
    /// # Errors
    /// The change does not fit these voters, or another change is in progress.
    pub fn changed(&self, change: &VoterChange) -> Result<Configuration, ChangeError> {
        if !self.is_stable() {
            return Err(ChangeError::InProgress);
        }
        let number = self.number + 1;
        let mut voters: BTreeSet<NodeId> = self.current.voters().clone();
        let mut members = self.members.clone();
        if let Some(node) = change.remove
            && !voters.remove(&node)
        {
            return Err(ChangeError::NoSuchVoter);
        }
        if let Some((node, address)) = &change.add {
            if self.is_voter(*node) {
                return Err(ChangeError::AlreadyVoter);
            }
            voters.insert(*node);
            members.insert(*node, VoterInfo { address: address.clone(), since: number });
        }
        if voters.is_empty() {
            return Err(ChangeError::LastVoter);
        }
        let next = self.current.of_others(voters).map_err(|error| match error {
            QuorumError::Voters => ChangeError::TooMany,
            QuorumError::Size | QuorumError::Apart => ChangeError::NoSuchVoter,
        })?;
        Ok(Configuration { number, next: Some(next), members, ..self.clone() })
    }

    /// Returns the stable configuration that follows this joint one.
    pub(super) fn next_stable(&self) -> Option<Configuration> {
        let next = self.next.clone()?;
        let mut members = self.members.clone();
        members.retain(|node, _| next.voters().contains(node));
        let number = self.number + 1;
        Some(Configuration { number, current: next, next: None, members, ..self.clone() })
    }
}

/// A change of voters that this process proposes, or a read of the register of voters that looks
/// for a decided change.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Proposing {
    /// The proposed joint configuration; `None` for a read.
    pub(super) next: Option<Configuration>,
    pub(super) deadline_ms: u64,
    is_written: bool,
}

/// What to do after a reply of the register of voters.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum ChangeStep {
    Ask(Operation),
    /// This configuration was decided.
    Decided(Configuration),
    Ended(Result<(), ChangeError>),
}

impl Proposing {
    pub(super) fn new(next: Option<Configuration>, deadline_ms: u64) -> Proposing {
        Proposing { next, deadline_ms, is_written: false }
    }

    /// Handles a reply of the register: first to the initial read, then to the compare-and-set.
    /// `number` is that of the configuration in force.
    pub(super) fn answered(&mut self, reply: Reply, number: u64) -> ChangeStep {
        let old = match reply {
            Reply::Text(value) => Some(value),
            Reply::Ok if self.is_written => {
                return self.next.clone().map_or(ChangeStep::Ended(Ok(())), ChangeStep::Decided);
            }
            _ => None,
        };
        let held = old.as_deref().and_then(|value| decode_configuration(value).ok());
        if let Some(decided) = held.filter(|held| held.number > number) {
            return ChangeStep::Decided(decided);
        }
        match &self.next {
            None => ChangeStep::Ended(Ok(())),
            Some(_) if self.is_written => ChangeStep::Ended(Err(ChangeError::InProgress)),
            Some(next) => {
                self.is_written = true;
                ChangeStep::Ask(Operation::Replace { old, new: to_value(next) })
            }
        }
    }
}

fn to_value(configuration: &Configuration) -> Value {
    encode_configuration(configuration).into()
}

/// Whether a value of the register, chosen or not, holds a later configuration than
/// `configuration`.
pub(super) fn is_later(value: &Value, configuration: &Configuration) -> bool {
    decode_configuration(value).is_ok_and(|held| held.number > configuration.number)
}
