//! Writes the file `dbfilename` of a running node, with each of its snapshots.
//!
//! The keys are read from the store instead of by commands, so that neither the statistics nor the
//! order of eviction change.

use super::ExportError;
use super::keys::Export;
use super::rdb_writer::is_own;
use crate::remote::libraries;
use crate::transfer::{remove_files, write_atomically};
use headcount_base::UnixMs;
use headcount_command::LocalClient;
use headcount_node::Node;
use headcount_node::clock::unix_ms;
use headcount_replication::Payload;
use headcount_store::{KeyRef, Mode, Scope};
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::Path;
use std::sync::Arc;

/// The name of the file while it is written.
const PARTIAL_RDB: &str = "headcount-export.part";
/// About how many keys are listed at once.
const PAGE_KEYS: usize = 1_000;

/// Writes the RDB file `path`. As in Redis, the old file stays until the new one is complete and on
/// disk.
pub fn save_rdb(node: &Arc<Node>, path: &Path) -> Result<(), String> {
    let write = |field_deadlines| {
        write_atomically(Path::new(PARTIAL_RDB), path, ExportError::Write, |out| {
            write_rdb(node, out, field_deadlines)?;
            Ok(keep_file_of_redis(path)?)
        })
    };
    // Only Redis 7.4 and later read the deadlines of fields, so that version is used only if needed.
    let written = match write(false) {
        Err(ExportError::WouldLose(_)) => write(true),
        written => written,
    };
    written.map_err(|error| error.to_string())
}

/// Removes what a server has left that was killed in [`save_rdb`]. The caller has locked `dir`.
pub fn remove_partial_rdb() {
    remove_files(Path::new("."), |path| path.ends_with(PARTIAL_RDB));
}

/// Renames a file that another server has written, because it may have data that was not imported.
fn keep_file_of_redis(path: &Path) -> io::Result<()> {
    if path.is_file() && !File::open(path).is_ok_and(is_own) {
        let mut kept = path.as_os_str().to_owned();
        kept.push(".redis");
        fs::rename(path, &kept)?;
        tracing::info!("The file that Redis has left is now {}", kept.display());
    }
    Ok(())
}

/// Writes all keys. Without `field_deadlines`, fails at the first hash that has any.
fn write_rdb(node: &Arc<Node>, out: impl Write, field_deadlines: bool) -> Result<(), ExportError> {
    let keyspace = &node.keyspace;
    let libraries = libraries(&mut LocalClient::running(node.clone()))?;
    let mut export = Export::begin(out, &libraries, field_deadlines)?;
    for db in (0..keyspace.databases()).filter(|db| keyspace.is_in_use(*db)) {
        let mut cursor = Some(0);
        while let Some(from) = cursor {
            if node.shutdown.requested().is_some() {
                return Err(io::Error::other("the server is shutting down").into());
            }
            let keys = keyspace.open(Scope::Scan, Mode::Shared, unix_ms());
            let page = keys.listing().scan(db, from, PAGE_KEYS, &mut |_, _| true);
            drop(keys);
            for name in &page.names {
                if let Some((deadline_ms, payload)) = read(node, KeyRef::new(db, name)) {
                    export.key(db.into(), name, deadline_ms, payload)?;
                }
            }
            if export.ignored.field_deadlines > 0 {
                return Err(ExportError::WouldLose(String::new()));
            }
            cursor = (page.cursor != 0).then_some(page.cursor);
        }
    }
    Ok(export.writer.finish()?)
}

/// Returns the deadline and the state of a key; `None` if it no longer exists.
fn read(node: &Node, key: KeyRef<'_>) -> Option<(Option<u64>, Payload)> {
    let now_ms = unix_ms();
    let mut keys = node.keyspace.open(key, Mode::Exclusive, now_ms);
    let deadline_ms = keys.without_touching(|keys| keys.deadline(key)).ok()??;
    let state = keys.states().replicated(key)?;
    Some((deadline_ms, Payload { read_ms: UnixMs::new(now_ms), state, ..Payload::default() }))
}
