//! Backups that the server writes itself, every `backup-interval` seconds.
//!
//! The time of the latest file tells when the next backup is due, so the schedule survives
//! restarts. Before the first backup, it is the time of the folder, which the first start creates:
//! a new server waits for one interval, and one that already has data backs it up at once. A server
//! without keys writes no backups: they would displace those of the data.
//!
//! A backup that is being written has another name, and gets its own when it is complete and on
//! disk.

use super::write_backup;
use crate::backup::BackupError;
use crate::remote::{self, AllKeys, RemoteError};
use crate::transfer::write_atomically;
use headcount_command::LocalClient;
use headcount_config::Backups;
use headcount_node::Node;
use headcount_node::clock::unix_ms;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread::JoinHandle;
use std::time::{Duration, UNIX_EPOCH};
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::time::{FormatTime, SystemTime};

const BEGIN: &str = "headcount-";
const END: &str = ".hcb";
/// Interval at which the thread looks whether a backup is due.
const CHECK: Duration = Duration::from_secs(1);
/// Time after which a backup that failed is tried again.
const RETRY_S: u64 = 60;

/// The thread that writes backups.
pub struct Schedule {
    stop: mpsc::Sender<()>,
    thread: JoinHandle<()>,
}

impl Schedule {
    /// Starts the thread; returns `None` if there is no `backup-interval`.
    pub fn start(node: &Arc<Node>) -> io::Result<Option<Schedule>> {
        let backups = node.config().backups.clone();
        if backups.interval_s == 0 {
            return Ok(None);
        }
        let (stop, stopped) = mpsc::channel();
        let node = node.clone();
        let thread = std::thread::Builder::new().name("backups".to_owned()).spawn(move || {
            let mut next_s = None;
            while stopped.recv_timeout(CHECK) == Err(RecvTimeoutError::Timeout) {
                let now_s = unix_ms() / 1000;
                if node.is_loading() || next_s.is_some_and(|next_s| now_s < next_s) {
                    continue;
                }
                let Some(_) = next_s else {
                    next_s = Some(first_s(&node, &backups, now_s));
                    continue;
                };
                next_s = match has_keys(&node) {
                    Ok(false) => {
                        node.backup_unneeded_s.store(now_s, Relaxed);
                        continue;
                    }
                    Ok(true) if back_up(&node, &backups) => {
                        Some(now_s + u64::from(backups.interval_s))
                    }
                    _ => Some(now_s + RETRY_S),
                };
            }
        })?;
        Ok(Some(Schedule { stop, thread }))
    }

    /// Ends the thread. A backup that is being written is given up.
    pub fn stop(self) {
        drop(self.stop);
        if self.thread.join().is_err() {
            tracing::error!("The thread for backups panicked");
        }
    }
}

/// Returns when this process has to write its first backup, in Unix seconds.
fn first_s(node: &Arc<Node>, backups: &Backups, now_s: u64) -> u64 {
    let last_s = last_s(&backups.dir);
    node.last_backup_s.store(last_s.unwrap_or(0), Relaxed);
    let has_run_before = backups.dir.is_dir();
    // If that fails, the first attempt at a backup reports it at once.
    let is_created = fs::create_dir_all(&backups.dir).is_ok();
    if !is_created || !has_run_before && has_keys(node).unwrap_or(true) {
        return now_s;
    }
    // The clock may have been set back since then.
    let begun_s = last_s.or_else(|| modified_s(&backups.dir)).map_or(now_s, |time| time.min(now_s));
    begun_s + u64::from(backups.interval_s)
}

fn has_keys(node: &Arc<Node>) -> Result<bool, RemoteError> {
    Ok(!remote::databases(&mut LocalClient::running(node.clone()))?.is_empty())
}

fn back_up(node: &Arc<Node>, backups: &Backups) -> bool {
    let written = write(node, &backups.dir).and_then(|path| {
        remove_old(&backups.dir, backups.keep as usize).map_err(BackupError::Write)?;
        Ok(path)
    });
    match &written {
        Ok(path) => {
            tracing::info!("Backup written to {}", path.display());
            node.last_backup_s.store(unix_ms() / 1000, Relaxed);
        }
        Err(_) if node.shutdown.requested().is_some() => return false,
        Err(error) => tracing::error!("The backup in {} failed: {error}", backups.dir.display()),
    }
    node.has_backup_failed.store(written.is_err(), Relaxed);
    written.is_ok()
}

fn write(node: &Arc<Node>, folder: &Path) -> Result<PathBuf, BackupError> {
    fs::create_dir_all(folder).map_err(BackupError::Write)?;
    let path = folder.join(format!("{BEGIN}{}{END}", time()));
    write_atomically(&path.with_extension("part"), &path, BackupError::Write, |out| {
        write_backup(&mut AllKeys::of(LocalClient::running(node.clone())), out, |_, _| {}).map(drop)
    })?;
    File::open(folder).and_then(|folder| folder.sync_all()).map_err(BackupError::Write)?;
    Ok(path)
}

/// Returns the present time, such as `2026-12-20T22-15-57Z`.
fn time() -> String {
    let mut text = String::new();
    // Writing to a string does not fail.
    let _ = SystemTime.format_time(&mut Writer::new(&mut text));
    let seconds = text.get(..19).unwrap_or(&text);
    format!("{}Z", seconds.replace(':', "-"))
}

/// Removes all but the latest `keep` backups.
fn remove_old(folder: &Path, keep: usize) -> io::Result<()> {
    let all = files(folder)?;
    let old = all.len().saturating_sub(keep);
    all.iter().take(old).try_for_each(fs::remove_file)
}

/// Returns the backups in a folder, the oldest first.
fn files(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let paths = fs::read_dir(folder)?.map(|entry| entry.map(|entry| entry.path()));
    let mut paths: Vec<PathBuf> = paths.collect::<io::Result<_>>()?;
    paths.retain(|path| {
        let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
        name.starts_with(BEGIN) && name.ends_with(END)
    });
    // Times of this format sort like strings.
    paths.sort();
    Ok(paths)
}

/// Returns when the last backup was finished, in Unix seconds, or `None` if there is none.
fn last_s(folder: &Path) -> Option<u64> {
    modified_s(files(folder).ok()?.last()?)
}

fn modified_s(path: &Path) -> Option<u64> {
    let time = path.metadata().ok()?.modified().ok()?;
    Some(time.duration_since(UNIX_EPOCH).ok()?.as_secs())
}
