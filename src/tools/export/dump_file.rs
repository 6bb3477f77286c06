//! Writes the file `dbfilename` of a running node, with each of its snapshots.
//!
//! The keys are read from the store instead of by commands, so that neither the statistics nor the
//! order of eviction change.

use super::ExportError;
use super::keys::Export;
use crate::remote::{MOMENT_PAUSE, MOMENT_TIMEOUT, libraries};
use crate::transfer::{is_own_rdb, remove_files, write_atomically};
use headcount_command::LocalClient;
use headcount_node::Node;
use headcount_node::clock::unix_ms;
use headcount_store::{BackupReader, ExportedValue, is_hidden};
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::Path;
use std::sync::Arc;
use std::time::Instant;

/// The name of the file while it is written.
const PARTIAL_RDB: &str = "headcount-export.part";

/// Writes the RDB file `path`. As in Redis, the old file stays until the new one is complete and on
/// disk.
pub fn save_rdb(node: &Arc<Node>, path: &Path) -> Result<(), String> {
    let write = |field_deadlines| {
        write_atomically(Path::new(PARTIAL_RDB), path, ExportError::Write, |out| {
            write_rdb(node, out, field_deadlines)?;
            Ok(keep_file_of_redis(path)?)
        })
    };
    // Only Redis 7.4 and later read the deadlines of fields, so few files get that version.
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
    if path.is_file() && !File::open(path).is_ok_and(is_own_rdb) {
        let mut kept = path.as_os_str().to_owned();
        while Path::new(&kept).exists() {
            kept.push(".redis");
        }
        fs::rename(path, &kept)?;
        tracing::info!("The file that Redis has left is now {}", kept.display());
    }
    Ok(())
}

/// Writes the keys of one moment. Without `field_deadlines`, fails at the first hash that has any.
fn write_rdb(node: &Arc<Node>, out: impl Write, field_deadlines: bool) -> Result<(), ExportError> {
    let keyspace = &node.keyspace;
    let libraries = libraries(&mut LocalClient::running(node.clone()))?;
    let mut export = Export::begin(out, &libraries, field_deadlines);
    let mut reader = begin_moment(node)?;
    while !reader.is_done() {
        if node.shutdown.requested().is_some() {
            return Err(io::Error::other("the server is shutting down").into());
        }
        let no_script = keyspace.locks.block_scripts();
        let stepped = reader.step(keyspace, |db, name, state| {
            if !is_hidden(db)
                && let Some(value) = ExportedValue::of_moment(name, state)
            {
                export.key(db, name, value);
            }
            !export.writer.is_full()
        });
        drop(no_script);
        stepped.map_err(io::Error::other)?;
        export.writer.flush_if_full()?;
        if export.ignored.field_deadlines > 0 {
            return Err(ExportError::WouldLose(String::new()));
        }
    }
    Ok(export.writer.finish()?)
}

/// Fixes the moment that the file shows.
fn begin_moment(node: &Node) -> io::Result<BackupReader> {
    let begun = Instant::now();
    while begun.elapsed() < MOMENT_TIMEOUT {
        let no_script = node.keyspace.locks.block_scripts();
        let no_merge = node.engine().map(|cluster| cluster.engine.lock());
        if let Ok(reader) = BackupReader::begin(&node.keyspace, unix_ms()) {
            return Ok(reader);
        }
        drop((no_merge, no_script));
        std::thread::sleep(MOMENT_PAUSE);
    }
    Err(io::Error::other("a flush has not ended, or too many backups are being read"))
}
