//! A problem: what has happened, what it means, and what to do.

use super::kinds::PROBLEM_KINDS;
use headcount_base::UnixMs;
use serde::{Deserialize, Serialize};
use std::borrow::Cow;

/// How serious a problem is, the worst last.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Severity {
    /// Everything works, but a setting may not be what the operator wants.
    Hint,
    /// Clients notice little, but somebody should look at it.
    Warning,
    /// Requests fail, or data is at risk.
    Critical,
}

/// A problem as operators and scripts read it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Problem {
    /// Identifies the kind of problem. It never changes, unlike the texts.
    pub(crate) kind: Cow<'static, str>,
    pub severity: Severity,
    /// What has happened.
    pub title: String,
    /// What the problem means for users.
    pub effect: String,
    /// What to do.
    pub advice: String,
    /// A command that helps: for redis-cli if it is in capitals, otherwise for a shell.
    pub command: Option<String>,
    /// The page and section of the documentation.
    pub docs: Cow<'static, str>,
    /// When the problem began, in Unix milliseconds.
    pub since_ms: UnixMs,
    /// Whether the problem concerns only this node, so that peers cannot see it themselves.
    #[serde(skip)]
    pub(super) is_own: bool,
    /// Time in milliseconds for which the problem has to last before it is shown.
    #[serde(skip)]
    pub(super) patience_ms: u64,
}

impl Problem {
    /// Creates a problem that begins when it is first noticed. [`PROBLEM_KINDS`] has its `kind`.
    pub fn new(severity: Severity, kind: &'static str, title: impl Into<String>) -> Problem {
        let row = PROBLEM_KINDS.iter().find(|row| row.name == kind);
        debug_assert!(row.is_some_and(|row| row.severities.contains(&severity)), "{kind}");
        Problem {
            kind: kind.into(),
            severity,
            title: title.into(),
            effect: String::new(),
            advice: String::new(),
            command: None,
            docs: row.map_or("", |row| row.docs).into(),
            since_ms: UnixMs::NEVER,
            is_own: false,
            patience_ms: 0,
        }
    }

    /// Sets what the problem means for users.
    #[must_use]
    pub fn effect(mut self, effect: impl Into<String>) -> Problem {
        self.effect = effect.into();
        self
    }

    #[must_use]
    pub fn advice(mut self, advice: impl Into<String>) -> Problem {
        self.advice = advice.into();
        self
    }

    pub(super) fn command(mut self, command: impl Into<String>) -> Problem {
        self.command = Some(command.into());
        self
    }

    /// Names another section of the manual than the usual one of the problem's kind.
    #[must_use]
    pub fn docs(mut self, docs: impl Into<Cow<'static, str>>) -> Problem {
        self.docs = docs.into();
        self
    }

    /// Sets when the problem began, if the facts tell more than when it was first noticed.
    #[must_use]
    pub fn since(mut self, since_ms: UnixMs) -> Problem {
        self.since_ms = since_ms;
        self
    }

    pub(super) fn after(mut self, patience_ms: u64) -> Problem {
        self.patience_ms = patience_ms;
        self
    }
}

/// The severity of the worst problem.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Verdict {
    /// There are no problems, or only hints.
    #[default]
    Ok,
    Warning,
    Critical,
}

/// All problems, as `GET /problems` returns them.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Problems {
    pub status: Verdict,
    /// When the status last changed, in Unix milliseconds.
    pub(crate) since_ms: UnixMs,
    /// The problems, the worst first.
    #[serde(rename = "problems")]
    pub list: Vec<Problem>,
}

impl Problems {
    /// The severity of the problem of a kind, if there is one.
    pub fn severity_of(&self, kind: &str) -> Option<Severity> {
        self.list.iter().find(|problem| problem.kind == kind).map(|problem| problem.severity)
    }

    /// Replaces the problems by those that were found at `now_ms`.
    pub fn replace(&mut self, mut list: Vec<Problem>, now_ms: UnixMs) {
        // Checks are in the order of their importance, which a stable sort keeps.
        list.sort_by_key(|problem| std::cmp::Reverse(problem.severity));
        let status = match list.first().map(|problem| problem.severity) {
            Some(Severity::Critical) => Verdict::Critical,
            Some(Severity::Warning) => Verdict::Warning,
            Some(Severity::Hint) | None => Verdict::Ok,
        };
        if status != self.status || self.since_ms == UnixMs::ZERO {
            self.since_ms = now_ms;
        }
        (self.status, self.list) = (status, list);
    }
}
