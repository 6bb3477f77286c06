//! Problems with the log, snapshots and backups.

use super::board::Check;
use super::facts::Facts;
use super::rises::{Event, Rises};
use super::text::size;
use super::{Problem, Severity};
use headcount_base::UnixMs;

pub(crate) const CHECKS: &[Check] =
    &[log, stuck, snapshots, space, backups_failing, backups_missing, slow, memory_only];

/// Time for which a slow disk is reported after its last delay.
const RECENT_MS: u64 = 60_000;
/// Time for which a burst of writes may keep a node from receiving.
const STUCK_MS: u64 = 3_000;
/// Free space that other files may need beside the next snapshot.
const MARGIN_BYTES: u64 = 64 << 20;

fn show_space(facts: &Facts) -> String {
    format!("df -h {}", facts.config.dir.display())
}

fn log(facts: &Facts, _: &Rises) -> Option<Problem> {
    let failure = facts.log_failure.as_ref()?;
    let title = format!("Writes are refused: the log cannot be written ({failure})");
    Some(
        Problem::new(Severity::Critical, "log-fails", title)
            .effect(
                "Writes get MISCONF errors. Reads work, and nothing that was confirmed is lost.",
            )
            .advice("Free or repair the disk. The node tries again by itself.")
            .command(show_space(facts)),
    )
}

fn stuck(facts: &Facts, _: &Rises) -> Option<Problem> {
    let title = "The disk does not keep up: this node gets no writes from the others";
    let problem = Problem::new(Severity::Critical, "disk-stuck", title)
        .effect(
            "Its clients read ever older data, and to the other nodes it may seem to be cut off.",
        )
        .advice(
            "Send clients to other nodes, and repair the disk. The node then catches up by itself.",
        )
        .command("iostat -x 1 5")
        .after(STUCK_MS);
    (facts.cluster.as_ref()?.waits_for_disk && facts.log_failure.is_none()).then_some(problem)
}

fn snapshots(facts: &Facts, _: &Rises) -> Option<Problem> {
    if !facts.has_snapshot_failed && facts.disk_failure.is_none() || facts.log_failure.is_some() {
        return None;
    }
    let refuses =
        facts.config.stop_writes_on_bgsave_error && !facts.config.save_points().is_empty();
    let problem = if refuses && facts.has_snapshot_failed {
        let title = "Writes are refused: the last snapshot has failed";
        Problem::new(Severity::Critical, "snapshot-fails", title)
            .effect("Writes get MISCONF errors until a snapshot succeeds. Reads work.")
    } else {
        Problem::new(Severity::Critical, "snapshot-fails", "The data cannot be saved to disk")
            .effect("A crash would lose all changes since the last snapshot.")
    };
    let advice = match &facts.disk_failure {
        Some(failure) => format!("The disk says: {failure}. Free or repair it, then save."),
        None => "The server's log says why. Free or repair the disk, then save.".to_owned(),
    };
    Some(problem.advice(advice).command("BGSAVE"))
}

fn space(facts: &Facts, _: &Rises) -> Option<Problem> {
    let free_bytes = facts.free_bytes?;
    let needed_bytes = facts.snapshot_bytes + MARGIN_BYTES;
    if free_bytes >= needed_bytes || facts.log_failure.is_some() {
        return None;
    }
    let title = format!("The disk is nearly full: {} left", size(free_bytes));
    Some(
        Problem::new(Severity::Warning, "disk-nearly-full", title)
            .effect(format!(
                "The next snapshot may need {}. On a full disk, writes are refused.",
                size(needed_bytes)
            ))
            .advice("Free some space, or move dir to a larger disk.")
            .command(show_space(facts)),
    )
}

fn backups_failing(facts: &Facts, _: &Rises) -> Option<Problem> {
    let folder = facts.config.dir.join(&facts.config.backups.dir);
    let problem = Problem::new(Severity::Warning, "backup-fails", "The last backup has failed")
        .effect("Nothing is lost yet, but a restore would bring back older data.")
        .advice("The server's log says why. It tries again every minute.")
        .command(format!("df -h {}", folder.display()));
    facts.has_backup_failed.then_some(problem)
}

