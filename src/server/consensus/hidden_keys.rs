//! Refuses the start of a node whose new `linearizable-prefix` would hide ordinary keys.

use super::ConsensusError;
use headcount_node::clock::unix_ms;
use headcount_node::{Consensus, Node, ShutdownRequest};
use headcount_store::{Mode, Scope};
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// Keeps clients out until [`check`] has passed.
pub(super) fn hold_clients(node: &Node) {
    node.is_importing.store(true, Relaxed);
}

/// Waits for the data of the disk and the peers, and admits clients if no key has a linearizable
/// prefix. Otherwise it shuts the node down. Returns false if the node has ended before the check.
pub(super) fn check(node: &Node, consensus: &Consensus) -> Result<bool, ConsensusError> {
    while node.lacks_data() {
        if node.shutdown.requested().is_some() {
            return Ok(false);
        }
        std::thread::sleep(POLL_INTERVAL);
    }
    if let Some(error) = find(node, consensus) {
        // The node may be a voter by now. Without a hurry it leaves a lone peer its majority.
        node.shutdown.request(ShutdownRequest { force: true, ..ShutdownRequest::default() });
        return Err(error);
    }
    node.is_importing.store(false, Relaxed);
    Ok(true)
}

fn find(node: &Node, consensus: &Consensus) -> Option<ConsensusError> {
    let keys = node.keyspace.open(Scope::Scan, Mode::Shared, unix_ms());
    let (mut first, mut count) = (None, 0);
    for db in 0..node.keyspace.databases() {
        keys.listing().for_each_name(db, &mut |name| {
            if let Some(prefix) = consensus.prefix_of(name) {
                // The error goes to the log, which shows no key (`hide-user-data-from-log`).
                first.get_or_insert_with(|| (db, prefix.escape_ascii().to_string()));
                count += 1;
            }
        });
    }
    first.map(|(db, prefix)| ConsensusError::HiddenKeys { prefix, db, count })
}
