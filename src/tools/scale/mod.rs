//! `headcount scale`: fits a cluster to the list of nodes that an orchestrator is to run. The Helm
//! chart calls it before and after it changes its pods.
//!
//! The subcommand stores nothing. It asks all nodes (`survey`), takes the one step that their
//! answers call for (`steps`), and begins again. So it can be interrupted and repeated at any time,
//! and nodes may restart while it runs.

mod steps;
mod survey;

use crate::cli::{PlannedNode, RebalanceOptions, ScaleOptions, ScalePhase};
use crate::remote::{self, call, say};
use crate::{leave, rebalance};
use std::error::Error;
use std::thread;
use std::time::{Duration, Instant};
use steps::{ScaleRefusal, ScaleStep};
use survey::{Survey, login_at};
use thiserror::Error;

const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// Minimum time between two messages about what is awaited.
const REPORT_INTERVAL: Duration = Duration::from_secs(2);
/// The time that the orchestrator has for stopping the nodes that have handed everything over.
const STOPPED_WITHIN: Duration = Duration::from_mins(10);

/// Why the cluster does not fit the list of nodes. The text is shown to the user.
#[derive(Debug, Error)]
pub enum ScaleError {
    #[error(transparent)]
    Refused(#[from] ScaleRefusal),
    #[error("Gave up after {seconds} s of waiting for {awaited}")]
    Timeout { seconds: u64, awaited: String },
}

/// Runs `headcount scale`, and returns once nothing is left to do.
///
/// # Errors
/// Fails if the change would make keys unavailable, or if the timeout passes. Moves that were
/// requested continue.
pub fn run(options: &ScaleOptions) -> Result<(), ScaleError> {
    match &options.phase {
        ScalePhase::Prepare { from } => take_steps(options).inspect_err(|_| keep(options, from)),
        ScalePhase::Finish { .. } => {
            // An upgrade that was rolled back may have prepared these nodes to leave.
            keep(options, &options.to);
            take_steps(options)
        }
    }
}

/// Lets those of the nodes that are leaving take their part again.
fn keep(options: &ScaleOptions, nodes: &[PlannedNode]) {
    for report in Survey::of(nodes, &options.login).reports.iter().filter(|it| it.is_leaving) {
        leave::stay(&login_at(&options.login, &report.address));
    }
}

fn take_steps(options: &ScaleOptions) -> Result<(), ScaleError> {
    let began = Instant::now();
    let (mut reported, mut reported_at) = (String::new(), began);
    let mut was_spread = false;
    loop {
        let awaited = match next_step(options, &mut was_spread)? {
            ScaleStep::Done => break,
            ScaleStep::HandOver(addresses) => {
                let left = || options.timeout.saturating_sub(began.elapsed());
                match addresses.iter().try_for_each(|it| hand_over(options, it, left())) {
                    Ok(()) => break,
                    failed => outcome("the nodes that go to hand over", failed),
                }
            }
            ScaleStep::Wait(awaited) => awaited,
            ScaleStep::Rebalance { through, drained } => {
                let result = rebalance(options, &through, drained);
                was_spread |= result.is_ok();
                outcome("the slots to move", result)
            }
            ScaleStep::Remove { through, node, address } => {
                say(&format!("Removing node {node} at {address}"));
                outcome("the node to be removed", remove(options, &through, &node))
            }
        };
        if began.elapsed() > options.timeout {
            return Err(ScaleError::Timeout { seconds: options.timeout.as_secs(), awaited });
        }
        if awaited != reported && reported_at.elapsed() >= REPORT_INTERVAL {
            say(&format!("Waiting for {awaited}"));
            (reported, reported_at) = (awaited, Instant::now());
        }
        thread::sleep(POLL_INTERVAL);
    }
    say("The cluster is ready for these nodes");
    Ok(())
}

fn next_step(options: &ScaleOptions, was_spread: &mut bool) -> Result<ScaleStep, ScaleRefusal> {
    let ScaleOptions { login, phase, to, .. } = options;
    match phase {
        ScalePhase::Prepare { from } => steps::prepare(&Survey::of(from, login), from, to),
        ScalePhase::Finish { among } => {
            steps::finish(&Survey::of(to, login), to, among, was_spread)
        }
    }
}

/// Returns what to wait for after an action. A failure is not final, because the node may just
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

fn hand_over(options: &ScaleOptions, address: &str, time: Duration) -> Result<(), Box<dyn Error>> {
    let mut client = remote::connect(&login_at(&options.login, address))?;
    let stays = |address: &str| options.to.iter().any(|node| node.address == address);
    Ok(leave::hand_over(&mut client, stays, time, time.saturating_add(STOPPED_WITHIN))?)
}

fn remove(options: &ScaleOptions, through: &str, node: &str) -> Result<(), Box<dyn Error>> {
    let mut client = remote::connect(&login_at(&options.login, through))?;
    call(&mut client, &[b"CLUSTER", b"FORGET", node.as_bytes()])?;
    Ok(())
}
