//! Summary of an import: what was imported, and what was not and why.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::time::Duration;

use crate::remote::{grouped, keys, shown};
use headcount_rdb::Kind;

/// Maximum number of refused keys that are listed individually.
const NAMED: usize = 20;
/// Maximum number of distinct categories of skipped data, and of failed commands. The limit is
/// needed because a file can contain any number of invented command names.
const KINDS: usize = 50;

/// Counts of what the server has confirmed and of what was not imported.
#[derive(Clone, Debug, Default)]
pub(crate) struct ImportSummary {
    imported: BTreeMap<Kind, ImportedCounts>,
    skipped: BTreeMap<String, u64>,
    /// Whether something was skipped that Redis would have loaded.
    has_lost: bool,
    /// Number of skipped keys of each type, which `skipped` includes.
    lacking: BTreeMap<Kind, u64>,
    /// Number of keys whose deadline had passed.
    pub(crate) expired: u64,
    /// Number of keys that existed on the server and were left unchanged.
    pub(crate) kept: u64,
    /// The first key or library that the check has found on the server, as it is shown.
    pub(crate) first_existing: Option<String>,
    refused: u64,
    refusals: Vec<String>,
    pub(crate) libraries: u64,
    pub(crate) kept_libraries: u64,
    /// Number of bytes ignored at the end of an append-only file, because they are an incomplete
    /// command or transaction.
    pub(crate) cut_bytes: u64,
    /// Number of commands of an append-only file that could not be replayed.
    failed: u64,
    failures: Vec<ReplayFailure>,
}

/// Commands of one name that have failed for one reason.
#[derive(Clone, Debug)]
struct ReplayFailure {
    name: String,
    reason: String,
    /// The offset and the key of the first one.
    offset: u64,
    key: String,
    count: u64,
}

#[derive(Clone, Debug, Default)]
struct ImportedCounts {
    keys: u64,
    members: u64,
}

impl ImportSummary {
    /// Counts an imported key with its members.
    pub(crate) fn import(&mut self, kind: Kind, members: u64) {
        let imported = self.imported.entry(kind).or_default();
        imported.keys += 1;
        imported.members += members;
    }

    /// Removes a key that [`ImportSummary::import`] has counted, because a later command for it was
    /// refused.
    pub(crate) fn undo_import(&mut self, kind: Kind, members: u64) {
        if let Some(imported) = self.imported.get_mut(&kind) {
            imported.keys = imported.keys.saturating_sub(1);
            imported.members = imported.members.saturating_sub(members);
            if imported.keys == 0 {
                self.imported.remove(&kind);
            }
        }
    }

    /// Counts data that the server cannot hold.
    pub(crate) fn skip(&mut self, what: String) {
        self.has_lost = true;
        self.ignore(what);
    }

    /// Counts something that would not have changed the data in Redis either.
    pub(crate) fn ignore(&mut self, what: String) {
        self.skip_many(what, 1);
    }

    /// Counts a key of a type that the server does not have.
    pub(crate) fn skip_key(&mut self, kind: Kind) {
        self.skip(kind.to_string());
        if self.lacking.len() < KINDS || self.lacking.contains_key(&kind) {
            *self.lacking.entry(kind).or_default() += 1;
        }
    }

    /// Returns the number of keys that were skipped or refused, for each reason.
    pub(crate) fn missing(&self) -> Vec<(String, u64)> {
        let reason = |kind| format!("keys of a type that Headcount lacks: {kind}");
        let lacking = self.lacking.iter().map(|(kind, count)| (reason(kind), *count));
        let first = self.refusals.first();
        lacking.chain(first.map(|first| (format!("keys such as {first}"), self.refused))).collect()
    }

    fn skip_many(&mut self, what: String, count: u64) {
        let is_listed = self.skipped.len() < KINDS || self.skipped.contains_key(&what);
        let what = if is_listed { what } else { "others".to_owned() };
        *self.skipped.entry(what).or_default() += count;
    }

    /// Counts a command at an offset of the file that could not be replayed.
    pub(crate) fn fail(&mut self, offset: u64, name: &[u8], key: &[u8], reason: String) {
        self.failed += 1;
        let (name, has_room) = (shown(name), self.failures.len() < KINDS);
        match self.failures.iter_mut().find(|it| it.name == name && it.reason == reason) {
            Some(known) => known.count += 1,
            None if has_room => {
                self.failures.push(ReplayFailure {
                    name,
                    reason,
                    offset,
                    key: shown(key),
                    count: 1,
                });
            }
            None => {}
        }
    }

    /// Adds what was skipped or refused while loading the scratch server.
    pub(crate) fn add_problems(&mut self, other: ImportSummary) {
        other.skipped.into_iter().for_each(|(what, count)| self.skip_many(what, count));
        self.lacking.extend(other.lacking);
        self.has_lost |= other.has_lost;
        self.refused += other.refused;
        self.refusals.extend(other.refusals);
        self.refusals.truncate(NAMED);
    }

    pub(crate) fn refuse(&mut self, key: &[u8], reason: &str) {
        self.refused += 1;
        if self.refusals.len() < NAMED {
            self.refusals.push(format!("{}: {reason}", shown(key)));
        }
    }

    pub(crate) fn keys(&self) -> u64 {
        self.imported.values().map(|imported| imported.keys).sum()
    }

