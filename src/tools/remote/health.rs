//! Asks a server for the health of its cluster.

use super::{CommandRunner, RemoteError, call, unexpected};
use headcount_client::Reply;
use headcount_node::health::Overview;
use headcount_resp::info_text::field;

/// Returns the overview of the cluster; `None` if the server has no `INFO health`. Fails if
/// the connection broke, INFO is refused, or its reply cannot be read.
pub(crate) fn overview(runner: &mut dyn CommandRunner) -> Result<Option<Overview>, RemoteError> {
    let reply = call(runner, &[b"INFO", b"health"])?;
    let (Reply::Bulk(info) | Reply::Verbatim(info)) = &reply else {
        return Err(unexpected(&reply));
    };
    match field(&String::from_utf8_lossy(info), "health") {
        "" => Ok(None),
        json => serde_json::from_str(json).map_err(|error| RemoteError::Broken(error.into())),
    }
}
