//! Scheduled backups that 795faf89 and earlier releases have written.

use super::{BackupError, BackupReader};
use headcount_base::NodeId;
use headcount_node::Node;
use headcount_replication::Payload;
use std::fs::File;
use std::path::Path;

/// Whether this server has certainly written a scheduled backup that is named by its time alone.
pub(crate) fn is_backup_of(node: &Node, path: &Path) -> bool {
    let (Some(cluster), Some((writer, payload))) = (node.engine(), first_key(path)) else {
        return false;
    };
    let (id, incarnation) = {
        let engine = cluster.engine.lock();
        (engine.settings().node, engine.settings().incarnation)
    };
    // Another cluster may have configured the same id.
    let is_drawn = node.config().cluster_member.id.is_none();
    let is_me = |met: &(NodeId, u64)| met.0 == id && (is_drawn || met.1 == incarnation);
    // A server without `cluster-port` has written no id into the header.
    [0, id.get()].contains(&writer) && payload.origin.met.iter().any(is_me)
}

/// Returns the node id in a backup's header, and its first payload.
fn first_key(path: &Path) -> Option<(u32, Payload)> {
    let (mut reader, mut first) = (BackupReader::open("", File::open(path).ok()?).ok()?, None);
    // The error only ends the reading.
    let _ = reader.each(|key, _| {
        first = Payload::decode(key.payload).ok();
        Err(None::<BackupError>)
    });
    Some((reader.header().identity.node, first?))
}
