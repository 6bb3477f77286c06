//! Backups that the server writes itself, every `backup-interval` seconds.
//!
//! The time of the latest file tells when the next backup is due, so the schedule survives
//! restarts. Before the first backup, it is the time at which the series began:
//! a new server waits for one interval, and one that already has data backs it up at once. A server
//! without keys writes no backups: they would displace those of the data.
//!
//! A backup that is being written has another name, and gets its own when it is complete and on
//! disk. While linearizable keys cannot be read, backups count as failed. One with all
//! other keys is still written in each interval, under a name with which it displaces no other.

use super::output::{BackupOutput, present_gap};
use super::series::{INCOMPLETE, PARTIAL, Series};
use crate::backup::{BackupError, BackupKey, BackupScope};
use crate::remote::read_moment;
use crate::remote::{self, RemoteError};
use crate::transfer::write_atomically;
use headcount_command::LocalClient;
use headcount_config::Backups;
use headcount_node::Node;
use headcount_node::clock::unix_ms;
use std::fs::{self, File};
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread::JoinHandle;
use std::time::Duration;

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
        let known = Series::find(&node.config());
        known.iter().for_each(|series| series.keep_private(node));
        if backups.interval_s == 0 {
            known.iter().for_each(Series::remove_partial);
            return Ok(None);
        }
        let (stop, stopped) = mpsc::channel();
        let node = node.clone();
        let thread = std::thread::Builder::new().name("backups".to_owned()).spawn(move || {
            let series = known.unwrap_or_else(|| Series::begin(&node.config()));
            series.remove_partial();
            // A clock that is set back leaves this range too, and so makes a backup due.
            let mut pause_s: Option<Range<u64>> = None;
            // The interval in which an incomplete backup was written.
            let mut incomplete_s = 0..0;
            while stopped.recv_timeout(CHECK) == Err(RecvTimeoutError::Timeout) {
                let now_s = unix_ms() / 1000;
                if node.is_loading() || pause_s.as_ref().is_some_and(|it| it.contains(&now_s)) {
                    continue;
                }
                if pause_s.is_none() {
                    pause_s = Some(now_s..first_s(&node, &backups, &series, now_s));
                    continue;
                }
                pause_s = match has_keys(&node) {
                    Ok(false) => {
                        node.backup_unneeded_s.store(now_s, Relaxed);
                        continue;
                    }
                    Ok(true) if back_up(&node, &backups, &series, &mut incomplete_s) => {
                        Some(now_s..now_s + u64::from(backups.interval_s))
                    }
                    _ => Some(now_s..now_s + RETRY_S),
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
fn first_s(node: &Arc<Node>, backups: &Backups, series: &Series, now_s: u64) -> u64 {
    let last_s = series.last_s(node);
    node.last_backup_s.store(last_s.unwrap_or(0).min(now_s), Relaxed);
    let begun_s = last_s.or(series.begun_s);
    // If that fails, the first attempt at a backup reports it at once.
    let is_created = fs::create_dir_all(&backups.dir).is_ok();
    if !is_created || begun_s.is_none() && has_keys(node).unwrap_or(true) {
        return now_s;
    }
    // The clock may have been set back since then.
    begun_s.map_or(now_s, |time| time.min(now_s)) + u64::from(backups.interval_s)
}

fn has_keys(node: &Arc<Node>) -> Result<bool, RemoteError> {
    let has_registers = node.consensus.as_ref().is_some_and(|it| it.stats().registers > 0);
    Ok(has_registers || !remote::databases(&mut LocalClient::running(node.clone()))?.is_empty())
}

fn back_up(
    node: &Arc<Node>,
    backups: &Backups,
    series: &Series,
    incomplete_s: &mut Range<u64>,
) -> bool {
    series.remove_partial();
    let written = present_gap(&mut LocalClient::running(node.clone())).and_then(|gap| {
        let Some(gap) = gap else {
            let path = write(node, &backups.dir, series, false)?;
            series.remove_old(node, &path, backups.keep as usize).map_err(BackupError::Write)?;
            return Ok(path);
        };
        let now_s = unix_ms() / 1000;
        if !incomplete_s.contains(&now_s) {
            let path = write(node, &backups.dir, series, true)?;
            tracing::warn!("Backup without linearizable keys written to {}", path.display());
            *incomplete_s = now_s..now_s + u64::from(backups.interval_s);
        }
        Err(BackupError::Incomplete(gap))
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

fn write(
    node: &Arc<Node>,
    folder: &Path,
    series: &Series,
    is_incomplete: bool,
) -> Result<PathBuf, BackupError> {
    fs::create_dir_all(folder).map_err(BackupError::Write)?;
    let (group, id) = (node.config().cluster_member.group.clone(), node.keyspace.me().node);
    let path = series.next_path(&group, id);
    let path = if is_incomplete { path.with_extension(INCOMPLETE) } else { path };
    write_atomically(&path.with_extension(PARTIAL), &path, BackupError::Write, |out| {
        let mut client = LocalClient::running(node.clone());
        let mut output = BackupOutput::begin(out, id, &BackupScope::Group(group))?;
        output.add_linearizable(&mut client)?;
        read_moment(&mut client, |db, name, payload| output.add(BackupKey { db, name, payload }))?;
        let gap = output.finish()?.gap.filter(|_| !is_incomplete);
        gap.map_or(Ok(()), |gap| Err(BackupError::Incomplete(gap)))
    })?;
    File::open(folder).and_then(|folder| folder.sync_all()).map_err(BackupError::Write)?;
    series.remove_incomplete(&path);
    Ok(path)
}
