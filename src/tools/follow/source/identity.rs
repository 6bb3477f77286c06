//! Recognises a source whose data Headcount has already, under another address or in part.
//!
//! A first copy replaces keys. It must not do that to keys that clients of Headcount have used
//! since an earlier move from the same source, which had the name `localhost` then, or another
//! pattern.

use crate::cli::{Login, MigrateOptions};
use crate::follow::checkpoint::{KEY_PREFIX, Progress};
use crate::follow::error::MigrateError;
use crate::follow::transaction_writer::Handover;
use crate::remote;
use headcount_client::Reply;

/// By what a source is recognised.
pub struct Identity {
    /// The ids of its stream: the present one, and that of the server from which it took over.
    ids: Vec<String>,
    /// Whether it is a replica in a Redis Cluster.
    pub is_cluster_replica: bool,
}

impl Identity {
    /// Asks the source. One that may not be asked has no ids.
    pub fn of(login: &Login) -> Identity {
        let mut info = String::new();
        if let Ok(mut client) = remote::connect(login) {
            for section in ["replication", "cluster"] {
                if let Ok(Reply::Bulk(text)) = client.call(&["INFO", section]) {
                    info += &String::from_utf8_lossy(&text);
                }
            }
        }
        let id = |line: &str| {
            let id = line.strip_prefix("master_replid:").or(line.strip_prefix("master_replid2:"))?;
            // An id of zeros means that there is none.
            Some(id.trim().to_owned()).filter(|id| !id.trim_matches('0').is_empty())
        };
        let ids = info.lines().filter_map(id);
        let is_replica = info.lines().any(|line| line.trim() == "role:slave");
        let is_in_cluster = info.lines().any(|line| line.trim() == "cluster_enabled:1");
        Identity { ids: ids.collect(), is_cluster_replica: is_replica && is_in_cluster }
    }

    fn has(&self, progress: &Progress) -> bool {
        self.ids.contains(&progress.source.id)
    }
}

/// Looks for data of the same source in Headcount. The same selection of keys is continued. For
/// another one, returns the node id under which Headcount merges what the source writes.
///
/// # Errors
/// Headcount cannot be asked.
pub fn recognise(
    source: &Identity,
    handover: &mut Handover<'_>,
    options: &MigrateOptions,
) -> Result<Option<u32>, MigrateError> {
    let selection = options.map.to_string();
    let mut guest = None;
    for (key, progress) in handover.positions()? {
        if !source.has(&progress) {
            continue;
        }
        let name = String::from_utf8_lossy(&key).into_owned();
        let rest = name.strip_prefix(KEY_PREFIX).unwrap_or_default();
        let known = rest.split_once(" --").map_or(String::new(), |(_, map)| format!(" --{map}"));
        if known == selection {
            eprintln!(
                "Headcount already has data of this server, copied from another address. Continuing there"
            );
            handover.take_over(&key, progress)?;
            return Ok(None);
        }
        guest = Some(progress.guest);
    }
    Ok(guest)
}