fn backups_missing(facts: &Facts, _: &Rises) -> Option<Problem> {
    let interval_s = u64::from(facts.config.backups.interval_s);
    // A server that has just started may not have written a backup yet.
    let last_s = facts.last_backup_s.max(facts.started_ms.seconds());
    let age_s = facts.now_ms.seconds().saturating_sub(last_s);
    if interval_s == 0 || facts.has_backup_failed || age_s <= 2 * interval_s {
        return None;
    }
    Some(
        Problem::new(Severity::Warning, "backup-old", "The last backup is too old")
            .effect("A restore would bring back older data than backup-interval promises.")
            .advice("The server's log says why. Meanwhile, write one by hand.")
            .command("headcount dump > counts.hcb")
            .since(UnixMs::from_seconds(last_s + interval_s)),
    )
}

fn slow(facts: &Facts, rises: &Rises) -> Option<Problem> {
    let slow = rises.recent(Event::SlowDisk, RECENT_MS, facts.now_ms)?;
    Some(
        Problem::new(Severity::Warning, "disk-slow", "The disk is slow: writes wait for it")
            .effect("Some writes take seconds. Otherwise a crash could lose more than two seconds.")
            .advice("Find out what else uses the disk, or set appendfsync no.")
            .command("iostat -x 1 5")
            .since(slow.first_ms),
    )
}

fn memory_only(facts: &Facts, _: &Rises) -> Option<Problem> {
    let has_peers = facts.cluster.as_ref().is_some_and(|status| !status.peers.is_empty());
    let problem = Problem::new(Severity::Hint, "memory-only", "The data is kept in memory only")
        .effect("All keys are lost when the server stops.")
        .advice("If the data matters, save it on disk.")
        .command("CONFIG SET appendonly yes")
        .since(facts.started_ms);
    (!facts.has_disk && !has_peers).then_some(problem)
}

#[cfg(test)]
mod tests {
    use super::*;
    use headcount_config::{Backups, Config};

    fn found(facts: &Facts) -> Vec<(std::borrow::Cow<'static, str>, Severity)> {
        let rises = Rises::default();
        let found = CHECKS.iter().filter_map(|check| check(facts, &rises));
        found.map(|problem| (problem.kind, problem.severity)).collect()
    }

    #[test]
    fn a_failing_disk_is_told_once() {
        let failure = Some("No space left on device".to_owned());
        let facts = Facts {
            log_failure: failure.clone(),
            disk_failure: failure.clone(),
            free_bytes: Some(0),
            ..Facts::healthy()
        };
        assert_eq!(found(&facts), [("log-fails".into(), Severity::Critical)]);
        let facts = Facts { disk_failure: failure, has_snapshot_failed: true, ..Facts::healthy() };
        assert_eq!(found(&facts), [("snapshot-fails".into(), Severity::Critical)]);
    }

    #[test]
    fn a_snapshot_needs_room() {
        let facts = |free_bytes| Facts {
            free_bytes: Some(free_bytes),
            snapshot_bytes: 1 << 30,
            ..Facts::healthy()
        };
        assert_eq!(found(&facts(2 << 30)), []);
        assert_eq!(found(&facts(1 << 30)), [("disk-nearly-full".into(), Severity::Warning)]);
    }

    #[test]
    fn backups_are_expected_in_time() {
        let backups = Backups { interval_s: 100, ..Backups::default() };
        let config = std::sync::Arc::new(Config { backups, ..Config::default() });
        let facts = |now_s: u64, last_backup_s| Facts {
            now_ms: UnixMs::from_seconds(now_s),
            last_backup_s,
            config: config.clone(),
            ..Facts::healthy()
        };
        assert_eq!(found(&facts(200, 0)), []);
        assert_eq!(found(&facts(201, 0)), [("backup-old".into(), Severity::Warning)]);
        assert_eq!(found(&facts(300, 100)), []);
        assert_eq!(found(&facts(301, 100)), [("backup-old".into(), Severity::Warning)]);
    }

    #[test]
    fn memory_only_is_a_hint() {
        let facts = Facts { has_disk: false, free_bytes: None, ..Facts::healthy() };
        assert_eq!(found(&facts), [("memory-only".into(), Severity::Hint)]);
    }
}
