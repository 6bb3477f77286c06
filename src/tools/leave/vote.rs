//! Passes a node's vote on linearizable keys to a node that has none.

use super::{LeaveError, replication_info};
use crate::remote::{ListedVoter, ask, say, voters};
use headcount_client::{Client, Reply};
use headcount_resp::ErrorCode;
use headcount_resp::info_text::{field, numbered, part};
use std::collections::BTreeMap;

/// The number of refusals after which another successor is proposed. A node that has just started
/// is refused for a moment.
const REFUSALS_MAX: u32 = 20;

/// Adds a successor to the voters, if any node can be one, and then removes the node that leaves.
#[derive(Debug, Default)]
pub(super) struct VoteTransfer {
    /// The number of voters before the first change.
    count: Option<usize>,
    /// For each address of a proposed successor, how often the node has refused to add it.
    refusals: BTreeMap<String, u32>,
}

impl VoteTransfer {
    /// Takes the next step.
    pub(super) fn advance(
        &mut self,
        client: &mut Client,
        stays: impl Fn(&str) -> bool,
    ) -> Result<(), LeaveError> {
        let (info, before) = (replication_info(client)?, voters(client)?);
        let is_voter = |address: &str| before.iter().any(|voter| voter.address == address);
        let own = field(&info, "node_address");
        if !is_voter(own) || is_changing(&before) {
            return Ok(());
        }
        let is_free =
            |address: &str| stays(address) && !is_voter(address) && !self.is_unfit(address);
        let successor = numbered(&info, "peer")
            .filter(|peer| part(peer, "link") == "up" && is_free(part(peer, "addr")))
            .min_by_key(|peer| part(peer, "group") != field(&info, "group"));
        let lacks_successor = before.len() <= *self.count.get_or_insert(before.len());
        if let Some(address) = successor.filter(|_| lacks_successor).map(|it| part(it, "addr")) {
            match change(client, b"ADD", address)? {
                None => say(&format!("The node at {address} now votes on linearizable keys")),
                Some(error) => self.note_failure(address, &error),
            }
        } else if let Some(error) = change(client, b"REMOVE", own)? {
            // A change that takes long goes on after its error.
            if voters(client)? == before {
                return Err(LeaveError::Vote(error));
            }
        }
        Ok(())
    }

    fn is_unfit(&self, address: &str) -> bool {
        self.refusals.get(address).is_some_and(|count| *count >= REFUSALS_MAX)
    }

    /// Records why a successor was not added. A change that has timed out says nothing about it.
    fn note_failure(&mut self, address: &str, error: &str) {
        if ErrorCode::Generic.matches(error.as_bytes()) {
            *self.refusals.entry(address.to_owned()).or_default() += 1;
        }
        if self.is_unfit(address) {
            say(&format!("The node at {address} does not get the vote: {error}"));
        }
    }
}

fn is_changing(voters: &[ListedVoter]) -> bool {
    voters.iter().any(|voter| voter.is_changing)
}

/// Adds or removes a voter. Returns the error reply, if there is one.
fn change(client: &mut Client, verb: &[u8], address: &str) -> Result<Option<String>, LeaveError> {
    Ok(match ask(client, &[b"CLUSTER", b"VOTER", verb, address.as_bytes()])? {
        Reply::Error(text) => Some(String::from_utf8_lossy(&text).into_owned()),
        _ => None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_lasting_refusals_rule_a_successor_out() {
        let mut transfer = VoteTransfer::default();
        transfer.note_failure("started:1", "ERR no node with linearizable keys answers");
        for _ in 0..REFUSALS_MAX {
            transfer.note_failure("slow:1", "NOQUORUM too few voters have answered");
            transfer.note_failure("leaving:1", "ERR that node is leaving the cluster");
        }
        let is_unfit = ["started:1", "slow:1", "leaving:1"].map(|it| transfer.is_unfit(it));
        assert_eq!(is_unfit, [false, false, true]);
    }
}
