//! Recognises a source whose data Headcount has already, under another address or in part.
//!
//! A first full sync replaces keys. It must not replace keys that clients of Headcount have used
//! since the same source was followed under another name, such as `localhost`, or with another
//! pattern.

use crate::cli::{Login, MigrateOptions};
use crate::follow::checkpoint::Checkpoint;
use crate::follow::error::FollowError;
use crate::follow::transaction_writer::TransactionWriter;
use crate::remote;
use crate::transfer::CHECKPOINT_PREFIX;
use headcount_resp::info_text::field;

/// What a source reports about itself in INFO.
pub(crate) struct SourceIdentity {
    /// The source's present replication id, and that of the server from which it took over.
    ids: Vec<String>,
    /// Whether the source is a replica in a Redis Cluster.
    pub(crate) is_cluster_replica: bool,
}

impl SourceIdentity {
    /// Asks the source. The identity has no ids if the user may not run INFO.
    pub(crate) fn of(login: &Login) -> SourceIdentity {
        let info = remote::connect(login).map(|mut client| {
            let section = |name| remote::info(&mut client, name).ok().flatten().unwrap_or_default();
            ["replication", "cluster"].map(section).concat()
        });
        let info = info.unwrap_or_default();
        let ids = ["master_replid", "master_replid2"].map(|name| field(&info, name).to_owned());
        // An id of zeros means that there is none.
        let ids = ids.into_iter().filter(|id| !id.trim_matches('0').is_empty()).collect();
        let is_replica = field(&info, "role") == "slave";
        SourceIdentity {
            ids,
            is_cluster_replica: is_replica && field(&info, "cluster_enabled") == "1",
        }
    }

    fn has(&self, checkpoint: &Checkpoint) -> bool {
        self.ids.contains(&checkpoint.source.id)
    }
}

/// Looks for a checkpoint of the same source in Headcount. If it has the same selection of keys,
/// `writer` continues from it. If it has another, returns the id of its external writer.
pub(crate) fn recognise(
    source: &SourceIdentity,
    writer: &mut TransactionWriter<'_>,
    options: &MigrateOptions,
) -> Result<Option<u32>, FollowError> {
    let selection = options.map.to_string();
    let mut external_id = None;
    for (key, checkpoint) in writer.checkpoints()? {
        if !source.has(&checkpoint) {
            continue;
        }
        let name = String::from_utf8_lossy(&key).into_owned();
        let rest = name.strip_prefix(CHECKPOINT_PREFIX).unwrap_or_default();
        let known = rest.split_once(" --").map_or(String::new(), |(_, map)| format!(" --{map}"));
        if known == selection {
            eprintln!(
                "Headcount already has data of this server, copied from another address. Continuing there"
            );
            writer.take_over(&key, checkpoint)?;
            return Ok(None);
        }
        external_id = Some(checkpoint.external_id);
    }
    Ok(external_id)
}
