//! Passes a node's vote on linearizable keys to a node that has none.

use super::{LeaveError, replication_info};
use crate::remote::{ListedVoter, ask, say, voters};
use headcount_client::{Client, Reply};
use headcount_resp::info_text::{field, numbered, part};

/// Adds a successor to the voters, if any node can be one, and then removes the node that leaves.
#[derive(Debug, Default)]
pub(super) struct VoteTransfer {
    /// The number of voters before the first change.
    count: Option<usize>,
    /// The addresses of the nodes that were proposed as the successor.
    tried: Vec<String>,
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
        let is_free = |address: &str| {
            stays(address) && !is_voter(address) && !self.tried.iter().any(|it| it == address)
        };
        let successor = numbered(&info, "peer")
            .filter(|peer| part(peer, "link") == "up" && is_free(part(peer, "addr")))
            .min_by_key(|peer| part(peer, "group") != field(&info, "group"));
        let lacks_successor = before.len() <= *self.count.get_or_insert(before.len());
        if let Some(address) = successor.filter(|_| lacks_successor).map(|it| part(it, "addr")) {
            self.tried.push(address.to_owned());
            match change(client, b"ADD", address)? {
                None => say(&format!("The node at {address} now votes on linearizable keys")),
                Some(error) => say(&format!("Adding the voter at {address}: {error}")),
            }
        } else if let Some(error) = change(client, b"REMOVE", own)? {
            // A change that takes long goes on after its error.
            if voters(client)? == before {
                return Err(LeaveError::Vote(error));
            }
        }
        Ok(())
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
