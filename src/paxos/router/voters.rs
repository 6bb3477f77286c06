//! Changes of the voters, which operators request by address or node id.
//!
//! A router learns of a node by its hello, which may arrive well after the node has started. So a
//! change that fails for lack of a hello is tried again at each tick, until its deadline.

use super::{BatchId, Router};
use crate::change::{ChangeError, VoterChange};
use crate::configuration::{Configuration, MissingQuorum};
use crate::settings::Now;
use crate::{Engine, NodeId};
use headcount_base::Name;
use thiserror::Error;

/// A change of the voters that an operator has requested.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MembershipChange {
    /// Adds the node that is reached at this address. If another voter had this address before, the
    /// node has lost its disk, and replaces that voter.
    Add(Name),
    /// Removes the voter with this address or id.
    Remove(Name),
}

/// Reason why a change of the voters has failed, or is not complete yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum MembershipChangeError {
    #[error(
        "not all linearizable-voters have been reached yet: INFO has linearizable_voters_missing"
    )]
    NotBootstrapped,
    #[error(
        "no node with linearizable keys answers at that address: give the host that the node \
         announces and its cluster-port, and check that it has the same linearizable-prefix"
    )]
    Unreachable,
    #[error("several voters had this address: give the id that CLUSTER VOTER LIST shows")]
    Ambiguous,
    /// The old or the new voters would have no quorum, so all operations would fail.
    #[error(
        "with this change only {} of {} voters would be reachable, and {} are needed",
        .0.reachable, .0.voters, .0.needed
    )]
    NoQuorum(MissingQuorum),
    #[error(
        "the change is decided and still under way: CLUSTER VOTER LIST shows when it is complete"
    )]
    InProgress,
    #[error(transparent)]
    Change(#[from] ChangeError),
}

/// A voter, as CLUSTER VOTER LIST shows it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Voter {
    pub node: NodeId,
    pub address: Name,
    pub is_reachable: bool,
    pub role: VoterRole,
}

/// What a change in progress does with a voter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum VoterRole {
    Stays,
    /// The voter joins when the change in progress is complete.
    Joins,
    Leaves,
}

/// A change of the voters whose result a client waits for.
#[derive(Clone, Debug)]
pub(super) struct PendingChange {
    batch: BatchId,
    deadline_ms: u64,
    stage: ChangeStage,
}

#[derive(Clone, Debug)]
enum ChangeStage {
    /// The change waits for hellos. It ends with this error if they do not arrive in time.
    AwaitsNodes(ChangeRequest, MembershipChangeError),
    Proposed,
    Decided,
    Ended(Result<(), MembershipChangeError>),
}

/// A change of the voters that is not proposed yet.
#[derive(Clone, Debug)]
struct ChangeRequest {
    change: MembershipChange,
    requested_ms: u64,
    /// The number of the first configuration that the change was tried on.
    configuration: Option<u64>,
}

/// Maximum time that a client waits for a decided change to take effect.
const HANDOVER_TIMEOUT_MS: u64 = 30_000;

impl Router {
    /// Starts a change of the voters, which must be decided by `deadline_ms`.
    /// [`changes_ended`](Router::changes_ended) returns `batch` once the change is in force or has
    /// failed.
    pub fn change(
        &mut self,
        batch: BatchId,
        change: &MembershipChange,
        deadline_ms: u64,
        now: Now,
    ) {
        if self.pending_change.is_some() {
            return self.changes_ended.push((batch, Err(ChangeError::InProgress.into())));
        }
        let request = ChangeRequest {
            change: change.clone(),
            requested_ms: now.elapsed_ms,
            configuration: None,
        };
        let stage = self.try_change(request, deadline_ms, now);
        self.keep_or_end(PendingChange { batch, deadline_ms, stage });
    }

    /// Returns the changes that have ended since the last call, with their results.
    pub fn changes_ended(&mut self) -> Vec<(BatchId, Result<(), MembershipChangeError>)> {
        std::mem::take(&mut self.changes_ended)
    }

    fn keep_or_end(&mut self, pending: PendingChange) {
        match pending.stage {
            ChangeStage::Ended(result) => self.changes_ended.push((pending.batch, result)),
            _ => self.pending_change = Some(pending),
        }
    }

    fn try_change(
        &mut self,
        mut request: ChangeRequest,
        deadline_ms: u64,
        now: Now,
    ) -> ChangeStage {
        // The operator may not want the change any more if the voters have changed meanwhile.
        if let Some(number) = self.engine.as_ref().map(|engine| engine.configuration().number)
            && *request.configuration.get_or_insert(number) != number
        {
            return ChangeStage::Ended(Err(ChangeError::InProgress.into()));
        }
        match self.begin_change(&request.change, deadline_ms, now) {
            Ok(()) => ChangeStage::Proposed,
            Err(error) if self.lacks_hello(&request, error) => {
                ChangeStage::AwaitsNodes(request, error)
            }
            Err(error) => ChangeStage::Ended(Err(error)),
        }
    }

    /// Whether a hello that is still to come could remove the cause of the error.
    fn lacks_hello(&self, request: &ChangeRequest, error: MembershipChangeError) -> bool {
        use MembershipChangeError::{Change, NoQuorum, NotBootstrapped, Unreachable};
        match (error, &request.change) {
            (NotBootstrapped | Unreachable | NoQuorum(_), _) => true,
            // The voter may just have been replaced by a node that has lost its disk.
            (Change(ChangeError::AlreadyVoter), MembershipChange::Add(address)) => {
                *address != self.me.address
                    && !self.peers.is_heard_after(address, request.requested_ms)
            }
            _ => false,
        }
    }

