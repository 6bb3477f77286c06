//! Writes a snapshot on a thread of its own, part by part, while the node serves clients.

use headcount_base::{Name, Tag};
use headcount_crdt::Delta;
use headcount_log::{
    Block, Compression, Directory, FileHeader, SnapshotError, SnapshotWriter, WriteFault,
    remove_covered,
};
use headcount_node::paths::is_present;
use headcount_node::{Disk, Node};
use headcount_replication::{JournalRecord, Saving, StateBlock, saving};
use std::cell::RefCell;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

/// Approximate size of a block of states.
const BLOCK_BYTES: usize = 256 << 10;
/// The memory that a block takes while it is collected and compressed, in multiples of its size.
const BLOCK_COPIES: usize = 4;

/// What is determined when a snapshot begins.
pub(crate) struct SnapshotPlan {
    pub(crate) header: FileHeader,
    /// The replica state at the moment when the snapshot begins.
    pub(crate) replica_state: JournalRecord,
    /// Bytes of log that the snapshot makes obsolete.
    pub(crate) log_bytes: u64,
}

#[derive(Debug, thiserror::Error)]
enum Failed {
    #[error(transparent)]
    Snapshot(#[from] SnapshotError),
    #[error(transparent)]
    Fault(#[from] WriteFault),
    #[error("a key is too large for a snapshot")]
    TooLarge,
    #[error("the log cannot be written")]
    Log,
    #[error("the server is shutting down")]
    Stopped,
    #[error("internal error")]
    Panicked,
}

/// Writes a snapshot and reports the result.
pub(crate) fn take(node: &Arc<Node>, disk: &Disk, directory: &Directory, plan: SnapshotPlan) {
    let (number, log_bytes) = (plan.header.number, plan.log_bytes);
    disk.stats.snapshot_buffer_bytes.store((BLOCK_COPIES * BLOCK_BYTES) as u64, Relaxed);
    let written = guarded(|| write(node, disk, directory, plan));
    disk.stats.snapshot_buffer_bytes.store(0, Relaxed);
    match &written {
        Ok(bytes) => {
            tracing::info!("Snapshot {number} is complete: {bytes} bytes");
            if let Err(error) = remove_covered(directory, number) {
                tracing::warn!("Cannot remove the log files that the snapshot replaces: {error}");
            }
            save_rdb(node, disk);
        }
        Err(error) => {
            tracing::error!("The snapshot failed: {error}");
            disk.stats.log_bytes.fetch_add(log_bytes, Relaxed);
        }
    }
    disk.snapshots.report(written.ok());
    disk.request_write();
}

/// Writes the RDB file if somebody may copy it: a client has saved, there are save points, or the
/// file exists and would be out of date otherwise.
fn save_rdb(node: &Arc<Node>, disk: &Disk) {
    let config = node.config();
    let path = &config.redis_files.dbfilename;
    let is_wanted = disk.snapshots.get().is_rdb_wanted
        || !config.save_points().is_empty()
        || is_present(path).unwrap_or(true);
    // An import that is interrupted reads the file of Redis again.
    let is_due = is_wanted && config.redis_files.are_exported && !node.is_importing.load(Relaxed);
    let Some(save) = node.save_rdb.filter(|_| is_due) else { return };
    let saved = catch_unwind(AssertUnwindSafe(|| save(node, path)));
    match saved.unwrap_or_else(|_| Err(Failed::Panicked.to_string())) {
        Ok(()) => tracing::info!("DB saved on disk, in {}", path.display()),
        Err(error) => {
            tracing::error!(
                "Cannot write {}, which keeps its old contents: {error}",
                path.display()
            );
            disk.snapshots.report_rdb_failure();
        }
    }
}

/// Turns a panic into a failed snapshot. Otherwise the snapshot would count as running for ever,
/// and no other would begin.
fn guarded(write: impl FnOnce() -> Result<u64, Failed>) -> Result<u64, Failed> {
    catch_unwind(AssertUnwindSafe(write)).unwrap_or(Err(Failed::Panicked))
}

fn write(
    node: &Node,
    disk: &Disk,
    directory: &Directory,
    plan: SnapshotPlan,
) -> Result<u64, Failed> {
    let mut writer = SnapshotWriter::create(directory.clone(), plan.header)?;
    let keyspace = &node.keyspace;
    for record in [plan.replica_state, saving::sizes(keyspace)] {
        add(&mut writer, record.kind, 1, record.payload)?;
    }
    let writer = write_states(node, disk, writer)?;
    wait_until_logged(node, disk)?;
    let bytes = writer.bytes();
    writer.finish()?;
    Ok(bytes)
}

/// Adds the states of all keys to a snapshot.
fn write_states(
    node: &Node,
    disk: &Disk,
    writer: SnapshotWriter<Directory>,
) -> Result<SnapshotWriter<Directory>, Failed> {
    let keyspace = &node.keyspace;
    let (writer, saving) = (RefCell::new(writer), RefCell::new(Saving::new(keyspace.last_stamp())));
    let end_block = |saving: &mut Saving| add_states(&mut writer.borrow_mut(), saving.take());
    let end_block_if_full = || {
        let saving = &mut *saving.borrow_mut();
        disk.stats.snapshot_buffer_bytes.fetch_max((BLOCK_COPIES * saving.bytes()) as u64, Relaxed);
        if saving.bytes() >= BLOCK_BYTES { end_block(saving) } else { Ok(()) }
    };
    for db in keyspace.databases_in_use() {
        let push = |name: &Name, state: &Delta<'_>, stable: &[Tag]| {
            let saving = &mut *saving.borrow_mut();
            if saving.push(db, name, state, stable) {
                return Ok(());
            }
            Saving::parts(state).iter().try_for_each(|part| {
                let fits = saving.push(db, name, &Delta::Key(part), stable);
                if fits { end_block(saving) } else { Err(Failed::TooLarge) }
            })
        };
        for part in 0..keyspace.saver().parts() {
            if node.shutdown.requested().is_some() {
                return Err(Failed::Stopped);
            }
            keyspace.saver().save(db, part, push, end_block_if_full)?;
        }
    }
    end_block(&mut saving.borrow_mut())?;
    Ok(writer.into_inner())
}

/// Waits until the log is durable up to the last state that was read. States may include half of
/// what a command changed, so a start may rely on the snapshot only if the log has the rest.
fn wait_until_logged(node: &Node, disk: &Disk) -> Result<(), Failed> {
    match disk.wait_until_logged(node) {
        true => Ok(()),
        false if node.shutdown.requested().is_some() => Err(Failed::Stopped),
        false => Err(Failed::Log),
    }
}

fn add_states(writer: &mut SnapshotWriter<Directory>, states: StateBlock) -> Result<(), Failed> {
    if states.count > 0 {
        add(writer, super::load::STATES_BLOCK, states.count, states.bytes)?;
    }
    states.stable.map_or(Ok(()), |record| add(writer, record.kind, 1, record.payload))
}

fn add(
    writer: &mut SnapshotWriter<Directory>,
    kind: u8,
    entries: u32,
    bytes: Vec<u8>,
) -> Result<(), Failed> {
    let block = Block::encode(kind, entries, bytes, Compression::Lz4).ok_or(Failed::TooLarge)?;
    Ok(writer.add(&block)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_panic_is_a_snapshot_that_failed() {
        assert!(matches!(guarded(|| panic!("a bug")), Err(Failed::Panicked)));
        assert!(matches!(guarded(|| Ok(1)), Ok(1)));
    }
}
