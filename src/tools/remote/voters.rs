//! Asks a node for the voters of linearizable keys.

use super::{CommandRunner, RemoteError, ask, bulk_strings, unexpected};
use headcount_client::Reply;
use headcount_resp::KnownError;

/// An entry of CLUSTER VOTER LIST.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ListedVoter {
    pub(crate) address: String,
    /// Whether a change that is under way adds or removes the voter.
    pub(crate) is_changing: bool,
}

/// Returns the voters; none if the node has no linearizable keys.
pub(crate) fn voters(runner: &mut dyn CommandRunner) -> Result<Vec<ListedVoter>, RemoteError> {
    match ask(runner, &[b"CLUSTER", b"VOTER", b"LIST"])? {
        Reply::Array(voters) => Ok(voters.into_iter().filter_map(parse).collect()),
        Reply::Error(text) if KnownError::NoLinearizableKeys.matches(&text) => Ok(Vec::new()),
        other => Err(unexpected(&other)),
    }
}

fn parse(voter: Reply) -> Option<ListedVoter> {
    let Reply::Array(parts) = voter else { return None };
    let parts = bulk_strings(parts);
    let value =
        |name: &[u8]| Some(&parts.as_chunks::<2>().0.iter().find(|pair| pair[0] == name)?[1]);
    Some(ListedVoter {
        address: String::from_utf8_lossy(value(b"address")?).into_owned(),
        is_changing: value(b"state")? != b"voter",
    })
}