    /// Returns a short description of the refused keys and failed commands, or `None` if there are
    /// none.
    pub(crate) fn problems(&self) -> Option<String> {
        let refused = (self.refused > 0).then(|| format!("{} not imported", keys(self.refused)));
        let commands = if self.failed == 1 { "command" } else { "commands" };
        let failed = (self.failed > 0)
            .then(|| format!("{} {commands} could not be replayed", grouped(self.failed)));
        let problems: Vec<String> = refused.into_iter().chain(failed).collect();
        (!problems.is_empty()).then(|| problems.join(", "))
    }

    /// As [`ImportSummary::problems`], but data that the server cannot hold counts, too.
    pub(crate) fn losses(&self) -> Option<String> {
        let skipped = || "The file has data of types that the server lacks".to_owned();
        self.problems().or_else(|| self.has_lost.then(skipped))
    }

    /// Returns the text that is printed at the end of an import.
    pub(crate) fn report(&self, file_bytes: u64, took: Duration) -> String {
        let mut text = String::new();
        // Writing to a string cannot fail.
        self.write(&mut text, file_bytes, took).ok();
        text
    }

    fn write(&self, out: &mut String, file_bytes: u64, took: Duration) -> std::fmt::Result {
        let megabytes = file_bytes as f64 / 1e6;
        let seconds = took.as_secs_f64().max(1e-3);
        let rate = megabytes / seconds;
        writeln!(
            out,
            "Imported {} from {megabytes:.1} MB in {seconds:.1} s ({rate:.1} MB/s)",
            keys(self.keys())
        )?;
        for (kind, imported) in &self.imported {
            write!(out, "{}", Row(&kind.to_string(), imported.keys))?;
            match kind {
                Kind::String | Kind::Limit => writeln!(out)?,
                _ => writeln!(out, "  {} members", grouped(imported.members))?,
            }
        }
        if self.libraries > 0 {
            writeln!(out, "{}", Row("function library", self.libraries))?;
        }
        self.write_rest(out)?;
        self.write_problems(out)
    }

    fn write_rest(&self, out: &mut String) -> std::fmt::Result {
        if self.kept + self.kept_libraries > 0 {
            writeln!(out, "Kept as they were, because the server has them")?;
        }
        for (what, count) in [("keys", self.kept), ("function library", self.kept_libraries)] {
            if count > 0 {
                writeln!(out, "{}", Row(what, count))?;
            }
        }
        if self.expired > 0 {
            writeln!(out, "Expired before the import\n{}", Row("keys", self.expired))?;
        }
        if !self.skipped.is_empty() {
            writeln!(out, "Skipped, because the server has nothing like them")?;
        }
        for (what, count) in &self.skipped {
            writeln!(out, "{}", Row(what, *count))?;
        }
        if self.cut_bytes > 0 {
            writeln!(
                out,
                "Left out at the end of the file, where a command or transaction is incomplete\n{}",
                Row("bytes", self.cut_bytes)
            )?;
        }
        Ok(())
    }

    fn write_problems(&self, out: &mut String) -> std::fmt::Result {
        if self.refused > 0 {
            writeln!(out, "Not imported\n{}", Row("keys", self.refused))?;
        }
        for refusal in &self.refusals {
            writeln!(out, "  {refusal}")?;
        }
        write_ellipsis(out, self.refusals.len() as u64, self.refused)?;
        if self.failed > 0 {
            writeln!(out, "Not replayed\n{}", Row("commands", self.failed))?;
        }
        for ReplayFailure { name, reason, offset, key, count } in &self.failures {
            write!(out, "  byte {offset}: {name} {key}: {reason}")?;
            match count - 1 {
                0 => writeln!(out)?,
                more => writeln!(out, " (and {} more)", grouped(more))?,
            }
        }
        write_ellipsis(out, self.failures.iter().map(|it| it.count).sum(), self.failed)
    }
}

/// Writes an ellipsis if fewer than `count` things were listed.
fn write_ellipsis(out: &mut String, listed: u64, count: u64) -> std::fmt::Result {
    if count > listed {
        writeln!(out, "  …")?;
    }
    Ok(())
}

/// A line with a name and a count in aligned columns.
struct Row<'a>(&'a str, u64);

impl std::fmt::Display for Row<'_> {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(out, "  {:<30} {:>14}", self.0, grouped(self.1))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_report_has_all_that_happened() {
        let mut summary = ImportSummary { expired: 2, kept: 3, ..ImportSummary::default() };
        summary.import(Kind::String, 0);
        summary.import(Kind::Set, 1_234_567);
        summary.skip("list".to_owned());
        for _ in 0..=NAMED {
            summary.refuse(&[b'\n'; 200], "ERR no");
        }
        let report = summary.report(2_000_000, Duration::from_secs(4));
        let name = format!("  '{}…': ERR no\n", "\\n".repeat(128));
        let expected = format!(
            "Imported 2 keys from 2.0 MB in 4.0 s (0.5 MB/s)\n\
             \u{20} string                                      1\n\
             \u{20} set                                         1  1,234,567 members\n\
             Kept as they were, because the server has them\n\
             \u{20} keys                                        3\n\
             Expired before the import\n\
             \u{20} keys                                        2\n\
             Skipped, because the server has nothing like them\n\
             \u{20} list                                        1\n\
             Not imported\n\
             \u{20} keys                                       21\n{}  …\n",
            name.repeat(NAMED)
        );
        assert_eq!(report, expected);
    }
}
