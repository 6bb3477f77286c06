//! The Helm chart and the alerts, checked with `helm` and `promtool`. Without these programs the
//! tests are skipped with a message.
//!
//! - `helm` renders a chart, and `values` checks what becomes of its values.
//! - `kubernetes` runs what was rendered, with real nodes, and `scaling` changes such clusters.
//! - `alerts` inflicts faults on the metrics of a cluster.

#[path = "../support/mod.rs"]
mod support;

mod helm;
mod kubernetes;
mod network;

mod alerts;
mod scaling;
mod values;

use std::process::Command;

const ROOT: &str = env!("CARGO_MANIFEST_DIR");

/// Whether a program is installed. If it is not, the output says that the test is skipped.
fn is_installed(program: &str) -> bool {
    let is_installed = Command::new(program).arg("--help").output().is_ok();
    if !is_installed {
        println!("skipped: no {program} in PATH");
    }
    is_installed
}

/// Runs a command, and returns its standard output, or all its output if it has failed.
fn output_of(command: &mut Command) -> Result<String, String> {
    let output = command.output().expect("a program that starts");
    let stdout = String::from_utf8_lossy(&output.stdout).into_owned();
    match output.status.success() {
        true => Ok(stdout),
        false => Err(stdout + &String::from_utf8_lossy(&output.stderr)),
    }
}
