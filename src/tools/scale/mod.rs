//! `headcount scale`: fits a cluster to the list of nodes that an orchestrator is to run. The Helm
//! chart calls it before and after it changes its pods.
//!
//! The subcommand stores nothing. It asks all nodes (`survey`), takes the one step that their
//! answers call for (`steps`), and begins again. So it can be interrupted and repeated at any time,
//! and nodes may restart while it runs.

mod steps;
mod survey;

use crate::cli::{RebalanceOptions, ScaleOptions, ScalePhase};
use crate::rebalance;
use crate::remote::{self, call};
use std::error::Error;
use std::io::{self, Write};
use std::thread;
use std::time::{Duration, Instant};
use steps::{Refusal, Step};
use survey::{Survey, login_at};
use thiserror::Error;

const POLLED_EVERY: Duration = Duration::from_millis(250);
/// Minimum time between two messages about what is awaited.
const TOLD_EVERY: Duration = Duration::from_secs(2);

/// Why the cluster does not fit the list of nodes. The text is shown to the user.
#[derive(Debug, Error)]
pub enum ScaleError {
    #[error(transparent)]
    Refused(#[from] Refusal),
    #[error("Gave up after {seconds} s of waiting for {awaited}")]
    Timeout { seconds: u64, awaited: String },
}

/// Runs `headcount scale`, and returns once nothing is left to do.
///
/// # Errors
/// Fails if the change would make keys unavailable, or if the timeout passes. Moves that were
/// requested go on.
pub fn run(options: &ScaleOptions) -> Result<(), ScaleError> {
    let began = Instant::now();
    let (mut told, mut told_at) = (String::new(), began);
    let mut was_spread = false;
    loop {
        let awaited = match next_step(options, &mut was_spread)? {
            Step::Done => {
                say("The cluster is ready for these nodes");
                return Ok(());
            }
            Step::Wait(awaited) => awaited,
            Step::Rebalance { through, drained } => {
                let result = rebalance(options, &through, drained);
                was_spread |= result.is_ok();
                outcome("the slots to move", result)
            }
            Step::Remove { through, node, address } => {
                say(&format!("Removing node {node} at {address}"));
                outcome("the node to be removed", remove(options, &through, &node))
            }
        };
        if began.elapsed() > options.timeout {
            return Err(ScaleError::Timeout { seconds: options.timeout.as_secs(), awaited });
        }
        if awaited != told && told_at.elapsed() >= TOLD_EVERY {
            say(&format!("Waiting for {awaited}"));
            (told, told_at) = (awaited, Instant::now());
        }
        thread::sleep(POLLED_EVERY);
    }
}

fn next_step(options: &ScaleOptions, was_spread: &mut bool) -> Result<Step, Refusal> {
    let ScaleOptions { login, phase, to, .. } = options;
    match phase {
        // A change that stops no node must be possible while the cluster is down: it may repair it.
        ScalePhase::Prepare { from } if from.iter().all(|node| to.contains(node)) => Ok(Step::Done),
        ScalePhase::Prepare { from } => steps::prepare(&Survey::of(from, login), from, to),
        ScalePhase::Finish { among } => {
            steps::finish(&Survey::of(to, login), to, among, was_spread)
        }
    }
}

/// Says what is awaited after an action. A failed action is not final, because the node may just
/// have been restarted: the next survey shows whether it has to be repeated.
fn outcome(goal: &str, result: Result<(), Box<dyn Error>>) -> String {
    match result {
        Ok(()) => "all nodes to hear of the change".to_owned(),
        Err(error) => format!("{goal}. {error}"),
    }
}

fn rebalance(
    options: &ScaleOptions,
    through: &str,
    drained: Vec<String>,
) -> Result<(), Box<dyn Error>> {
    let login = login_at(&options.login, through);
    let weights = drained.into_iter().map(|group| (group, 0)).collect();
    Ok(rebalance::run(&RebalanceOptions { login, weights, dry_run: false })?)
}

fn remove(options: &ScaleOptions, through: &str, node: &str) -> Result<(), Box<dyn Error>> {
    let mut client = remote::connect(&login_at(&options.login, through))?;
    call(&mut client, &[b"CLUSTER", b"FORGET", node.as_bytes()])?;
    Ok(())
}

fn say(line: &str) {
    // The work goes on even if nobody reads this.
    let _ = writeln!(io::stdout(), "{line}");
}
