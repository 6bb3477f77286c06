//! Summary of a restore: what was restored, and what was not and why.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::time::Duration;

use crate::backup::Gap;
use crate::remote::{grouped, keys, shown};

/// Maximum number of keys that are listed for each reason.
const NAMED: usize = 5;
/// Maximum number of distinct reasons.
const REASONS: usize = 50;

pub(crate) const DELETED: &str = "deleted since the backup, which a merge respects; `headcount restore --new` writes them \
    again, and overwrites all other keys of the backup. If the data was lost instead, \
    see docs/operate/recovery.md#when-to-add---lost";

/// Counts of what happened to the keys of a backup.
#[derive(Debug, Default)]
pub(crate) struct RestoreSummary {
    /// Whether existing keys are replaced rather than merged.
    is_new: bool,
    /// Number of keys that did not exist on the server and do now.
    pub(crate) added: u64,
    /// Number of keys that existed on the server and were merged or replaced.
    pub(crate) changed: u64,
    /// Number of keys whose deadline has passed since the backup.
    pub(crate) expired: u64,
    /// Number of keys that belong to other groups than the chosen ones.
    pub(crate) skipped: u64,
    /// Number of records with tokens of ONCE that were merged.
    pub(crate) token_records: u64,
    pub(crate) linearizable: LinearizableCounts,
    /// Number of function libraries that were loaded, or that the server had.
    pub(crate) libraries: u64,
    /// What the backup says that it lacks.
    pub(crate) gap: Option<Gap>,
    refused: BTreeMap<String, RefusedKeys>,
}

/// Counts of what happened to the linearizable keys that were not refused.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct LinearizableCounts {
    pub(crate) written: u64,
    /// Number of keys that had a value, which they keep.
    pub(crate) kept: u64,
    /// Number of keys that have expired, or of which the backup has only tokens.
    pub(crate) absent: u64,
    /// Number of keys that were left alone, because the user has named groups.
    pub(crate) skipped: u64,
}

impl LinearizableCounts {
    pub(crate) fn total(self) -> u64 {
        self.written + self.kept + self.absent + self.skipped
    }

    fn report(self) -> String {
        let counts = [
            (self.written, "restored"),
            (self.kept, "kept as they are"),
            (self.absent, "expired or deleted"),
            (self.skipped, "left alone because of --group"),
        ];
        let counts = counts.into_iter().filter(|(count, _)| *count > 0);
        counts
            .map(|(count, what)| format!("{} {what}", grouped(count)))
            .collect::<Vec<_>>()
            .join(", ")
    }
}

#[derive(Debug, Default)]
struct RefusedKeys {
    keys: u64,
    names: Vec<String>,
}

impl RestoreSummary {
    pub(crate) fn new(is_new: bool) -> RestoreSummary {
        RestoreSummary { is_new, ..RestoreSummary::default() }
    }

    /// Returns the number of keys that were added or changed.
    pub(crate) fn restored(&self) -> u64 {
        self.added + self.changed
    }

    pub(crate) fn refuse(&mut self, name: &[u8], reason: &str) {
        let is_known = self.refused.contains_key(reason) || self.refused.len() < REASONS;
        let reason = if is_known { reason } else { "other reasons" };
        let refused = self.refused.entry(reason.to_owned()).or_default();
        refused.keys += 1;
        if refused.names.len() < NAMED {
            refused.names.push(shown(name));
        }
    }

    /// Returns the number of keys that were not restored.
    pub(crate) fn refusals(&self) -> u64 {
        self.refused.values().map(|refused| refused.keys).sum()
    }

    /// Returns the text that is printed at the end of a restore.
    pub(crate) fn report(&self, file_bytes: u64, took: Duration) -> String {
        let (megabytes, seconds) = (file_bytes as f64 / 1e6, took.as_secs_f64());
        let restored = keys(self.restored());
        let mut text = format!("Restored {restored} from {megabytes:.1} MB in {seconds:.1} s\n");
        // Writing to a string cannot fail.
        if self.changed > 0 {
            let what = match self.is_new {
                true => "were there, and were replaced",
                false => "were there, and keep what has changed since the backup",
            };
            let _ = writeln!(text, "  {} of them {what}", grouped(self.changed));
        }
        if self.expired > 0 {
            let _ = writeln!(text, "Expired since the backup: {}", keys(self.expired));
        }
        if self.skipped > 0 {
            let _ = writeln!(
                text,
                "Left alone, because other groups have them: {}",
                keys(self.skipped)
            );
        }
        if self.linearizable.total() > 0 {
            let _ = writeln!(text, "Linearizable keys: {}", self.linearizable.report());
        }
        if self.token_records > 0 {
            let _ = writeln!(text, "Records with tokens of ONCE: {}", grouped(self.token_records));
        }
        if self.libraries > 0 {
            let _ = writeln!(text, "Function libraries: {}", grouped(self.libraries));
        }
        for (reason, RefusedKeys { keys: count, names }) in &self.refused {
            let dots = if *count > names.len() as u64 { ", …" } else { "" };
            let _ = writeln!(text, "Not restored: {}: {reason}", keys(*count));
            let _ = writeln!(text, "  {}{dots}", names.join(", "));
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_report_has_all_that_happened() {
        let mut summary =
            RestoreSummary { added: 1_230, changed: 4, expired: 2, ..RestoreSummary::default() };
        (0..=NAMED).for_each(|_| summary.refuse(b"a\n", DELETED));
        summary.refuse(b"b", "ERR no");
        let report = summary.report(2_000_000, Duration::from_secs(4));
        let names = ["'a\\n'"; NAMED].join(", ");
        let expected = format!(
            "Restored 1,234 keys from 2.0 MB in 4.0 s\n\
             \u{20} 4 of them were there, and keep what has changed since the backup\n\
             Expired since the backup: 2 keys\n\
             Not restored: 1 key: ERR no\n  'b'\n\
             Not restored: 6 keys: {DELETED}\n  {names}, …\n"
        );
        assert_eq!((report, summary.refusals()), (expected, 7));
    }
}
