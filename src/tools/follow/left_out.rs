//! The writes that `headcount follow` could not apply, counted by reason, and whether others
//! still wait. Both decide its exit code.
//!
//! The counts are not exact across a restart. They are saved before the checkpoint moves, so the
//! last writes may be counted twice. A write that Headcount refuses inside a transaction is counted
//! only from the reply, and is missed if `follow` is killed or disconnected just then.

use super::error::FollowError;
use crate::remote::grouped;
use headcount_node::paths::read_if_present;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Instant;

/// Maximum number of reasons that are told apart. Some quote keys, so there can be any number.
const REASONS_MAX: usize = 100;
/// Maximum number of characters of a reason.
const REASON_CHARS: usize = 300;
const OTHERS: &str = "further reasons";

/// A handle to the counts, which its clones share.
#[derive(Clone, Default)]
pub(crate) struct LeftOut(Arc<Mutex<LeftOutCounts>>);

#[derive(Default)]
struct LeftOutCounts {
    by_reason: BTreeMap<String, u64>,
    /// The file in which the counts outlast a restart.
    file: Option<PathBuf>,
    is_changed: bool,
    /// The target has all changes that were made before this time, except those that are left out.
    applied_until: Option<Instant>,
}

impl LeftOut {
    /// Keeps the counts in a file from now on, and begins with those that the file already has.
    pub(crate) fn keep_in(&self, file: PathBuf) -> io::Result<()> {
        let mut counts = self.0.lock();
        for line in read_if_present(&file)?.unwrap_or_default().lines() {
            // A line that is damaged still says that something is missing.
            let parsed = line.split_once(' ').and_then(|(n, rest)| Some((n.parse().ok()?, rest)));
            let (count, reason) = parsed.unwrap_or((1, line));
            counts.update(reason, |_| count);
        }
        counts.file = Some(file);
        Ok(())
    }

    /// Counts one write. Returns whether it is the first with this reason.
    pub(crate) fn count(&self, reason: &str) -> bool {
        self.0.lock().update(reason, |count| count.saturating_add(1))
    }

    /// Counts one write that does not reach Headcount, and prints each reason once.
    pub(crate) fn report(&self, reason: &str) {
        if self.count(reason) {
            eprintln!("Left out: {}", one_line(reason));
        }
    }

    /// Records that at least this many keys are missing. Each full sync finds the same keys again.
    pub(crate) fn at_least(&self, reason: &str, keys: u64) {
        self.0.lock().update(reason, |count| count.max(keys));
    }

    /// Begins again at zero, because all data is copied again.
    pub(crate) fn clear(&self) {
        let mut counts = self.0.lock();
        counts.by_reason.clear();
        counts.is_changed = true;
    }

    /// Writes the counts to their file if they have changed. If that fails, as on a full disk, the
    /// next call tries again.
    pub(crate) fn save(&self) {
        let (file, text) = {
            let mut counts = self.0.lock();
            let file = counts.file.clone().filter(|_| counts.is_changed);
            let Some(file) = file else { return };
            counts.is_changed = false;
            let lines = counts.by_reason.iter().map(|(reason, n)| format!("{n} {reason}\n"));
            (file, lines.collect::<String>())
        };
        let part = file.with_extension("new");
        if fs::write(&part, text).and_then(|()| fs::rename(part, file)).is_err() {
            self.0.lock().is_changed = true;
        }
    }

    /// Records that no change from before `at` waits any longer.
    pub(crate) fn note_applied_until(&self, at: Instant) {
        self.0.lock().applied_until = Some(at);
    }

    /// Whether no change from before `at` waits any longer.
    pub(crate) fn is_applied_until(&self, at: Instant) -> bool {
        self.0.lock().applied_until >= Some(at)
    }

    /// Returns the end of a progress line, which is empty as long as nothing is left out.
    pub(crate) fn suffix(&self) -> String {
        match self.0.lock().total() {
            0 => String::new(),
            total => format!(", {} left out", grouped(total)),
        }
    }

    /// Fails with the list of all reasons if anything was left out.
    pub(crate) fn result(&self) -> Result<(), FollowError> {
        let counts = self.0.lock();
        let line =
            |(reason, count): (&String, &u64)| format!("\n{:>12}  {reason}", grouped(*count));
        match counts.total() {
            0 => Ok(()),
            _ => Err(FollowError::LeftOut(counts.by_reason.iter().map(line).collect())),
        }
    }
}

impl LeftOutCounts {
    /// Changes the count of a reason, and returns whether the reason is new.
    fn update(&mut self, reason: &str, change: impl FnOnce(u64) -> u64) -> bool {
        let mut reason = one_line(reason);
        let mut is_new = !self.by_reason.contains_key(&reason);
        let named = self.by_reason.len() - usize::from(self.by_reason.contains_key(OTHERS));
        if is_new && named >= REASONS_MAX {
            (reason, is_new) = (OTHERS.to_owned(), false);
        }
        let count = self.by_reason.entry(reason).or_default();
        *count = change(*count);
        self.is_changed = true;
        is_new
    }

    fn total(&self) -> u64 {
        self.by_reason.values().fold(0, |sum, count| sum.saturating_add(*count))
    }
}

fn one_line(reason: &str) -> String {
    let chars = reason.chars().take(REASON_CHARS);
    chars.map(|char| if char.is_control() { ' ' } else { char }).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_write_is_counted_although_the_reasons_are_limited() {
        let spool = tempfile::tempdir().expect("a folder");
        let (earlier, later) = (LeftOut::default(), LeftOut::default());
        earlier.keep_in(spool.path().join("left-out")).expect("no file yet");
        assert!(earlier.result().is_ok());
        let named = (0..1_000).filter(|n| earlier.count(&format!("key\n{}", n / 2))).count();
        assert_eq!(named, REASONS_MAX);
        earlier.save();
        later.keep_in(spool.path().join("left-out")).expect("a file");
        assert_eq!(later.suffix(), ", 1,000 left out");
        let listed = later.result().expect_err("something is missing").to_string();
        assert!(listed.contains("  2  key 7\n") && listed.contains("800  further"), "{listed}");
    }
}
