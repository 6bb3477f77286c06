//! The Helm chart and the alerts, checked with `helm` and `promtool`.
//!
//! - `helm` renders a chart. `values`, `pods`, `secrets` and `subchart` check what becomes of its
//!   values.
//! - `kubernetes` runs what was rendered, with real nodes, and `scaling` changes such clusters.
//! - `alerts` inflicts faults on the metrics of a cluster.
//! - `image` runs the commands of the Dockerfile, and `debian` the script of the package.

mod helm;
mod kubernetes;
mod network;

mod alerts;
mod debian;
mod image;
mod pods;
mod scaling;
mod secrets;
mod subchart;
mod values;

use headcount_testkit as support;
use std::process::Command;

const ROOT: &str = env!("CARGO_MANIFEST_DIR");

/// Runs a command, and returns its standard output, or all its output if it has failed.
fn output_of(command: &mut Command) -> Result<String, String> {
    let output = command.output().expect("a program that starts");
    let stdout = String::from_utf8_lossy(&output.stdout).into_owned();
    match output.status.success() {
        true => Ok(stdout),
        false => Err(stdout + &String::from_utf8_lossy(&output.stderr)),
    }
}