    fn begin_change(
        &mut self,
        change: &MembershipChange,
        deadline_ms: u64,
        now: Now,
    ) -> Result<(), MembershipChangeError> {
        let change = self.resolve(change, now)?;
        let engine = self.engine.as_mut().ok_or(MembershipChangeError::NotBootstrapped)?;
        let joint = engine.configuration().changed(&change)?;
        let (me, peers) = (self.me.process.node, &self.peers);
        let is_available = |node| node == me || peers.is_reachable(node, now.elapsed_ms);
        if let Some(missing) = joint.missing_quorum(is_available) {
            return Err(MembershipChangeError::NoQuorum(missing));
        }
        Ok(engine.change(&change, deadline_ms)?)
    }

    /// Finds the nodes that an operator has named.
    fn resolve(
        &self,
        change: &MembershipChange,
        now: Now,
    ) -> Result<VoterChange, MembershipChangeError> {
        let engine = self.engine.as_ref().ok_or(MembershipChangeError::NotBootstrapped)?;
        let voters = self.voters(engine.configuration(), now);
        match change {
            MembershipChange::Add(address) => {
                let node = if *address == self.me.address {
                    Some(self.me.process.node)
                } else {
                    self.peers.at(address, now.elapsed_ms)
                };
                let node = node.ok_or(MembershipChangeError::Unreachable)?;
                let remove = predecessor(&voters, address, node);
                Ok(VoterChange { add: Some((node, address.clone())), remove })
            }
            MembershipChange::Remove(named) => {
                let is_named = |it: &&Voter| {
                    it.address == *named || format!("{:016x}", it.node.0).as_bytes() == &**named
                };
                let mut found = voters.iter().filter(is_named);
                let voter = found.next().ok_or(ChangeError::NoSuchVoter)?;
                if found.next().is_some() {
                    return Err(MembershipChangeError::Ambiguous);
                }
                Ok(VoterChange { add: None, remove: Some(voter.node) })
            }
        }
    }

    /// The voters of a configuration, with their current addresses.
    pub fn voters(&self, configuration: &Configuration, now: Now) -> Vec<Voter> {
        let role = |node| match &configuration.next {
            Some(next) if !next.voters().contains(&node) => VoterRole::Leaves,
            _ if !configuration.current.voters().contains(&node) => VoterRole::Joins,
            _ => VoterRole::Stays,
        };
        let members = configuration.members.iter();
        let voter = members.map(|(node, member)| {
            let is_me = *node == self.me.process.node;
            // The node's address may have changed since it became a voter.
            let known = if is_me { Some(&self.me.address) } else { self.peers.address(*node) };
            Voter {
                node: *node,
                address: known.unwrap_or(&member.address).clone(),
                is_reachable: is_me || self.peers.is_reachable(*node, now.elapsed_ms),
                role: role(*node),
            }
        });
        voter.collect()
    }

    /// Whether a quorum of the voters has adopted a stable configuration. If only this node knew of
    /// it and stopped, the others would still need a quorum of the old voters.
    fn is_change_complete(&self) -> bool {
        self.engine.as_ref().map(Engine::configuration).is_some_and(|configuration| {
            let has_adopted = |node| {
                node == self.me.process.node || self.peers.has_adopted(node, configuration.number)
            };
            configuration.is_stable() && configuration.missing_quorum(has_adopted).is_none()
        })
    }

    /// Takes the pending change as far as it can go now.
    pub(super) fn poll_change(&mut self, now: Now) {
        use ChangeStage::{AwaitsNodes, Decided, Ended, Proposed};
        let Some(PendingChange { batch, mut deadline_ms, stage }) = self.pending_change.take()
        else {
            return;
        };
        let is_late = deadline_ms <= now.elapsed_ms;
        let is_complete = self.is_change_complete();
        let stage = match stage {
            AwaitsNodes(_, error) if is_late => Ended(Err(error)),
            AwaitsNodes(request, _) => self.try_change(request, deadline_ms, now),
            Proposed => match self.engine.as_mut().and_then(Engine::change_ended) {
                None => Proposed,
                Some(Err(error)) => Ended(Err(error.into())),
                Some(Ok(())) if is_complete => Ended(Ok(())),
                Some(Ok(())) => {
                    deadline_ms = now.elapsed_ms + HANDOVER_TIMEOUT_MS;
                    Decided
                }
            },
            Decided if is_complete => Ended(Ok(())),
            Decided if is_late => Ended(Err(MembershipChangeError::InProgress)),
            Decided | Ended(_) => stage,
        };
        self.keep_or_end(PendingChange { batch, deadline_ms, stage });
    }
}

/// The voter that had this address before `node` did. For a moment it still counts as reachable.
fn predecessor(voters: &[Voter], address: &Name, node: NodeId) -> Option<NodeId> {
    voters.iter().find(|it| it.address == *address && it.node != node).map(|it| it.node)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_replaces_the_voter_that_had_its_address() {
        let voter = |id, address: &str, is_reachable| Voter {
            node: NodeId(id),
            address: Name::from_slice(address.as_bytes()),
            is_reachable,
            role: VoterRole::Stays,
        };
        let voters = [voter(1, "a:1", true), voter(2, "b:1", true), voter(3, "c:1", false)];
        let replaced = |address: &str, node| {
            predecessor(&voters, &Name::from_slice(address.as_bytes()), NodeId(node))
        };
        assert_eq!(replaced("c:1", 4), Some(NodeId(3)));
        assert_eq!(replaced("b:1", 4), Some(NodeId(2)), "it was heard of a moment ago");
        assert_eq!((replaced("d:1", 4), replaced("a:1", 1)), (None, None));
    }
}
