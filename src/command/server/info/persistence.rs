//! The section of INFO on persistence. It uses Redis's fields where their meaning is the same; the
//! fields on the append-only file describe the log.

use super::report::{InfoReport, InfoValue};
use crate::write_refusal;
use headcount_config::AppendFsync;
use headcount_node::{Disk, Node};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

const OK_OR_ERR: [&str; 2] = ["ok", "err"];

pub(crate) fn persistence(node: &Node, report: &mut InfoReport) {
    let disk = node.disk().map(Arc::as_ref);
    report.field("headcount_durability", durability(node));
    report.field("loading", node.is_loading());
    report.constant(
        0,
        &[
            "async_loading",
            "current_cow_peak",
            "current_cow_size",
            "current_cow_size_age",
            "current_fork_perc",
            "current_save_keys_processed",
            "current_save_keys_total",
        ],
    );
    snapshots(node, report);
    report.constant(
        0,
        &["rdb_last_cow_size", "rdb_last_load_keys_expired", "rdb_last_load_keys_loaded"],
    );
    let log = disk.filter(|_| node.config().appendonly);
    report.field("aof_enabled", log.is_some());
    // After the log was enabled, it is incomplete until a snapshot has captured all earlier writes.
    let is_beginning = log.is_some_and(|log| !log.is_logging() && !log.is_loading());
    report.field("aof_rewrite_in_progress", is_beginning);
    report.constant(0, &["aof_rewrite_scheduled"]);
    report.constant(-1, &["aof_last_rewrite_time_sec", "aof_current_rewrite_time_sec"]);
    report.field("aof_last_bgrewrite_status", "ok");
    report.constant(0, &["aof_rewrites", "aof_rewrites_consecutive_failures"]);
    report.field("headcount_last_backup_time", node.last_backup_s.load(Relaxed));
    let has_failed = node.has_backup_failed.load(Relaxed);
    report.field("headcount_last_backup_status", InfoValue::flag(!has_failed, OK_OR_ERR));
    let is_failing = disk.is_some_and(|disk| disk.refusal().is_some());
    report.field("aof_last_write_status", InfoValue::flag(!is_failing, OK_OR_ERR));
    report.field("headcount_writes_refused", write_refusal(node).is_some());
    report.constant(
        0,
        &["aof_last_cow_size", "module_fork_in_progress", "module_fork_last_cow_size"],
    );
    if let Some(disk) = log {
        log_stats(disk, report);
    }
    if node.is_reading()
        && let Some(disk) = disk
    {
        loading(node, disk, report);
    }
}

fn snapshots(node: &Node, report: &mut InfoReport) {
    let last = node.disk().map(|disk| disk.snapshots.get());
    let seconds = |seconds: Option<u64>| seconds.map_or(-1, i128::from);
    let begun = last.and_then(|last| last.begun);
    let changes = node.changes().saturating_sub(last.map_or(0, |last| last.changes));
    report.field("rdb_changes_since_last_save", changes);
    // A backup job that asks right after BGSAVE must not take the snapshot for finished.
    let is_requested = last.is_some_and(|last| last.is_requested);
    report.field("rdb_bgsave_in_progress", begun.is_some() || is_requested);
    report.field("rdb_last_save_time", last.map_or(node.started_ms.seconds(), |last| last.saved_s));
    let has_failed = last.is_some_and(|last| last.has_last_failed());
    report.field("rdb_last_bgsave_status", InfoValue::flag(!has_failed, OK_OR_ERR));
    report.field("rdb_last_bgsave_time_sec", seconds(last.and_then(|last| last.took_s)));
    let current_s = begun.map(|begun| begun.elapsed().as_secs());
    report.field("rdb_current_bgsave_time_sec", seconds(current_s));
    report.field("rdb_saves", last.map_or(0, |last| last.saved));
}

/// Returns what a crash would leave: `memory-only`, `snapshots`, or the value of `appendfsync`.
pub fn durability(node: &Node) -> &'static str {
    let Some(disk) = node.disk() else { return "memory-only" };
    let config = node.config();
    // A changed `appendonly` takes effect a moment later. Without it the log is written only while
    // a snapshot is taken, which it then belongs to.
    let is_logged = match config.appendonly {
        true => disk.is_logging() || disk.is_loading(),
        false => disk.is_logging() && disk.snapshots.get().begun.is_none(),
    };
    match config.appendfsync {
        _ if !is_logged => "snapshots",
        AppendFsync::Always => "always",
        AppendFsync::EverySec => "everysec",
        AppendFsync::No => "no",
    }
}

fn log_stats(disk: &Disk, report: &mut InfoReport) {
    let pending_bytes = disk.stats.pending_bytes.load(Relaxed);
    report.field("aof_current_size", disk.stats.log_bytes.load(Relaxed));
    report.field("aof_buffer_length", pending_bytes);
    report.field("aof_pending_bio_fsync", pending_bytes > 0);
    report.field("aof_delayed_fsync", disk.stats.delayed.load(Relaxed));
    report.field("headcount_fsyncs", disk.stats.fsyncs.load(Relaxed));
}

fn loading(node: &Node, disk: &Disk, report: &mut InfoReport) {
    let total = disk.stats.loading_bytes.load(Relaxed);
    let loaded = disk.stats.loaded_bytes.load(Relaxed);
    let percent = 100.0 * loaded as f64 / total.max(1) as f64;
    report.field("loading_start_time", node.started_ms.seconds());
    report.field("loading_total_bytes", total);
    report.field("loading_loaded_bytes", loaded);
    report.field("loading_loaded_perc", format!("{percent:.2}"));
}
