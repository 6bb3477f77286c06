//! What is wrong with this node and its connections, since when, and what to do about it.
//!
//! Every second, `facts` measures the node, and the checks in `service`, `memory`, `disk`, `away`
//! and `peers` find the problems in these facts. `board` remembers when each began, so that the
//! time is known to every reader, whenever it asks.

mod away;
mod board;
mod disk;
mod facts;
mod memory;
mod peers;
mod rises;
mod service;
mod text;

pub use board::Board;
pub use facts::free_bytes;

use super::error::Failure;
use super::json::ok;
use super::routes::{App, Commands};
use crate::metrics::memory as memory_use;
use crate::node::Node;
use crate::replication::{Vitals, Worst};
use axum::extract::State;
use axum::response::Response;
use facts::Facts;
use serde::Serialize;
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{MissedTickBehavior, interval};

const INTERVAL: Duration = Duration::from_secs(1);
/// Number of intervals between two reports of this node to its peers, if nothing has changed.
const VITALS: u64 = 5;

/// How serious a problem is, the worst last.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Severity {
    /// All works, but a setting may not be what the operator wants.
    Hint,
    /// Clients notice little, but somebody should look at it.
    Warning,
    /// Requests fail, or data is at risk.
    Critical,
}

/// A problem as operators and scripts read it.
#[derive(Clone, Debug, Serialize)]
pub struct Problem {
    /// Identifies the kind of problem. It never changes, unlike the texts.
    pub kind: &'static str,
    pub severity: Severity,
    /// What has happened.
    pub title: String,
    /// What that means for users.
    pub effect: String,
    /// What to do.
    pub advice: String,
    /// A command that helps: for redis-cli if it is in capitals, otherwise for a shell.
    pub command: Option<String>,
    /// The page and section of the documentation.
    pub docs: &'static str,
    /// When it began, in Unix milliseconds.
    pub since_ms: u64,
    /// Whether it is one of this node alone, of which the others do not know.
    #[serde(skip)]
    is_own: bool,
    /// Time in milliseconds for which it has to last before it is shown.
    #[serde(skip)]
    patience_ms: u64,
}

impl Problem {
    fn new(severity: Severity, kind: &'static str, title: impl Into<String>) -> Problem {
        Problem {
            kind,
            severity,
            title: title.into(),
            effect: String::new(),
            advice: String::new(),
            command: None,
            docs: "",
            since_ms: u64::MAX,
            is_own: false,
            patience_ms: 0,
        }
    }

    fn effect(mut self, effect: impl Into<String>) -> Problem {
        self.effect = effect.into();
        self
    }

    fn advice(mut self, advice: impl Into<String>) -> Problem {
        self.advice = advice.into();
        self
    }

    fn command(mut self, command: impl Into<String>) -> Problem {
        self.command = Some(command.into());
        self
    }

    fn docs(mut self, docs: &'static str) -> Problem {
        self.docs = docs;
        self
    }

    /// Sets when the problem began, if the facts tell more than when it was first noticed.
    fn since(mut self, since_ms: u64) -> Problem {
        self.since_ms = since_ms;
        self
    }

    fn after(mut self, patience_ms: u64) -> Problem {
        self.patience_ms = patience_ms;
        self
    }
}

/// The severity of the first problem. Without one, it is that of a hint.
fn worst(problems: &[Problem]) -> Severity {
    problems.first().map_or(Severity::Hint, |problem| problem.severity)
}

/// Looks for problems until the task is dropped.
pub async fn watch(app: Arc<App>) {
    let mut ticks = interval(INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    for tick in 0_u64.. {
        ticks.tick().await;
        let before = app.problems.worst_own();
        app.problems.update(Facts::of(&app.node));
        let worst = app.problems.worst_own();
        if let Some(cluster) = &app.node.cluster
            && (tick % VITALS == 0 || worst != before)
        {
            cluster.send_vitals(&vitals(&app.node, worst));
        }
    }
}

/// What the dashboards of the other nodes show about this one.
fn vitals(node: &Node, problem: Option<Worst>) -> Vitals {
    Vitals {
        commands_per_second: node.stats.rates().commands_per_second,
        memory_bytes: memory_use::used_bytes(),
        memory_max_bytes: node.config().maxmemory_bytes,
        clients: node.clients.len() as u64,
        problem,
    }
}

/// Returns the problems, the worst first. A user needs the right to use INFO.
pub async fn list(
    State(app): State<Arc<App>>,
    mut commands: Commands,
) -> Result<Response, Failure> {
    commands.link.call(&[b"INFO", b"server"]).await?;
    Ok(ok(&report(&app)))
}

/// The problems with a summary, which is `ok` if there are only hints.
pub fn report(app: &App) -> Value {
    let (problems, since_ms) = app.problems.current();
    let status = match worst(&problems) {
        Severity::Critical => "critical",
        Severity::Warning => "warning",
        Severity::Hint => "ok",
    };
    json!({ "status": status, "since_ms": since_ms, "problems": problems })
}
