//! The file by which a new node remembers across restarts that it has not joined its cluster yet.
//! Its log does not tell, because a node that reaches nobody accepts writes.
//!
//! If a peer has refused the node, the file has that peer's address, a line end, and the reason.

use super::identity::IdentityError;
use headcount_config::Config;
use headcount_replication::ReplicationEngine;
use std::fs::{self, File};
use std::io;

const FILE_NAME: &str = "join-unfinished";

/// Returns whether a node that starts has yet to join its cluster, and records that in `dir`.
/// `has_files` means that `dir` has a log or snapshot of an earlier start.
pub(crate) fn begin(config: &Config, has_files: bool) -> Result<bool, IdentityError> {
    let path = config.dir.join(FILE_NAME);
    if has_files {
        return Ok(path.exists());
    }
    let is_new = !config.cluster_peer.is_empty();
    if is_new && config.keeps_data() {
        let created = File::create(&path).and_then(|_| File::open(&config.dir)?.sync_all());
        created
            .map_err(|error| IdentityError::Write { path: path.display().to_string(), error })?;
    }
    Ok(is_new)
}

/// Tells an engine that has loaded its data which peer had refused it before the restart, if any.
pub(crate) fn recall_refusal(engine: &mut ReplicationEngine, config: &Config) {
    let text = fs::read_to_string(config.dir.join(FILE_NAME)).unwrap_or_default();
    if let Some((address, reason)) = text.split_once('\n') {
        engine.peers.set_refusal(address, Some(reason.to_owned()));
    }
}

/// Records that the node at `address` has refused this new node.
pub(crate) fn note_refusal(config: &Config, address: &str, reason: &str) {
    let path = config.dir.join(FILE_NAME);
    if config.keeps_data()
        && let Err(error) = fs::write(&path, format!("{address}\n{reason}"))
    {
        tracing::warn!("Cannot write {}: {error}", path.display());
    }
}

/// Records that the node has joined its cluster.
pub(crate) fn end(config: &Config) {
    let path = config.dir.join(FILE_NAME);
    if let Err(error) = fs::remove_file(&path)
        && error.kind() != io::ErrorKind::NotFound
        && config.keeps_data()
    {
        tracing::warn!("Cannot remove {}: {error}", path.display());
    }
}
