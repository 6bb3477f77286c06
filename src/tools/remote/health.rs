//! Asks a server for its release, and for the health of its cluster.

use super::{CommandRunner, RemoteError, call, info, unexpected};
use headcount_client::{Client, Reply};
use headcount_node::health::Overview;
use headcount_resp::info_text::field;

/// The version that all releases before 0.5.0 report.
const TOO_OLD: &str = "0.1.0";

/// Returns the connection, unless its server runs a release before 0.5.0. A server that refuses
/// INFO passes.
pub(crate) fn check_release(mut client: Client) -> Result<Client, RemoteError> {
    match info(&mut client, "server")? {
        Some(info) if field(&info, "headcount_version") == TOO_OLD => Err(RemoteError::TooOld),
        _ => Ok(client),
    }
}

/// Returns the overview of the cluster. Fails if the connection broke, INFO is refused, or its
/// reply has no overview.
pub(crate) fn overview(runner: &mut dyn CommandRunner) -> Result<Overview, RemoteError> {
    let reply = call(runner, &[b"INFO", b"health"])?;
    let (Reply::Bulk(info) | Reply::Verbatim(info)) = &reply else {
        return Err(unexpected(&reply));
    };
    match field(&String::from_utf8_lossy(info), "health") {
        "" => Err(RemoteError::NoHealth),
        json => serde_json::from_str(json).map_err(|error| RemoteError::Broken(error.into())),
    }
}
